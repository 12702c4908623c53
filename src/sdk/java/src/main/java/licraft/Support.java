package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.FileOutputStream;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** The support file, in which a product records what it has tried. It never contains a token, a password or a key. */
final class Support {
    private static final String VARIABLE = "LICRAFT_SUPPORT_FILE";
    private static final String FILE = System.getenv().getOrDefault(VARIABLE, "");
    /** A variable that somebody has forgotten must not fill the disk. */
    private static final long MAX_SIZE = 10 << 20;
    /** The variables whose values are no secret. */
    private static final Set<String> PLAIN_VARIABLES = Set.of(Borrowing.VARIABLE, "LICRAFT_LABEL",
            LicenseFiles.VARIABLE, "LICRAFT_NO_PROXY", "LICRAFT_PRIVATE", "NO_PROXY", "no_proxy");
    private static final Set<String> PROXY_VARIABLES = Set.of(ProxyChoice.VARIABLE, "HTTPS_PROXY", "https_proxy");
    /** The last text of each topic. Renewals and retries would repeat it. */
    private static final Map<String, String> WRITTEN = new HashMap<>();
    private static boolean hasWarned;

    private Support() {}

    /** Appends a line if the variable is set, and if the topic has changed. */
    static void note(String topic, Supplier<String> text) {
        if (!FILE.isEmpty()) write(topic, String.valueOf(text.get()));
    }

    /** Records the settings of the product and of its environment. */
    static void noteSettings(Setup setup, long serverWait) {
        if (FILE.isEmpty()) return;
        String version = Objects.requireNonNullElse(Support.class.getPackage().getImplementationVersion(), "unknown");
        write("settings", Json.of("sdk", "Java " + version, "runtime", Runtime.version().toString(),
                "system", System.getProperty("os.name"), "machine_code", Machine.code(),
                "product", Json.of("pid", setup.pid(), "sn", setup.serial(), "software_version", setup.version()),
                "release_date", setup.releaseDate(),
                "root", setup.root() == null ? "any" : ConnectionString.markOf(setup.root()),
                "connection", setup.connection() == null ? null : withoutToken(setup.connection()),
                "url", setup.urls().stream().map(Support::withoutLogin).toList(),
                "proxy", setup.proxy() == null ? null : proxy(setup.proxy()),
                "user", setup.user().configured(), "label", setup.label(), "timeout_ms", setup.timeout(),
                "server_wait_ms", serverWait == State.NEVER ? null : serverWait,
                "require_proof", setup.requireProof()).toString());
        Json variables = Json.EMPTY;
        for (var variable : new TreeMap<>(System.getenv()).entrySet()) {
            variables = variables.with(variable.getKey(), shown(variable.getKey(), variable.getValue()));
        }
        write("variables", variables.toString());
    }

    /** Records the result of each address. */
    static void noteAttempt(Race.Finish finish) {
        if (FILE.isEmpty()) return;
        finish.others().forEach(Support::noteOutcome);
        noteOutcome(finish.best());
    }

    private static void noteOutcome(Race.Outcome outcome) {
        Failure failure = outcome.failure();
        note(withoutLogin(outcome.url()), failure == null ? () -> "HTTP status 200" : failure::getMessage);
    }

    /** It leaves out the times that change with each renewal. */
    static void noteState(Supplier<Status> status) {
        if (FILE.isEmpty()) return;
        Status now = status.get();
        List<Json> licenses = Stream.concat(now.licenses().values().stream(), now.stopped().values().stream())
                .sorted(Comparator.comparing(Status.License::tag)).map(Support::line).toList();
        write("state", Json.of("state", now.state().name(),
                "registration", now.registration().map(Status.Registration::toString).orElse(null),
                "licenses", licenses, "refused", now.refused().stream().map(Status.Refusal::toString).toList(),
                "pending", now.pending()).toString());
    }

    private static Json line(Status.License license) {
        return Json.of("tag", license.tag(), "count", license.count(), "status", license.describe(),
                "borrowedUntil", license.borrowedUntil().map(Instant::toString).orElse(null),
                "paidUntil", license.paidUntil().map(Instant::toString).orElse(null),
                "validUntil", license.validUntil().map(Instant::toString).orElse(null));
    }

    private static synchronized void write(String topic, String text) {
        if (text.equals(WRITTEN.put(topic, text))) return;
        String line = Wording.date(System.currentTimeMillis()) + " [" + ProcessHandle.current().pid() + "] " + topic
                + ": " + text;
        try {
            append(Folder.created(Path.of(FILE)), line.replaceAll("\\R", " ") + "\n");
        } catch (IOException e) {
            warn(Disk.reason(e));
        } catch (InvalidPathException e) {
            warn(e.getReason());
        }
    }

    /** Several processes can have the variable, so each line is one write in append mode. */
    private static void append(Path file, String line) throws IOException {
        if (Files.size(file) >= MAX_SIZE) throw new IOException("it has 10 MiB");
        Disk.whenFree(file, () -> {
            try (var out = new FileOutputStream(file.toFile(), true)) {
                out.write(line.getBytes(UTF_8));
                return null;
            }
        });
    }

    private static void warn(String why) {
        if (!hasWarned) Agent.warn(VARIABLE + ": " + FILE + " cannot be written (" + why + "); name another file");
        hasWarned = true;
    }

    /** Null for a variable that the SDK does not read. */
    private static String shown(String given, String value) {
        String name = Host.variableName(given);
        try {
            if (Connections.isVariable(name)) return withoutToken(new ConnectionString(value, name));
            if (PROXY_VARIABLES.contains(name)) return proxy(ProxyChoice.parse(CompanyProxy.withScheme(value.strip())));
        } catch (IllegalArgumentException e) {
            return value.isEmpty() ? "" : "malformed";
        }
        return PLAIN_VARIABLES.contains(name) ? value : null;
    }

    private static String withoutToken(ConnectionString connection) {
        List<String> urls = connection.urls.stream().map(Support::withoutLogin).toList();
        List<String> cas = connection.caFingerprints.stream()
                .map(ca -> "sha256:" + HexFormat.of().formatHex(Crypto.decode(ca))).toList();
        return String.join(", ", urls) + " with the CA " + String.join(",", cas)
                + (connection.isForJobs ? " and a token for jobs" : " and a token") + " of the vendor "
                + Objects.requireNonNullElse(ConnectionString.markIn(connection.token), "unknown");
    }

    private static String withoutLogin(URI url) {
        return "https://" + url.getHost() + (url.getPort() < 0 ? "" : ":" + url.getPort()) + url.getRawPath();
    }

    private static String proxy(URI proxy) {
        String login = proxy.getRawUserInfo() == null ? "" : " with a login";
        return proxy.getHost() + ":" + ProxyChoice.port(proxy) + login;
    }
}
