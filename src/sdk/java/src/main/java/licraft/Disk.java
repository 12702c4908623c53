package licraft;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.channels.AsynchronousFileChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.AclEntry;
import java.nio.file.attribute.AclEntryPermission;
import java.nio.file.attribute.AclEntryType;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipal;
import java.util.List;
import java.util.function.Predicate;

/** What Windows does differently with files than Linux and macOS. */
final class Disk {
    private static final int STICKY = 01000;
    private static final int OWNER = 0700;
    private static final int GROUP_AND_OTHERS = 0077;
    /** Milliseconds. A reader or a virus scanner can have the file open. */
    private static final long LONG_WAIT = 2000;
    /** Enough for a rename. It is short, because a lasting refusal looks the same. */
    private static final long SHORT_WAIT = 100;

    interface Attempt<T> {
        T run() throws IOException;
    }

    private Disk() {}

    static void createFolder(Path path) throws IOException {
        if (posix(path)) syncParent(Files.createDirectories(path, mode("rwx------")));
        else Files.createDirectories(path);
    }

    /** Closes a directory of this user to others, unless it also serves another purpose, as /tmp or a home does. */
    static void makePrivate(Path directory, Predicate<String> isOwnFile) {
        if (!directory.getFileSystem().supportedFileAttributeViews().contains("unix")) return;
        try {
            int mode = (int) Files.getAttribute(directory, "unix:mode");
            if ((mode & GROUP_AND_OTHERS) == 0 || (mode & STICKY) != 0) return;
            // Only root could change the directory of another user.
            boolean isRoot = "root".equals(System.getProperty("user.name"));
            if (isRoot && (int) Files.getAttribute(directory, "unix:uid") != 0) return;
            try (var files = Files.list(directory)) {
                if (!files.map(file -> file.getFileName().toString()).allMatch(isOwnFile)) return;
            }
            Files.setAttribute(directory, "unix:mode", mode & OWNER);
        } catch (IOException | UncheckedIOException ignored) {
            // A read-only disk must not stop the product, and the files are private anyway.
        }
    }

    /** Creates an empty file for this user alone. */
    static Path createPrivate(Path file) throws IOException {
        if (posix(file)) return Files.createFile(file, mode("rw-------"));
        Files.createFile(file);
        try {
            // This replaces the inherited rights. Java cannot turn those off when it creates a file.
            Files.setAttribute(file, "acl:acl", List.of(AclEntry.newBuilder().setType(AclEntryType.ALLOW)
                    .setPrincipal(user(file)).setPermissions(AclEntryPermission.values()).build()));
        } catch (IOException e) {
            if (Files.getFileStore(file).supportsFileAttributeView("acl")) throw e;
        }
        return file;
    }

    /** The owner is the second choice: for an elevated process, that is a group. */
    private static UserPrincipal user(Path file) throws IOException {
        String name = ProcessHandle.current().info().user().orElse(null);
        if (name == null) return Files.getOwner(file);
        try {
            return file.getFileSystem().getUserPrincipalLookupService().lookupPrincipalByName(name);
        } catch (IOException domainIsAway) {
            return Files.getOwner(file);
        }
    }

    static byte[] read(Path file) throws IOException {
        try (var in = whenFree(file, () -> new FileInputStream(file.toFile()))) {
            return in.readAllBytes();
        }
    }

    /** An error in words for a user, without the path. */
    static String reason(IOException error) {
        if (error instanceof NoSuchFileException) return "No such file or directory";
        if (error instanceof AccessDeniedException) return "Permission denied";
        if (error instanceof FileSystemException named && named.getReason() != null) return named.getReason();
        return error.getMessage();
    }

    static RandomAccessFile openToWrite(Path file) throws IOException {
        return whenFree(file, () -> new RandomAccessFile(file.toFile(), "rw"));
    }

    static void delete(Path file) throws IOException {
        whenFree(file, () -> Files.deleteIfExists(file));
    }

    /** Renames a file, so that the new name survives a power cut. */
    static void replace(Path from, Path to) throws IOException {
        patiently(to, LONG_WAIT, () -> Files.move(from, to, StandardCopyOption.ATOMIC_MOVE));
        if (posix(to)) {
            syncParent(to);
            return;
        }
        // NTFS syncs the name with the file.
        try (var file = openToWrite(to)) {
            file.getFD().sync();
        }
    }

    /** Waits long only if the permissions allow the attempt, because another program then has the file open. */
    static <T> T whenFree(Path file, Attempt<T> attempt) throws IOException {
        try {
            return attempt.run();
        } catch (IOException e) {
            if (posix(file)) throw e;
            boolean isAllowed = Files.isRegularFile(file) && Files.isWritable(file);
            return patiently(file, isAllowed ? LONG_WAIT : SHORT_WAIT, attempt);
        }
    }

    /** On Windows, repeats an attempt: Java does not tell whether another process has the file open. */
    private static <T> T patiently(Path file, long patience, Attempt<T> attempt) throws IOException {
        for (long start = SystemClocks.awake(); ; SystemClocks.pause(1)) {
            try {
                return attempt.run();
            } catch (IOException e) {
                if (posix(file) || SystemClocks.awake() - start > patience) throw e;
            }
        }
    }

    private static void syncParent(Path path) throws IOException {
        try (var parent = AsynchronousFileChannel.open(path.toAbsolutePath().getParent(), StandardOpenOption.READ)) {
            parent.force(true);
        }
    }

    private static boolean posix(Path path) {
        return path.getFileSystem().supportedFileAttributeViews().contains("posix");
    }

    private static FileAttribute<?> mode(String mode) {
        return PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString(mode));
    }
}
