package licraft;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import licraft.ClockRecord.Now;

/** The license files that one product has read. */
final class LicenseFiles {
    /** Lists files and directories, as PATH lists directories. */
    static final String VARIABLE = "LICRAFT_LICENSE";
    /** A product that keeps running finds a renewal after this time. */
    private static final long READ_AGAIN = 10 * State.MINUTE;
    private static final int MAX_FILE = 1 << 20;

    private final Product product;
    private final List<String> named;
    private final Path standardDirectory; // null if the product does not use one
    private final Supplier<String> findMachineCode;
    private final FileClocks clocks;
    /** The blocks of the product's vendor, for any machine. */
    private final List<Source> sources = new ArrayList<>();
    private final List<String> unusable = new ArrayList<>();
    private String foreignPath; // of a file of another vendor, or null
    private String machineCode; // null until a block needs it, because Windows and macOS start a program for it
    private long readAt;

    /** The root is null for any vendor, and the release date can be null. */
    record Product(String root, String version, String releaseDate) {}

    private record Source(String path, LicenseBlock block, ClockRecord clock) {}

    LicenseFiles(Product product, List<String> named, Path standardDirectory, Supplier<String> findMachineCode,
            FileClocks clocks) {
        this.product = product;
        this.named = named;
        this.standardDirectory = standardDirectory;
        this.findMachineCode = findMachineCode;
        this.clocks = clocks;
        read();
    }

    /** The files that a checkout with this setup uses. */
    static LicenseFiles find(Setup setup) {
        String value = System.getenv().getOrDefault(VARIABLE, "");
        // On Windows, an entry of PATH can be in quotes.
        String[] entries = (Host.IS_WINDOWS ? value.replace("\"", "") : value).split(File.pathSeparator);
        // Vendors can use the same tags.
        Path standard = setup.root() == null ? null : standardDirectory();
        var product = new Product(setup.root(), setup.version(), setup.releaseDate());
        return new LicenseFiles(product, List.of(entries), standard, Machine::code, FileClocks.of(setup.clocks()));
    }

    private static Path standardDirectory() {
        if (Host.IS_WINDOWS) {
            return DefaultFolder.absolute(System.getenv("ProgramData"))
                    .map(data -> data.resolve("licraft").resolve("licenses")).orElse(null);
        }
        return Path.of(Host.IS_MAC ? "/Library/Application Support/licraft/licenses" : "/etc/licraft-licenses");
    }

    /** What the files give now. */
    synchronized Coverage coverage() {
        Now now = clocks.now();
        if (now.uptime() - readAt >= READ_AGAIN) read(now);
        else advanceClocks(now, false);
        var licenses = new ArrayList<FileLicense>();
        for (Source source : sources) {
            for (LicenseBlock.License sold : source.block.licenses()) {
                licenses.add(new FileLicense(source.path, source.block, sold, source.clock.time(now),
                        source.block.isFor(machineCode), sold.proof().allows(product.version, product.releaseDate)));
            }
        }
        return new Coverage(licenses, List.copyOf(unusable), machineCode, product.version, product.releaseDate,
                now.wall());
    }

    /** Adds the blocks that are new. */
    synchronized void read() {
        read(clocks.now());
    }

    /** Stores the time that the product has run, unless the next process can tell it by the uptime. */
    synchronized void close() {
        if (!clocks.hasSharedUptime()) advanceClocks(clocks.now(), true);
    }

    /** The error of a product without a server, for whose license the files give no cause. The tag can be null. */
    synchronized LicenseException noConnection(String tag) {
        String remark = foreignPath == null ? "" : ", and the license file " + foreignPath + " is from another vendor";
        if (tag != null && !sources.isEmpty()) {
            remark = ", and the license file " + sources.get(0).path + " lacks " + tag;
        }
        String place = standardDirectory == null ? "" : " (NAME.lic in " + standardDirectory + ")";
        String offer = Optional.ofNullable(findMachineCode.get())
                .map(code -> " For a license file" + place + ", send the vendor the machine code " + code + ".")
                .orElse("");
        return LicenseException.noConnection("No connection string is set" + remark + ". "
                + LicenseException.ASK_FOR_CONNECTION + offer);
    }

    private void read(Now now) {
        readAt = now.uptime();
        unusable.clear();
        for (String name : named) {
            try {
                if (!name.isEmpty()) addAll(Path.of(name).toAbsolutePath(), now);
            } catch (InvalidPathException e) {
                noteUnreadable(name, e.getReason());
            }
        }
        // Only a path that the user has named must exist.
        if (standardDirectory != null && Files.exists(standardDirectory)) addAll(standardDirectory, now);
        advanceClocks(now, true);
    }

    private void addAll(Path place, Now now) {
        if (!Files.isDirectory(place)) {
            addFile(place, now);
            return;
        }
        try (var files = Files.list(place)) {
            files.filter(LicenseFiles::isLicenseFile).sorted().forEach(file -> addFile(file, now));
        } catch (IOException e) {
            noteUnreadable(place.toString(), Disk.reason(e));
        } catch (UncheckedIOException e) {
            noteUnreadable(place.toString(), Disk.reason(e.getCause()));
        }
    }

    /** Notepad adds .txt to a name. */
    private static boolean isLicenseFile(Path file) {
        String name = Names.asciiLowerCase(file.getFileName().toString());
        return name.endsWith(".lic") || name.endsWith(".lic.txt");
    }

    private void addFile(Path file, Now now) {
        try (var in = Files.newInputStream(file)) {
            byte[] content = in.readNBytes(MAX_FILE + 1);
            if (content.length > MAX_FILE) throw new IOException("it is larger than 1 MiB");
            for (String text : LicenseBlock.split(content)) addBlock(file.toString(), text, now);
        } catch (IOException e) {
            noteUnreadable(file.toString(), Disk.reason(e));
        }
    }

    private void addBlock(String path, String text, Now now) {
        LicenseBlock block;
        try {
            block = LicenseBlock.verify(text);
        } catch (Failure e) {
            Support.note("license file " + path, () -> "damaged: " + e.getMessage());
            unusable.add("The license file " + path + " has been changed, or is incomplete. Save it again from the"
                    + " vendor's message.");
            return;
        }
        Support.note("license file " + path, block::describe);
        if (product.root != null && !product.root.equals(block.root())) {
            foreignPath = path;
        } else if (sources.stream().noneMatch(known -> known.block.id().equals(block.id()))) {
            if (machineCode == null) machineCode = findMachineCode.get();
            Optional<ClockRecord> stored = hasRecord(block) ? clocks.load(block.id()) : Optional.empty();
            sources.add(new Source(path, block, stored.orElse(new ClockRecord(block, now))));
        }
    }

    private void noteUnreadable(String path, String why) {
        Support.note("license file " + path, () -> why);
        unusable.add("The license file " + path + " cannot be read (" + why + "). Check its path, and let every user"
                + " read it.");
    }

    private boolean hasRecord(LicenseBlock block) {
        return block.needsClockRecord() && block.isFor(machineCode);
    }

    private void advanceClocks(Now now, boolean mustSave) {
        for (Source source : sources) {
            boolean isDue = source.clock.advance(source.block, now) || mustSave;
            if (isDue && hasRecord(source.block)) clocks.save(source.block.id(), source.clock);
        }
    }
}
