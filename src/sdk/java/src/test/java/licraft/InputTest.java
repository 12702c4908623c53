package licraft;

import static java.nio.charset.StandardCharsets.UTF_16BE;
import static java.nio.charset.StandardCharsets.UTF_16LE;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URI;
import java.util.List;

/** Pasted values and mailed files give the clean result. */
final class InputTest {
    private InputTest() {}

    public static void main(String[] args) {
        same(Input.pasted(" \u201caB\u2011c\r\n_d\u201d\u200b"), "aB-c_d");
        same(Input.fingerprintDigits("\u200eSHA256 Fingerprint=B3:b9 0A"), "B3b90A");
        for (var encoding : List.of(UTF_8, UTF_16LE, UTF_16BE)) {
            same(new String(Input.mailed("\ufeff> {\"a b \r\n> c\"}\n".getBytes(encoding)), UTF_8), "{\"a bc\"}");
        }
        same(Input.pem("\ufeff-----BEGIN X-----AA\\nAA-----END X-----"), "\n-----BEGIN X-----\nAAAA\n-----END X-----\n");
        connectionStrings();
        subnets();
        proxyLogins();
    }

    private static void proxyLogins() {
        for (String login : List.of("CORP\\ann:pw", "ann@corp.example:a b+c", "j\u00fcrgen:100%^[$1]|\"", "ann:")) {
            URI proxy = ProxyChoice.parse("http://" + login + "@proxy.example:3128");
            same(new String(ProxyChoice.login(proxy), UTF_8), login);
            same(proxy.getHost() + ":" + proxy.getPort(), "proxy.example:3128");
        }
        same(new String(ProxyChoice.login(ProxyChoice.url("http://CORP%5Cann:p%2Fw@proxy/")), UTF_8), "CORP\\ann:p/w");
    }

    private static void subnets() {
        var proxy = new ProxyChoice(URI.create("http://proxy.example"), List.of("10.0.0.1/9", "fd00::/8"));
        var hosts = List.of("10.127.0.1", "[FD12::1]", "10.128.0.1", "[::a00:1]", "a.example");
        same(hosts.stream().filter(host -> proxy.forHost(host) == null).toList().toString(), "[10.127.0.1, [FD12::1]]");
        for (String wrong : List.of("10.0.0.0/33", "10.0.0.256/8", "10.0.0.0/", "abc:443")) {
            if (Subnet.parse(wrong) != null) throw new AssertionError("it takes " + wrong);
        }
    }

    private static void connectionStrings() {
        String whole = "licraft+job://se-cret@a.example,[fd00::1]:9443/sha256:" + "ab".repeat(32);
        var mailed = new ConnectionString("\u201c" + whole.replace('-', '\u2013').replace("@", "@\r\n "), "It");
        same(mailed.token + " " + mailed.urls.get(1), "se-cret https://[fd00::1]:9443/SmartTransport");
        var urls = List.of(URI.create("https://a.example/path"));
        var stored = new ConnectionString(ConnectionString.toStore(urls, mailed.caFingerprints, List.of()));
        same(stored.urls + " " + stored.caFingerprints, urls + " " + mailed.caFingerprints);
        for (int end = 0; end < whole.length(); end++) {
            try {
                new ConnectionString(whole.substring(0, end), "It");
                throw new AssertionError("it takes " + whole.substring(0, end));
            } catch (IllegalArgumentException e) {
                if (e.getMessage().contains("cret") || !e.getMessage().contains("token create")) throw e;
            }
        }
    }

    private static void same(String found, String wanted) {
        if (!found.equals(wanted)) throw new AssertionError(found + " instead of " + wanted);
    }
}
