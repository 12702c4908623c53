package licraft;

import java.net.URI;
import java.net.URISyntaxException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import licraft.Builder.Settings;

/**
 * The addresses of the server: those that the operator gave, those that the server has named, and which one is next.
 * The operator's addresses are the way back when all learned ones have changed. So they are dropped only for those of
 * another cluster.
 */
final class Addresses {
    /** A server names at most 12. More would only prolong each outage. */
    private static final int MAX_ADDRESSES = 32;
    /** A failover of the real cluster takes less. After that, the older data may be all that the site has left. */
    static final long PASS_OVER_OLD_DATA = 5_000;

    private final Settings settings;
    private List<String> given;
    /** The URLs of a connection string that may be for another cluster, until one of them has responded. */
    private List<String> offered;
    private Json server;
    /** The URLs that have failed in this pass through all of them. */
    private final Set<URI> tried = new HashSet<>();
    /** From a node that does not serve. They are not signed, so they are not stored. */
    private List<String> hints = List.of();
    private URI current;
    private Long oldDataAt;

    /**
     * The operator's URLs.
     *
     * @param offered those among them that may be for another cluster
     * @param first the URL of the first attempt, or null for the usual one
     */
    record Given(List<URI> urls, List<String> offered, URI first) {}

    Addresses(Settings settings) {
        this.settings = settings;
        give(settings.urls());
        offered = settings.given().offered();
        current = settings.given().first();
    }

    /** The value for {@link State#server}. */
    Json server() {
        return server;
    }

    /** All URLs, in the order in which they are tried. The first one is that of the next attempt. */
    List<URI> all(State s) {
        Json learned = stored(s);
        boolean hasSameFirst = learned.list("given", String.class).indexOf(given.get(0)) == 0;
        var all = new LinkedHashSet<String>();
        if (current != null) all.add(current.toString());
        else all.add(hasSameFirst ? learned.text("last_used") : given.get(0));
        all.addAll(hints);
        all.addAll(learned.list("urls", String.class));
        all.addAll(given);
        // A rotation of the keys changes the CA in the connection string, so these may still be the same cluster's.
        if (!hasSameCa(s)) all.addAll(s.addresses.list("urls", String.class));
        return all.stream().map(URI::create).distinct().toList();
    }

    /** The URLs of the next race: the current one, and those that have not failed in this pass. */
    List<URI> untried(State s) {
        var untried = new ArrayList<>(all(s));
        untried.subList(1, untried.size()).removeAll(tried);
        return untried;
    }

    /** Goes on at the URL whose outcome counts. The others have failed. */
    void noteRace(Race.Finish finish) {
        current = finish.best().url();
        for (Race.Outcome other : finish.others()) tried.add(other.url());
    }

    /** Moves on from a URL that has failed. Returns false if all have been tried, so that a new pass begins. */
    boolean next(State s, URI failed) {
        tried.add(failed);
        current = all(s).stream().filter(url -> !tried.contains(url)).findFirst().orElse(null);
        if (current != null) return true;
        tried.clear();
        return false;
    }

    /** Notes the addresses in the unsigned error of a node that does not serve. TLS has shown that it is our node. */
    void takeHints(Json problem) {
        List<String> urls = urls(problem);
        if (!urls.isEmpty()) hints = urls;
    }

    /** Whether to try the other addresses first, because the response comes from a copy of the server. */
    boolean passesOver(State s, URI url, Json response, long timeout) {
        if (!isCopy(stored(s), url.toString(), response) || all(s).size() < 2) return false;
        if (oldDataAt == null) oldDataAt = SystemClocks.awake();
        return SystemClocks.awake() - oldDataAt < Math.min(PASS_OVER_OLD_DATA, timeout / 2);
    }

    private boolean isCopy(Json learned, String url, Json response) {
        if (!isOtherCluster(learned, response)) {
            return response.number("generation", 0) < learned.number("generation", 0);
        }
        // The operator has named that cluster, or it has taken the place of the known one.
        boolean isExpected = offered.contains(url) || learned.list("urls", String.class).contains(url)
                || learned.is("last_used", url);
        return !isExpected;
    }

    private static boolean isOtherCluster(Json learned, Json response) {
        return learned.has("cluster") && response.has("cluster") && !learned.is("cluster", response.text("cluster"));
    }

    /** Ends the search with a trusted response from this URL. Returns the next value of {@link State#addresses}. */
    Json learn(State s, URI url, Json response) {
        Json before = stored(s);
        List<String> urls = urls(response);
        boolean isOffered = offered.contains(url.toString());
        if (isOffered && isOtherCluster(before, response)) {
            give(offered.stream().map(URI::create).toList());
        } else if (urls.isEmpty()) {
            urls = before.list("urls", String.class);
        }
        if (isOffered) offered = List.of();
        var cas = new LinkedHashSet<>(settings.ca().setting().fingerprints());
        cas.addAll(settings.ca().trusted(s).fingerprints());
        tried.clear();
        hints = List.of();
        current = null;
        oldDataAt = null;
        return Json.of("given", given, "offered", offered.isEmpty() ? null : offered, "ca", List.copyOf(cas),
                "last_used", url.toString(), "urls", urls, "generation", response.number("generation", 0),
                "cluster", response.text("cluster", before.text("cluster", null)));
    }

    /** The URLs of a connection string, and those of the stored server if that has the same CA. */
    static Given merged(ConnectionString string, State stored) {
        List<String> pendingOffer = stored.addresses.list("offered", String.class);
        // Without a token, it is the stored server itself.
        if (string.token == null) return new Given(string.urls, pendingOffer, null);
        var cas = new ArrayList<>(stored.server.list("ca", String.class));
        cas.addAll(stored.learnedCa.list("trusted", String.class));
        var all = new LinkedHashSet<>(string.urls);
        if (Collections.disjoint(cas, string.caFingerprints)) return new Given(List.copyOf(all), List.of(), null);

        var earlier = new ArrayList<>(new ConnectionString(stored.server).urls);
        earlier.removeIf(url -> pendingOffer.contains(url.toString()));
        all.addAll(earlier);
        List<String> named = texts(string.urls);
        boolean isKnown = !Collections.disjoint(string.urls, earlier)
                || !Collections.disjoint(named, stored.addresses.list("urls", String.class));
        if (!isKnown) return new Given(List.copyOf(all), named, string.urls.get(0));
        // A string that the product has had before says nothing new about the active node.
        boolean resumes = earlier.contains(string.urls.get(0)) && stored.addresses.has("last_used");
        return new Given(List.copyOf(all), List.of(), resumes ? URI.create(stored.addresses.text("last_used")) : null);
    }

    private void give(List<URI> urls) {
        given = texts(urls);
        Tls ca = settings.ca().setting();
        server = ConnectionString.toStore(urls, ca.fingerprints(), ca.certificates());
    }

    private static List<String> texts(List<URI> urls) {
        return urls.stream().map(URI::toString).toList();
    }

    /** Empty if the operator has named another server since. */
    private Json stored(State s) {
        List<String> before = s.addresses.list("given", String.class);
        before.removeAll(s.addresses.list("offered", String.class));
        return hasSameCa(s) && given.containsAll(before) ? s.addresses : Json.EMPTY;
    }

    private boolean hasSameCa(State s) {
        List<String> before = s.addresses.list("ca", String.class);
        List<String> now = settings.ca().setting().fingerprints();
        return before.isEmpty() ? now.isEmpty() : !Collections.disjoint(before, now);
    }

    /** The URLs that a response names. */
    static List<String> urls(Json response) {
        return response.list("addresses", String.class).stream().filter(Addresses::isAddress).limit(MAX_ADDRESSES)
                .map(address -> "https://" + address + "/SmartTransport").toList();
    }

    private static boolean isAddress(String text) {
        try {
            return text.matches("[-\\w.:\\[\\]]+") && new URI("https://" + text).getHost() != null;
        } catch (URISyntaxException e) {
            return false;
        }
    }
}
