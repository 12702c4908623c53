package licraft;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** What a checkout tells its user: as a list, and once in the log. */
final class Notices {
    private static final long LOOK_EVERY = 100;
    /** How many different reasons are logged for one outage. The first attempt may end after the first notice. */
    private static final int MAX_OUTAGE_NOTICES = 3;
    /** The shortest time between two lines about the queue position. */
    private static final long BETWEEN_POSITIONS = 5_000;

    private final Agent agent;
    private final FromFiles files;
    private final Silence silence;
    /** The result of LICRAFT_BORROW. */
    private volatile List<String> ofBorrowing = List.of();
    private List<String> toldOfLicenses = List.of();
    private final Set<String> toldOfOutage = new HashSet<>();
    private String toldPosition = "";
    private long nextPositionAt = Long.MIN_VALUE;

    Notices(Agent agent, FromFiles files) {
        this.agent = agent;
        this.files = files;
        silence = agent.store().silence;
    }

    List<String> all() {
        var notices = new ArrayList<>(ofBorrowing);
        notices.addAll(ofLicenses());
        if (!agent.holds(files.rest())) {
            position().ifPresent(notices::add);
            silence.notice().ifPresent(notices::add);
            files.denialOfRest().ifPresent(denial -> notices.add(denial.getMessage()));
        }
        return List.copyOf(notices);
    }

    /** Logs the result of LICRAFT_BORROW, and keeps it for the list. */
    void tellBorrowing(List<String> notices) {
        // The date of a borrowed license is a notice at every start.
        List<String> lasting = agent.core().notices(files.rest());
        ofBorrowing = notices.stream().filter(notice -> !lasting.contains(notice)).toList();
        ofBorrowing.forEach(Agent::warn);
    }

    void forgetBorrowing() {
        ofBorrowing = List.of();
    }

    /** Logs what is new about the licenses. */
    synchronized void tellNews() {
        List<String> notices = ofLicenses();
        notices.stream().filter(notice -> !toldOfLicenses.contains(notice)).forEach(Agent::warn);
        toldOfLicenses = notices;
    }

    /** Logs why a file has not helped a checkout that has failed. Without a server, that is the failure itself. */
    void tellFailure(LicenseException failure) {
        files.denialOfRest().filter(denial -> !denial.code().equals(failure.code()))
                .ifPresent(denial -> Agent.warn(denial.getMessage()));
    }

    /** Logs what is new about the present wait. */
    synchronized void tellWait() {
        String outage = silence.notice().orElse(null);
        if (outage == null) toldOfOutage.clear();
        else if (toldOfOutage.size() < MAX_OUTAGE_NOTICES && toldOfOutage.add(outage)) Agent.warn(outage);
        if (SystemClocks.awake() < nextPositionAt) return;
        String position = position().orElse(toldPosition);
        if (position.equals(toldPosition)) return;
        Agent.warn(position);
        toldPosition = position;
        nextPositionAt = SystemClocks.awake() + BETWEEN_POSITIONS;
    }

    /** The wait is over, so the next one is told again. */
    synchronized void forgetWait() {
        toldOfOutage.clear();
        toldPosition = "";
        nextPositionAt = Long.MIN_VALUE;
    }

    /** Runs calls whose own thread cannot tell the user, because it is blocked in their attempts. */
    void tellDuring(Calls.Work calls) throws LicenseException, InterruptedException {
        var watcher = new Thread(this::watch, "licraft-notices");
        watcher.setDaemon(true);
        watcher.start();
        try {
            calls.run();
        } finally {
            watcher.interrupt();
        }
    }

    private void watch() {
        while (!Thread.currentThread().isInterrupted()) {
            tellWait();
            SystemClocks.pause(LOOK_EVERY);
        }
    }

    private List<String> ofLicenses() {
        var notices = new ArrayList<>(files.notices());
        notices.addAll(agent.core().notices(files.rest()));
        return notices;
    }

    private Optional<String> position() {
        State.Queue queue = agent.store().get().queue;
        if (queue == null || queue.place() == 0) return Optional.empty();
        Set<String> missing = files.rest().missing(files.rest().map(agent::count));
        if (missing.isEmpty()) return Optional.empty();
        String tags = String.join(", ", missing);
        return Optional.of("Waiting for " + tags + ": position " + queue.place() + " in the queue.");
    }
}
