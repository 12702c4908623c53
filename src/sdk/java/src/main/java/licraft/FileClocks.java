package licraft;

import java.nio.file.Path;
import java.util.Optional;
import licraft.ClockRecord.Now;

/**
 * The clocks of license files, and the directory of their records, which the SDKs of all languages share.
 *
 * @param hasSharedUptime whether other processes read the same uptime; otherwise, only the time within this one counts
 * @param directory null if the user has no home directory
 */
record FileClocks(Clocks clocks, boolean hasSharedUptime, Path directory) {
    static FileClocks of(Clocks clocks) {
        Path directory = DefaultFolder.parent().map(parent -> parent.resolve("license-clocks")).orElse(null);
        return new FileClocks(clocks, SystemClocks.hasSharedUptime(), directory);
    }

    Now now() {
        long wall = clocks.wall().toEpochMilli();
        if (hasSharedUptime) return new Now(wall, clocks.sinceBoot().toMillis(), clocks.bootId());
        // The system's estimate takes a wall clock that is set ahead for sleep, which would shorten a term for good.
        return new Now(wall, clocks instanceof SystemClocks ? SystemClocks.awake() : clocks.sinceBoot().toMillis(), 0);
    }

    /** A record that cannot be read is like none. */
    Optional<ClockRecord> load(String id) {
        try {
            return folder().published(id, stored -> new ClockRecord(comparable(stored)));
        } catch (LicenseException e) {
            Support.note("clock record", e::getMessage);
            return Optional.empty();
        }
    }

    /** A read-only home directory must not cost a paid license. */
    void save(String id, ClockRecord clock) {
        try {
            folder().publish(id, comparable(clock.toJson()));
        } catch (LicenseException e) {
            Support.note("clock record", e::getMessage);
        }
    }

    private Json comparable(Json stored) {
        return hasSharedUptime ? stored : ClockRecord.withoutUptime(stored);
    }

    private Folder folder() throws LicenseException {
        if (directory == null) throw DefaultFolder.missing();
        return new Folder(directory);
    }
}
