import java.io.FileInputStream;
import java.security.KeyStore;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** Prints the verdict of Java's default trust manager for each folder with root.pem and chain.pem. */
public class Verify {
  public static void main(String[] folders) throws Exception {
    var reader = CertificateFactory.getInstance("X.509");
    for (String folder : folders) {
      var roots = KeyStore.getInstance("PKCS12");
      roots.load(null, null);
      roots.setCertificateEntry("root", reader.generateCertificate(new FileInputStream(folder + "/root.pem")));
      var factory = TrustManagerFactory.getInstance("PKIX");
      factory.init(roots);
      var chain = reader.generateCertificates(new FileInputStream(folder + "/chain.pem")).toArray(X509Certificate[]::new);
      try {
        ((X509TrustManager) factory.getTrustManagers()[0]).checkServerTrusted(chain, "UNKNOWN");
        System.out.println("accepted");
      } catch (CertificateException refusal) {
        System.out.println(refusal);
      }
    }
  }
}
