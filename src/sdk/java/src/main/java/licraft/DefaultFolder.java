package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.Optional;

/** The state directory of a product that names none. */
final class DefaultFolder {
    /** A name is cut to this many characters, so that two fit into one file name. */
    private static final int MAX_NAME = 64;
    private static final int HASH_BYTES = 4;

    private DefaultFolder() {}

    /**
     * A directory for this product, user and host: many hosts can share a home directory, but not their seats.
     *
     * @param root the fingerprint of the vendor root, or null
     * @return null if the user has no home directory
     */
    static Path find(String pid, String root) throws LicenseException {
        Path parent = parent().orElse(null);
        if (parent == null) return null;
        if (root == null) return forThisHost(parent, fileName(pid));
        // Another vendor may have chosen the same product ID.
        Path marked = forThisHost(parent, fileName(pid) + "-" + ConnectionString.markOf(root));
        if (StateFile.exists(marked)) return marked;
        Path plain = forThisHost(parent, fileName(pid));
        String pinned = StateFile.peek(plain).root;
        return pinned == null || pinned.equals(root) ? plain : marked;
    }

    /** The parent of this user's state directories. Empty if the user has no home directory. */
    static Optional<Path> parent() {
        return stateHome().map(home -> home.resolve("licraft"));
    }

    private static Path forThisHost(Path parent, String product) {
        // A Mac changes its name with the network, and would lose its borrowed seats on the way.
        String hostName = Host.IS_MAC ? null : Machine.hostName();
        Path named = parent.resolve(product + (hostName == null ? "" : "@" + fileName(Names.asciiLowerCase(hostName))));
        return AssignedName.substitute()
                .map(machine -> AssignedName.takeOver(parent.resolve(product + "@" + machine), named)).orElse(named);
    }

    static LicenseException missing() {
        return new LicenseException("invalid",
                "This user has no home directory for the default state directory. Name a directory.");
    }

    /** Where programs keep a user's state. On Windows, a roaming profile does not copy it to other machines. */
    private static Optional<Path> stateHome() {
        if (Host.IS_WINDOWS) return absolute(System.getenv("LOCALAPPDATA"));
        Optional<Path> home = absolute(System.getenv("HOME")).or(() -> absolute(System.getProperty("user.home")));
        if (Host.IS_MAC) return home.map(path -> path.resolve("Library/Application Support"));
        return absolute(System.getenv("XDG_STATE_HOME")).or(() -> home.map(path -> path.resolve(".local/state")));
    }

    /** A relative directory would depend on where the product is started. */
    static Optional<Path> absolute(String directory) {
        try {
            return Optional.ofNullable(directory).map(Path::of).filter(Path::isAbsolute);
        } catch (InvalidPathException e) {
            Agent.warn("Cannot use " + directory + " as a directory: " + e.getReason() + ".");
            return Optional.empty();
        }
    }

    /** A name that every file system takes. If that changes it, a hash keeps different names apart. */
    private static String fileName(String name) {
        String replaced = name.replaceAll("[^-.\\w]", "_");
        String safe = replaced.substring(0, Math.min(MAX_NAME, replaced.length()));
        if (safe.equals(name) && !name.startsWith(".")) return safe;
        return safe + "-" + HexFormat.of().formatHex(Crypto.sha256(name.getBytes(UTF_8)), 0, HASH_BYTES);
    }
}
