import java.io.ByteArrayInputStream;
import java.security.KeyStore;
import java.security.SecureRandom;
import java.security.cert.CertificateFactory;
import java.util.Base64;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;
import org.bouncycastle.est.jcajce.JcaHttpAuthBuilder;
import org.bouncycastle.est.jcajce.JsseESTServiceBuilder;
import org.bouncycastle.pkcs.PKCS10CertificationRequest;

/** Enrols with Bouncy Castle's own Basic authentication. Arguments: host:port, request, user, password, server certificate. */
public class BasicEnrolment {
  public static void main(String[] words) throws Exception {
    var trusted = KeyStore.getInstance("JKS");
    trusted.load(null, null);
    var encoded = new ByteArrayInputStream(Base64.getDecoder().decode(words[4]));
    trusted.setCertificateEntry("server", CertificateFactory.getInstance("X.509").generateCertificate(encoded));
    var trust = TrustManagerFactory.getInstance("PKIX");
    trust.init(trusted);
    var service = new JsseESTServiceBuilder(words[0], (X509TrustManager) trust.getTrustManagers()[0])
        .withHostNameAuthorizer((name, session) -> true).build();
    var request = new PKCS10CertificationRequest(Base64.getDecoder().decode(words[1]));
    var basic = new JcaHttpAuthBuilder(words[2], words[3].toCharArray()).setNonceGenerator(new SecureRandom()).build();
    System.out.println(service.simpleEnroll(false, request, basic).getStore().getMatches(null).size());
  }
}
