package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;

/**
 * A host name that the network assigns on Linux, and the directories that older agents have named after one.
 * src/sdk/processes.md has the rules.
 */
final class AssignedName {
    private static final String MACHINE = "machine-";
    /** The first two groups of the machine code. */
    private static final int CODE_LENGTH = 9;
    private static final Set<String> NO_NAMES = Set.of("", "localhost", "localhost.localdomain");
    private static final Set<String> LOCAL_FILE_SYSTEMS =
            Set.of("ext2", "ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "ecryptfs", "overlay", "tmpfs");

    private record Candidate(Path path, boolean hasBorrowed, boolean isRegistered, boolean isPresent, long saved) {}

    private AssignedName() {}

    /** What stands for the host in the name of a directory, if the network assigns the host name. */
    static Optional<String> substitute() {
        if (!Host.IS_LINUX || isStatic(Path.of("/etc/hostname"))) return Optional.empty();
        // A diskless host gets a new ID at each boot, so its name is the better choice.
        if (Files.exists(Path.of("/run/machine-id"))) return Optional.empty();
        return Optional.ofNullable(Machine.code())
                .map(code -> MACHINE + code.substring(0, CODE_LENGTH).toLowerCase(Locale.ROOT));
    }

    static boolean isStatic(Path hostnameFile) {
        try {
            return new String(Disk.read(hostnameFile), UTF_8).lines().map(String::strip)
                    .anyMatch(line -> !line.startsWith("#") && !NO_NAMES.contains(line));
        } catch (IOException missing) {
            return false;
        }
    }

    /** The host name in the directory that this one has taken over, or null. */
    static String formerName(Path folder) {
        String name = target(folder).getFileName().toString();
        String host = name.substring(name.lastIndexOf('@') + 1);
        return name.contains("@") && !host.startsWith(MACHINE) ? host : null;
    }

    /** The directory to use for the one with the {@link #substitute}. The other has the present host name instead. */
    static Path takeOver(Path folder, Path present) {
        if (Files.exists(folder)) return folder;
        // The user has deleted the directory, and a new one cannot be made through its link.
        if (Files.isSymbolicLink(folder)) return target(folder);
        Path former = bestCandidate(present).orElse(null);
        if (former == null) return folder;
        try {
            return Files.createSymbolicLink(folder, former.getFileName());
        } catch (IOException e) {
            // Another process may have been faster.
            return Files.exists(folder) ? folder : former;
        }
    }

    private static Path target(Path folder) {
        try {
            return folder.resolveSibling(Files.readSymbolicLink(folder));
        } catch (IOException noLink) {
            return folder;
        }
    }

    private static Optional<Path> bestCandidate(Path present) {
        String name = present.getFileName().toString();
        if (!name.contains("@")) return Optional.empty();
        String product = name.substring(0, name.indexOf('@') + 1);
        try (var paths = Files.list(present.getParent())) {
            return paths.filter(path -> hasHostName(path.getFileName().toString(), product) && Placement.hasState(path))
                    // In a shared home directory, the others belong to other hosts.
                    .filter(path -> path.equals(present) || isLocal(present.getParent()))
                    .map(path -> candidate(path, present))
                    .max(Comparator.comparing(Candidate::hasBorrowed).thenComparing(Candidate::isRegistered)
                            .thenComparing(Candidate::isPresent).thenComparingLong(Candidate::saved))
                    .map(Candidate::path);
        } catch (IOException | UncheckedIOException noParent) {
            // No product has run yet. For another cause, opening the directory reports it.
            return Optional.empty();
        }
    }

    private static boolean hasHostName(String directory, String product) {
        return directory.startsWith(product) && !directory.startsWith(product + MACHINE);
    }

    private static boolean isLocal(Path directory) {
        try {
            return LOCAL_FILE_SYSTEMS.contains(Files.getFileStore(directory).type());
        } catch (IOException unknown) {
            return false;
        }
    }

    private static Candidate candidate(Path path, Path present) {
        boolean hasBorrowed = Placement.directories(path).stream().map(AssignedName::peek)
                .anyMatch(s -> s.mayHaveBorrowed(Math.max(System.currentTimeMillis() + s.offset, s.newest)));
        return new Candidate(path, hasBorrowed, peek(path).instance() != null, path.equals(present),
                path.resolve(Folder.STATE).toFile().lastModified());
    }

    /** A state that cannot be read is like none. */
    private static State peek(Path directory) {
        try {
            return StateFile.peek(directory);
        } catch (LicenseException unreadable) {
            return new State(Json.EMPTY);
        }
    }
}
