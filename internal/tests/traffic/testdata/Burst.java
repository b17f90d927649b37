import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.stream.IntStream;

// Burst sends 1,000 concurrent GETs on one connection, and prints how many pages have arrived.
public class Burst {
    public static void main(String[] args) throws Exception {
        var client = HttpClient.newHttpClient();
        client.send(HttpRequest.newBuilder(URI.create(args[0])).build(), BodyHandlers.discarding());
        var pages = IntStream.range(0, 1000)
            .mapToObj(n -> client.sendAsync(HttpRequest.newBuilder(URI.create(args[0] + "?n=" + n)).build(), BodyHandlers.discarding()))
            .map(page -> page.handle((response, error) -> error == null && response.statusCode() == 200))
            .toList();
        System.out.println(pages.stream().filter(page -> page.join()).count());
    }
}
