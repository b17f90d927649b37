import java.io.FileInputStream;
import java.net.*;
import java.net.http.*;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import javax.net.ssl.*;

/** Fetches a page before and after a report, through a port that needs no login. */
class Fetch {
    public static void main(String[] args) throws Exception {
        var proxy = ProxySelector.of(new InetSocketAddress("127.0.0.1", Integer.parseInt(args[0])));
        var client = HttpClient.newBuilder().proxy(proxy).sslContext(trusting(args[1])).build();
        var page = HttpRequest.newBuilder(URI.create("https://shop.test/")).build();
        var report = HttpRequest.newBuilder(URI.create("http://proxyfleet.invalid/banned")).POST(HttpRequest.BodyPublishers.noBody()).build();
        System.out.println(client.send(page, HttpResponse.BodyHandlers.ofString()).body());
        client.send(report, HttpResponse.BodyHandlers.discarding());
        System.out.println(client.send(page, HttpResponse.BodyHandlers.ofString()).body());
    }

    static SSLContext trusting(String file) throws Exception {
        var store = KeyStore.getInstance(KeyStore.getDefaultType());
        store.load(null);
        store.setCertificateEntry("shop", CertificateFactory.getInstance("X.509").generateCertificate(new FileInputStream(file)));
        var trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(store);
        var context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        return context;
    }
}
