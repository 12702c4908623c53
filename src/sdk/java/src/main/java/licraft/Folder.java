package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.FileOutputStream;
import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Optional;
import java.util.function.Function;
import java.util.regex.Pattern;

/** The files of an agent. Each lock has a file that nobody reads or replaces, and readers keep no file open. */
final class Folder {
    static final String STATE = "state.json";
    /**
     * The one run that may use the borrowed licenses of a directory locks this file. In a directory without licenses,
     * the checkout that asks the server first does.
     */
    static final String RUN_LOCK = "run.lock";
    /** With a number, the directory of a run that has borrowed. */
    static final String BORROWER = "borrowed-";
    private static final Pattern OWN_FILE = Pattern.compile("state\\.json|\\.state\\.json.*\\.new|lock|mutex|turn"
            + "|leases|process-\\d+(\\.lock)?|run\\.lock|borrowed-\\d+");

    final Path path;
    final Path state;

    /** A job has no path, and stores nothing. */
    Folder(Path given) throws LicenseException {
        if (given == null) {
            path = state = null;
            return;
        }
        try {
            if (!Files.isDirectory(given)) Disk.createFolder(given);
            path = given.toRealPath();
            Disk.makePrivate(path, OWN_FILE.asMatchPredicate());
        } catch (IOException e) {
            throw failure("open", given, e);
        }
        state = path.resolve(STATE);
    }

    /** Where the process in this slot prepares the next state. */
    Path draft(long slot) {
        return path.resolve(".state.json." + slot + ".new");
    }

    /**
     * Writes in place and without a sync, which is cheap and needs no free space. The line is there twice, so that a
     * reader notices half a write.
     */
    void publish(String name, Json value) throws LicenseException {
        Path file = path.resolve(name);
        try (var out = Disk.openToWrite(created(file))) {
            out.write((value + "\n").repeat(2).getBytes(UTF_8));
        } catch (IOException e) {
            throw failure("write", file, e);
        }
    }

    /** The value of {@link #publish}. A damaged file counts as missing, because a power cut can leave one. */
    <T> Optional<T> published(String name, Function<Json, T> reader) throws LicenseException {
        byte[] previous = null;
        while (true) {
            byte[] bytes = read(path.resolve(name));
            // Half a write looks different when it is read again.
            if (bytes == null || Arrays.equals(bytes, previous)) return Optional.empty();
            previous = bytes;
            String[] lines = new String(bytes, UTF_8).split("\n", 3);
            if (lines.length < 3 || !lines[0].equals(lines[1])) continue;
            try {
                return Optional.of(reader.apply(Json.parse(lines[0].getBytes(UTF_8))));
            } catch (IllegalArgumentException damaged) {
                return Optional.empty();
            }
        }
    }

    /** Null if the file does not exist. */
    static byte[] read(Path file) throws LicenseException {
        if (Files.notExists(file)) return null;
        try {
            return Disk.read(file);
        } catch (IOException e) {
            throw failure("read", file, e);
        }
    }

    /** Replaces a file atomically. */
    static void write(Path file, byte[] bytes) throws LicenseException {
        Path draft = file.resolveSibling("." + file.getFileName() + ".new");
        writeDraft(draft, bytes);
        replace(draft, file);
    }

    /** It uses no FileChannel, because an interrupt would close that halfway. */
    static void writeDraft(Path draft, byte[] bytes) throws LicenseException {
        delete(draft);
        try (var out = new FileOutputStream(Disk.createPrivate(draft).toFile())) {
            out.write(bytes);
            out.getFD().sync();
        } catch (IOException e) {
            throw failure("write", draft, e);
        }
    }

    static void replace(Path draft, Path file) throws LicenseException {
        try {
            Disk.replace(draft, file);
        } catch (IOException e) {
            throw failure("write", file, e);
        }
    }

    static void delete(Path file) throws LicenseException {
        try {
            Disk.delete(file);
        } catch (IOException e) {
            throw failure("change", file, e);
        }
    }

    static Path created(Path file) throws IOException {
        if (Files.exists(file)) return file;
        try {
            return Disk.createPrivate(file);
        } catch (FileAlreadyExistsException e) {
            return file;
        }
    }

    static LicenseException gone(Path file) {
        return new LicenseException("storage", file + " is gone. Restore it.");
    }

    static LicenseException failure(String verb, Path path, IOException e) {
        return new LicenseException("storage",
                "Cannot " + verb + " " + path + ": " + e + ". Check the path, its permissions and the free space.", e);
    }
}
