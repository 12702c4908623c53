package licraft;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import licraft.Builder.Settings;

/**
 * Gets and keeps the licenses of one product.
 *
 * <p>All methods are thread-safe. Those that throw InterruptedException run one after the other. The others never
 * wait for the network. A request that was sent and has no outcome stays open, also after an interrupt or a crash,
 * and {@link #maintain} repeats it. A bad argument throws IllegalArgumentException.
 */
public final class Agent implements AutoCloseable {
    private final Settings settings;
    private final Store store;
    private final Rules rules;
    private final Exchange exchange;
    private final Schedule schedule;
    private final Engine engine;
    private final ReentrantLock turn = new ReentrantLock(true);
    private final Semaphore changed = new Semaphore(0);

    private interface Work {
        void run() throws LicenseException, InterruptedException;
    }

    Agent(Settings settings, Store store, Http http) {
        this.settings = settings;
        this.store = store;
        rules = new Rules(settings);
        exchange = new Exchange(settings, store, http);
        schedule = new Schedule(store, settings);
        engine = new Engine(store, rules, exchange, schedule);
    }

    /** Starts the settings of an agent that keeps its state in this folder. */
    public static Builder builder(Path folder, Device identity) {
        return new Builder(Objects.requireNonNull(folder, "folder"), identity);
    }

    /** The same for a job: it needs a token for jobs, and no folder or serial number. The host name can be null. */
    public static Builder job(String pid, String hostName) {
        return new Builder(null, new Device(pid, "job", hostName));
    }

    /** Registers with a token from the operator. This ends the use of seats. Give borrowed licenses back first. */
    public Status register(String token) throws LicenseException, InterruptedException {
        return online(() -> engine.send("register", registration(token)));
    }

    /** Asks for exactly these counts by tag, and gives all others back. Check {@link Status#refused()}. */
    public Status request(Map<String, ? extends Number> counts) throws LicenseException, InterruptedException {
        List<Json> licenses = licenses(counts);
        return inTurn(() -> {
            needServer();
            boolean mine = store.takeOver();
            // Each process of a product makes the same request at its start.
            if (rules.wants(store.get(), licenses)) {
                if (mine) engine.renew(s -> rules.authorize(s, licenses));
                return;
            }
            store.own();
            if (store.get().blocked()) {
                // If the open request fails again, a later round still asks for these counts.
                store.commit(s -> {
                    s.wanted = s.wanted.with("licenses", licenses);
                    s.askAgain = s.instance() != null;
                });
            }
            engine.send("authorize", s -> rules.authorize(s, licenses));
            store.check();
        });
    }

    /**
     * Like {@link #request}, but if too few seats are free, the product waits in the queue up to the limit. It returns
     * at once with a {@link #place}, and {@link #run} takes the seats. Another request ends the wait.
     */
    public Status queue(Duration limit, Map<String, ? extends Number> counts)
            throws LicenseException, InterruptedException {
        List<Json> licenses = licenses(counts);
        long until = store.boot() + Math.min(State.NEVER, TimeUnit.MILLISECONDS.convert(limit));
        return inTurn(() -> {
            if (!store.takeOver() && rules.wants(store.get(), licenses)) store.check();
            else online(() -> engine.send("authorize", s -> rules.queue(s, licenses, until)));
        });
    }

    /**
     * Like {@link #queue}, but returns when the wait is over. {@link #count} tells whether the seats have come. If it
     * is interrupted, the product leaves the queue, and keeps no more than it had before.
     */
    public Status await(Duration limit, Map<String, ? extends Number> counts)
            throws LicenseException, InterruptedException {
        var before = new TreeMap<String, Long>();
        counts.forEach((tag, wanted) -> before.put(tag, Math.min(wanted.longValue(), count(tag))));
        try {
            return awaitEnd(limit, counts);
        } catch (InterruptedException interrupted) {
            try {
                if (!readsOnly()) request(before);
            } catch (LicenseException e) {
                interrupted.addSuppressed(e);
            }
            throw interrupted;
        }
    }

    private Status awaitEnd(Duration limit, Map<String, ? extends Number> counts)
            throws LicenseException, InterruptedException {
        long begun = store.boot();
        Duration left = limit;
        // A reader has no place. It waits for the process that has the folder, or takes over.
        while (readsOnly() && !left.isNegative()
                && counts.entrySet().stream().anyMatch(one -> count(one.getKey()) < one.getValue().longValue())) {
            queue(left, counts);
            Thread.sleep(200);
            left = limit.minusMillis(store.boot() - begun);
        }
        queue(left, counts);
        while (place() > 0) {
            Thread.sleep(Math.min(due().toMillis(), 1000));
            try {
                maintain();
            } catch (LicenseException e) {
                if (place() == 0 || exchange.isClosed()) throw e;
                warn(e.getMessage());
            }
        }
        return status();
    }

    /** The place in the queue, from 1. It is 0 if the product does not wait. */
    public long place() {
        State.Queue queue = store.get().queue;
        return queue == null ? 0 : queue.place();
    }

    /**
     * Gives back all seats, because the product stops. After the next start, {@link #run} takes them again. An agent
     * that only reads leaves them to the one that renews.
     */
    public Status returnSeats() throws LicenseException, InterruptedException {
        return inTurn(() -> {
            if (!store.takeOver() || store.get().pace() == State.NEVER && store.get().open.isEmpty()) return;
            online(() -> engine.send("authorize", rules::returnSeats));
        });
    }

    /** Like {@link #request}, for use without a network. With 0 days, it only gives back. */
    public Status borrow(int days, Map<String, ? extends Number> counts) throws LicenseException, InterruptedException {
        return online(() -> engine.send("authorize", borrowing(days, counts)));
    }

    /** Replaces the key of the product and its ID certificate. Older backups of the folder become useless. */
    public Status renewKey() throws LicenseException, InterruptedException {
        return online(() -> engine.send("renew-id", s -> rules.renewId(s, true)));
    }

    /** Gives all licenses back, and ends the registration. */
    public Status deregister() throws LicenseException, InterruptedException {
        return online(() -> engine.send("deregister", rules::deregister));
    }

    /** Stores a record of a use at this moment. */
    public void measure(String tag, long amount) throws LicenseException {
        measure(tag, amount, Duration.ZERO);
    }

    /** Stores a record of a use of this length that ends now. It counts in the period in which it began. */
    public void measure(String tag, long amount, Duration length) throws LicenseException {
        if (settings.ephemeral()) throw new LicenseException("invalid", "A job has no folder, so it cannot measure.");
        long now = store.now();
        Json record = Json.of("tag", Limits.text("tag", tag),
                "amount", Limits.number("amount", amount, 0, Limits.MAX_COUNT),
                "from", Math.max(0, now - Limits.number("length", length.toMillis(), 0, State.NEVER)), "to", now);
        store.own();
        checkIdentity();
        store.commit(s -> {
            s.recordsUdi = settings.identity().udi();
            s.records.add(record.with("sequence", ++s.sequence));
        });
        wake();
    }

    /** Sends the usage records. The agent keeps each one until it is acknowledged. */
    public Status report() throws LicenseException, InterruptedException {
        return online(() -> engine.report(null));
    }

    /** Sends the first report of a product that is not registered. */
    public Status report(String token) throws LicenseException, InterruptedException {
        return online(() -> engine.report(checked(token)));
    }

    /** Writes the request of {@link #register} into a file. The file has the token. */
    public void exportRegister(Path file, String token) throws LicenseException, InterruptedException {
        change(() -> engine.export(file, "register", registration(token)));
    }

    /** Writes the request of {@link #borrow} into a file. What it gives back cannot be used from now on. */
    public void exportBorrow(Path file, int days, Map<String, ? extends Number> counts)
            throws LicenseException, InterruptedException {
        change(() -> engine.export(file, "authorize", borrowing(days, counts)));
    }

    /** Writes the request of {@link #renewKey} into a file. Without a network, this is needed within each year. */
    public void exportRenewKey(Path file) throws LicenseException, InterruptedException {
        change(() -> engine.export(file, "renew-id", s -> rules.renewId(s, true)));
    }

    /** Like {@link #exportRenewKey}, but only the ID certificate is new. */
    public void exportRenewId(Path file) throws LicenseException, InterruptedException {
        change(() -> engine.exportRenewId(file));
    }

    /** Writes the request of {@link #deregister} into a file. */
    public void exportDeregister(Path file) throws LicenseException, InterruptedException {
        change(() -> engine.export(file, "deregister", rules::deregister));
    }

    /** Writes the request of {@link #report()} into a file. */
    public void exportReport(Path file) throws LicenseException, InterruptedException {
        change(() -> engine.exportReport(file, null));
    }

    /** Writes the request of {@link #report(String)} into a file. */
    public void exportReport(Path file, String token) throws LicenseException, InterruptedException {
        change(() -> engine.exportReport(file, checked(token)));
    }

    /** Takes the answer to an exported request. */
    public Status importAnswer(Path file) throws LicenseException, InterruptedException {
        return change(() -> {
            try (var in = Files.newInputStream(file)) {
                engine.importAnswer(Input.mailed(in.readNBytes(Http.MAX_BODY)));
            } catch (IOException e) {
                throw Folder.failure("read", file, e);
            }
        });
    }

    /** Forgets the newest time, after a server had its clock far ahead. Only the operator may decide this. */
    public void resetNewestTime() throws LicenseException {
        store.commit(s -> s.newest = 0);
    }

    /** Does what is due: an open request, renewals, a report. */
    public Status maintain() throws LicenseException, InterruptedException {
        return inTurn(() -> {
            if (store.takeOver()) engine.maintain();
            else store.maintain();
        });
    }

    /** How long until {@link #maintain} has something to do, but at most a day. Other calls can change it. */
    public Duration due() {
        long due = Math.min(State.DAY, store.due());
        if (!store.readsOnly()) {
            for (var task : Schedule.Task.values()) due = Math.min(due, schedule.due(task));
        }
        return Duration.ofMillis(Math.max(0, due));
    }

    /** Calls {@link #maintain} when it is due, until the agent is closed. It goes on after each failure. */
    public void run(Consumer<LicenseException> onFailure) throws InterruptedException {
        while (!exchange.isClosed()) {
            long atLeast = 0;
            try {
                if (due().isZero()) maintain();
            } catch (LicenseException e) {
                if (!e.code().equals("closed")) onFailure.accept(e);
                if (e.code().equals("storage")) atLeast = 1000;
            }
            changed.drainPermits();
            if (exchange.isClosed()) return;
            // Timers stop while the machine sleeps. So look at the clocks again soon.
            changed.tryAcquire(Math.max(atLeast, Math.min(due().toMillis(), 2000)), TimeUnit.MILLISECONDS);
        }
    }

    /** How many of this license the product may use now. {@link Status#expires()} does not change it. */
    public long count(String tag) {
        State s = store.current();
        long now = store.now();
        for (Json license : s.licenses()) {
            if (!license.is("tag", tag)) continue;
            return Math.min(s.held(license, now, store.boot()), s.verdict(license, settings, now, store.wall()).count);
        }
        return 0;
    }

    /** What the agent knows now. */
    public Status status() {
        State s = store.current();
        long now = store.now();
        return s.status(s.verdicts(settings, now, store.wall()), now, store.boot());
    }

    /** Why the folder cannot be read or written. The licenses stay. */
    public Optional<String> storageFailure() {
        store.current();
        return Optional.ofNullable(store.failure()).map(LicenseException::getMessage);
    }

    /** Whether this agent does not renew: another one has the folder, or the folder is read-only. */
    public boolean readsOnly() {
        return store.readsOnly();
    }

    /** Ends running calls and unlocks the folder. It gives nothing back, but from now on each count is 0. */
    @Override
    public void close() throws LicenseException {
        exchange.close();
        wake();
        store.close();
    }

    static void warn(String message) {
        System.getLogger("licraft").log(System.Logger.Level.WARNING, message);
    }

    private Status online(Work work) throws LicenseException, InterruptedException {
        needServer();
        return change(work);
    }

    /** Runs work that needs the folder. It also fails if the outcome is only in memory. */
    private Status change(Work work) throws LicenseException, InterruptedException {
        return inTurn(() -> {
            store.own();
            work.run();
            store.check();
        });
    }

    private void needServer() throws LicenseException {
        if (!settings.urls().isEmpty()) return;
        throw new LicenseException("invalid", "The address of the server is not set. Set it, or export a file.");
    }

    private Status inTurn(Work work) throws LicenseException, InterruptedException {
        turn.lockInterruptibly();
        try {
            if (exchange.isClosed()) throw LicenseException.closed();
            work.run();
            schedule.tidy();
            return status();
        } finally {
            turn.unlock();
            wake();
        }
    }

    private void wake() {
        if (changed.availablePermits() == 0) changed.release();
    }

    private Consumer<State> registration(String token) throws LicenseException {
        checkIdentity();
        return s -> rules.register(s, checked(token));
    }

    private Consumer<State> borrowing(int days, Map<String, ? extends Number> counts) {
        Limits.number("number of days", days, 0, Integer.MAX_VALUE);
        List<Json> licenses = licenses(counts);
        return s -> rules.borrow(s, licenses, days, store.now());
    }

    private void checkIdentity() throws LicenseException {
        State s = store.get();
        Device device = settings.identity();
        if (s.records.isEmpty() || s.recordsUdi.is("pid", device.pid()) && s.recordsUdi.is("sn", device.sn())) return;
        throw new LicenseException("identity-changed", "The folder has usage records of another device, "
                + s.recordsUdi + ". Report until they are acknowledged, or use another folder.");
    }

    private static String checked(String token) {
        Limits.number("length of the token", Input.pasted(token).length(), 1, 256);
        return Input.pasted(token);
    }

    private static List<Json> licenses(Map<String, ? extends Number> counts) {
        Limits.number("number of licenses", counts.size(), 0, 64);
        return new TreeMap<String, Number>(counts).entrySet().stream()
                .map(entry -> Json.of("tag", Limits.text("tag", entry.getKey()),
                        "count", Limits.number("count", entry.getValue().longValue(), 0, Limits.MAX_COUNT)))
                .toList();
    }
}
