package licraft;

import static licraft.State.NEVER;

import java.net.URI;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * The time in which no server responds: what the user is told about it, and when a checkout gives up.
 *
 * <p>A round reports an outage only at its end, which can take half a minute. Somebody who sits in front of the product
 * must know sooner, so this also counts the attempt that is still under way. Times are {@link SystemClocks#awake}.
 */
final class Silence {
    /** A silence is reported after this time. A standby holds a request for less. */
    private static final long REPORT_AFTER = 1_500;
    /** Even the shortest time limit leaves a server this long to respond. */
    static final long SHORTEST = 2_000;

    /** Only the calls of the thread that has set a limit give up. The thread that renews goes on. */
    private final ThreadLocal<Limit> limit = new ThreadLocal<>();
    private final Map<URI, String> failures = new LinkedHashMap<>(); // the last one of each URL
    private URI current; // null in an agent without a server
    private long since = NEVER;
    private long date; // the same moment by the time of the agent
    private long shortest = SHORTEST;
    private long heldAt = NEVER;
    private boolean hasFailedRound;
    /** Why a product that has worked offline needs the server again. */
    private volatile Supplier<Optional<String>> need = Optional::empty;

    /**
     * When calls give up on a silent server.
     *
     * @param begins an earlier silence counts only from here
     */
    record Limit(long begins, long ends, long longestSilence) {
        /** Gives up after the total time, or when no server has responded for the other time. */
        static Limit of(long total, long longestSilence) {
            long now = SystemClocks.awake();
            return new Limit(now, now + total, longestSilence);
        }

        /** Makes one short attempt if the server is known to be silent. */
        static Limit brief() {
            return new Limit(-NEVER, SystemClocks.awake(), NEVER);
        }
    }

    Silence(List<URI> urls) {
        current = urls.isEmpty() ? null : urls.get(0);
    }

    void explainWith(Supplier<Optional<String>> whyNeeded) {
        need = whyNeeded;
    }

    void within(Limit given, Calls.Work calls) throws LicenseException, InterruptedException {
        limit.set(given);
        try {
            calls.run();
        } finally {
            limit.remove();
        }
    }

    /** Counts from the time at which the response is due, unless an earlier request has had none. */
    synchronized void awaitResponse(URI url, long dueIn, long agentTime) {
        current = url;
        if (since != NEVER) return;
        since = SystemClocks.awake() + dueIn;
        date = agentTime;
    }

    /** Another process has the turn, and may be waiting for a silent server. It may also just be starting. */
    synchronized void awaitTurn(long agentTime) {
        if (current == null) return;
        awaitResponse(current, 0, agentTime);
        expectFailover();
    }

    /** A node has said that another one is about to serve, so each limit outlasts a failover. */
    void expectFailover() {
        waitAtLeast(Waits.SHORTEST_ROUND);
    }

    /** Extends a short limit for the present silence. */
    synchronized void waitAtLeast(long length) {
        shortest = Math.max(shortest, length);
    }

    /** Stops counting until {@link #resume}, for the JVM's own work during an attempt. */
    synchronized void hold() {
        if (heldAt == NEVER) heldAt = SystemClocks.awake();
    }

    synchronized void resume() {
        if (since != NEVER && heldAt != NEVER) since += SystemClocks.awake() - heldAt;
        heldAt = NEVER;
    }

    synchronized void noteFailure(URI url, String why) {
        // An attempt that the limit has cut short says less than the one before it.
        if (endsAttempts()) failures.putIfAbsent(url, why);
        else failures.put(url, why);
    }

    synchronized void end() {
        since = NEVER;
        shortest = SHORTEST;
        hasFailedRound = false;
        failures.clear();
    }

    /** Ends a silence that no attempt has confirmed, because its call is over. */
    synchronized void endUnlessFailed() {
        if (failures.isEmpty()) end();
    }

    /** The servers that the agent has tried, each with its last failure. */
    synchronized String failures() {
        if (failures.isEmpty()) return host(current) + ": no answer yet";
        return failures.entrySet().stream().map(failure -> host(failure.getKey()) + ": " + failure.getValue())
                .collect(Collectors.joining("; "));
    }

    /** For how long no server has responded, or 0 if that is too short to report. */
    synchronized long reportedLength() {
        long length = now() - since;
        return length >= REPORT_AFTER ? length : 0;
    }

    /** What to tell a user who waits for a silent server. */
    synchronized Optional<String> notice() {
        if (reportedLength() == 0) return Optional.empty();
        String cause = need.get().map(text -> text + ". ").orElse("");
        return Optional.of(cause + "No license server can be reached (" + failures() + "). Check the network or VPN.");
    }

    /** A product that has its licenses hears of an outage when a round has failed, and one that waits at once. */
    synchronized Optional<Outage> outage(boolean isWaiting) {
        boolean isReported = since != NEVER && (hasFailedRound || isWaiting && reportedLength() > 0);
        return isReported ? Optional.of(new Outage(date, failures())) : Optional.empty();
    }

    /** The milliseconds until the limit of this thread ends the present silence, or NEVER. */
    synchronized long patienceLeft() {
        Limit own = limit.get();
        if (own == null || since == NEVER) return NEVER;
        long from = Math.max(since, own.begins);
        long end = Math.max(Math.min(own.ends, from + own.longestSilence), from + shortest);
        return Math.max(0, end - now());
    }

    /** Whether the limit ends even an attempt that is under way. */
    boolean endsAttempts() {
        // A limit of zero asks for a single request, which must also work on a slow line.
        return patienceLeft() == 0 && limit.get().begins != limit.get().ends;
    }

    /** Throws if the limit of this thread has ended the present silence. */
    synchronized void requirePatience() throws LicenseException {
        if (patienceLeft() == 0) throw unreachable(countedLength(), null);
    }

    /** The error of a round that has got no response within this time, or within the limit of its thread. */
    synchronized LicenseException failRound(long length, Failure last) {
        hasFailedRound = true;
        return unreachable(patienceLeft() == 0 ? countedLength() : length, last);
    }

    /** The error for a silence of this length. The cause can be null. */
    LicenseException unreachable(long length, Failure cause) {
        String details = need.get().map(text -> text + "; ").orElse("") + failures();
        return new LicenseException("unreachable", "No license server answered within " + Math.round(length / 1000.0)
                + " s. Check the network or VPN, or ask your license administrator (" + details + ").", cause);
    }

    private long countedLength() {
        return now() - Math.max(since, limit.get().begins);
    }

    private long now() {
        return Math.min(heldAt, SystemClocks.awake());
    }

    private static String host(URI url) {
        return url.getHost() + (url.getPort() < 0 ? "" : ":" + url.getPort());
    }
}
