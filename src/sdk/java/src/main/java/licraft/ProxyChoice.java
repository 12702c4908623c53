package licraft;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URI;
import java.net.URLDecoder;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** An HTTP proxy or null, and the hosts, domains and subnets that are reached without it. */
record ProxyChoice(URI address, List<String> exceptions) {
    static final String VARIABLE = "LICRAFT_PROXY";
    private static final String EXCEPTIONS_VARIABLE = "LICRAFT_NO_PROXY";
    private static final Pattern WITH_LOGIN = Pattern.compile("(\\w+://)([^/?#]*)(@.*)");
    /** A character of a login that is neither plain nor the start of an escape. */
    private static final Pattern UNESCAPED = Pattern.compile("(?!%\\p{XDigit}{2})[^\\w:]");

    /** The product's setting, which can be null, or else the operator's. See also {@link CompanyProxy}. */
    static ProxyChoice of(URI setting) {
        String text = variable(VARIABLE);
        if (setting != null || text.isEmpty()) return new ProxyChoice(setting, List.of());
        return new ProxyChoice(parse(text), Arrays.stream(variable(EXCEPTIONS_VARIABLE).split(","))
                .map(String::strip).filter(entry -> !entry.isEmpty()).map(ProxyChoice::checkedException).toList());
    }

    /** Null for a direct connection. */
    URI forHost(String host) {
        return isExempt(host, exceptions) ? null : address;
    }

    static boolean isExempt(String host, List<String> exceptions) {
        for (String name : exceptions) {
            if (name.equals("*") || ("." + bare(host)).endsWith("." + name)) return true;
            Subnet subnet = Subnet.parse(name);
            if (subnet != null && subnet.contains(bare(host))) return true;
        }
        return false;
    }

    static int port(URI proxy) {
        return proxy.getPort() < 0 ? 80 : proxy.getPort();
    }

    static String variable(String name) {
        String value = System.getenv(name);
        return value == null ? "" : value.strip();
    }

    /** No error quotes the text, because it can have a password. */
    static URI parse(String text) {
        String message = VARIABLE + " is not valid. Write it as http://HOST:PORT or http://NAME:PASSWORD@HOST:PORT.";
        // After an unescaped "/" in a password, the start of the login would be taken for the host.
        if (!text.matches("\\w+://[^/?#]+/*")) throw new IllegalArgumentException(message);
        try {
            return url(text);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(message, e);
        }
    }

    /** As in curl, a login can have characters that a URI must not, such as the backslash of a Windows account. */
    static URI url(String text) {
        Matcher parts = WITH_LOGIN.matcher(text.strip());
        if (!parts.matches()) return Builder.address(text, "http");
        String login = UNESCAPED.matcher(parts.group(2))
                .replaceAll(found -> HexFormat.of().withPrefix("%").formatHex(found.group().getBytes(UTF_8)));
        return Builder.address(parts.group(1) + login + parts.group(3), "http");
    }

    /** The name and the password in a {@link #url}, or null. Escapes can stand for any bytes. */
    static byte[] login(URI proxy) {
        String escaped = proxy.getRawUserInfo();
        return escaped == null ? null : URLDecoder.decode(escaped, ISO_8859_1).getBytes(ISO_8859_1);
    }

    /** The host, domain or subnet that an entry names, or null. */
    static String exception(String entry) {
        String name = bare(entry.startsWith("*.") ? entry.substring(2) : entry);
        return name.matches("[-\\w.]+|\\*") || Subnet.parse(name) != null ? name : null;
    }

    private static String checkedException(String entry) {
        String name = exception(entry);
        if (name != null) return name;
        throw new IllegalArgumentException(EXCEPTIONS_VARIABLE + " is not valid. Write hosts, domains and subnets"
                + " such as 10.0.0.0/8, with commas between them and without ports.");
    }

    static String bare(String host) {
        return host.replaceAll("^[.\\[]+|[.\\]]+$", "").toLowerCase(Locale.ROOT);
    }
}
