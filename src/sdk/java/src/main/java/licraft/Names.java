package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;
import java.util.stream.Stream;

/**
 * The user and the host that a product sends: the configured names, or those of the operating system. Each can be null.
 *
 * @param choosesUser false if the process goes on with the login name of its directory
 * @param repeatsHost whether each request for licenses has the host, because a directory can move
 * @param hidesHost whether the vendor or the operator has turned the host name off
 * @param machine null if the product's own serial number is its device, or the machine cannot be identified
 */
record Names(String configuredUser, String login, boolean choosesUser, String host, boolean repeatsHost,
        boolean hidesHost, Machine machine) {
    /** Lists the names that are not sent by default: user, host, or both. */
    private static final String VARIABLE = "LICRAFT_PRIVATE";
    /** The label of a product that sets none. */
    private static final String LABEL_VARIABLE = "LICRAFT_LABEL";

    /** What the vendor has chosen for one name. */
    record Choice(String configured, boolean sendsDefault) {}

    /** The former host is as in {@link Machine#find}. */
    static Names find(Choice user, Choice host, String formerHost, boolean isCheckout, boolean isJob,
            boolean hasOwnSerial) throws LicenseException {
        boolean mayUseLogin = user.sendsDefault && user.configured == null;
        boolean mayShowMachine = host.sendsDefault;
        for (String word : System.getenv().getOrDefault(VARIABLE, "").split(",")) {
            switch (word.strip().toLowerCase(Locale.ROOT)) {
                case "user" -> mayUseLogin = false;
                case "host" -> mayShowMachine = false;
                case "" -> {}
                default -> throw new LicenseException("invalid",
                        VARIABLE + ": \"" + word + "\" is unknown. Set it to user, host or user,host.");
            }
        }
        String login = mayUseLogin && (isCheckout || isJob) ? loginName() : null;
        boolean usesMachineName = mayShowMachine && host.configured == null && isCheckout;
        String hostName = usesMachineName ? Machine.hostName() : host.configured;
        boolean hidesHost = !mayShowMachine && host.configured == null;
        Machine machine = hasOwnSerial ? null : Machine.find(!mayShowMachine, formerHost);
        return new Names(user.configured, login, login != null || !mayUseLogin, hostName, isCheckout && !isJob,
                hidesHost, machine);
    }

    /** The label of a product that sets none, or null. The directory is null for a job. */
    static String defaultLabel(Path directory) throws LicenseException {
        String label = System.getenv().getOrDefault(LABEL_VARIABLE, "").strip();
        if (!label.isEmpty() && !isName(label)) {
            throw new LicenseException("invalid", LABEL_VARIABLE + ": a label is one line of text with at most "
                    + Limits.MAX_TEXT + " bytes. Correct it, or unset it.");
        }
        State stored = StateFile.peek(directory);
        // Another label would end the borrowed licenses, and a traveller could not get them again.
        if (stored.borrows()) return stored.wish().text("label", null);
        return label.isEmpty() ? null : label;
    }

    /** The host in a request for licenses, or null. An empty one makes the server forget the names that it has. */
    String currentHost(State s) {
        if (hidesHost && !s.neverHadHost) return "";
        return repeatsHost ? host : null;
    }

    /** Runs before each request that can carry the host name. */
    void noteHost(State s) {
        if (host != null) s.neverHadHost = false;
    }

    /** The user that this process sends. */
    String user(State s) {
        if (configuredUser != null) return configuredUser;
        return login != null && s.login != null && !s.borrows() ? login : s.login;
    }

    /** Starts or stops sending the login name. No other process may be using the state. */
    void adoptLogin(State s) {
        // The server would release what the previous user has borrowed.
        if (choosesUser && !s.borrows()) s.login = login;
    }

    /** The JVM reports an account without a name as "?". */
    private static String loginName() {
        if (Host.IS_WINDOWS) return windowsAccount();
        return Stream.of(System.getProperty("user.name"), System.getenv("LOGNAME"), System.getenv("USER"))
                .filter(name -> isName(name) && !name.equals("?")).findFirst().orElseGet(Names::userNumber);
    }

    /** Without its domain. The JVM takes user.name from USERNAME, which anybody can change. */
    private static String windowsAccount() {
        String account = ProcessHandle.current().info().user().orElse("");
        String name = account.substring(account.lastIndexOf('\\') + 1);
        if (isName(name)) return name;
        Agent.warn("Cannot find the login name.");
        return null;
    }

    /** The user of a container may have only a number. */
    private static String userNumber() {
        try {
            return "uid-" + Integer.toUnsignedString((Integer) Files.getAttribute(Path.of("/proc/self"), "unix:uid"));
        } catch (IOException | UnsupportedOperationException e) {
            Agent.warn("Cannot find the login name: " + e);
            return null;
        }
    }

    /** Leaves other letters as they are, so that the SDKs of all languages get the same text. */
    static String asciiLowerCase(String text) {
        var lower = new StringBuilder();
        for (char letter : text.toCharArray()) lower.append(letter < 0x80 ? Character.toLowerCase(letter) : letter);
        return lower.toString();
    }

    /** Whether the server takes it. */
    static boolean isName(String name) {
        return name != null && !name.isEmpty() && name.getBytes(UTF_8).length <= Limits.MAX_TEXT
                && name.chars().noneMatch(Character::isISOControl);
    }
}
