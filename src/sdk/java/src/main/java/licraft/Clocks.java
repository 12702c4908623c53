package licraft;

import java.time.Duration;
import java.time.Instant;

/** The two clocks that an agent reads, from any thread. Tests can replace them. */
public interface Clocks {
    /** The clock of the product. It can be years off. */
    Instant wall();

    /** A clock that nobody can set, and that runs on in sleep. Only differences matter. */
    Duration sinceBoot();

    /** A number that differs between machines and after each reboot, or 0 if the system has none. */
    default long bootId() {
        return Host.BOOT_ID;
    }

    /** The clocks of this machine. */
    static Clocks system() {
        return new SystemClocks();
    }
}
