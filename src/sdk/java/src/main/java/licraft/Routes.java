package licraft;

import java.io.IOException;
import java.net.InetAddress;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import licraft.Failure.Kind;

/** Chooses the way to the server: the configured proxy, the direct way, or else the company's proxy. */
final class Routes {
    /** A company's firewall drops packets. After this time, its proxy can respond before an outage is reported. */
    private static final int BEFORE_PROXY = 900;
    /** For the direct way while only the company's proxy has worked. */
    private static final int BEHIND_FIREWALL = 50;
    /** Another node takes over within this time. */
    private static final long TAKEOVER = 15_000;
    /** How long a login is not sent again to a proxy that has refused it. Repeated failures lock an account. */
    private static final long SPARE_LOGIN = 15 * 60_000;

    private final ProxyChoice configured;
    /** The company's proxy for each URL that it has led to. Another URL of the same server can be a private one. */
    private final Map<URI, URI> fallbacks = new ConcurrentHashMap<>();
    /** Since when the direct way to each URL has been silent in the present outage. */
    private final Map<URI, Long> silent = new ConcurrentHashMap<>();
    private volatile boolean hasConnectedDirectly;
    private volatile long responseTime;
    private volatile Refusal refusal; // null if there has been none

    /** When and why the company's proxy has turned down a request with a login. */
    private record Refusal(long time, String why) {}

    /**
     * What the round knows about the server.
     *
     * @param outlastsProxy whether a wait goes on if the company's proxy needs a login or inspects TLS
     */
    record Search(List<URI> urls, boolean outlastsProxy) {}

    Routes(ProxyChoice configured) {
        this.configured = configured;
    }

    void noteService(long duration) {
        responseTime = duration;
        silent.clear();
    }

    /** How long the last response took. */
    long responseTime() {
        return responseTime;
    }

    List<URI> silentLast(List<URI> urls) {
        var first = new ArrayList<URI>();
        var last = new ArrayList<URI>();
        for (URI url : urls) (silent.containsKey(url) ? last : first).add(url);
        first.addAll(last);
        return first;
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
            addresses = connection.lookUp(url.getHost());
            connection.connect(addresses, connectWait(url, addresses));
            isConnected = true;
            hasConnectedDirectly = true;
            silent.remove(url);
            connection.shakeHands();
        } catch (IOException e) {
            Failure direct = Failure.of(e);
            // A connection that has lost its race says nothing about the way.
            if (connection.isEnded()) throw direct;
            if (!isConnected) silent.putIfAbsent(url, SystemClocks.awake());
            // An operator who has set LICRAFT_PROXY has exempted this host on purpose.
            boolean isExempt = configured.address() != null;
            if (direct.kind == Kind.TLS_DATES || isExempt || expectsDirectWay(url, search.urls)) throw direct;
            fallBack(connection, CompanyProxy.find(url, addresses), direct, search);
        }
    }

    private int connectWait(URI url, List<InetAddress> addresses) {
        if (hasConnectedDirectly || !CompanyProxy.isPublic(url.getHost(), addresses)) return Connection.WAIT;
        if (!silent.containsKey(url)) return BEFORE_PROXY;
        // The proxy has led to a standby. The active node is behind the same firewall.
        return fallbacks.isEmpty() ? Connection.WAIT : BEHIND_FIREWALL;
    }

    private boolean opensAsBefore(Connection connection) throws Failure {
        URI proxy = fallbacks.get(connection.url);
        if (proxy == null) return false;
        try {
            connection.openThrough(proxy);
            return true;
        } catch (Failure e) {
            if (connection.isEnded()) throw e;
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

    /** Tries the company's proxy, after the direct way has failed. */
    void fallBack(Connection connection, CompanyProxy proxy, Failure direct, Search search) throws Failure {
        Refusal last = refusal;
        if (last != null && SystemClocks.awake() - last.time < SPARE_LOGIN) {
            throw new Failure(direct.kind, direct.getMessage() + ", and " + last.why, direct);
        }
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
            if (isMismatch && search.outlastsProxy && ProxyChoice.login(proxy.address()) != null) {
                refusal = new Refusal(SystemClocks.awake(), e.getMessage());
            }
            boolean decides = isMismatch ? !search.outlastsProxy : e.kind == Kind.TLS_DATES;
            throw new Failure(decides ? e.kind : direct.kind, direct.getMessage() + ", and " + e.getMessage(), e);
        }
    }
}
