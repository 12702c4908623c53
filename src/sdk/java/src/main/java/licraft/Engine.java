package licraft;

import java.nio.file.Path;
import java.util.function.Consumer;
import licraft.Exchange.Reply;
import licraft.Schedule.Task;

/** Carries out requests: store, send, store the outcome. One thread uses it at a time. */
record Engine(Store store, Rules rules, Exchange exchange, Schedule schedule) {
    private static final int MAX_FILES = 64;

    void send(String type, Consumer<State> request) throws LicenseException, InterruptedException {
        if (mustWait(type)) settle();
        begin(type, request);
        settle();
    }

    /** Sends the open registration of a job, together with this request for licenses. */
    void registerWith(Consumer<State> authorize) throws LicenseException, InterruptedException {
        store.commit(authorize);
        settle();
    }

    /** Sends a request that changes no wish of the product. It goes on without the disk. */
    void renew(Consumer<State> request) throws LicenseException, InterruptedException {
        if (store.get().blocked()) settle();
        needRegistration();
        store.update(request);
        settle();
    }

    /** Asks for the time. Unlike a numbered request, that leaves nothing open if no server responds. */
    void probe() throws LicenseException, InterruptedException {
        exchange.send(Json.of("type", "time"), store.get().key);
    }

    void export(Path file, String type, Consumer<State> request) throws LicenseException {
        if (mustWait(type)) {
            throw new LicenseException("open-request", "The request " + store.get().pendingType()
                    + " has no outcome yet. Import its answer first, or connect the product to the server.");
        }
        begin(type, request);
        State s = store.get();
        write(file, s.pending().object("body"), type.equals("register") ? s.nextKey() : s.key);
    }

    private boolean mustWait(String type) {
        return store.get().blocked() && !type.equals("register") && !repeats(type);
    }

    /** Whether the open request already asks for this, and must keep its number. */
    private boolean repeats(String type) {
        State s = store.get();
        return s.pendingType().equals(type)
                && (type.equals("deregister") || type.equals("renew-id") && s.open.has("new_key"));
    }

    private void begin(String type, Consumer<State> request) throws LicenseException {
        if (!type.equals("register")) needRegistration();
        if (!repeats(type)) store.commit(request);
    }

    private void needRegistration() throws LicenseException {
        if (store.get().instance() == null) throw LicenseException.unregistered();
    }

    /** Sends until no request is pending. */
    private void settle() throws LicenseException, InterruptedException {
        try {
            int renumbered = 0;
            while (!store.get().pending().isEmpty()) {
                Answer answer = sendPending();
                if (answer.wrongNumber() && ++renumbered > 3) throw answer.exception();
            }
        } catch (LicenseException e) {
            schedule.failed(Task.OPEN_REQUEST, exchange.retryAfter());
            throw noted(e);
        }
    }

    /** Tells the waits of a failure. After a permanent one, a repeated registration must reach the server. */
    private LicenseException noted(LicenseException failure) throws LicenseException {
        if (exchange.isClosed()) return failure;
        store.updateLeases(s -> Waits.failed(s, failure));
        if (!failure.isTemporary() && store.get().registeredWith != null) store.update(s -> s.registeredWith = null);
        return failure;
    }

    private Answer sendPending() throws LicenseException, InterruptedException {
        State s = store.get();
        Json body = s.pending().object("body");
        boolean registers = body.is("type", "register");
        Reply reply = exchange.send(body, registers ? s.nextKey() : s.key);
        boolean withNewKey = !registers && s.open.has("new_key") && reply.answer().refused("wrong-key");
        if (withNewKey) reply = exchange.send(body, s.nextKey());
        Answer answer = reply.answer();
        boolean goesOn = !registers && (answer.wrongNumber() || answer.refused("instance-unknown"));
        // The server cannot sign these two refusals, because it does not know the account.
        boolean isOrphan = registers && rules.settings().role().parent() != null && answer.refused("instance-unknown");
        boolean outcome = answer.signed() || isOrphan || body.has("token") && answer.refused("token-unknown");
        // The server may have only the new key. So that request stays open, even after a refusal.
        if (!outcome || withNewKey && answer.refused() && !goesOn) throw answer.exception();
        if (!take(reply) && (!goesOn || store.get().pending().isEmpty())) throw answer.exception();
        Reply carried = answer.refused() ? null : exchange.carried(reply);
        if (carried != null) take(carried);
        return answer;
    }

    /** Stores an outcome, and tells whether the request has succeeded. */
    private boolean take(Reply reply) throws LicenseException {
        store.update(s -> rules.take(s, reply));
        Answer answer = reply.answer();
        return !answer.refused() || reply.stub().is("type", "deregister") && answer.refused("instance-unknown");
    }

    void importAnswer(byte[] file) throws LicenseException {
        Reply reply = exchange.read(file);
        if (!take(reply)) throw reply.answer().exception();
    }

    void report(String token) throws LicenseException, InterruptedException {
        if (store.get().pending().has("new_key")) settle();
        for (String once = token; ; once = null) {
            // This is the date after a failure. An answer moves it.
            store.update(s -> s.reportAt = store.time() + State.HOUR);
            State before = store.get();
            Json body = rules.report(before, once);
            Reply reply = exchange.send(body, key());
            if (reply.answer().refused() || !take(reply)) throw reply.answer().exception();
            // If not all records did fit, go on while acknowledgements make room.
            boolean all = body.objects("records").size() == before.records.size();
            if (all || store.get().records.size() >= before.records.size()) return;
        }
    }

    void exportRenewId(Path file) throws LicenseException {
        State s = store.get();
        if (s.pendingType().equals("renew-id")) write(file, s.open.object("body"), s.key);
        else export(file, "renew-id", next -> rules.renewId(next, false));
    }

    void exportReport(Path file, String token) throws LicenseException {
        write(file, rules.report(store.get(), token), key());
    }

    private Json key() throws LicenseException {
        if (store.get().key.isEmpty()) store.commit(s -> s.key = Crypto.newKey());
        return store.get().key;
    }

    private void write(Path file, Json body, Json key) throws LicenseException {
        var request = exchange.sign(body, key);
        long written = store.steady();
        store.commit(s -> {
            if (s.files.size() >= MAX_FILES) s.files.remove(0);
            s.files.add(Answer.stub(request).with("written", written));
            if (body.is("type", "register")) s.registering = s.registering.with("exported", written);
            if (body.has("number")) s.open = s.open.with("exported", written);
        });
        Folder.write(file, request.json().bytes());
    }

    /** Does each task that is due. It throws the first failure, with the others as suppressed ones. */
    void maintain() throws LicenseException, InterruptedException {
        LicenseException first = null;
        if (Waits.left(store.get(), store.boot()) <= 0) leaveQueue();
        for (Task task : Task.values()) {
            // Claims can change while an open request is repeated.
            if (task == Task.AUTHORIZATION) store.refresh();
            if (schedule.due(task) > 0) continue;
            try {
                perform(task);
                // At the front of the queue, one renewal follows the other.
                if (task == Task.SEATS && store.get().queue != null) continue;
            } catch (LicenseException e) {
                if (first == null) first = e;
                else first.addSuppressed(e);
            }
            // A task can also stay due after an answer, if its dates are in the past.
            if (schedule.due(task) == 0) schedule.failed(task, exchange.retryAfter());
        }
        if (first != null) throw first;
        store.maintain();
    }

    /** In an outage, the wait fails at its limit, and a later round tells the server. */
    private void leaveQueue() throws LicenseException {
        LicenseException outage = store.get().claim.waits() ? store.get().waitFailure : null;
        store.updateLeases(s -> Waits.leave(s, outage));
        if (outage != null) throw outage.again();
    }

    private void perform(Task task) throws LicenseException, InterruptedException {
        switch (task) {
            case OPEN_REQUEST -> settle();
            case AUTHORIZATION -> {
                renewAuthorization();
                if (store.get().askAgain) renewAuthorization();
            }
            case SEATS -> renewSeats();
            case ID -> renew(s -> rules.renewId(s, false));
            case REPORT -> report(null);
        }
    }

    private void renewAuthorization() throws LicenseException, InterruptedException {
        renew(s -> rules.renewAuthorization(s, store.boot()));
    }

    private void renewSeats() throws LicenseException, InterruptedException {
        if (store.get().seatKey == null || !renewWithKey()) renewAuthorization();
    }

    /** False if a signed request is needed: after a refusal, or because the turn of a waiter has come. */
    private boolean renewWithKey() throws LicenseException, InterruptedException {
        Reply reply;
        try {
            reply = exchange.send(Json.of("type", "renew-seats"), store.get().key);
        } catch (LicenseException e) {
            throw noted(e);
        }
        if (reply.answer().refused()) return false;
        Json body = reply.answer().body();
        long place = body.number("place", 0);
        store.updateLeases(s -> {
            Rules.startLeases(s, reply.sent());
            s.reclaims = Idleness.reclaims(body, reply.sent());
            if (place > 0) Waits.placed(s, place, store.boot() + body.number("pause_ms", 0));
        });
        return place > 0 || store.get().queue == null;
    }
}
