package licraft;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.time.Instant;
import java.util.concurrent.locks.LockSupport;

/** System.nanoTime can stop in sleep. Linux shows CLOCK_BOOTTIME in a file. Elsewhere, the wall clock shows sleep. */
final class SystemClocks implements Clocks {
    private static final File UPTIME = new File("/proc/uptime");

    private final boolean hasUptime = UPTIME.canRead();
    private long lead = System.currentTimeMillis() - awake();
    private long slept;

    /** Whether the system has an uptime that all of its processes share. */
    static boolean hasSharedUptime() {
        return Host.IS_LINUX && UPTIME.canRead();
    }

    static long awake() {
        return System.nanoTime() / 1_000_000;
    }

    /** A short sleep that leaves an interrupt to the caller. */
    static void pause(long millis) {
        boolean isInterrupted = Thread.interrupted();
        LockSupport.parkNanos(millis * 1_000_000);
        if (isInterrupted) Thread.currentThread().interrupt();
    }

    @Override
    public Instant wall() {
        return Instant.now();
    }

    @Override
    public Duration sinceBoot() {
        if (!hasUptime) return Duration.ofMillis(estimate());
        try (var in = new FileInputStream(UPTIME)) {
            String seconds = new String(in.readNBytes(64), US_ASCII).split(" ")[0];
            return Duration.ofMillis(Math.round(Double.parseDouble(seconds) * 1000));
        } catch (IOException e) {
            throw new UncheckedIOException("Cannot read the clock " + UPTIME + ". Check the limit of open files.", e);
        }
    }

    /** Each jump ahead counts as sleep. At worst, a lease ends early. */
    private synchronized long estimate() {
        long awake = awake();
        long jump = System.currentTimeMillis() - awake - lead;
        lead += jump;
        if (jump > 500) slept += jump;
        return awake + slept;
    }
}
