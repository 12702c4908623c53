package licraft;

import java.io.IOException;
import java.net.URI;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import licraft.Failure.Kind;
import licraft.Http.Response;

/**
 * One attempt, which sends the same bytes to one address after another without waiting for a silent one. The rules are
 * in proto/product.md under "Racing the addresses".
 *
 * <p>Each connection has its own thread, because name lookups and sockets know no interrupt and no deadline. The lock
 * of the race guards all of its state. Times are {@link SystemClocks#awake}.
 */
final class Race {
    /** After this time without a connection or a response, the next address is tried too (RFC 8305, section 5). */
    private static final long HEAD_START = 250;
    /** The same at most for a server that has been slow. */
    private static final long LONGEST_HEAD_START = 1_000;
    /** A time limit leaves the last attempt this long, so that it shows more than its own timeout. */
    private static final long LAST_ATTEMPT = 300;
    private static final long LOOK_AT_LIMIT = 100;
    private static final long LOOK_AT_HANDSHAKE = 10;

    private final Http.Request request;
    private final Routes routes;
    private final Silence silence;
    private final Deque<Entry> entries = new ArrayDeque<>();
    private final List<Runner> runners = new ArrayList<>(); // in the order in which they have started
    private final Map<URI, Outcome> outcomes = new LinkedHashMap<>();
    private Connection kept; // null once the race has begun
    private int lastOrder;
    private boolean hasEnded;
    private Error error;

    /** Of several outcomes, the greatest counts. */
    enum Weight {
        MISMATCH,
        UNREACHABLE,
        STANDBY,
        /** The round must act on it, unless an earlier request may still succeed. */
        DECISIVE,
        SUCCESS
    }

    /**
     * The result of one URL.
     *
     * @param response null if there is none
     * @param failure why this URL has not served; null for a success
     * @param order the position of its request, or else of its failure, among the events of the race
     */
    record Outcome(Connection connection, Response response, Failure failure, Weight weight, int order) {
        URI url() {
            return connection.url;
        }

        /** The earliest request of a weight counts, because a node may have rejected a later one as its repeat. */
        private boolean outranks(Outcome other) {
            return weight == other.weight ? order < other.order : weight.compareTo(other.weight) > 0;
        }
    }

    /** The outcome that the round must handle, and those of the other URLs. */
    record Finish(Outcome best, List<Outcome> others) {
        boolean hasTimeout() {
            return isTimeout(best) || others.stream().anyMatch(Finish::isTimeout);
        }

        private static boolean isTimeout(Outcome outcome) {
            return outcome.failure != null && outcome.failure.kind == Kind.TIMEOUT;
        }
    }

    /** A URL that has yet to start. A repeat has failed before in this race, and does not prolong it. */
    private record Entry(URI url, long due, boolean isRepeat) {}

    /** The race takes over the kept connection, which can be null. */
    Race(Http.Request request, Connection kept, Routes routes, Silence silence) {
        this.request = request;
        this.kept = kept;
        this.routes = routes;
        this.silence = silence;
        long now = SystemClocks.awake();
        for (URI url : routes.silentLast(request.untried())) entries.add(new Entry(url, now, false));
    }

    /** Closes every connection except that of the best outcome, which also ends their threads. */
    synchronized Finish run() throws LicenseException, InterruptedException {
        Outcome best = null;
        try {
            awaitEnd();
            for (Outcome outcome : outcomes.values()) {
                if (best == null || outcome.outranks(best)) best = outcome;
            }
            outcomes.remove(best.url());
            return new Finish(best, List.copyOf(outcomes.values()));
        } finally {
            cancel();
            if (kept != null) kept.end();
            for (Runner runner : runners) runner.connection.end();
            for (Outcome outcome : outcomes.values()) outcome.connection.end();
        }
    }

    /** Makes {@link #run} fail, because the agent is closed. */
    synchronized void cancel() {
        hasEnded = true;
        notifyAll();
    }

    private void awaitEnd() throws LicenseException, InterruptedException {
        if (Thread.interrupted()) throw new InterruptedException();
        long begun = SystemClocks.awake();
        if (!hasEnded) start(entries.remove());
        while (true) {
            if (hasEnded) throw LicenseException.closed();
            if (error != null) throw error;
            if (isOver()) return;
            long age = SystemClocks.awake() - begun;
            if (age >= Http.TOTAL || age >= LAST_ATTEMPT && silence.endsAttempts()) break;
            long pause = nextStartIn();
            if (pause > 0) wait(Math.min(pause, LOOK_AT_LIMIT));
            else start(entries.remove());
        }
        for (Runner runner : runners) {
            outcomes.putIfAbsent(runner.connection.url, runner.failed(Failure.timeout(null)));
        }
    }

    private boolean isOver() {
        for (Outcome outcome : outcomes.values()) {
            if (outcome.weight == Weight.SUCCESS) return true;
            // A node may reject a request because it has got it twice.
            if (outcome.weight == Weight.DECISIVE && !hasOpenRequestBefore(outcome.order)) return true;
        }
        return !hasFirstTries() && !hasOpenRequestBefore(Integer.MAX_VALUE);
    }

    private boolean hasOpenRequestBefore(int order) {
        for (Runner runner : runners) {
            if (runner.hasSent() && runner.order < order) return true;
        }
        return false;
    }

    private boolean hasFirstTries() {
        for (Entry entry : entries) {
            if (!entry.isRepeat) return true;
        }
        for (Runner runner : runners) {
            if (!runner.isRepeat) return true;
        }
        return false;
    }

    /** The milliseconds until the next entry starts, or NEVER. */
    private long nextStartIn() {
        if (entries.isEmpty() || !hasFirstTries()) return State.NEVER;
        for (Outcome outcome : outcomes.values()) {
            if (outcome.weight == Weight.DECISIVE) return State.NEVER;
        }
        long pause = entries.element().due - SystemClocks.awake();
        for (Runner runner : runners) pause = Math.max(pause, runner.headStartLeft());
        return pause;
    }

    private void start(Entry entry) {
        boolean reuses = kept != null && !request.isForTime() && kept.isUsable(entry.url, request.time());
        if (kept != null && !reuses) kept.end();
        Connection connection = reuses
                ? kept
                : new Connection(entry.url, request.tls().new Check(request.time(), request.isForTime()), silence);
        kept = null;
        connection.noteRequest(request.isForTime());
        var runner = new Runner(connection, entry.isRepeat);
        runners.add(runner);
        var thread = new Thread(runner, "licraft-attempt");
        thread.setDaemon(true);
        thread.start();
    }

    /** Waits until this runner may send, so that a healthy server gets the request once. False if the race is over. */
    private synchronized boolean awaitTurn(Runner runner) throws InterruptedException {
        runner.isReady = true;
        while (!hasEnded && !isOver()) {
            long pause = turnIn(runner);
            if (pause > 0) {
                wait(Math.min(pause, LOOK_AT_LIMIT));
                continue;
            }
            runner.isReady = false;
            runner.order = ++lastOrder;
            // Another address may lead to the same node, so a slow server must not get each request twice.
            long response = Math.max(HEAD_START, Math.min(2 * routes.responseTime(), LONGEST_HEAD_START));
            runner.headStart = response + 2L * runner.connection.roundTrip() + request.held();
            runner.connection.stopwatch.restart();
            return true;
        }
        return false;
    }

    private long turnIn(Runner runner) {
        long pause = 0;
        for (Runner other : runners) {
            if (other.hasSent()) pause = Math.max(pause, other.headStartLeft());
        }
        for (Runner earlier : runners.subList(0, runners.indexOf(runner))) {
            // An earlier address keeps its turn while only this JVM is slow.
            boolean isNext = earlier.isReady || earlier.connection.stopwatch.isPaused();
            if (isNext) pause = Math.max(pause, LOOK_AT_HANDSHAKE);
        }
        return pause;
    }

    /** Takes either a response or a failure. */
    private synchronized void finish(Runner runner, Response response, Failure failure) {
        // The end of the race closes its connection, which says nothing about the address.
        if (hasEnded || isOver()) return;
        runners.remove(runner);
        Outcome outcome = response == null ? runner.failed(failure) : runner.responded(response);
        if (response != null && response.status() < 500) {
            routes.noteService(runner.connection.stopwatch.elapsed() - request.held());
        }
        if (outcome.weight.compareTo(Weight.DECISIVE) < 0) {
            outcome.connection.end();
            // A user who waits is told before the race ends.
            silence.noteFailure(outcome.url(), outcome.failure.getMessage());
        }
        // A standby, or a node that is restarting, may serve before a silent address is given up.
        if (outcome.weight == Weight.STANDBY || outcome.weight == Weight.UNREACHABLE) {
            entries.add(new Entry(outcome.url(), runner.begun + HEAD_START, true));
        }
        // A standby that restarts to take over has still shown that the service is near.
        Outcome earlier = outcomes.get(outcome.url());
        if (earlier == null || earlier.weight.compareTo(outcome.weight) <= 0) outcomes.put(outcome.url(), outcome);
        notifyAll();
    }

    private synchronized void abort(Error thrown) {
        error = thrown;
        notifyAll();
    }

    /** Whether a node that does not serve names no address that the race should include. */
    private boolean isPlainStandby(Json problem) {
        if (!problem.is("code", "standby") && !problem.is("code", "unavailable")) return false;
        List<String> known = request.search().urls().stream().map(URI::getRawAuthority).toList();
        return Addresses.urls(problem).stream().allMatch(url -> known.contains(URI.create(url).getRawAuthority()));
    }

    /** One try of one URL. */
    private final class Runner implements Runnable {
        final Connection connection;
        final boolean isRepeat;
        final long begun = SystemClocks.awake();
        private final boolean isReused;
        boolean isReady;
        int order; // 0 until it sends
        /** Until its connection has waited this long, no other runner starts. After it has sent, none sends either. */
        long headStart = HEAD_START;

        Runner(Connection connection, boolean isRepeat) {
            this.connection = connection;
            this.isRepeat = isRepeat;
            isReused = connection.isOpen();
            connection.stopwatch.restart();
        }

        @Override
        public void run() {
            try {
                if (!isReused) routes.open(connection, request.search());
                if (awaitTurn(this)) finish(this, connection.post(request.body()), null);
            } catch (Failure e) {
                finish(this, null, e);
            } catch (IOException | InterruptedException | RuntimeException e) {
                Failure failure = connection.failure(e);
                boolean isStale = isReused && failure.kind == Kind.NO_ANSWER;
                finish(this, null, isStale ? new Failure(Kind.STALE_CONNECTION, failure.getMessage(), e) : failure);
            } catch (Error e) {
                abort(e);
            }
        }

        boolean hasSent() {
            return order > 0;
        }

        long headStartLeft() {
            // A runner that is about to send, or is busy in this JVM, is not silent.
            if (isReady || connection.stopwatch.isPaused()) return LOOK_AT_HANDSHAKE;
            return headStart - connection.stopwatch.elapsed();
        }

        Outcome failed(Failure failure) {
            Weight weight = failure.isMismatch(request.hasReachedServer()) ? Weight.MISMATCH : Weight.UNREACHABLE;
            if (failure.kind == Kind.TLS_DATES || failure.kind == Kind.STALE_CONNECTION) weight = Weight.DECISIVE;
            return new Outcome(connection, null, failure, weight, ++lastOrder);
        }

        Outcome responded(Response response) {
            if (response.status() == 200) return new Outcome(connection, response, null, Weight.SUCCESS, order);
            String why = "HTTP " + response.status();
            Weight weight = Weight.DECISIVE;
            try {
                Json problem = Json.parse(response.body());
                why = Answer.problem(problem).summary();
                if (isPlainStandby(problem)) weight = Weight.STANDBY;
            } catch (IllegalArgumentException e) {
                // It is signed or malformed, and the round finds out which.
            }
            return new Outcome(connection, response, new Failure(Kind.NO_ANSWER, why, null), weight, order);
        }
    }
}
