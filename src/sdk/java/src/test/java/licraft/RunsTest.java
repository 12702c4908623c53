package licraft;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDate;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;

/** Runs and versions in one JVM, without a server. The conformance run has one checkout in each process. */
final class RunsTest {
    private RunsTest() {}

    public static void main(String[] args) throws Exception {
        Path work = Path.of(args[0]);
        oneRunUsesABorrowedLicense(work.resolve("subdirectory"), "borrowed-1");
        oneRunUsesABorrowedLicense(work.resolve("directory"), "");
        checkoutsShareALicenseOfAnEarlierRelease(work.resolve("earlier"));
        eachLicenseHasTheVersionThatClaimsIt(work.resolve("versions"));
    }

    private static void oneRunUsesABorrowedLicense(Path folder, String place) throws Exception {
        storeBorrowed(folder.resolve(place), List.of("SOLVER"));
        Checkout nested;
        try (Checkout run = builder(folder).checkout(Duration.ZERO, Map.of("SOLVER", 40))) {
            expect(run.isHeld(), "the run lacks its license");
            expect(!getsOnOtherThread(builder(folder)), "two runs have one license");
            expect(gets(builder(folder), 40), "a nested checkout lacks the seats of its run");
            expect(!gets(builder(folder), 41), "a nested checkout has more than its run");
            expect(!gets(builder(folder).user("other"), 1), "a nested checkout of another user has the seats");
            nested = builder(folder).checkout(Duration.ZERO, Map.of("SOLVER", 1));
        }
        expect(!nested.isHeld(), "a nested checkout keeps the seats after its run");
        nested.close();
        expect(getsOnOtherThread(builder(folder)), "the next run lacks the license");
    }

    private static void checkoutsShareALicenseOfAnEarlierRelease(Path folder) throws Exception {
        storeBorrowed(folder, null);
        try (Checkout first = builder(folder).checkout(Duration.ZERO, Map.of("SOLVER", 40))) {
            expect(first.isHeld() && getsOnOtherThread(builder(folder)), "the checkouts do not share");
        }
    }

    private static void eachLicenseHasTheVersionThatClaimsIt(Path folder) throws Exception {
        try (Agent newer = openVersion(folder, 2026); Agent older = openVersion(folder, 2025)) {
            Counts all = new Counts(Map.of("TRIAL", 1L, "BOTH", 1L, "PAID", 1L));
            newer.store().changeLocally(s -> s.setClaim(Claim.requested(all.filter(tag -> !tag.equals("PAID")))));
            older.store().changeLocally(s -> s.setClaim(Claim.requested(all.filter(tag -> !tag.equals("TRIAL")))));
            newer.store().refresh();
            Json releases = Releases.of(all, newer.store().get(), newer.settings());
            Json release = older.settings().release();
            expect(Json.of("BOTH", release, "PAID", release).equals(releases), "the releases are " + releases);
        }
    }

    private static void storeBorrowed(Path folder, List<String> runTags) throws Exception {
        storeBorrowed(folder, runTags, System.currentTimeMillis() + State.DAY);
    }

    /** An unsigned state, as older agents have stored it. It has no address, so no checkout sends anything. */
    static void storeBorrowed(Path folder, List<String> runTags, long until) throws Exception {
        Json names = Json.of("instance", "1", "account", "Acme", "virtual_account", "Default");
        Json license = Json.of("tag", "SOLVER", "name", "Solver", "count", 40, "borrowed_until", until);
        var s = new State(Json.of("key", Crypto.newKey(), "registration", names, "run_tags", runTags,
                "wanted", Json.of("type", "authorize", "licenses", List.of(license)),
                "authorization", names.with("licenses", List.of(license), "next_contact", until)));
        Files.write(Files.createDirectories(folder).resolve(Folder.STATE), s.toJson().bytes());
    }

    private static Builder builder(Path folder) {
        return Agent.builder(folder, "P").root("any").sendLoginName(false);
    }

    private static Agent openVersion(Path folder, int year) throws LicenseException {
        return builder(folder).version(Integer.toString(year)).releaseDate(LocalDate.of(year, 1, 1)).open();
    }

    private static boolean gets(Builder builder, int count) throws InterruptedException {
        try (Checkout checkout = builder.checkout(Duration.ZERO, Map.of("SOLVER", count))) {
            return checkout.isHeld();
        } catch (LicenseException e) {
            expect(e.needsConnection(), e.getMessage());
            return false;
        }
    }

    private static boolean getsOnOtherThread(Builder builder) throws Exception {
        var task = new FutureTask<>(() -> gets(builder, 40));
        new Thread(task).start();
        return task.get();
    }

    private static void expect(boolean condition, String otherwise) {
        if (!condition) throw new AssertionError(otherwise);
    }
}
