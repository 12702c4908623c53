package licraft;

import static licraft.State.DAY;

/**
 * What is known about the time since a block of a license file was issued. No server tells it, and the user can set
 * the clock.
 *
 * <p>A clock that is turned back must prolong no term, and a clock that was ahead by mistake must shorten none. So the
 * record follows the uptime, and takes a reading of the wall clock only when a later one has confirmed it. A clock that
 * has passed the end of a license looks the same in both cases, and counts as right.
 */
final class ClockRecord {
    /** A clock that is further ahead is probably wrong, as after a dead battery. Five years. */
    private static final long LONGEST_JUMP = 1_826 * DAY;
    /** No uptime is later, so no agent counts any time from it. It is the largest exact number in JSON. */
    private static final long UNKNOWN_UPTIME = (1L << 53) - 1;

    /** It is at least this late. */
    private long time;
    /** A reading of the wall clock that waits for its confirmation. */
    private long reading;
    private long uptime;
    private long boot;

    /** One look at the clocks. The boot ID is 0 if it is unknown. */
    record Now(long wall, long uptime, long boot) {}

    ClockRecord(LicenseBlock block, Now now) {
        time = block.issued();
        uptime = now.uptime;
        boot = now.boot;
    }

    ClockRecord(Json stored) {
        time = stored.number("time");
        reading = stored.number("reading");
        uptime = stored.number("uptime");
        boot = stored.number("boot");
    }

    Json toJson() {
        return Json.of("time", time, "reading", reading, "uptime", uptime, "boot", boot);
    }

    /** A record from which no time is counted, for an uptime that means nothing to another process. */
    static Json withoutUptime(Json stored) {
        return stored.with("uptime", UNKNOWN_UPTIME, "boot", 0L);
    }

    /** Looks at the clocks, and returns whether the record has learned something that it must not lose. */
    boolean advance(LicenseBlock block, Now now) {
        boolean hasRebooted = boot != now.boot && boot != 0 && now.boot != 0;
        long passed = hasRebooted ? now.uptime : Math.max(0, now.uptime - uptime);
        time = Math.max(time + passed, block.issued());
        uptime = now.uptime;
        boot = now.boot;
        if (now.wall > time + LONGEST_JUMP) return false;
        long formerTime = time;
        long formerReading = reading;
        boolean isConfirmed = now.wall >= reading + DAY;
        if (isConfirmed) time = Math.max(time, reading);
        if (isConfirmed || now.wall < reading) reading = now.wall;
        for (LicenseBlock.License license : block.licenses()) {
            time = license.proof().lastStops().filter(stop -> stop <= now.wall).reduce(time, Math::max);
        }
        return time != formerTime || reading != formerReading;
    }

    /** The time at which the block is judged. */
    long time(Now now) {
        return Math.max(time, now.wall);
    }
}
