package licraft;

import java.util.Set;
import licraft.State.Queue;

/** How waits change the state. The product is in the queue while any of its processes waits. */
final class Waits {
    /** Attempts end with the limit of a wait, but they last long enough for a failover. */
    static final long SHORTEST_ROUND = 5_000;

    private Waits() {}

    /** The time since boot until which some process waits, or NO_WAIT. */
    static long limit(State s, long boot) {
        return Claims.others(s).stream()
                .filter(other -> other.waitsUntil() > boot && !other.licenses().missing(s.granted(boot)).isEmpty())
                .mapToLong(Claim::waitsUntil).reduce(s.claim.waitsUntil(), Math::max);
    }

    /** How long until the product must leave the queue. */
    static long left(State s, long boot) {
        return s.queue == null ? State.NEVER : limit(s, boot) - boot;
    }

    /** Whether the request is that of several processes, unless they wait for licenses that must come together. */
    static boolean areSeparate(State s, long boot) {
        var missing = Claims.all(s).filter(claim -> !claim.isImplicit())
                .map(claim -> claim.licenses().missing(s.granted(boot)))
                .filter(tags -> !tags.isEmpty()).distinct().toList();
        boolean isOneLicense = !s.peers.isEmpty() && missing.stream().allMatch(tags -> tags.size() == 1);
        return s.queue != null && (missing.size() > 1 || isOneLicense);
    }

    /** Sets whether the next request waits. */
    static void prepare(State s, long boot) {
        long place = s.queue == null ? 0 : s.queue.place();
        s.queue = limit(s, boot) == Claim.NO_WAIT ? null : new Queue(place, boot, null);
    }

    /** Takes the queue position of a response, which is 0 if it has none. */
    static void placed(State s, long place, long lookAt) {
        if (s.queue == null) {
            s.askAgain |= place > 0;
        } else if (place > 0) {
            s.queue = new Queue(place, lookAt, null);
        } else {
            s.queue = null;
            endOwn(s, null);
        }
    }

    /** Leaves the queue. The next request tells the server. */
    static void leave(State s, LicenseException cause) {
        s.askAgain |= s.queue != null;
        s.queue = null;
        endOwn(s, cause);
    }

    static void failed(State s, LicenseException failure) {
        if (!failure.isTemporary()) leave(s, failure);
        else if (s.queue != null) s.queue = new Queue(s.queue.place(), s.queue.lookAt(), failure.getMessage());
    }

    /** Ends the wait of this process if it has its result, although the product may wait on for others. */
    static void settle(State s, long boot) {
        if (!s.claim.waits()) return;
        if (s.queue != null) {
            s.waitFailure = s.queue.outage() == null ? null : new LicenseException("unreachable", s.queue.outage());
        }
        Set<String> missing = s.claim.licenses().missing(s.granted(boot));
        boolean isDenied = s.pending().isEmpty() && areSeparate(s, boot) && s.authorization.objects("refused").stream()
                .anyMatch(denial -> !denial.is("code", "queued") && missing.contains(denial.text("tag")));
        // The last waiter must first leave the queue.
        boolean hasExpired = s.claim.waitsUntil() <= boot && left(s, boot) > 0;
        if (s.instance() == null && s.pending().isEmpty()) endOwn(s, LicenseException.unregistered());
        else if (missing.isEmpty() || isDenied) endOwn(s, null);
        else if (hasExpired) endOwn(s, s.waitFailure);
    }

    private static void endOwn(State s, LicenseException cause) {
        if (!s.claim.waits()) return;
        s.claim = s.claim.until(Claim.NO_WAIT);
        s.waitFailure = cause;
    }
}
