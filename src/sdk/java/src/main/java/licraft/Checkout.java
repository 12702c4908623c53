package licraft;

import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import licraft.Status.Refusal;

/** Licenses that are held until {@link #close}, from {@link Builder#checkout}. A daemon thread renews them. */
public final class Checkout implements AutoCloseable {
    /** The server does not know the product by its ID and key, as after it was set up anew. */
    private static final Set<String> UNKNOWN_PRODUCT = Set.of("instance-unknown", "wrong-key");
    /** Others may wait for the seats, so a release outlasts a slow failover. */
    private static final long RELEASE_TIMEOUT = 10_000;
    /** The pause before a lost seat is requested again, after a wait for it has failed. */
    private static final long REJOIN_AFTER = 30_000;
    /** How long the other checkouts of a directory may take to give up a freed seat: they need two rounds. */
    private static final long OTHERS_GIVE_UP_WITHIN = 5000;
    /** Timers stop while the machine sleeps, but leases do not. */
    private static final long LONGEST_SLEEP = 1000;
    /** A vendor can change the counting while a checkout moves, but not for ever. */
    private static final int MAX_MOVES = 4;
    /** Denials that can end without a change by an administrator or the vendor. */
    private static final Set<String> TEMPORARY_DENIALS =
            Set.of("queued", "not-enough-licenses", "seats-recovering", "user-capped");

    private final Agent agent;
    private final Placement placement;
    private final FromFiles files;
    private final Inventory inventory;
    /** Those that no license file covers. */
    private final Counts licenses;
    private final Thread renewer = new Thread(this::work, "licraft-checkout");
    private final Duration limit;
    private final long serverWait;
    private final OptionalInt borrowDays;
    private final Borrowing borrowing;
    private final Silence silence;
    private final Notices notices;
    /** The end of the first wait for the licenses. */
    private final CompletableFuture<Void> started = new CompletableFuture<>();
    /** Requests for reclaimed seats, each with its failure or null. The thread makes them, so that close ends them. */
    private final BlockingQueue<CompletableFuture<LicenseException>> comebacks = new LinkedBlockingQueue<>();
    /** Published if a license is counted by run. Otherwise, other checkouts share the directory, or are other jobs. */
    private final Offer offer;
    /** The number of jobs around the product at its start, or 0 if they provide none of its licenses. */
    private int providers;
    private volatile boolean isReleased;
    /** Why the last wait for a lost license has failed. */
    private volatile LicenseException failure;

    /** Takes over the agent. The product's thread must then call {@link #open} or {@link #start}. */
    Checkout(Agent agent, Placement placement, FromFiles files, Inventory inventory, Duration limit,
            OptionalInt borrowDays) {
        this.agent = agent;
        this.placement = placement;
        this.files = files;
        this.inventory = inventory;
        this.limit = limit;
        this.borrowDays = borrowDays;
        licenses = files.rest();
        serverWait = inventory.serverWait();
        borrowing = new Borrowing(agent, placement, licenses);
        silence = store().silence;
        notices = new Notices(agent, files);
        offer = new Offer(agent);
        renewer.setDaemon(true);
    }

    /** Gets the licenses on this thread, and closes the checkout after a failure. */
    Checkout open() throws LicenseException, InterruptedException {
        boolean opened = false;
        try {
            begin();
            renewer.start();
            opened = true;
            return this;
        } finally {
            if (!opened) close();
        }
    }

    /** Gets the licenses on the thread that then renews them. */
    Checkout start() {
        renewer.start();
        return this;
    }

    private void work() {
        try {
            if (!started.isDone()) begin();
        } catch (LicenseException | InterruptedException | RuntimeException | Error e) {
            started.completeExceptionally(e);
            return;
        }
        renew();
    }

    private void begin() throws LicenseException, InterruptedException {
        try {
            if (!files.hasAll()) notices.tellDuring(this::acquireAndBorrow);
            Support.note("checkout", () -> "it has its licenses");
        } catch (LicenseException e) {
            Support.note("checkout", e::getMessage);
            notices.tellFailure(e);
            throw e;
        } finally {
            // The start may have needed no request.
            placement.unlockFirst();
            Support.noteState(agent);
        }
        notices.forgetWait();
        notices.tellNews();
        if (!licenses.map(agent::inherited).isEmpty()) providers = agent.outerJobs();
        if (agent.core().countsRuns()) offer.publish();
        started.complete(null);
    }

    private void acquireAndBorrow() throws LicenseException, InterruptedException {
        acquireForWork();
        if (borrowDays.isEmpty()) return;
        notices.tellBorrowing(borrowing.obeyVariable(borrowDays.getAsInt()));
        // The response to the return can deny a license, for example because it has expired.
        if (borrowDays.getAsInt() == 0 && !agent.holds(licenses)) acquireForWork();
    }

    private void awaitStart() throws LicenseException, InterruptedException {
        try {
            started.get();
        } catch (ExecutionException e) {
            requireOpen();
            if (e.getCause() instanceof LicenseException cause) throw cause.again();
            if (e.getCause() instanceof RuntimeException cause) throw cause;
            throw new IllegalStateException("The checkout's thread has ended. Start a new checkout.", e.getCause());
        }
    }

    private void requireOpen() {
        if (isReleased) throw new IllegalStateException("The checkout is closed.");
    }

    /** False while a license is lost, reclaimed or freed. The checkout waits for a lost one unless it is idle. */
    public boolean isHeld() {
        return !isReleased && agent.holds(licenses) && files.isHeld();
    }

    /**
     * What a product should show its user: a trial, the last day of a grace period or of a borrowed license, and the
     * result of {@code LICRAFT_BORROW}. While a license is missing, it also has the queue position, that no server can
     * be reached, and why a license file does not help. It never waits for the network. The log gets them too.
     */
    public List<String> notices() {
        return isReleased ? List.of() : notices.all();
    }

    /** Like {@link Builder#available}. This checkout's seats count as free if another checkout would share them. */
    public List<Availability> available() throws LicenseException, InterruptedException {
        requireOpen();
        return inventory.list(agent);
    }

    /**
     * Reports that the product does no licensed work until the next {@link #ensure}. After the administrator's idle
     * timeout, its seats go to those who wait for them. Repeated calls keep the time of the first one.
     */
    public void idle() {
        store().changeLocally(s -> s.idleSince = Math.min(s.idleSince, store().boot()));
    }

    /**
     * Returns at once while the licenses are held. It waits for one that is lost, as after a suspension. It ends
     * {@link #idle}, and requests reclaimed or freed seats as at the start. After {@link Builder#start}, it waits for
     * the result.
     */
    public void ensure() throws LicenseException, InterruptedException {
        awaitStart();
        if (isResting()) wake();
        long begun = store().boot();
        long until = Math.max(agent.deadline(limit), begun + agent.settings().timeout());
        while (isReleased || !agent.holds(licenses)) {
            LicenseException cause = failure;
            requireOpen();
            if (cause != null) throw cause;
            notices.tellWait();
            long silent = Math.min(silence.reportedLength(), store().boot() - begun);
            if (silent > 0 && silent >= serverWait) throw silence.unreachable(silent, null);
            if (store().boot() >= until) checkHeld();
            Thread.sleep(200);
            // A freed seat can be given up while this waits.
            if (!store().get().reclaimed.isEmpty()) wake();
        }
        notices.forgetWait();
        files.ensure();
    }

    /**
     * Borrows the licenses for use without a network. The vendor or the administrator can allow fewer days; the status
     * has the date. With 0, it returns all borrowed licenses, and the product goes on with a lease.
     *
     * @param days 0 to 365
     * @throws LicenseException if borrowing is denied, or no server responds within a few seconds; the seat then stays
     *     as it was, unless the connection breaks during the request: the status has its outcome after the next contact
     */
    public Status borrow(int days) throws LicenseException, InterruptedException {
        Limits.number("number of days", days, 0, Borrowing.MAX_DAYS);
        requireOpen();
        // A license file needs no network anyway.
        if (files.hasAll()) return status();
        if (days == 0) borrowing.end();
        else borrowFor(days);
        notices.forgetBorrowing();
        return status();
    }

    private void borrowFor(int days) throws LicenseException, InterruptedException {
        if (borrowing.usesJobSeats()) throw new LicenseException("not-borrowable", "A job cannot borrow its licenses.");
        // A request to borrow cannot wait in the queue.
        checkHeld();
        Optional<Refusal> denial = borrowing.borrow(days);
        if (denial.isPresent()) throw denied(denial.get());
    }

    /** What the agent knows now. */
    public Status status() {
        return agent.status();
    }

    /** The agent, for other calls. The checkout closes it. In a job or run, {@link Agent#measure} fails. */
    public Agent agent() {
        return agent;
    }

    /** Releases the licenses. A failure is logged: the work is done, and seats are free after their lease. */
    @Override
    public void close() {
        try {
            release();
        } catch (LicenseException e) {
            Agent.warn("Cannot release the licenses: " + e.getMessage());
        }
    }

    /** Like {@link #close}, but throws a failure. It also works in an interrupted thread. */
    public synchronized void release() throws LicenseException {
        if (isReleased) return;
        isReleased = true;
        offer.withdraw();
        renewer.interrupt();
        boolean isInterrupted = Thread.interrupted();
        try (agent) {
            renewer.join();
            giveBack();
        } catch (InterruptedException e) {
            isInterrupted = true;
            throw new LicenseException("unreachable", "The release was interrupted before the server responded.", e);
        } finally {
            if (isInterrupted) Thread.currentThread().interrupt();
            placement.unlock();
        }
    }

    /** It changes when the checkout moves. */
    private Store store() {
        return agent.store();
    }

    /** Whether missing seats must wait for the next {@link #ensure}. */
    private boolean isResting() {
        State s = store().get();
        return s.idleSince != Idleness.ACTIVE || !s.reclaimed.isEmpty();
    }

    private void wake() throws LicenseException, InterruptedException {
        // From here on, no further seat is given up.
        store().changeLocally(s -> s.idleSince = Idleness.ACTIVE);
        if (store().get().reclaimed.isEmpty()) return;
        var outcome = new CompletableFuture<LicenseException>();
        comebacks.add(outcome);
        while (!outcome.isDone() && renewer.isAlive()) {
            notices.tellWait();
            Thread.sleep(20);
        }
        LicenseException cause = outcome.getNow(null);
        if (cause != null) throw cause;
    }

    private void comeBack(CompletableFuture<LicenseException> outcome) throws InterruptedException {
        Counts reclaimed = store().get().reclaimed;
        try {
            if (!reclaimed.isEmpty()) acquireForWork();
            outcome.complete(null);
        } catch (LicenseException e) {
            // The agent would otherwise retry, and take seats that nobody uses.
            store().changeLocally(s -> Idleness.surrender(s, reclaimed));
            outcome.complete(e);
        }
    }

    private void giveBack() throws LicenseException, InterruptedException {
        boolean mayHold = isRegistered() || Carried.mayHaveSeats(store().get());
        if (!mayHold || agent.readsOnly() || borrowing.needsNoServer()) return;
        agent.limitTimeout(RELEASE_TIMEOUT);
        if (agent.core().status().licenses().values().stream().anyMatch(license -> license.borrowedUntil().isEmpty())) {
            sendRelease();
            return;
        }
        // Only a response that got lost can have granted a seat, and its lease ends it. That is not worth a wait.
        try {
            silence.within(Silence.Limit.brief(), this::sendRelease);
        } catch (LicenseException e) {
            if (!e.isTemporary()) throw e;
        }
    }

    private void sendRelease() throws LicenseException, InterruptedException {
        if (agent.core().isTransient()) {
            agent.deregister();
            return;
        }
        store().refresh();
        // Unlike a request, this leaves the seats to processes that use them without a request of their own.
        if (!store().get().peers.isEmpty()) agent.returnSeats();
        agent.request(borrowing.borrowed(), Claim.NO_WAIT);
    }

    /**
     * Gets the licenses for a product that shows that it works, by a new checkout or by {@link #ensure}. Only such a
     * product may have a freed seat again, and the server denies that seat until it has been released.
     */
    private void acquireForWork() throws LicenseException, InterruptedException {
        long begun = store().boot();
        try {
            acquireInTime(limit);
        } catch (LicenseException e) {
            if (!e.code().equals(Idleness.SEAT_FREED)) throw e;
            Set<String> missing = status().missing(licenses);
            agent.request(licenses.filter(tag -> !missing.contains(tag)).union(borrowing.borrowed()), Claim.NO_WAIT);
            long until = store().boot() + OTHERS_GIVE_UP_WITHIN;
            while (isDeniedAsFreed() && store().boot() < until) Thread.sleep(20);
            acquireInTime(limit.minusMillis(store().boot() - begun));
        }
    }

    private void acquireInTime(Duration left) throws LicenseException, InterruptedException {
        silence.within(Silence.Limit.of(Limits.millis(left), serverWait), () -> acquire(left));
    }

    private boolean isDeniedAsFreed() {
        return denial(status()).filter(denial -> denial.code().equals(Idleness.SEAT_FREED)).isPresent();
    }

    private boolean hasFreedSeats() {
        return !Idleness.freedSeats(store().get()).isEmpty();
    }

    private void acquire(Duration limit) throws LicenseException, InterruptedException {
        long until = limit.isZero() || limit.isNegative() ? Claim.NO_WAIT : agent.deadline(limit);
        boolean isUnknown = false;
        int failures = 0;
        int moves = 0;
        while (!borrowing.needsNoServer()) {
            boolean wasRegistered = isRegistered();
            try {
                try {
                    if (!takeOrMove(until, isUnknown, moves < MAX_MOVES)) break;
                } finally {
                    placement.unlockFirst();
                }
                isUnknown = false;
                moves++;
            } catch (LicenseException e) {
                boolean canRegister = agent.settings().canRegister();
                boolean wasRemoved = wasRegistered && !isRegistered() && canRegister;
                if (!wasRemoved && !isUnknown && canRegister && UNKNOWN_PRODUCT.contains(e.code())) {
                    isUnknown = true;
                    continue;
                }
                boolean waitsForToken = agent.settings().isBatchJob() && e.code().equals("token-exhausted");
                boolean isTemporary = e.isTemporary() || waitsForToken;
                boolean isHeldOffline = e.isTemporary() && agent.holds(licenses) && !agent.core().mustBecomeRun();
                long left = until - store().boot();
                boolean isOver = left <= 0 || silence.patienceLeft() == 0;
                if (!wasRemoved && !isHeldOffline && (!isTemporary || isOver)) throw e;
                Agent.warn(e.getMessage());
                if (isHeldOffline) break;
                if (wasRemoved) continue;
                long pause = Schedule.pause(1000, 10_000, failures++);
                Thread.sleep(Math.min(Math.min(left, silence.patienceLeft()), pause));
                silence.requirePatience();
            }
        }
        checkHeld();
    }

    /** Requests the licenses. Returns true if the checkout has moved to another place, and must request them there. */
    private boolean takeOrMove(long until, boolean isUnknown, boolean mayMove)
            throws LicenseException, InterruptedException {
        try {
            forgetFutureTime();
            if (isUnknown || !isRegistered() && !agent.holds(licenses)) register();
            take(until);
        } catch (LicenseException e) {
            boolean isRefusedRun = agent.settings().role().kind() == Role.Kind.RUN && e.isRefusal() && !isRegistered();
            if (mayMove && isRefusedRun && placement.moveToDirectory(agent, e)) return true;
            throw e;
        }
        if (!mayMove || !agent.core().mustBecomeRun()) return false;
        if (!agent.readsOnly()) {
            // It will queue again as a run, for all of its licenses together.
            store().changeLocally(s -> s.claim = s.claim.until(Claim.NO_WAIT));
            // Nobody else may renew the ID certificate of a product that only has runs.
            agent.maintain();
            sendRelease();
        }
        placement.moveToRun(agent);
        return true;
    }

    private void register() throws LicenseException, InterruptedException {
        if (!agent.settings().canRegister()) {
            Optional<LicenseException> skipped = Optional.ofNullable(agent.settings().allSkipped());
            throw files.denialOfRest().or(() -> skipped.map(LicenseException::again)).orElseGet(files::noConnection);
        }
        agent.registerForCheckout();
    }

    /**
     * Lets the checkout accept the right certificates of a server whose clock was far ahead. It has no operator who
     * could reset that time. The offset stays, so no license lasts longer until a server responds.
     */
    private void forgetFutureTime() throws LicenseException {
        if (!agent.readsOnly() && store().current().newest > store().wall() + State.DAY) agent.resetNewestTime();
    }

    private void take(long until) throws LicenseException, InterruptedException {
        Counts request = licenses.union(borrowing.borrowed());
        if (until == Claim.NO_WAIT) agent.request(request, until);
        else new Waiter(agent, request, until).await(this::isHopeless);
    }

    private boolean isHopeless() {
        Status status = status();
        // While a request is open, the denials are those of an earlier one.
        if (status.pending()) return false;
        boolean isDeniedForGood = denial(status).filter(one -> !TEMPORARY_DENIALS.contains(one.code())).isPresent();
        return isDeniedForGood || agent.core().mustBecomeRun();
    }

    private boolean isRegistered() {
        return store().current().instance() != null;
    }

    /** Why a license is missing. A permanent cause comes first. */
    private Optional<Refusal> denial(Status status) {
        Set<String> missing = status.missing(licenses);
        return status.refused().stream().filter(denial -> missing.contains(denial.tag()))
                .min(Comparator.comparing(denial -> TEMPORARY_DENIALS.contains(denial.code())));
    }

    private void checkHeld() throws LicenseException {
        Status status = status();
        String tag = status.missing(licenses).stream().findFirst().orElse(null);
        if (tag == null) return;
        Refusal denial = denial(status).orElse(null);
        if (denial != null) throw denied(denial);
        if (store().readsOnly()) store().check();
        String advice = silence.notice().orElse("Ask your license administrator.");
        String detail = agent.core().maintenanceDenial(tag)
                .orElse("The license for " + tag + " cannot be used (" + describe(status, tag) + "). " + advice);
        throw LicenseException.deniedToUser("not-granted", tag, detail, cause(tag, Optional.empty()));
    }

    private static String describe(Status status, String tag) {
        Status.License license = status.licenses().getOrDefault(tag, status.stopped().get(tag));
        if (license == null) return "not held";
        return "count " + license.count() + (license.reason().isPresent() ? ": " + license.describe() : "");
    }

    private LicenseException denied(Refusal denial) {
        String code = denial.code().equals("queued") ? "not-enough-licenses" : denial.code();
        return LicenseException.deniedToUser(code, denial.tag(), denial.detail(), cause(denial.tag(), denial.cause()));
    }

    /** Why a license is missing: the cause of the denial, or the end that the agent itself enforces. */
    private Optional<DenialCause> cause(String tag, Optional<DenialCause> ofDenial) {
        // A suspension ends the terms in the proof, so only the server can tell the two apart.
        if (ofDenial.orElse(null) == DenialCause.SUSPENDED) return ofDenial;
        boolean hasExpired = verdicts().stream()
                .anyMatch(verdict -> verdict.license.is("tag", tag) && verdict.stopped == Status.Reason.EXPIRED);
        return hasExpired ? Optional.of(DenialCause.EXPIRED) : ofDenial;
    }

    private List<Verdict> verdicts() {
        return store().get().verdicts(agent.settings(), store().now(), store().wall());
    }

    private void renew() {
        long rejoinAt = SystemClocks.awake();
        try {
            while (!isReleased && !agent.isClosed()) {
                var comeback = comebacks.poll(Math.min(agent.due().toMillis(), LONGEST_SLEEP), TimeUnit.MILLISECONDS);
                if (comeback != null) comeBack(comeback);
                if (agent.holds(licenses)) failure = null;
                // While the wrapper lives, it requests its seats again, and must not compete with its own job.
                boolean inherits = providers > 0 && agent.outerJobs() >= providers;
                boolean isMissed = !isResting() && !agent.holds(licenses);
                boolean rejoins = !inherits && isMissed && SystemClocks.awake() >= rejoinAt;
                boolean wasFreed = hasFreedSeats();
                try {
                    if (rejoins) acquire(Duration.ofMillis(State.NEVER));
                    else if (agent.due().isZero()) agent.maintain();
                } catch (LicenseException e) {
                    Agent.warn(e.getMessage());
                    if (rejoins && !hasFreedSeats()) {
                        failure = e;
                        rejoinAt = SystemClocks.awake() + REJOIN_AFTER;
                    }
                    if (e.code().equals("storage")) Thread.sleep(LONGEST_SLEEP);
                }
                // The late response to a retried request has the same denial, but only an administrator's lasts.
                if (wasFreed) store().changeLocally(Idleness::surrenderFreed);
                if (!store().get().reclaims.isEmpty()) {
                    store().changeLocally(s -> Idleness.obeyReclaims(s, store().boot()));
                }
                notices.tellNews();
            }
        } catch (InterruptedException e) {
            if (!isReleased) Agent.warn("The thread of a checkout was interrupted. It no longer renews the licenses.");
        }
    }
}
