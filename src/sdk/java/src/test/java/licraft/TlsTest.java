package licraft;

import java.util.List;
import java.util.Map;
import javax.security.auth.x500.X500Principal;

/** The names that pass without the check of the JDK, the CAs that an agent learns, and the issuer in an error. */
public final class TlsTest {
    private TlsTest() {}

    public static void main(String[] args) {
        onlyListedNamesPass();
        theLearnedCaHoldsForItsSetting();
        anIssuerIsOneShortLine();
    }

    private static void anIssuerIsOneShortLine() {
        Map.of("O=Example,CN=Hotel\\, Inc.", "Hotel, Inc.", "OU=a\\,CN=b,O=Firewall", "Firewall", "C=DE", "",
                "CN=two\\0Alines", "twolines", "CN=" + "x".repeat(5000), "x".repeat(Limits.MAX_TEXT))
                .forEach((name, expected) -> {
                    String shown = Tls.shortName(new X500Principal(name));
                    if (!shown.equals(expected)) throw new AssertionError(shown + " instead of " + expected);
                });
    }

    private static void theLearnedCaHoldsForItsSetting() {
        var learned = new State(Json.EMPTY);
        Json response = Json.of("tls_ca", Json.of("current", pin('b'), "retired", List.of(pin('a'))));
        setting("af").learn(learned, response);
        var stored = new State(Json.parse(learned.toJson().bytes()));
        expectTrusted(setting("fa"), stored, "fb");
        expectTrusted(setting("d"), stored, "d");
        setting("af").restore(stored);
        expectTrusted(setting("af"), stored, "fba");
        setting("d").learn(stored, Json.EMPTY);
        expectTrusted(setting("af"), stored, "af");
        // An agent with certificates in PEM has no fingerprints.
        setting("").learn(stored, response);
        expectTrusted(setting(""), stored, "");
    }

    private static String pin(int digit) {
        return "sha256:" + Character.toString(digit).repeat(64);
    }

    /** It has a fingerprint for each hexadecimal digit. */
    private static LearnedCa setting(String digits) {
        List<String> fingerprints = digits.chars().mapToObj(TlsTest::pin).map(Builder::fingerprint).toList();
        return new LearnedCa(new Tls(fingerprints, List.of()));
    }

    private static void expectTrusted(LearnedCa ca, State state, String digits) {
        Tls trusted = ca.trusted(state);
        if (!trusted.equals(setting(digits).setting())) throw new AssertionError(trusted + " is not " + digits);
    }

    private static void onlyListedNamesPass() {
        List<List<?>> names = List.of(List.of(2, "licenses.example"), List.of(7, "192.0.2.1"),
                List.of(2, "192.0.2.2"), List.of(2, "*.lab.example"), List.of(6, "uri.example"));
        for (String host : List.of("licenses.example", "192.0.2.1")) {
            if (!Tls.listsExactly(names, host)) throw new AssertionError(host + " is listed");
        }
        for (String host : List.of("example", "a.licenses.example", "192.0.2.2", "a.lab.example", "uri.example")) {
            if (Tls.listsExactly(names, host)) throw new AssertionError(host + " needs the check of the JDK");
        }
        if (Tls.listsExactly(null, "licenses.example")) throw new AssertionError("a certificate without names passes");
    }
}
