import java.net.URI;
import java.net.http.*;

/** Fetches pages with the default client, and prints the status and URL of each. */
class Pages {
    public static void main(String[] urls) throws Exception {
        var client = HttpClient.newHttpClient();
        for (var url : urls) {
            var response = client.send(HttpRequest.newBuilder(URI.create(url)).build(), HttpResponse.BodyHandlers.discarding());
            System.out.println(response.statusCode() + " " + url);
        }
    }
}
