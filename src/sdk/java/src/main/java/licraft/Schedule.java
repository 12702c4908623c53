package licraft;

import static licraft.State.NEVER;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import licraft.Builder.Settings;

/** When the regular work is due. Each task has its own pause, so one that fails does not hold up the others. */
final class Schedule {
    /** The most urgent is first. */
    enum Task { OPEN_REQUEST, AUTHORIZATION, SEATS, ID, REPORT }

    private record Pause(int failures, long until) {}

    private final Store store;
    private final Settings settings;
    private final boolean online;
    private final Map<Task, Pause> pauses = new ConcurrentHashMap<>();

    Schedule(Store store, Settings settings) {
        this.store = store;
        this.settings = settings;
        online = !settings.urls().isEmpty();
    }

    /** Between half and all of a value that doubles with each failure. */
    static long pause(long first, long longest, int failures) {
        long value = Math.min(longest, first << Math.min(failures, 20));
        return ThreadLocalRandom.current().nextLong(value / 2, value + 1);
    }

    void failed(Task task, long retryAfter) {
        int failures = pauses.getOrDefault(task, new Pause(0, 0)).failures;
        // The wish to wait is not signed, so it must not stop the agent for long.
        long pause = Math.max(Math.min(retryAfter, State.DAY), pause(5_000, 15 * State.MINUTE, failures));
        long longest = switch (task) {
            case OPEN_REQUEST, AUTHORIZATION -> Math.min(store.get().pace() / 6, beforeNextEnd());
            case SEATS -> store.get().pace() / 12;
            case ID, REPORT -> NEVER;
        };
        pauses.put(task, new Pause(failures + 1, store.boot() + Math.min(pause, longest)));
    }

    /** A pause that leaves time for another attempt before a license ends. */
    private long beforeNextEnd() {
        long now = store.now();
        return Math.max(1000, (Verdict.nextEnd(store.get().verdicts(settings, now, store.wall()), now) - now) / 2);
    }

    /** Ends the pauses of the tasks that have nothing to do any more. */
    void tidy() {
        if (store.get().pending().isEmpty()) pauses.keySet().removeIf(task -> needed(task) > 0);
    }

    /** Milliseconds until a task is due, or the product must leave the queue. */
    long due() {
        long due = online ? Waits.left(store.get(), store.boot()) : NEVER;
        for (Task task : Task.values()) due = Math.min(due, due(task));
        return due;
    }

    /** Milliseconds until the task is due. */
    long due(Task task) {
        Pause pause = pauses.get(task);
        return online ? Math.max(needed(task), pause == null ? 0 : Math.max(0, pause.until - store.boot())) : NEVER;
    }

    private long needed(Task task) {
        State s = store.get();
        boolean idle = s.instance() != null && s.pending().isEmpty();
        return switch (task) {
            // The answer to a file has a day to arrive. Then the same request goes over the network.
            case OPEN_REQUEST -> s.pending().isEmpty() ? NEVER
                    : s.pending().number("exported", -NEVER) + State.DAY - store.steady();
            case AUTHORIZATION -> idle ? authorization(s) : NEVER;
            case SEATS -> idle ? Math.min(s.seatKey == null ? NEVER : leases(s, 3), queue(s)) : NEVER;
            case ID -> idle ? s.renewIdAt - store.time() : NEVER;
            case REPORT -> report(s);
        };
    }

    private long queue(State s) {
        return s.queue == null ? NEVER : s.queue.lookAt() - store.boot();
    }

    private long authorization(State s) {
        if (s.askAgain || s.shortestLease() != NEVER && (s.seatKey == null || s.leases.isEmpty())) return 0;
        if (Claims.correction(s).isPresent()) return 0;
        // An earlier process has ended while it waited.
        var refused = s.authorization.objects("refused");
        if (s.queue == null && refused.stream().anyMatch(one -> one.is("code", "queued"))) return 0;
        long borrowed = Math.min(s.limit, s.lowest("borrowed_until")) - store.now();
        return Math.min(s.contactAt - store.time(), Math.min(borrowed, s.seatKey == null ? NEVER : leases(s, 1)));
    }

    /** How long until this part of the shortest lease has passed. */
    private long leases(State s, int part) {
        long boot = store.boot();
        return s.leases.values().stream()
                .mapToLong(l -> l.validAt(boot) ? l.start() + l.length() / part - boot : 0).min().orElse(NEVER);
    }

    private long report(State s) {
        if (s.instance() == null && s.reported.isEmpty() || s.pending().has("new_key")) return NEVER;
        long from = s.records.isEmpty() ? s.reported.number("next_report", NEVER) - State.DAY : 0;
        long time = store.time();
        // A date further ahead than the usual 12 hours comes from a wrong clock.
        return Math.max(from, s.reportAt - time > State.DAY ? 0 : s.reportAt) - time;
    }
}
