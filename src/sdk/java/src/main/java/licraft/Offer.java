package licraft;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import licraft.Builder.Settings;
import licraft.SeatFile.Seat;

/** The seats of a run, for the checkouts that start later on its thread. They are part of that run. */
final class Offer {
    private static final List<Offer> OPEN = new CopyOnWriteArrayList<>();

    private final Thread thread = Thread.currentThread();
    private final Agent agent;
    private boolean isWithdrawn;

    /** For the current thread. */
    Offer(Agent agent) {
        this.agent = agent;
    }

    /** A checkout that starts in the background can be closed before it has its seats. */
    synchronized void publish() {
        if (!isWithdrawn) OPEN.add(this);
    }

    static List<Offer> ofThisThread() {
        return OPEN.stream().filter(offer -> offer.thread == Thread.currentThread()).toList();
    }

    synchronized void withdraw() {
        isWithdrawn = true;
        OPEN.remove(this);
    }

    boolean isOpen() {
        return OPEN.contains(this);
    }

    /** The leased and borrowed seats, judged by the version of the nested checkout with these settings and state. */
    List<Seat> seats(Settings settings, State own) {
        Core outer = agent.core();
        Store store = outer.store();
        State s = store.get();
        boolean isOtherInstance = s.instance() != null && !s.instance().equals(own.instance());
        if (!isOpen() || !isOtherInstance || !Heirs.hasVendor(s.root, settings, own)) return List.of();
        if (!Heirs.hasIdentity(Heirs.identityOf(outer.settings(), s), settings, own)) return List.of();
        long now = store.now();
        return s.licenses().stream()
                .filter(license -> license.has("lease_seconds") || license.has("borrowed_until"))
                .filter(license -> outer.rules().mayUse(s, license))
                .map(license -> Seat.of(license, s.proofs.get(license.text("tag")),
                        s.held(license, now, store.boot()), settings, now, store.wall()))
                .toList();
    }
}
