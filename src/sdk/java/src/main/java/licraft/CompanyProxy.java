package licraft;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.URI;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.stream.Stream;

/**
 * The company's proxy, for a server on the internet that the direct way does not reach. It never comes first: it
 * usually leads only to the internet, and most license servers are in the local network.
 *
 * @param address null if the agent uses none
 * @param obstacle why the agent does not use a proxy that is set, or null
 */
record CompanyProxy(URI address, String obstacle) {
    private static final CompanyProxy NONE = new CompanyProxy(null, null);
    private static final CompanyProxy UNREADABLE = new CompanyProxy(null,
            "the system's proxy is not of the form http://HOST:PORT, so set " + ProxyChoice.VARIABLE);
    private static final CompanyProxy PRIVATE = new CompanyProxy(null,
            "HTTPS_PROXY is not used for a private address, but " + ProxyChoice.VARIABLE + " would be");
    /** Names with these endings exist only in local networks (RFC 6761, 6762 and 8375, and common use). */
    private static final List<String> PRIVATE_DOMAINS = List.of(
            "corp", "home", "home.arpa", "internal", "intranet", "lan", "local", "localdomain", "localhost", "private");
    /** With the range of RFC 6598, which VPNs use. */
    private static final List<Subnet> PRIVATE_SUBNETS = Stream.of(
            "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7").map(Subnet::parse).toList();

    /**
     * Other programs share the variables, so a value that the agent cannot read is no error.
     *
     * @param addresses those of the server; behind a proxy, a public name often has none
     */
    static CompanyProxy find(URI server, List<InetAddress> addresses) {
        List<String> exceptions = Arrays.stream(eitherCase("no_proxy").split("[, ]"))
                .map(CompanyProxy::withoutPort).filter(Objects::nonNull).toList();
        if (ProxyChoice.isExempt(server.getHost(), exceptions)) return NONE;
        String text = eitherCase("https_proxy");
        if (!isPublic(server.getHost(), addresses)) return text.isEmpty() ? NONE : PRIVATE;
        return text.isEmpty() ? ofPlatform(server) : parse(withScheme(text));
    }

    static String withScheme(String text) {
        return text.contains("://") ? text : "http://" + text;
    }

    static boolean isPublic(String host, List<InetAddress> addresses) {
        if (!addresses.isEmpty()) return addresses.stream().noneMatch(CompanyProxy::isPrivate);
        String name = ProxyChoice.bare(host);
        return name.contains(".") && PRIVATE_DOMAINS.stream().noneMatch(domain -> name.endsWith("." + domain));
    }

    private static boolean isPrivate(InetAddress address) {
        if (address.isLoopbackAddress() || address.isAnyLocalAddress() || address.isLinkLocalAddress()) return true;
        String withoutScope = address.getHostAddress().split("%")[0];
        return PRIVATE_SUBNETS.stream().anyMatch(subnet -> subnet.contains(withoutScope));
    }

    private static CompanyProxy ofPlatform(URI server) {
        ProxySelector selector = ProxySelector.getDefault();
        if (selector == null) return NONE;
        // The direct way has failed already.
        List<Proxy> proxies = selector.select(server).stream().filter(one -> one.type() != Proxy.Type.DIRECT).toList();
        for (Proxy proxy : proxies) {
            if (proxy.type() != Proxy.Type.HTTP || !(proxy.address() instanceof InetSocketAddress address)) continue;
            String host = ProxyChoice.bare(address.getHostString());
            return parse("http://" + (host.contains(":") ? "[" + host + "]" : host) + ":" + address.getPort());
        }
        return proxies.isEmpty() ? NONE : UNREADABLE;
    }

    private static CompanyProxy parse(String text) {
        try {
            return new CompanyProxy(ProxyChoice.parse(text), null);
        } catch (IllegalArgumentException e) {
            return UNREADABLE;
        }
    }

    /** As in curl, the lower case comes first. */
    private static String eitherCase(String name) {
        String lower = ProxyChoice.variable(name);
        return lower.isEmpty() ? ProxyChoice.variable(name.toUpperCase(Locale.ROOT)) : lower;
    }

    /** An entry with a port exempts the whole host. Null for an entry that names no host. */
    private static String withoutPort(String entry) {
        String whole = ProxyChoice.exception(entry);
        return whole != null ? whole : ProxyChoice.exception(entry.replaceFirst(":\\d+$", ""));
    }
}
