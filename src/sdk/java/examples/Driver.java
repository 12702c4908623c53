import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.temporal.ChronoUnit;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import licraft.Agent;
import licraft.Availability;
import licraft.Builder;
import licraft.Checkout;
import licraft.Clocks;
import licraft.DenialCause;
import licraft.Device;
import licraft.LicenseException;
import licraft.Status;

/** The driver for "licraft agent conformance". See ../../conformance/README.md. */
public final class Driver {
    private static Builder checkoutSettings;
    private static Checkout checkout;
    private static boolean isCheckoutOpen;
    private static Optional<DenialCause> errorCause = Optional.empty();
    private static boolean needsConnection;

    public static void main(String[] args) throws IOException, LicenseException, InterruptedException {
        // System.in asks how many bytes are waiting, which fails for a pipe from Linux to Wine.
        var in = new BufferedReader(new InputStreamReader(new FileInputStream(FileDescriptor.in), UTF_8));
        var out = new PrintStream(System.out, true, UTF_8);
        try (Agent agent = builder(pairs(args, 0)).open()) {
            for (String line; (line = in.readLine()) != null; ) {
                out.println(answer(agent, args, line.strip().split(" +")).replace('\n', ' ').replace('\r', ' '));
            }
        } finally {
            checkin();
        }
    }

    private static Builder identify(Map<String, String> options) {
        String pid = options.remove("pid");
        String serial = options.remove("sn");
        String folder = options.remove("folder");
        if (Boolean.parseBoolean(options.remove("ephemeral"))) return Agent.job(pid, null);
        if (folder.equals("-")) return serial == null ? Agent.builder(pid) : Agent.builder(new Device(pid, serial));
        if (serial == null) return Agent.builder(Path.of(folder), pid);
        return Agent.builder(Path.of(folder), new Device(pid, serial));
    }

    private static Builder builder(Map<String, String> options) {
        Builder builder = identify(options);
        options.forEach((name, value) -> {
            switch (name) {
                case "product_type" -> builder.product(value, options.get("software_version"));
                case "software_version" -> builder.version(value);
                case "host_name" -> builder.hostName(value);
                case "connection" -> builder.connection(value);
                case "url" -> builder.url(value);
                case "ca" -> builder.ca(value);
                case "root" -> builder.root(value);
                case "require_proof" -> builder.requireProof(Boolean.parseBoolean(value));
                case "enforce" -> builder.enforce(Boolean.parseBoolean(value));
                case "release_date" -> builder.releaseDate(LocalDate.parse(value));
                case "proxy" -> builder.proxy(value);
                case "user" -> builder.user(value);
                case "send_login_name" -> builder.sendLoginName(Boolean.parseBoolean(value));
                case "send_host_name" -> builder.sendHostName(Boolean.parseBoolean(value));
                case "label" -> builder.label(value);
                case "devices" -> builder.devices(Arrays.stream(value.split(",")).map(Driver::device).toList());
                case "device" -> builder.sender(device(value));
                case "timeout_ms" -> builder.timeout(Duration.ofMillis(Long.parseLong(value)));
                case "server_wait_ms" -> builder.serverWait(Duration.ofMillis(Long.parseLong(value)));
                case "clock" -> builder.clocks(new ShiftedClocks(Path.of(value), Clocks.system()));
                default -> throw unknown(name);
            }
        });
        return builder;
    }

    private static Builder withRealClocks(String[] args, String folder) {
        Map<String, String> options = pairs(args, 0);
        options.put("folder", folder);
        options.remove("clock");
        return builder(options);
    }

    private static String checkout(String[] args, String[] words) throws LicenseException, InterruptedException {
        checkin();
        checkoutSettings = withRealClocks(args, words[1]);
        Duration limit = Duration.ofMillis(Long.parseLong(words[2]));
        checkout = words[0].equals("checkout-start")
                ? checkoutSettings.start(limit, counts(words, 3)) : checkoutSettings.checkout(limit, counts(words, 3));
        isCheckoutOpen = true;
        return "ok";
    }

    private static Checkout openCheckout() {
        if (!isCheckoutOpen) throw new IllegalArgumentException("The driver has no checkout.");
        return checkout;
    }

    private static String nested(String[] words) throws LicenseException, InterruptedException {
        if (checkoutSettings == null) throw new IllegalArgumentException("The driver has no checkout.");
        checkoutSettings.checkout(Duration.ZERO, counts(words, 1)).close();
        return "ok";
    }

    private static String checkin() {
        if (checkout != null) checkout.close();
        isCheckoutOpen = false;
        return "ok";
    }

    private static String answer(Agent agent, String[] args, String[] words) throws InterruptedException {
        Agent shown = isCheckoutOpen ? checkout.agent() : agent;
        try {
            return switch (words[0]) {
                case "checkout", "checkout-start" -> checkout(args, words);
                case "machine-code" -> "ok " + Agent.machineCode();
                case "available" -> okAvailable(withRealClocks(args, words[1]).available());
                case "checkout-available" -> okAvailable(openCheckout().available());
                case "notices" -> ("ok " + String.join(" | ", openCheckout().notices())).strip();
                case "nested" -> nested(words);
                case "ensure" -> {
                    checkout.ensure();
                    yield "ok";
                }
                case "checkout-borrow" -> {
                    checkout.borrow(Integer.parseInt(words[1]));
                    yield "ok";
                }
                case "idle" -> {
                    checkout.idle();
                    yield "ok";
                }
                case "reclaimed" ->
                        "ok " + checkout.status().refused().stream().anyMatch(d -> d.code().equals("seat-reclaimed"));
                case "held" -> "ok " + (checkout != null && checkout.isHeld());
                case "checkin" -> checkin();
                case "due" -> "ok " + agent.due().toMillis();
                case "place" -> "ok " + agent.place();
                case "cancel" -> "ok " + cancel(agent, Long.parseLong(words[1]), counts(words, 2));
                case "count" -> "ok " + shown.count(words[1]);
                case "state" -> "ok " + shown.status().state().name().toLowerCase(Locale.ROOT).replace('_', '-');
                case "outage" -> ok(agent.status().outage());
                case "reads-only" -> "ok " + agent.readsOnly();
                case "storage-failure" -> ok(agent.storageFailure());
                case "cause" -> okCause(agent.status().refused().stream().filter(d -> d.tag().equals(words[1]))
                        .findFirst().flatMap(Status.Refusal::cause));
                case "error-cause" -> okCause(errorCause);
                case "needs-connection" -> "ok " + needsConnection;
                case "may-restrict" -> "ok " + shown.status().mayRestrict();
                case "attribute" -> ok(license(shown, words[1]).map(license -> license.attributes().get(words[2])));
                case "license" -> ok(license(shown, words[1]).flatMap(license -> member(license, words[2])));
                default -> {
                    perform(agent, words);
                    yield "ok";
                }
            };
        } catch (LicenseException e) {
            errorCause = e.denialCause();
            needsConnection = e.needsConnection();
            return "error " + e.commonCode() + " " + e.getMessage();
        } catch (IllegalArgumentException e) {
            return "error invalid " + e.getMessage();
        }
    }

    /** Not part of the conformance run: a wait that is interrupted after this time. */
    private static boolean cancel(Agent agent, long ms, Map<String, Long> counts) throws LicenseException {
        CompletableFuture.delayedExecutor(ms, TimeUnit.MILLISECONDS).execute(Thread.currentThread()::interrupt);
        try {
            agent.await(Duration.ofHours(1), counts);
            return false;
        } catch (InterruptedException e) {
            return true;
        }
    }

    private static String ok(Optional<?> value) {
        return value.map(present -> "ok " + present).orElse("ok");
    }

    private static String okAvailable(List<Availability> licenses) {
        return licenses.stream().map(license -> " " + license.tag() + "=" + license.free() + "/" + license.owned())
                .collect(Collectors.joining("", "ok", ""));
    }

    private static String okCause(Optional<DenialCause> cause) {
        return ok(cause.map(present -> present.name().toLowerCase(Locale.ROOT).replace('_', '-')));
    }

    private static Optional<Status.License> license(Agent agent, String tag) {
        Status status = agent.status();
        return Optional.ofNullable(status.licenses().getOrDefault(tag, status.stopped().get(tag)));
    }

    private static Optional<?> member(Status.License license, String name) {
        return switch (name) {
            case "paidUntil" -> license.paidUntil().map(date -> date.truncatedTo(ChronoUnit.SECONDS));
            case "validUntil" -> license.validUntil().map(date -> date.truncatedTo(ChronoUnit.SECONDS));
            case "status" -> Optional.of(license.reason().map(reason -> switch (reason) {
                case EXPIRED -> "Expired";
                case LEASE_ENDED -> "Lease Ended";
                case NOT_PROVEN -> "Not Proven";
                case VERSION_NOT_ALLOWED -> "Version Not Allowed";
            }).orElse(license.inCompliance() ? "In Compliance" : "Out of Compliance"));
            default -> throw unknown(name);
        };
    }

    private static void perform(Agent agent, String[] words) throws LicenseException, InterruptedException {
        switch (words[0]) {
            case "register" -> {
                if (words.length > 1) agent.register(words[1]);
                else agent.register();
            }
            case "request" -> agent.request(counts(words, 1));
            case "borrow" -> agent.borrow(Integer.parseInt(words[1]), counts(words, 2));
            case "queue" -> agent.queue(Duration.ofMillis(Long.parseLong(words[1])), counts(words, 2));
            case "wait" -> agent.await(Duration.ofMillis(Long.parseLong(words[1])), counts(words, 2));
            case "return-seats" -> agent.returnSeats();
            case "renew-key" -> agent.renewKey();
            case "deregister" -> agent.deregister();
            case "measure" -> {
                String[] use = words[1].split("=", 2);
                long seconds = words.length > 2 ? Long.parseLong(words[2]) : 0;
                agent.measure(use[0], Long.parseLong(use[1]), Duration.ofSeconds(seconds));
            }
            case "report" -> {
                if (words.length > 1) agent.report(words[1]);
                else agent.report();
            }
            case "maintain" -> agent.maintain();
            // Not part of the conformance run.
            case "run" -> new Thread(() -> {
                try {
                    agent.run(System.err::println);
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                }
            }).start();
            case "export" -> export(agent, Path.of(words[1]), Arrays.copyOfRange(words, 2, words.length));
            case "import" -> agent.importAnswer(Path.of(words[1]));
            default -> throw unknown(words[0]);
        }
    }

    private static void export(Agent agent, Path file, String[] words) throws LicenseException, InterruptedException {
        switch (words[0]) {
            case "register" -> agent.exportRegister(file, words[1]);
            case "borrow" -> agent.exportBorrow(file, Integer.parseInt(words[1]), counts(words, 2));
            case "renew-id" -> agent.exportRenewId(file);
            case "renew-key" -> agent.exportRenewKey(file);
            case "deregister" -> agent.exportDeregister(file);
            case "report" -> {
                if (words.length > 1) agent.exportReport(file, words[1]);
                else agent.exportReport(file);
            }
            default -> throw unknown(words[0]);
        }
    }

    private static Map<String, String> pairs(String[] words, int from) {
        var pairs = new HashMap<String, String>();
        for (int i = from; i < words.length; i++) {
            String[] pair = words[i].split("=", 2);
            if (pair.length < 2) throw unknown(words[i]);
            pairs.put(pair[0], pair[1]);
        }
        return pairs;
    }

    private static Map<String, Long> counts(String[] words, int from) {
        var counts = new HashMap<String, Long>();
        pairs(words, from).forEach((tag, count) -> counts.put(tag, Long.valueOf(count)));
        return counts;
    }

    private static Device device(String text) {
        String[] parts = text.split(":", 2);
        return new Device(parts[0], parts[1]);
    }

    private static IllegalArgumentException unknown(String word) {
        return new IllegalArgumentException("The driver does not know " + word + ". See the conformance README.");
    }

    private record ShiftedClocks(Path file, Clocks real) implements Clocks {
        @Override
        public Instant wall() {
            return real.wall().plusMillis(shift(0));
        }

        @Override
        public Duration sinceBoot() {
            return real.sinceBoot().plusMillis(shift(1));
        }

        @Override
        public long bootId() {
            return real.bootId() + shift(2);
        }

        private long shift(int index) {
            try {
                return Long.parseLong(Files.readString(file).strip().split(" ")[index]);
            } catch (IOException e) {
                throw new UncheckedIOException("Cannot read the clock " + file + ". Check the argument clock.", e);
            }
        }
    }
}
