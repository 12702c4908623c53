package licraft;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.channels.AsynchronousFileChannel;
import java.nio.file.Files;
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

/** What Windows does differently with files than Linux and macOS. */
final class Disk {
    /** Milliseconds. A reader or a virus scanner can have the file open. */
    private static final long WRITER_WAITS = 2000;
    /** Enough for a rename. It is short, because a lasting refusal looks the same. */
    private static final long READER_WAITS = 100;

    private interface Attempt<T> {
        T run() throws IOException;
    }

    private Disk() {}

    static void createFolder(Path path) throws IOException {
        if (posix(path)) syncParent(Files.createDirectories(path, mode("rwx------")));
        else Files.createDirectories(path);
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
        try (var in = patiently(file, READER_WAITS, () -> new FileInputStream(file.toFile()))) {
            return in.readAllBytes();
        }
    }

    /** Renames a file, so that the new name survives a power cut. */
    static void replace(Path from, Path to) throws IOException {
        patiently(to, WRITER_WAITS, () -> Files.move(from, to, StandardCopyOption.ATOMIC_MOVE));
        if (posix(to)) {
            syncParent(to);
            return;
        }
        // NTFS syncs the name with the file.
        try (var file = patiently(to, WRITER_WAITS, () -> new RandomAccessFile(to.toFile(), "rw"))) {
            file.getFD().sync();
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
