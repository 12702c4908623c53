package licraft;

import static licraft.State.DAY;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import licraft.ClockRecord.Now;

/**
 * Checks the agent against the vector of license files. The arguments are that file and a folder. LICRAFT_LICENSE must
 * name a file that the test can write.
 */
record LicenseFileTest(Json vector, Path folder) {
    private static final String MACHINE = "B028-6D58-B9E5-B52B-CF9C";
    private static final long DAY_0 = Instant.parse("2026-01-01T00:00:00Z").toEpochMilli();

    private static final class SetClocks implements Clocks {
        long wall;
        long uptime;

        SetClocks(long wall, long uptime) {
            this.wall = wall;
            this.uptime = uptime;
        }

        @Override
        public Instant wall() {
            return Instant.ofEpochMilli(wall);
        }

        @Override
        public Duration sinceBoot() {
            return Duration.ofMillis(uptime);
        }
    }

    public static void main(String[] args) throws Exception {
        var test = new LicenseFileTest(Json.parse(Files.readAllBytes(Path.of(args[0]))), Path.of(args[1]));
        List<Json> cases = test.vector.objects("cases");
        List<Json> clocks = test.vector.objects("clocks");
        expect("The vector is empty.", false, cases.isEmpty() || clocks.isEmpty());
        for (Json machine : test.vector.objects("machines")) {
            expect("The machine code.", machine.text("code"), Machine.codeOf(machine.text("id")));
        }
        for (String name : test.vector.object("files").names()) test.onlyGenuineBlocksPass(name);
        for (Json one : cases) test.aProductGetsWhatWasSold(one);
        for (Json one : clocks) test.theRecordFollowsTheClocks(one);
        test.withoutASharedUptimeOnlyTheRunningTimeCounts();
        test.aCheckoutNeedsNeitherServerNorDirectory();
        System.out.println("Passed: " + cases.size() + " cases and " + clocks.size() + " clocks of license files.");
    }

    private void onlyGenuineBlocksPass(String name) {
        var blocks = new ArrayList<Json>();
        for (String text : LicenseBlock.split(content(name))) {
            try {
                LicenseBlock block = LicenseBlock.verify(text);
                blocks.add(Json.of("id", block.id(), "root", HexFormat.of().formatHex(Crypto.decode(block.root())),
                        "customer", block.customer(), "machine", block.machine(), "issued", block.issued()));
            } catch (Failure damaged) {
                blocks.add(null);
            }
        }
        expect(name, vector.object("files").object(name).value("blocks", List.class, null), blocks);
    }

    private void aProductGetsWhatWasSold(Json one) throws IOException {
        var paths = new ArrayList<String>();
        for (String name : one.list("files", String.class)) paths.add(write(name));
        var product = new LicenseFiles.Product(one.is("root", "any") ? null : root(one.text("root")),
                one.text("software_version"), one.text("release_date", null));
        var clocks = new FileClocks(new SetClocks(one.number("time"), 0), true, null);
        Coverage coverage =
                new LicenseFiles(product, paths, null, () -> one.text("machine_code", null), clocks).coverage();
        String what = one.text("description");
        String tag = one.text("tag");
        long count = one.number("count");
        Json wanted = one.object("expect");
        expect(what, wanted.number("count"), coverage.covers(tag, count) ? count : 0);
        expect(what, wanted.text("denial", null), coverage.denial(tag, count).map(LicenseException::code).orElse(null));
        if (!wanted.has("line")) return;
        Json line = wanted.object("line");
        Status.License license = coverage.shown(tag, count).orElseThrow();
        expect(what, line.text("status"), license.describe());
        expect(what, line.text("paidUntil", ""), license.paidUntil().map(Instant::toString).orElse(""));
        expect(what, line.text("validUntil", ""), license.validUntil().map(Instant::toString).orElse(""));
        expect(what, line.object("attributes").texts(), license.attributes());
    }

    private void theRecordFollowsTheClocks(Json one) throws Failure {
        LicenseBlock block = LicenseBlock.verify(LicenseBlock.split(content("terms")).get(0));
        var trial = block.licenses().stream().filter(sold -> sold.tag().equals("TRIAL")).findAny().orElseThrow();
        ClockRecord clock = null;
        for (Json look : one.objects("looks")) {
            Json given = look.object("now");
            var now = new Now(given.number("wall"), given.number("uptime"), given.number("boot"));
            clock = clock == null ? new ClockRecord(block, now) : new ClockRecord(clock.toJson());
            String what = one.text("description") + " " + given;
            expect(what, look.is("write", true), clock.advance(block, now));
            expect(what, look.object("record"), clock.toJson());
            expect(what, look.is("covered", true), trial.proof().limit(clock.time(now)) > 0);
        }
    }

    /** TRIAL ends on day 14, and the user holds the wall clock at day 1. */
    private void withoutASharedUptimeOnlyTheRunningTimeCounts() throws IOException {
        Path records = folder.resolve("license-clocks");
        expect("The first process.", true, hasTrialAfter(13 * DAY, new SetClocks(DAY_0 + DAY, 0), records));
        expect("Another uptime.", true, hasTrialAfter(1, new SetClocks(DAY_0 + DAY, 99 * DAY), records));
        LicenseFiles ofOtherSdk = terms(new FileClocks(new SetClocks(DAY_0 + DAY, 999 * DAY), true, records));
        expect("An SDK that has the system's uptime.", true, ofOtherSdk.coverage().covers("TRIAL", 1));
        expect("The rest of the trial.", false, hasTrialAfter(DAY, new SetClocks(DAY_0 + DAY, 0), records));
    }

    private boolean hasTrialAfter(long runningTime, SetClocks clocks, Path records) throws IOException {
        LicenseFiles files = terms(new FileClocks(clocks, false, records));
        clocks.uptime += runningTime;
        files.close();
        return files.coverage().covers("TRIAL", 1);
    }

    private void aCheckoutNeedsNeitherServerNorDirectory() throws Exception {
        Files.write(Path.of(System.getenv(LicenseFiles.VARIABLE)), content("test-root"));
        Path directory = folder.resolve("unused");
        var builder = Agent.builder(directory, "P").root(HexFormat.of().formatHex(Crypto.decode(root("test_root"))));
        try (Checkout seat = builder.start(Duration.ZERO, Map.of("BASE", 2))) {
            seat.ensure();
            expect("Borrowing.", Status.State.AUTHORIZED, seat.borrow(3).state());
            expect("The count of the agent.", 2L, seat.agent().count("BASE"));
            expect("The free licenses.", List.of(2L), seat.available().stream().map(Availability::free).toList());
        }
        expect("The directory.", false, Files.exists(directory));
        try (Checkout seat = builder.start(Duration.ZERO, Map.of("BASE", 3))) {
            seat.ensure();
            throw new AssertionError("It has more than the file.");
        } catch (LicenseException e) {
            expect("Too many.", "file-insufficient", e.code());
        }
        Files.writeString(Path.of(System.getenv(LicenseFiles.VARIABLE)), "");
        try {
            throw new AssertionError("An empty file has " + builder.available());
        } catch (LicenseException e) {
            expect("The list of an empty file.", "file-unusable", e.code());
        }
    }

    private LicenseFiles terms(FileClocks clocks) throws IOException {
        var product = new LicenseFiles.Product(root("vendor_root"), "1", null);
        return new LicenseFiles(product, List.of(write("terms")), null, () -> MACHINE, clocks);
    }

    private String root(String name) {
        return Answer.rootOf(List.of(vector.text(name)));
    }

    private byte[] content(String name) {
        return Base64.getDecoder().decode(vector.object("files").object(name).text("content"));
    }

    private String write(String name) throws IOException {
        return Files.write(folder.resolve(name + ".lic"), content(name)).toString();
    }

    private static void expect(String what, Object wanted, Object got) {
        if (!Objects.equals(wanted, got)) throw new AssertionError(what + " Expected " + wanted + ", got " + got + ".");
    }
}
