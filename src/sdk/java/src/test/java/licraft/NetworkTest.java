package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;

/** The platform's proxy, the JVM's name lookup and its threads, which the conformance run cannot set or see. */
final class NetworkTest {
    private static final String PUBLIC_HOST = "licenses.invalid";
    private static final List<String> CONNECTS = new CopyOnWriteArrayList<>();
    private static final List<URI> QUESTIONS = new CopyOnWriteArrayList<>();

    private NetworkTest() {}

    public static void main(String[] args) throws Exception {
        Path work = Path.of(args[0]);
        // With this file in place of the resolver, no name leaves the machine.
        Path hosts = Files.writeString(work.resolve("hosts"), "127.0.0.1 inside.example\n");
        System.setProperty("jdk.net.hosts.file", hosts.toString());
        try (var proxy = new ServerSocket(0, 0, InetAddress.getLoopbackAddress())) {
            var server = new Thread(() -> demandNtlm(proxy));
            server.setDaemon(true);
            server.start();
            aPublicServerIsTriedThroughThePlatformProxy(work, proxy.getLocalSocketAddress());
            aPrivateServerIsTriedOnlyDirectly(work, proxy.getLocalSocketAddress());
            aWaitSendsARefusedLoginOnlyOnce(proxy.getLocalPort());
        }
        onlyAddressesOfTheInternetArePublic();
        aRaceLeavesNothingBehind(work);
        aStartedCheckoutTellsTheEndOfBorrowingAndCanBeClosed(work);
        if (!Host.IS_WINDOWS) aLimitHoldsAcrossABlockedLookup(work, hosts);
    }

    private static void aPublicServerIsTriedThroughThePlatformProxy(Path work, SocketAddress proxy) throws Exception {
        select(new Proxy(Proxy.Type.HTTP, proxy));
        LicenseException error = register(work, PUBLIC_HOST);
        expect(CONNECTS.equals(List.of("CONNECT " + PUBLIC_HOST + ":443 HTTP/1.1")), "the proxy has got " + CONNECTS);
        expect(error.code().equals("untrusted") && error.getMessage().contains("NTLM"), error.getMessage());

        select(new Proxy(Proxy.Type.SOCKS, proxy));
        error = register(work, PUBLIC_HOST);
        expect(CONNECTS.isEmpty() && error.getMessage().contains("LICRAFT_PROXY"), error.getMessage());
    }

    /** A socket of the JDK asks the platform by itself, and would go through its SOCKS proxy. */
    private static void aPrivateServerIsTriedOnlyDirectly(Path work, SocketAddress proxy) throws Exception {
        int closedPort;
        try (var closed = new ServerSocket(0, 0, InetAddress.getLoopbackAddress())) {
            closedPort = closed.getLocalPort();
        }
        for (Proxy.Type type : List.of(Proxy.Type.HTTP, Proxy.Type.SOCKS)) {
            for (String host : List.of("127.0.0.1:" + closedPort, "inside.example:" + closedPort, "licenses.corp")) {
                select(new Proxy(type, proxy));
                LicenseException error = register(work, host);
                expect(error.isTemporary(), error.getMessage());
                expect(QUESTIONS.isEmpty() && CONNECTS.isEmpty(), "the platform was asked for " + QUESTIONS);
            }
        }
    }

    private static void aWaitSendsARefusedLoginOnlyOnce(int port) {
        CONNECTS.clear();
        URI url = URI.create("https://" + PUBLIC_HOST);
        var proxy = new CompanyProxy(ProxyChoice.parse("http://ann:wrong@127.0.0.1:" + port), null);
        var routes = new Routes(new ProxyChoice(null, List.of()));
        var search = new Routes.Search(List.of(url), true);
        for (int attempt = 0; attempt < 3; attempt++) {
            var connection = new Connection(url, null, new Silence(List.of(url)));
            try {
                routes.fallBack(connection, proxy, Failure.timeout(null), search);
                throw new AssertionError("the proxy has opened a connection");
            } catch (Failure e) {
                expect(e.kind == Failure.Kind.TIMEOUT, "the proxy has ended the wait: " + e.getMessage());
                expect(CONNECTS.size() == 1, "the proxy has got " + CONNECTS);
            } finally {
                connection.end();
            }
        }
    }

    private static void onlyAddressesOfTheInternetArePublic() throws IOException {
        List<String> publicOnes = List.of("192.0.2.1", "172.32.0.1", "100.128.0.1", "2001:db8::1");
        List<String> privateOnes = List.of("10.1.2.3", "172.31.0.1", "192.168.0.1", "100.64.0.1", "169.254.1.1",
                "0.0.0.0", "::1", "fd12::1", "fe80::1", "::ffff:10.0.0.1");
        for (String address : publicOnes) expect(isPublic(address), address + " counts as private");
        for (String address : privateOnes) expect(!isPublic(address), address + " counts as public");
    }

    private static boolean isPublic(String literal) throws IOException {
        return CompanyProxy.isPublic(PUBLIC_HOST, List.of(InetAddress.getByName(literal)));
    }

    /** The proxy never responds, so only the end of the race can end a connection within its 4 seconds. */
    private static void aRaceLeavesNothingBehind(Path work) throws Exception {
        try (var proxy = new ServerSocket(0, 0, InetAddress.getLoopbackAddress())) {
            proxy.setSoTimeout(30_000);
            Builder builder = builder(work, "a.invalid,b.invalid").proxy("http://127.0.0.1:" + proxy.getLocalPort());
            try (Agent agent = builder.open()) {
                var registration = new FutureTask<>(() -> {
                    agent.register();
                    return null;
                });
                new Thread(registration).start();
                try (Socket first = proxy.accept(); Socket second = proxy.accept()) {
                    registration.cancel(true);
                    for (Socket socket : List.of(first, second)) {
                        socket.setSoTimeout(3_000);
                        socket.getInputStream().readAllBytes();
                    }
                }
                for (Thread thread : Thread.getAllStackTraces().keySet()) {
                    if (!thread.getName().equals("licraft-attempt")) continue;
                    thread.join(3_000);
                    expect(!thread.isAlive(), "a thread has outlived its race");
                }
            }
        }
    }

    private static void aStartedCheckoutTellsTheEndOfBorrowingAndCanBeClosed(Path work) throws Exception {
        Path folder = work.resolve("ended");
        RunsTest.storeBorrowed(folder, null, System.currentTimeMillis() - 1);
        try (var silent = new ServerSocket(0, 0, InetAddress.getLoopbackAddress())) {
            Builder builder = Agent.builder(folder, "P").root("any").sendLoginName(false)
                    .url("https://127.0.0.1:" + silent.getLocalPort()).ca("sha256:" + "ab".repeat(32));
            try (Checkout seat = builder.start(Duration.ofHours(1), Map.of("SOLVER", 40))) {
                long deadline = SystemClocks.awake() + 30_000;
                while (seat.notices().isEmpty() && SystemClocks.awake() < deadline) Thread.sleep(20);
                String notices = seat.notices().toString();
                expect(!seat.isHeld() && notices.startsWith("[SOLVER was borrowed until"), notices);
            }
        }
    }

    /** A pipe without a writer blocks its reader, as a name server behind a VPN does. */
    private static void aLimitHoldsAcrossABlockedLookup(Path work, Path hosts) throws Exception {
        Files.delete(hosts);
        expect(new ProcessBuilder("mkfifo", hosts.toString()).inheritIO().start().waitFor() == 0, "mkfifo has failed");
        select(Proxy.NO_PROXY);
        Builder builder = builder(work, "blocked.invalid").serverWait(Duration.ofSeconds(2));
        try {
            builder.checkout(Duration.ofHours(1), Map.of("SEAT", 1)).close();
            throw new AssertionError("the checkout has succeeded");
        } catch (LicenseException e) {
            // Unlike a stopwatch, the cause does not depend on the load of this machine.
            boolean isCutShort = e.getCause() instanceof Failure last && last.kind == Failure.Kind.TIMEOUT;
            expect(e.isTemporary() && isCutShort, "it has waited for the lookup: " + e.getMessage());
        }
    }

    private static Builder builder(Path work, String host) throws IOException {
        return Agent.builder(Files.createTempDirectory(work, "state"), "P").root("any")
                .connection("licraft://token@" + host + "/sha256:" + "ab".repeat(32));
    }

    private static LicenseException register(Path work, String host) throws IOException, InterruptedException {
        try (Agent agent = builder(work, host).timeout(Duration.ofMillis(1)).open()) {
            agent.register();
            throw new AssertionError("the registration has succeeded");
        } catch (LicenseException e) {
            return e;
        }
    }

    private static void select(Proxy proxy) {
        CONNECTS.clear();
        QUESTIONS.clear();
        ProxySelector.setDefault(new ProxySelector() {
            @Override
            public List<Proxy> select(URI uri) {
                QUESTIONS.add(uri);
                return List.of(proxy);
            }

            @Override
            public void connectFailed(URI uri, SocketAddress address, IOException e) {}
        });
    }

    private static void demandNtlm(ServerSocket proxy) {
        while (!proxy.isClosed()) {
            try (var client = proxy.accept()) {
                var head = new BufferedReader(new InputStreamReader(client.getInputStream(), UTF_8));
                CONNECTS.add(head.lines().takeWhile(line -> !line.isEmpty()).toList().get(0));
                client.getOutputStream().write(("HTTP/1.1 407 Proxy Authentication Required\r\n"
                        + "Proxy-Authenticate: Negotiate\r\nProxy-Authenticate: NTLM\r\n\r\n").getBytes(UTF_8));
            } catch (IOException e) {
                expect(proxy.isClosed(), "the proxy has failed: " + e);
            }
        }
    }

    private static void expect(boolean condition, String otherwise) {
        if (!condition) throw new AssertionError(otherwise);
    }
}
