package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.FileOutputStream;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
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
        String version = Support.class.getPackage().getImplementationVersion();
        List<String> urls = setup.urls().stream().map(Support::withoutLogin).toList();
        var settings = new LinkedHashMap<String, Object>();
        settings.put("sdk", version == null ? "Java" : "Java " + version);
        settings.put("runtime", Runtime.version());
        settings.put("system", System.getProperty("os.name"));
        settings.put("machine_code", Machine.code());
        settings.put("pid", setup.pid());
        settings.put("sn", setup.serial());
        settings.put("software_version", setup.version());
        settings.put("release_date", setup.releaseDate());
        settings.put("root", setup.root() == null ? "any" : ConnectionString.markOf(setup.root()));
        settings.put("connection", setup.connection() == null ? null : withoutToken(setup.connection()));
        settings.put("url", urls.isEmpty() ? null : String.join(" ", urls));
        settings.put("proxy", setup.proxy() == null ? null : proxy(setup.proxy()));
        settings.put("user", setup.user().configured());
        settings.put("label", setup.label());
        settings.put("timeout_ms", setup.timeout());
        settings.put("server_wait_ms", serverWait == State.NEVER ? null : serverWait);
        settings.put("require_proof", setup.requireProof());
        write("settings", pairs(settings));
        var variables = new TreeMap<>(System.getenv());
        variables.replaceAll(Support::shown);
        write("variables", pairs(variables));
    }

    /** "name=value, ...", without the values that are null. */
    static String pairs(Map<String, ?> values) {
        List<String> pairs = values.entrySet().stream().filter(entry -> entry.getValue() != null)
                .map(entry -> entry.getKey() + "=" + entry.getValue()).toList();
        return pairs.isEmpty() ? "none" : String.join(", ", pairs);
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
    static void noteState(Agent agent) {
        if (FILE.isEmpty()) return;
        Status now = agent.status();
        // A run or job ends its registration with its work, which must not look like a fault.
        boolean isTransient = agent.settings().ephemeral() || agent.settings().role().kind() != Role.Kind.AGENT;
        var parts = new ArrayList<String>();
        parts.add(switch (now.state()) {
            case UNREGISTERED -> isTransient ? "No Licenses in Use" : "Unregistered";
            case NO_LICENSES_IN_USE -> "No Licenses in Use";
            case AUTHORIZED -> "Authorized";
            case OUT_OF_COMPLIANCE -> "Out of Compliance";
            case EXPIRED -> "Authorization Expired";
        });
        now.registration().ifPresent(own ->
                parts.add("registered as " + own.instance() + " in " + own.account() + "/" + own.virtualAccount()));
        Stream.concat(now.licenses().values().stream(), now.stopped().values().stream())
                .sorted(Comparator.comparing(Status.License::tag)).map(Support::line).forEachOrdered(parts::add);
        for (Status.Refusal denial : now.refused()) {
            parts.add(denial.tag() + "=" + denial.count() + " is denied (" + denial.code() + "): " + denial.detail());
        }
        if (now.pending()) parts.add("a request has no response yet");
        write("state", String.join("; ", parts));
    }

    private static String line(Status.License license) {
        return license.tag() + "=" + license.count() + " (" + license.describe()
                + until("borrowed", license.borrowedUntil()) + until("paid", license.paidUntil())
                + until("valid", license.validUntil()) + ")";
    }

    private static String until(String what, Optional<Instant> end) {
        return end.map(time -> ", " + what + " until " + Wording.date(time.toEpochMilli())).orElse("");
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
        String vendor = ConnectionString.markIn(connection.token);
        return String.join(" ", urls) + " with the CA " + String.join(",", cas)
                + (connection.isForJobs ? " and a token for jobs" : " and a token")
                + (vendor == null ? "" : " of the vendor " + vendor);
    }

    private static String withoutLogin(URI url) {
        return "https://" + url.getHost() + (url.getPort() < 0 ? "" : ":" + url.getPort()) + url.getRawPath();
    }

    private static String proxy(URI proxy) {
        String login = proxy.getRawUserInfo() == null ? "" : " with a login";
        return proxy.getHost() + ":" + ProxyChoice.port(proxy) + login;
    }
}
