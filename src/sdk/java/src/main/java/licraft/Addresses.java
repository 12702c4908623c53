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
 * The operator's addresses are never dropped. They are the way back when all learned ones have changed.
 */
final class Addresses {
    /** A server names at most 12. More would only prolong each outage. */
    private static final int MAX_ADDRESSES = 32;
    /** A failover of the real cluster takes less. After that, the older data may be all that the site has left. */
    private static final long PASS_OVER_OLD_DATA = 5_000;

    private final Settings settings;
    private final List<String> given;
    /** The URLs that have failed in this pass through all of them. */
    private final Set<URI> tried = new HashSet<>();
    /** From a node that does not serve. They are not signed, so they are not stored. */
    private List<String> hints = List.of();
    private URI current;
    private boolean isRepeated;
    private Long oldDataAt;

    Addresses(Settings settings) {
        this.settings = settings;
        given = settings.urls().stream().map(URI::toString).toList();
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

    /** Whether other addresses have not been tried yet, so that a connection may not take long. */
    boolean hasOthers(State s) {
        return !isRepeated && all(s).size() > 1;
    }

    /** Moves on from a URL that has failed. Returns false if all have been tried, so that a new pass begins. */
    boolean next(State s, URI failed) {
        tried.add(failed);
        current = all(s).stream().filter(url -> !tried.contains(url)).findFirst().orElse(null);
        if (current != null) return true;
        tried.clear();
        isRepeated = true;
        return false;
    }

    /** Notes the addresses in the unsigned error of a node that does not serve. TLS has shown that it is our node. */
    void takeHints(Json problem) {
        List<String> urls = urls(problem);
        if (!urls.isEmpty()) hints = urls;
    }

    /** Fails if the other addresses must be tried first, because the response comes from an old copy of the server. */
    void requireCurrentData(State s, Json response, long timeout) throws Failure {
        if (response.number("generation", 0) >= stored(s).number("generation", 0) || all(s).size() < 2) return;
        if (oldDataAt == null) oldDataAt = SystemClocks.awake();
        Failure.require(SystemClocks.awake() - oldDataAt >= Math.min(PASS_OVER_OLD_DATA, timeout / 2),
                "it has older data than another node of this server");
    }

    /** Ends the search with a trusted response from this URL. Returns the next value of {@link State#addresses}. */
    Json learn(State s, URI url, Json response) {
        List<String> urls = urls(response);
        var cas = new LinkedHashSet<>(settings.ca().setting().fingerprints());
        cas.addAll(settings.ca().trusted(s).fingerprints());
        tried.clear();
        hints = List.of();
        current = null;
        isRepeated = false;
        oldDataAt = null;
        return Json.of("given", given, "ca", List.copyOf(cas), "last_used", url.toString(),
                "urls", urls.isEmpty() ? stored(s).list("urls", String.class) : urls,
                "generation", response.number("generation", 0));
    }

    /** The URLs of a connection string, and those of the stored server if that is the same cluster. */
    static List<URI> merged(ConnectionString given, State stored) {
        var known = new ArrayList<>(stored.server.list("ca", String.class));
        known.addAll(stored.learnedCa.list("trusted", String.class));
        var all = new LinkedHashSet<>(given.urls);
        if (!Collections.disjoint(known, given.caFingerprints)) all.addAll(new ConnectionString(stored.server).urls);
        return List.copyOf(all);
    }

    /** Empty if the operator has named another server since. */
    private Json stored(State s) {
        return hasSameCa(s) && given.containsAll(s.addresses.list("given", String.class)) ? s.addresses : Json.EMPTY;
    }

    private boolean hasSameCa(State s) {
        List<String> before = s.addresses.list("ca", String.class);
        List<String> now = settings.ca().setting().fingerprints();
        return before.isEmpty() ? now.isEmpty() : !Collections.disjoint(before, now);
    }

    private static List<String> urls(Json response) {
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
