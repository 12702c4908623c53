package licraft;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import licraft.Builder.Settings;
import licraft.Calls.Shortcut;
import licraft.Calls.Work;

/**
 * Gets and keeps the licenses of one product. {@link Builder#checkout} is the short way to use it.
 *
 * <p>All methods are thread-safe. Those that throw InterruptedException run one after the other. The others never
 * wait for the network. A request that was sent and has no outcome stays open, also after an interrupt or a crash,
 * and {@link #maintain} repeats it. A bad argument throws IllegalArgumentException.
 */
public final class Agent implements AutoCloseable {
    /** Only a checkout replaces it, between two calls. So a call must read it inside its work. */
    private volatile Core core;
    private final FromFiles files;
    private volatile boolean isClosed;
    private final Calls calls = new Calls(this::store);
    private final Semaphore changed = new Semaphore(0);

    /** Opens the state at another place, or returns the former core. */
    interface Move {
        Core from(Core former) throws LicenseException;
    }

    Agent(Core core, FromFiles files) {
        this.core = core;
        this.files = files;
    }

    /**
     * The code of this machine, for which a vendor issues a license file. It is the same for every user and product.
     *
     * @throws LicenseException if the machine has no ID, as in some containers
     */
    public static String machineCode() throws LicenseException {
        String code = Machine.code();
        if (code != null) return code;
        throw new LicenseException("invalid", "The machine code is unknown, because this machine has no machine ID."
                + " In a container, mount /etc/machine-id of the host.");
    }

    /**
     * Starts the settings of an agent that keeps its state in the default directory of this product, user and host.
     * Its serial number is a random one that is stored there.
     */
    public static Builder builder(String pid) {
        return new Builder(null, pid, null);
    }

    /** The same for a product with its own serial number, which is then the device of a license. */
    public static Builder builder(Device identity) {
        return new Builder(null, identity.pid(), identity.sn()).hostName(identity.hostName());
    }

    /** Starts the settings of an agent that keeps its state in this folder. */
    public static Builder builder(Path folder, Device identity) {
        return new Builder(Objects.requireNonNull(folder, "folder"), identity.pid(), identity.sn())
                .hostName(identity.hostName());
    }

    /** The same with the default serial number: a random one that is stored in the directory. */
    public static Builder builder(Path folder, String pid) {
        return new Builder(Objects.requireNonNull(folder, "folder"), pid, null);
    }

    /**
     * The same for a job: it needs a token for jobs, and no folder or serial number. If the host name is null, a
     * checkout sends the name of the machine.
     */
    public static Builder job(String pid, String hostName) {
        return Builder.forJob(pid).hostName(hostName).sendHostName(true);
    }

    /** Registers with a token from the operator. This ends the use of seats. Give borrowed licenses back first. */
    public Status register(String token) throws LicenseException, InterruptedException {
        return online(() -> core.rules().sharesRegistration(store().get(), checked(token)),
                () -> core.engine().send("register", registration(token)));
    }

    /** Registers with the token of the connection string. */
    public Status register() throws LicenseException, InterruptedException {
        if (settings().token() != null) return register(settings().token());
        if (settings().allSkipped() != null) throw settings().allSkipped().again();
        throw LicenseException.noConnection("No connection string is set. " + LicenseException.ASK_FOR_CONNECTION);
    }

    /** Like {@link #register()}, but a job registers only with its next request, which the registration carries. */
    void registerForCheckout() throws LicenseException, InterruptedException {
        if (settings().ephemeral() && settings().canRegister()) {
            String token = settings().role().parent() == null ? checked(settings().token()) : null;
            online(() -> core.requests().prepareRegistration(token));
        } else {
            register();
        }
    }

    /**
     * Asks for exactly these counts by tag, and gives back all others that no other process needs. Check
     * {@link Status#refused()}.
     */
    public Status request(Map<String, ? extends Number> counts) throws LicenseException, InterruptedException {
        return request(Counts.checked(counts), Claim.NO_WAIT);
    }

    Status request(Counts licenses, long waitsUntil) throws LicenseException, InterruptedException {
        boolean waits = waitsUntil != Claim.NO_WAIT;
        long patience = waits ? Math.max(Waits.SHORTEST_ROUND, waitsUntil - store().boot()) : State.NEVER;
        return call(patience, () -> core.requests().requestLocally(licenses, waits),
                () -> core.requests().request(licenses, waitsUntil));
    }

    /**
     * Like {@link #request}, but if too few seats are free, the product waits in the queue up to the limit. It returns
     * at once with a {@link #place}, and {@link #run} takes the seats. Another request ends the wait.
     */
    public Status queue(Duration limit, Map<String, ? extends Number> counts)
            throws LicenseException, InterruptedException {
        return request(Counts.checked(counts), deadline(limit));
    }

    /**
     * Like {@link #queue}, but returns when the wait is over. {@link #count} tells whether the seats have come. If it
     * is interrupted, the product leaves the queue, and keeps no more than it had before.
     *
     * @throws LicenseException at once for a permanent error; for an outage, only if it lasts until the limit
     */
    public Status await(Duration limit, Map<String, ? extends Number> counts)
            throws LicenseException, InterruptedException {
        Counts licenses = Counts.checked(counts);
        Counts before = licenses.intersection(licenses.map(core::count));
        try {
            new Waiter(this, licenses, deadline(limit)).await(() -> false);
            return status();
        } catch (InterruptedException interrupted) {
            try {
                if (!readsOnly()) request(before, Claim.NO_WAIT);
            } catch (LicenseException e) {
                interrupted.addSuppressed(e);
            }
            throw interrupted;
        }
    }

    /** The place in the queue, from 1. It can grow, because users take turns. It is 0 if this agent does not wait. */
    public long place() {
        State s = store().current();
        return s.queue == null || !s.claim.waits() ? 0 : s.queue.place();
    }

    /** Whether the wait of {@link #queue} goes on. Unlike {@link #place}, it needs no response from the server. */
    public boolean isWaiting() {
        store().refresh();
        return store().get().claim.waits() && !readsOnly() && !isClosed();
    }

    /**
     * Gives back the seats that no other process needs, because this one stops. After the next start, {@link #run}
     * takes those of the last process again.
     */
    public Status returnSeats() throws LicenseException, InterruptedException {
        return call(State.NEVER, () -> core.requests().returnSeatsLocally(), () -> core.requests().returnSeats());
    }

    /**
     * Like {@link #request}, for use without a network. With 0 days, it only gives back, and fails if another process
     * of the product uses the license.
     */
    public Status borrow(int days, Map<String, ? extends Number> counts) throws LicenseException, InterruptedException {
        return online(() -> core.engine().send("authorize", borrowing(days, counts)));
    }

    /** Like {@link #request}, but all borrowed licenses become ordinary ones. */
    void endBorrowing(Counts licenses) throws LicenseException, InterruptedException {
        online(() -> core.engine().send("authorize",
                s -> core.rules().endBorrowing(s, core.inheritance().subtractFrom(licenses, s), store().boot())));
    }

    /** Succeeds if a server responds. */
    void probe() throws LicenseException, InterruptedException {
        core.exchange().hurry();
        online(() -> core.engine().probe());
    }

    /** Replaces the key of the product and its ID certificate. Older backups of the folder become useless. */
    public Status renewKey() throws LicenseException, InterruptedException {
        return online(() -> core.engine().send("renew-id", s -> core.rules().renewId(s, true)));
    }

    /** Gives all licenses back, and ends the registration. */
    public Status deregister() throws LicenseException, InterruptedException {
        boolean wasRegistered = store().current().instance() != null;
        // Another process can complete the request.
        return online(() -> wasRegistered && store().get().instance() == null,
                () -> core.engine().send("deregister", core.rules()::deregister));
    }

    /** Stores a record of a use at this moment. */
    public void measure(String tag, long amount) throws LicenseException {
        measure(tag, amount, Duration.ZERO);
    }

    /** Stores a record of a use of this length that ends now. It counts in the period in which it began. */
    public void measure(String tag, long amount, Duration length) throws LicenseException {
        if (settings().ephemeral()) {
            throw new LicenseException("invalid",
                    "A job or run has no directory for usage records, so it cannot measure. Open an agent for them.");
        }
        store().current();
        long now = store().now();
        Json record = Json.of("tag", Limits.text("tag", tag),
                "amount", Limits.number("amount", amount, 0, Limits.MAX_COUNT),
                "from", Math.max(0, now - Limits.number("length", length.toMillis(), 0, State.NEVER)), "to", now);
        checkIdentity();
        calls.commit(s -> {
            s.recordsUdi = settings().identity(s).udi();
            s.records.add(record.with("sequence", ++s.sequence));
        });
        wake();
    }

    /** Sends the usage records. The agent keeps each one until it is acknowledged. */
    public Status report() throws LicenseException, InterruptedException {
        return online(() -> core.engine().report(firstReportToken()));
    }

    /** Sends the first report of a product that is not registered. */
    public Status report(String token) throws LicenseException, InterruptedException {
        return online(() -> core.engine().report(checked(token)));
    }

    /** Writes the request of {@link #register} into a file. The file has the token. */
    public void exportRegister(Path file, String token) throws LicenseException, InterruptedException {
        change(() -> core.engine().export(file, "register", registration(token)));
    }

    /** Writes the request of {@link #borrow} into a file. What it gives back cannot be used from now on. */
    public void exportBorrow(Path file, int days, Map<String, ? extends Number> counts)
            throws LicenseException, InterruptedException {
        change(() -> core.engine().export(file, "authorize", borrowing(days, counts)));
    }

    /** Writes the request of {@link #renewKey} into a file. Without a network, this is needed within each year. */
    public void exportRenewKey(Path file) throws LicenseException, InterruptedException {
        change(() -> core.engine().export(file, "renew-id", s -> core.rules().renewId(s, true)));
    }

    /** Like {@link #exportRenewKey}, but only the ID certificate is new. */
    public void exportRenewId(Path file) throws LicenseException, InterruptedException {
        change(() -> core.engine().exportRenewId(file));
    }

    /** Writes the request of {@link #deregister} into a file. */
    public void exportDeregister(Path file) throws LicenseException, InterruptedException {
        change(() -> core.engine().export(file, "deregister", core.rules()::deregister));
    }

    /** Writes the request of {@link #report()} into a file. */
    public void exportReport(Path file) throws LicenseException, InterruptedException {
        change(() -> core.engine().exportReport(file, firstReportToken()));
    }

    /** Writes the request of {@link #report(String)} into a file. */
    public void exportReport(Path file, String token) throws LicenseException, InterruptedException {
        change(() -> core.engine().exportReport(file, checked(token)));
    }

    /** Takes the answer to an exported request. */
    public Status importAnswer(Path file) throws LicenseException, InterruptedException {
        return change(() -> {
            try (var in = Files.newInputStream(file)) {
                core.engine().importAnswer(Input.mailed(in.readNBytes(Http.MAX_BODY)));
            } catch (IOException e) {
                throw Folder.failure("read", file, e);
            }
        });
    }

    /** Forgets the newest time, after a server had its clock far ahead. Only the operator may decide this. */
    public void resetNewestTime() throws LicenseException {
        calls.commit(s -> s.newest = 0);
    }

    /** Does what is due: an open request, renewals, a report. It does nothing while another process makes a call. */
    public Status maintain() throws LicenseException, InterruptedException {
        Shortcut isIdle = () -> {
            if (!store().readsOnly()) return store().due(core.schedule().due()) > 0;
            store().maintain();
            return true;
        };
        return call(State.NEVER, isIdle, () -> core.engine().maintain());
    }

    /** How long until {@link #maintain} has something to do, but at most a day. Other calls can change it. */
    public Duration due() {
        store().refresh();
        // Another process may have done what has failed here.
        if (store().get().isShared) core.schedule().tidy();
        return Duration.ofMillis(Math.max(0, Math.min(State.DAY, store().due(core.schedule().due()))));
    }

    /** Calls {@link #maintain} when it is due, until the agent is closed. It goes on after each failure. */
    public void run(Consumer<LicenseException> onFailure) throws InterruptedException {
        while (!isClosed) {
            long atLeast = 0;
            try {
                if (due().isZero()) maintain();
            } catch (LicenseException e) {
                if (!e.code().equals("closed")) onFailure.accept(e);
                if (e.code().equals("storage")) atLeast = 1000;
            }
            changed.drainPermits();
            if (isClosed) return;
            // Timers stop while the machine sleeps. So look at the clocks again soon.
            changed.tryAcquire(Math.max(atLeast, Math.min(due().toMillis(), 2000)), TimeUnit.MILLISECONDS);
        }
    }

    /** How many of this license the product may use now. {@link Status#expires()} does not change it. */
    public long count(String tag) {
        return files.taken().has(tag) && !isClosed ? files.count(tag) : core.count(tag);
    }

    /** What the agent knows now. */
    public Status status() {
        return isClosed ? core.status() : files.addTo(core.status());
    }

    /**
     * The licenses of the server that the customer owns. It takes no seat and records no denial. The product needs a
     * registration or a connection string. It does not wait for other calls.
     */
    public List<Availability> available() throws LicenseException, InterruptedException {
        if (isClosed) throw LicenseException.closed();
        return core.poolQuery().run(State.NEVER);
    }

    /** Why the directory or a file with inherited seats cannot be used. Stored licenses stay. */
    public Optional<String> storageFailure() {
        State s = store().current();
        return Optional.ofNullable(store().failure()).map(LicenseException::getMessage)
                .or(() -> core.inheritance().failure(s));
    }

    /** Whether this agent does not renew: the directory is read-only, or another process cannot share it. */
    public boolean readsOnly() {
        return store().readsOnly();
    }

    /** Ends running calls and unlocks the folder. It gives nothing back, but from now on each count is 0. */
    @Override
    public void close() throws LicenseException {
        isClosed = true;
        wake();
        files.close();
        core.close();
    }

    Core core() {
        return core;
    }

    Store store() {
        return core.store();
    }

    Settings settings() {
        return core.settings();
    }

    /** Goes on with another state. The product keeps its reference to this agent. */
    void move(Move move) throws LicenseException, InterruptedException {
        calls.betweenCalls(() -> {
            if (isClosed) throw LicenseException.closed();
            Core former = core;
            core = move.from(former);
            if (core == former) return;
            wake();
            if (isClosed) core.close();
            // A state in memory stays open, so that another thread that is reading it still finds the licenses.
            if (!former.settings().ephemeral()) former.store().close();
        });
    }

    static void warn(String message) {
        System.getLogger("licraft").log(System.Logger.Level.WARNING, message);
    }

    boolean isClosed() {
        return isClosed;
    }

    long inherited(String tag) {
        return core.inheritance().addTo(0, tag, store().get());
    }

    int outerJobs() {
        return core.inheritance().outerJobs(store().get());
    }

    boolean holds(Counts licenses) {
        return core.holds(licenses);
    }

    /** The time since boot at which a wait ends. */
    long deadline(Duration limit) {
        return store().boot() + Limits.millis(limit);
    }

    void limitTimeout(long longest) {
        core.exchange().limitTimeout(longest);
    }

    private Status online(Work work) throws LicenseException, InterruptedException {
        return online(Shortcut.NONE, work);
    }

    private Status online(Shortcut shortcut, Work work) throws LicenseException, InterruptedException {
        settings().needServer();
        return change(shortcut, work);
    }

    private Status change(Work work) throws LicenseException, InterruptedException {
        return change(Shortcut.NONE, work);
    }

    /** Runs work that needs the folder. It also fails if the outcome is only in memory. */
    private Status change(Shortcut shortcut, Work work) throws LicenseException, InterruptedException {
        return call(State.NEVER, shortcut, () -> {
            work.run();
            store().check();
        });
    }

    private Status call(long patience, Shortcut shortcut, Work work) throws LicenseException, InterruptedException {
        try {
            calls.run(Math.min(patience, core.exchange().timeout()), shortcut, work);
            core.schedule().tidy();
            return status();
        } catch (LicenseException e) {
            Support.note("failure", e::getMessage);
            throw e;
        } finally {
            Support.noteState(this);
            wake();
        }
    }

    private void wake() {
        if (changed.availablePermits() == 0) changed.release();
    }

    private Consumer<State> registration(String token) throws LicenseException {
        checkIdentity();
        return s -> core.rules().register(s, checked(token));
    }

    private Consumer<State> borrowing(int days, Map<String, ? extends Number> counts) throws LicenseException {
        Limits.number("number of days", days, 0, Integer.MAX_VALUE);
        Counts licenses = Counts.checked(counts);
        Optional<String> shared = Claims.borrowedForOthers(store().get(), licenses, store().boot());
        if (days == 0 && shared.isPresent()) {
            throw new LicenseException("invalid", shared.get() + " stays borrowed: another process of the product is"
                    + " using it. Return it there, or close that process first.");
        }
        return s -> core.rules().borrow(s, licenses, days, store().now(), store().boot());
    }

    /** The token of the connection string while the server does not know the product, or null. */
    private String firstReportToken() {
        State s = store().get();
        return s.instance() == null && s.reported.isEmpty() ? settings().token() : null;
    }

    private void checkIdentity() throws LicenseException {
        State s = store().get();
        Device device = settings().identity(s);
        if (s.records.isEmpty() || s.recordsUdi.is("pid", device.pid()) && s.recordsUdi.is("sn", device.sn())) return;
        throw new LicenseException("identity-changed", "The folder has usage records of another device, "
                + s.recordsUdi + ". Report until they are acknowledged, or use another folder.");
    }

    private static String checked(String token) {
        Limits.number("length of the token", Input.pasted(token).length(), 1, 256);
        return Input.pasted(token);
    }
}
