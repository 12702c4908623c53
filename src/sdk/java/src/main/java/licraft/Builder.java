package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URI;
import java.net.URISyntaxException;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.LocalDate;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalInt;

/** The settings of an agent, from {@link Agent#builder}. A bad value throws IllegalArgumentException. */
public final class Builder {
    private static final String ANY_VENDOR = "any";

    private final Path folder; // null for the default, and for a job
    private final String pid;
    private final String serial; // null for the default
    private boolean isOnlyForJobs;
    private String hostName;
    private boolean sendsHostName = true;
    private boolean sendsLoginName = true;
    private ConnectionString connection;
    private String productType;
    private String version = "unknown";
    private String releaseDate;
    private boolean requireProof;
    private boolean enforce = true;
    private List<URI> urls = List.of();
    private List<String> caFingerprints = List.of();
    private List<X509Certificate> caCertificates = List.of();
    private String root; // null for any vendor
    private boolean acceptsAnyVendor;
    private URI proxy;
    private String user;
    private String label;
    private List<Device> devices = List.of();
    private Device sender;
    private long timeout = 30_000;
    private long serverWait = State.NEVER;
    private Clocks clocks = Clocks.system();

    /** A copy that cannot change. Optional values are null. */
    record Settings(String pid, String serial, Names names, String productType, String version, Addresses.Given given,
            String token, String root, String label, boolean hasOwnLabel, List<Device> devices, Device sender,
            long timeout, String releaseDate, boolean requireProof, boolean ephemeral, boolean enforces,
            LearnedCa ca, LicenseException allSkipped, Role role) {
        List<URI> urls() {
            return given.urls();
        }

        Device identity(State s) {
            return new Device(pid, serial == null ? s.serial : serial, names.host());
        }

        String user(State s) {
            return names.user(s);
        }

        /** The fingerprint of the vendor root, or null before the first response to a product for any vendor. */
        String root(State s) {
            return root == null ? s.root : root;
        }

        /** Null if the serial number is the device. */
        String machineHash(State s) {
            return sendsMachine(s) ? names.machine().hash(root(s)) : null;
        }

        List<String> formerMachineHashes(State s) {
            return sendsMachine(s) ? names.machine().formerHashes(root(s)) : List.of();
        }

        private boolean sendsMachine(State s) {
            return names.machine() != null && root(s) != null && (ephemeral || SerialNumber.isRandom(s));
        }

        void needServer() throws LicenseException {
            if (!urls().isEmpty()) return;
            if (allSkipped != null) throw allSkipped.again();
            throw LicenseException.noConnection("The address of the server is not set. Set it or "
                    + ConnectionString.VARIABLE + ", or export a file.");
        }

        Json release() {
            return Json.of("software_version", version, "release_date", releaseDate);
        }

        String linkName(State s) {
            return linkName(sender == null ? identity(s) : sender);
        }

        static String linkName(Device device) {
            return device.pid() + "\n" + device.sn();
        }

        /** Whether it has a token for jobs, and so runs unattended. A run can be a desktop's first start. */
        boolean isBatchJob() {
            return ephemeral && !role.isRun();
        }

        boolean canRegister() {
            return token != null || role.parent() != null;
        }
    }

    Builder(Path folder, String pid, String serial) {
        this.folder = folder;
        this.pid = Limits.text("product id", pid);
        this.serial = serial;
        productType = pid;
    }

    static Builder forJob(String pid) {
        var builder = new Builder(null, pid, null);
        builder.isOnlyForJobs = true;
        return builder;
    }

    /**
     * The connection string from the operator: the addresses, the CA and the token. {@link #url} and {@link #ca}
     * override their parts. Without it and without a URL, the agent reads {@code LICRAFT_CONNECTION}, or the
     * {@code LICRAFT_CONNECTION_NAME} of its vendor.
     */
    public Builder connection(String text) {
        connection = new ConnectionString(text, "The connection string");
        return this;
    }

    /** The host name that the server shows. With null, it stays private. */
    public Builder hostName(String name) {
        hostName = name;
        if (name == null) sendsHostName = false;
        return this;
    }

    /** Whether a checkout without a {@link #hostName} sends the name of the machine. The default is true. */
    public Builder sendHostName(boolean sends) {
        sendsHostName = sends;
        return this;
    }

    /** Whether a checkout or a job without a {@link #user} sends the login name. The default is true. */
    public Builder sendLoginName(boolean sends) {
        sendsLoginName = sends;
        return this;
    }

    /** The version of the product, which a policy can limit. */
    public Builder version(String version) {
        return product(productType, version);
    }

    /** The kind of product and its version, which a policy can limit. The defaults are the product id and "unknown". */
    public Builder product(String type, String version) {
        this.productType = Limits.text("product type", type);
        this.version = Limits.text("version", version);
        return this;
    }

    /** The day of this release. The vendor's maintenance date is compared with it. */
    public Builder releaseDate(LocalDate day) {
        Limits.number("year of the release date", day.getYear(), 0, 9999);
        releaseDate = day.toString();
        return this;
    }

    /** Whether a license also stops when the vendor's proof expires. The {@link #root} must not be "any". */
    public Builder requireProof(boolean required) {
        requireProof = required;
        return this;
    }

    /**
     * Whether a checkout is denied a license that was never purchased, even if its policy allows
     * overage. The default is true.
     */
    public Builder enforce(boolean enforced) {
        enforce = enforced;
        return this;
    }

    /** The addresses of the server, with commas between them. */
    public Builder url(String urls) {
        this.urls = Arrays.stream(urls.split(",")).map(url -> address(url, "https")).toList();
        return this;
    }

    /** The TLS authorities: {@code sha256:HEX} with commas between them, or the text of a PEM file. */
    public Builder ca(String ca) {
        caCertificates = pem(ca);
        caFingerprints = caCertificates.isEmpty()
                ? Arrays.stream(ca.split(",")).map(Builder::fingerprint).toList() : List.of();
        return this;
    }

    /**
     * Required: your vendor root, built into the product as its fingerprint or the text of a PEM file. A license then
     * needs your proof. {@code "any"} accepts the licenses of every vendor.
     */
    public Builder root(String root) {
        if (root == null || root.isEmpty()) throw missingRoot();
        this.root = root.equals(ANY_VENDOR) ? null : rootFingerprint(root);
        acceptsAnyVendor = this.root == null;
        return this;
    }

    private static String rootFingerprint(String root) {
        var certificates = pem(root);
        return certificates.isEmpty() ? fingerprint(root) : Crypto.fingerprint(certificates.get(0));
    }

    private void checkRoot() {
        if (root == null && !acceptsAnyVendor) throw missingRoot();
        if (requireProof && acceptsAnyVendor) {
            throw new IllegalArgumentException(
                    "Proofs cannot be checked for any vendor. Pass the text of your vendor-root.pem to root().");
        }
    }

    private static IllegalArgumentException missingRoot() {
        return new IllegalArgumentException("The vendor root is missing. Build the text of your vendor-root.pem into"
                + " the product and pass it to root(), or pass \"any\" to accept the licenses of every vendor.");
    }

    /**
     * A proxy: {@code http://HOST:PORT} or {@code http://NAME:PASSWORD@HOST:PORT}. In the login, only {@code / ? # %}
     * need percent-encoding. The default is {@code LICRAFT_PROXY}. Without both, a server on the internet that the
     * direct way does not reach is tried through {@code HTTPS_PROXY}, or else through the proxy of
     * {@link java.net.ProxySelector#getDefault}.
     */
    public Builder proxy(String url) {
        proxy = ProxyChoice.url(url);
        return this;
    }

    /** The user of the product: a name or a pseudonym. The default for a checkout or a job is the login name. */
    public Builder user(String user) {
        this.user = Limits.text("user", user);
        return this;
    }

    /** The group of products for which an administrator can reserve licenses. Default: {@code LICRAFT_LABEL}. */
    public Builder label(String label) {
        this.label = Limits.text("label", label);
        return this;
    }

    /** For a cluster that registers once for all: its other devices. Register again after a change. */
    public Builder devices(List<Device> others) {
        Limits.number("number of devices", others.size(), 0, 32);
        devices = List.copyOf(others);
        return this;
    }

    /** For a cluster: the device on which this agent runs. */
    public Builder sender(Device device) {
        sender = Objects.requireNonNull(device, "device");
        return this;
    }

    /** The length of a round of attempts. The default is 30 seconds. */
    public Builder timeout(Duration round) {
        timeout = Limits.number("timeout in milliseconds", round.toMillis(), 1, State.DAY);
        return this;
    }

    /**
     * Makes a checkout give up when no server has responded for this time, however long it would wait for a busy seat.
     * Use it in a desktop product. By default, only the limit of the checkout applies.
     */
    public Builder serverWait(Duration silence) {
        if (silence.isNegative()) throw new IllegalArgumentException("The server wait is negative. Use zero or more.");
        serverWait = Limits.millis(silence);
        return this;
    }

    /** Other clocks, for tests. */
    public Builder clocks(Clocks clocks) {
        this.clocks = Objects.requireNonNull(clocks, "clocks");
        return this;
    }

    /** Reads the state, or creates it. It sends nothing. Several agents can share it, each with its own requests. */
    public Agent open() throws LicenseException {
        checkRoot();
        Support.noteSettings(setup(null), serverWait);
        try {
            Path directory = directory();
            if (directory == null && !isOnlyForJobs) throw DefaultFolder.missing();
            Setup setup = setup(directory);
            return new Agent(setup.open(directory, setup.findServer(directory), Role.AGENT), FromFiles.NONE);
        } catch (LicenseException | IllegalArgumentException e) {
            Support.note("opening", e::getMessage);
            throw e;
        }
    }

    /**
     * Gets all of these licenses, from the license files of the machine or else from the server. It registers if
     * needed, and waits up to the limit for seats and for the server.
     * With a token for jobs, it runs as a job and ignores the directory. If a license is counted by run, each
     * checkout holds its own seats, but one that starts on the thread of an open checkout uses that checkout's seats.
     * If {@code LICRAFT_BORROW} is set, it does what {@link Checkout#borrow} does.
     *
     * @throws LicenseException also if a license is denied, with the code of the denial; nothing is held then
     */
    public Checkout checkout(Duration limit, Map<String, ? extends Number> licenses)
            throws LicenseException, InterruptedException {
        return prepare(limit, licenses).open();
    }

    /**
     * Like {@link #checkout}, but returns at once, so that the product can show {@link Checkout#notices} during the
     * wait. {@link Checkout#ensure} has the result, and {@link Checkout#close} cancels the wait. Close the checkout
     * after a failure too.
     */
    public Checkout start(Duration limit, Map<String, ? extends Number> licenses) throws LicenseException {
        return prepare(limit, licenses).start();
    }

    /**
     * The licenses that the customer owns, sorted by tag: those of license files, those that are borrowed, and those of
     * the server. Unlike a checkout, it takes no seat and records no denial. It waits for a server up to the
     * {@link #timeout}, or the {@link #serverWait} if that is shorter.
     *
     * @throws LicenseException if the server refuses or does not respond, or there is none, unless a license is in a
     *     file or is borrowed
     */
    public List<Availability> available() throws LicenseException, InterruptedException {
        checkRoot();
        return inventory().list(null);
    }

    private Inventory inventory() {
        Setup setup = setup(null);
        Support.noteSettings(setup, serverWait);
        return new Inventory(setup, folder, isOnlyForJobs, LicenseFiles.find(setup), serverWait);
    }

    /** Reads the license files, and opens the state. It sends nothing. */
    private Checkout prepare(Duration limit, Map<String, ? extends Number> licenses) throws LicenseException {
        Objects.requireNonNull(limit, "limit");
        checkRoot();
        Counts counts = Counts.checked(licenses);
        Inventory inventory = inventory();
        Support.note("licenses", () -> Support.pairs(counts.byTag()));
        try {
            return prepare(limit, inventory, FromFiles.take(inventory.files(), counts));
        } catch (LicenseException | IllegalArgumentException e) {
            Support.note("checkout", e::getMessage);
            throw e;
        }
    }

    private Checkout prepare(Duration limit, Inventory inventory, FromFiles files) throws LicenseException {
        OptionalInt borrowDays = Borrowing.days();
        // With all licenses from files, the agent stays in memory and never registers.
        Path directory = files.hasAll() ? null : directory();
        Setup setup = setup(directory);
        Setup.Lookup found = files.hasAll() ? new Setup.Lookup(connection, null) : setup.findServer(directory);
        // Inside `licraft agent run`, a product without a connection string uses the seats of that job, and leaves no
        // directory behind.
        boolean isJob = found.server() == null
                ? folder == null && !Placement.hasState(directory) : found.server().isForJobs;
        Role role = Role.checkout(files.rest());
        var placement = new Placement(setup, found, role, directory, this::noDirectory);
        Core core = isJob || files.hasAll() ? setup.open(null, found, role) : placement.open();
        return new Checkout(new Agent(core, files), placement, files, inventory, limit, borrowDays);
    }

    /** Null for a job, and for a user without a home directory. */
    private Path directory() throws LicenseException {
        return folder != null || isOnlyForJobs ? folder : DefaultFolder.find(pid, root);
    }

    /** The directory is the result of {@link #directory}, or null. */
    private Setup setup(Path directory) {
        String formerHost = folder == null && directory != null ? AssignedName.formerName(directory) : null;
        return new Setup(pid, serial, new Names.Choice(user, sendsLoginName), new Names.Choice(hostName, sendsHostName),
                formerHost, connection, productType, version, releaseDate, requireProof, enforce, urls, caFingerprints,
                caCertificates, root, proxy, label, devices, sender, timeout, clocks);
    }

    private LicenseException noDirectory() {
        if (!isOnlyForJobs) return DefaultFolder.missing();
        return new LicenseException("invalid", "The token is not for jobs. Give the product a state directory,"
                + " or use a token of `licraft token create --ephemeral`.");
    }

    private static List<X509Certificate> pem(String text) {
        return text.contains("-----BEGIN") ? Crypto.certificates(Input.pem(text).getBytes(UTF_8)) : List.of();
    }

    static String fingerprint(String text) {
        String hex = Input.fingerprintDigits(text);
        if (hex.matches("\\p{XDigit}{64}")) return Crypto.encode(HexFormat.of().parseHex(hex));
        throw new IllegalArgumentException(text + " is no fingerprint. Give sha256: and 64 hexadecimal digits.");
    }

    /** The message leaves the address out, because it can have a password. */
    static URI address(String text, String scheme) {
        String reason = "Wrong scheme, host or port";
        try {
            var url = new URI(new URI(text.strip()).toASCIIString());
            if (scheme.equalsIgnoreCase(url.getScheme()) && url.getHost() != null && url.getPort() < 65_536) return url;
        } catch (URISyntaxException e) {
            reason = e.getReason();
        }
        throw new IllegalArgumentException(reason + " in an address. Write it as " + scheme + "://HOST:PORT.");
    }
}
