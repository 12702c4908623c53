package licraft;

import java.io.IOException;
import java.net.InetAddress;
import java.net.URI;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import licraft.Failure.Kind;

/** Chooses the way to the server: the configured proxy, the direct way, or else the company's proxy. */
final class Routes {
    /** For the first connection to one of several addresses. A server that is farther away gets more next time. */
    private static final int FIRST_TRY = 400;
    /** A company's firewall drops packets. After this time, its proxy can respond before an outage is reported. */
    private static final int BEFORE_PROXY = 900;
    /** For the direct way while only the company's proxy has worked. */
    private static final int BEHIND_FIREWALL = 50;
    /** Another node takes over within this time. */
    private static final long TAKEOVER = 15_000;

    private final ProxyChoice configured;
    /** The company's proxy for each URL that it has led to. Another URL of the same server can be a private one. */
    private final Map<URI, URI> fallbacks = new ConcurrentHashMap<>();
    /** Since when the direct way to each URL has been silent in the present outage. */
    private final Map<URI, Long> silent = new ConcurrentHashMap<>();
    private volatile boolean hasConnectedDirectly;

    /**
     * What the round knows about the server.
     *
     * @param hasUntried whether other URLs have not been tried yet, so that a connection may not take long
     * @param outlastsProxy whether a wait goes on if the company's proxy needs a login or inspects TLS
     */
    record Search(List<URI> urls, boolean hasUntried, boolean outlastsProxy) {}

    Routes(ProxyChoice configured) {
        this.configured = configured;
    }

    void noteService() {
        silent.clear();
    }

    void open(Connection connection, Search search) throws Failure {
        URI url = connection.url;
        URI proxy = configured.forHost(url.getHost());
        if (proxy != null) {
            connection.openThrough(proxy);
            return;
        }
        if (opensAsBefore(connection)) return;
        List<InetAddress> addresses = List.of();
        boolean isConnected = false;
        try {
            addresses = Resolver.addresses(url.getHost());
            connection.connect(addresses, connectWait(url, addresses, search));
            isConnected = true;
            hasConnectedDirectly = true;
            silent.remove(url);
            connection.shakeHands();
        } catch (IOException e) {
            if (!isConnected) silent.putIfAbsent(url, SystemClocks.awake());
            Failure direct = Failure.of(e);
            // An operator who has set LICRAFT_PROXY has exempted this host on purpose.
            boolean isExempt = configured.address() != null;
            if (direct.kind == Kind.TLS_DATES || isExempt || expectsDirectWay(url, search.urls)) throw direct;
            fallBack(connection, CompanyProxy.find(url, addresses), direct, search);
        }
    }

    private int connectWait(URI url, List<InetAddress> addresses, Search search) {
        if (search.hasUntried) return FIRST_TRY;
        // The proxy has led to a standby. The active node is behind the same firewall.
        if (!hasConnectedDirectly && !fallbacks.isEmpty() && CompanyProxy.isPublic(url.getHost(), addresses)) {
            return BEHIND_FIREWALL;
        }
        boolean isFirst = !hasConnectedDirectly && !silent.containsKey(url);
        return isFirst && CompanyProxy.isPublic(url.getHost(), addresses) ? BEFORE_PROXY : Connection.WAIT;
    }

    private boolean opensAsBefore(Connection connection) {
        URI proxy = fallbacks.get(connection.url);
        if (proxy == null) return false;
        try {
            connection.openThrough(proxy);
            return true;
        } catch (Failure e) {
            // The laptop may have left the office, so the direct way comes first again.
            fallbacks.remove(connection.url);
            return false;
        }
    }

    /** Whether another node may respond, or take over any moment. That is more promising than a proxy. */
    private boolean expectsDirectWay(URI failed, List<URI> all) {
        Long since = silent.get(failed);
        if (since == null) return false;
        return hasConnectedDirectly && SystemClocks.awake() - since < TAKEOVER || !silent.keySet().containsAll(all);
    }

    private void fallBack(Connection connection, CompanyProxy proxy, Failure direct, Search search) throws Failure {
        if (proxy.obstacle() != null) {
            throw new Failure(direct.kind, direct.getMessage() + "; " + proxy.obstacle(), direct);
        }
        if (proxy.address() == null) throw direct;
        try {
            connection.openThrough(proxy.address());
            fallbacks.put(connection.url, proxy.address());
        } catch (Failure e) {
            // The server may only be restarting. Nobody has chosen this proxy, so it must not end a wait for that.
            boolean isMismatch = e.kind == Kind.UNTRUSTED || e.kind == Kind.FOREIGN_CERTIFICATE;
            boolean decides = isMismatch ? !search.outlastsProxy : e.kind == Kind.TLS_DATES;
            throw new Failure(decides ? e.kind : direct.kind, direct.getMessage() + ", and " + e.getMessage(), e);
        }
    }
}
