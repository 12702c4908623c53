package licraft;

import java.net.URI;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;

/** {@code licraft://TOKEN@HOST:PORT/sha256:HEX}. Hosts and fingerprints can be lists with commas. */
final class ConnectionString {
    static final String VARIABLE = "LICRAFT_CONNECTION";

    final List<URI> urls;
    final List<String> caFingerprints;
    final List<X509Certificate> caCertificates; // only a stored server has any
    final String token;
    final boolean isForJobs;
    private final String source;

    /** Errors name the source. None quotes the text, because it has the token. */
    ConnectionString(String text, String source) {
        this.source = source;
        String[] scheme = Input.pasted(text).split("://", 2);
        isForJobs = scheme[0].equalsIgnoreCase("licraft+job");
        require(scheme.length == 2 && (isForJobs || scheme[0].equalsIgnoreCase("licraft")),
                "it does not start with licraft:// or licraft+job://");
        String[] login = scheme[1].split("@", 2);
        require(login.length == 2 && !login[0].isEmpty(), "it has no token");
        token = login[0];
        String[] server = login[1].split("/", 2);
        urls = Arrays.stream(server[0].split(",", -1)).map(this::url).toList();
        String fingerprints = server.length == 2 ? server[1] : "";
        caFingerprints = Arrays.stream(fingerprints.split(",", -1)).map(this::fingerprint).toList();
        caCertificates = List.of();
    }

    /** The server of {@link #toStore}, with a null token. */
    ConnectionString(Json stored) {
        source = "The stored server";
        urls = stored.has("urls")
                ? stored.list("urls", String.class).stream().map(url -> Builder.address(url, "https")).toList()
                : stored.list("hosts", String.class).stream().map(this::url).toList();
        caCertificates = stored.list("certificates", String.class).stream().map(Crypto::certificate).toList();
        caFingerprints = stored.list("ca", String.class);
        token = null;
        isForJobs = false;
    }

    /** What the state directory keeps of a server. Older agents read only "hosts" and "ca". */
    static Json toStore(List<URI> urls, List<String> fingerprints, List<X509Certificate> certificates) {
        return Json.of("hosts", urls.stream().map(URI::getRawAuthority).toList(), "ca", fingerprints,
                "urls", urls.stream().map(URI::toString).toList(),
                "certificates", certificates.stream().map(Crypto::base64).toList());
    }

    boolean isSameAs(ConnectionString other) {
        return token.equals(other.token) && isForJobs == other.isForJobs && urls.equals(other.urls)
                && caFingerprints.equals(other.caFingerprints);
    }

    /** The vendor mark of the tokens for the root with this fingerprint. */
    static String markOf(String root) {
        return "v" + HexFormat.of().formatHex(Arrays.copyOf(Crypto.decode(root), 4));
    }

    /** The vendor mark of a token. Null if the token is null or unmarked. */
    static String markIn(String token) {
        return token != null && token.matches("v[0-9a-f]{8}_.{43}") ? token.substring(0, token.indexOf('_')) : null;
    }

    private URI url(String host) {
        require(host.matches("([\\w.-]+|\\[[\\p{XDigit}:.]+])(:\\d+)?"), "its host is missing or malformed");
        return Builder.address("https://" + host + "/SmartTransport", "https");
    }

    private String fingerprint(String text) {
        require(Input.fingerprintDigits(text).matches("\\p{XDigit}{64}"),
                "the fingerprint of its CA is missing or incomplete");
        return Builder.fingerprint(text);
    }

    private void require(boolean condition, String otherwise) {
        if (condition) return;
        throw new IllegalArgumentException(source + " is not valid: " + otherwise
                + ". Copy all of licraft://TOKEN@HOST/sha256:HEX from `licraft token create` or the web UI.");
    }
}
