package licraft;

import java.util.HashSet;
import java.util.Set;

/** Tells the user of a waiting checkout that no server can be reached. */
final class OutageNotices {
    private static final long LOOK_EVERY = 100;
    /** How many different reasons are logged for one outage. The first attempt may end after the first notice. */
    private static final int MAX_NOTICES = 3;

    private final Silence silence;
    private final Set<String> told = new HashSet<>();

    OutageNotices(Silence silence) {
        this.silence = silence;
    }

    /** Logs what is new about the present outage. */
    synchronized void tell() {
        String notice = silence.notice().orElse(null);
        if (notice == null) forget();
        else if (told.size() < MAX_NOTICES && told.add(notice)) Agent.warn(notice);
    }

    /** The outage is over, so the next one is told again. */
    synchronized void forget() {
        told.clear();
    }

    /** Runs calls whose own thread cannot tell the user, because it is blocked in their attempts. */
    void tellDuring(Calls.Work calls) throws LicenseException, InterruptedException {
        var watcher = new Thread(this::watch, "licraft-outage");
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
            tell();
            SystemClocks.pause(LOOK_EVERY);
        }
    }
}
