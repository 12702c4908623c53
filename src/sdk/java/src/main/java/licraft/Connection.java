package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.URI;
import java.util.Arrays;
import java.util.List;
import javax.net.ssl.SSLSocket;
import licraft.Http.Response;

/** A TLS connection to one URL, directly or through a proxy. Other threads can time it and end it. */
final class Connection {
    /** The timeout to connect, and for each wait for the other side. The work of a cold JVM does not count. */
    static final int WAIT = 2_000;
    /** Before its response to CONNECT, a proxy looks up the server and connects to it. */
    private static final int TUNNEL_WAIT = 4_000;
    private static volatile boolean isTlsLoaded;

    final URI url;
    final Stopwatch stopwatch = new Stopwatch();
    private final Tls.Check check;
    private final Silence silence;
    /** Its last request was for the time, so its chain has not been checked at the time of the agent. */
    private boolean wasForTime;
    private volatile Resolver resolver;
    private volatile Socket plain;
    private volatile boolean ended;
    private URI proxy; // null for a direct connection
    private SSLSocket socket; // null until the handshake has succeeded
    private InputStream in;
    /** TLS is at work, so the time between two reads is not a wait for the server. */
    private boolean isInTls;
    private boolean isLoadingTls;
    private long connectTime;
    private int roundTrip;

    Connection(URI url, Tls.Check check, Silence silence) {
        this.url = url;
        this.check = check;
        this.silence = silence;
    }

    boolean isOpen() {
        return socket != null;
    }

    boolean isEnded() {
        return ended;
    }

    int roundTrip() {
        return roundTrip;
    }

    boolean isUsable(URI target, long time) {
        return !ended && url.equals(target) && (!wasForTime || check.passesAt(time));
    }

    void noteRequest(boolean forTime) {
        wasForTime = forTime;
    }

    List<InetAddress> lookUp(String host) throws IOException {
        resolver = new Resolver(host);
        if (ended) throw new IOException("the attempt is over");
        return resolver.addresses();
    }

    /** Connects to the server itself. {@link #shakeHands} completes the connection. */
    void connect(List<InetAddress> addresses, int wait) throws IOException {
        proxy = null;
        long begun = SystemClocks.awake();
        connectTcp(addresses, port(), wait);
        connectTime = SystemClocks.awake() - begun;
    }

    /** Connects through a proxy, and completes the connection. */
    void openThrough(URI via) throws Failure {
        proxy = via;
        try {
            long begun = SystemClocks.awake();
            connectTcp(lookUp(via.getHost()), ProxyChoice.port(via), WAIT);
            tunnel();
            connectTime = SystemClocks.awake() - begun;
            shakeHands();
        } catch (IOException e) {
            throw failure(e);
        } catch (Failure e) {
            throw e.through(via);
        }
    }

    void shakeHands() throws IOException {
        long begun = SystemClocks.awake();
        // The first handshake of a JVM mostly loads classes, which takes seconds on a busy machine.
        isLoadingTls = !isTlsLoaded;
        isInTls = true;
        beginWork();
        try {
            startTls();
            isTlsLoaded = true;
        } finally {
            endWork();
            isInTls = false;
            isLoadingTls = false;
        }
        // Each of the two steps takes at least one round trip. The faster one counts, so that a lost packet does not
        // delay the next failover.
        roundTrip = (int) Math.min(WAIT, Math.min(connectTime, SystemClocks.awake() - begun));
    }

    Response post(byte[] body) throws IOException {
        String path = url.getRawPath().length() > 1 ? url.getRawPath() : "/SmartTransport";
        socket.getOutputStream().write(("POST " + path + " HTTP/1.1\r\nHost: " + hostAndPort()
                + "\r\nContent-Type: application/jose+json\r\nContent-Length: " + body.length + "\r\n\r\n"
                + new String(body, UTF_8)).getBytes(UTF_8));
        // The server holds a waiter's renewal for a second, and the round trip comes on top.
        socket.setSoTimeout(WAIT + roundTrip);
        isInTls = true;
        in.mark(1);
        if (in.read() < 0) throw new EOFException("the connection was closed");
        in.reset();
        socket.setSoTimeout(Http.TOTAL);
        return Http.read(in);
    }

    /** Words an error of this connection. */
    Failure failure(Throwable error) {
        Failure failure = Failure.of(error);
        return proxy == null ? failure : failure.through(proxy);
    }

    /** Closes the plain socket, because closing TLS can block. */
    void end() {
        ended = true;
        if (resolver != null) resolver.cancel();
        try {
            if (plain != null) plain.close();
        } catch (IOException e) {
            Agent.warn("Cannot close the connection to " + url + ": " + e + ". It is not used again.");
        }
    }

    private void beginWork() {
        if (isInTls) stopwatch.pause();
        if (isLoadingTls) silence.hold();
    }

    private void endWork() {
        stopwatch.resume();
        if (isLoadingTls) silence.resume();
    }

    private int port() {
        return url.getPort() < 0 ? 443 : url.getPort();
    }

    private String hostAndPort() {
        return url.getHost() + ":" + port();
    }

    private void connectTcp(List<InetAddress> addresses, int port, int wait) throws IOException {
        IOException last = null;
        for (InetAddress address : addresses) {
            if (plain != null) plain.close();
            plain = new DirectSocket();
            try {
                if (ended) throw new IOException("the attempt is over");
                plain.connect(new InetSocketAddress(address, port), wait);
                plain.setTcpNoDelay(true);
                plain.setSoTimeout(WAIT);
                return;
            } catch (IOException e) {
                plain.close();
                if (last != null) e.addSuppressed(last);
                last = e;
            }
        }
        throw last;
    }

    private void tunnel() throws IOException, Failure {
        String host = hostAndPort();
        byte[] login = ProxyChoice.login(proxy);
        String header = login == null ? "" : "Proxy-Authorization: Basic " + Crypto.base64(login) + "\r\n";
        plain.getOutputStream().write(
                ("CONNECT " + host + " HTTP/1.1\r\nHost: " + host + "\r\n" + header + "\r\n").getBytes(UTF_8));
        plain.setSoTimeout(TUNNEL_WAIT);
        Response head = Http.head(plain.getInputStream());
        plain.setSoTimeout(WAIT);
        if (head.status() == 407) throw new Failure(Failure.Kind.UNTRUSTED, loginProblem(head), null);
        Failure.require(head.status() / 100 == 2, "it did not open a connection (HTTP " + head.status()
                + "); ask the network team to allow CONNECT to " + host);
    }

    private String loginProblem(Response head) {
        List<String> schemes = Arrays.stream(head.header(Http.CHALLENGES).split(","))
                .map(challenge -> challenge.strip().split("\\s")[0]).filter(scheme -> !scheme.isEmpty()).toList();
        if (!schemes.isEmpty() && !schemes.contains("basic")) {
            return "it needs a login by NTLM or Kerberos, which licraft does not support; ask the network team to"
                    + " allow " + hostAndPort() + " without a login";
        }
        if (proxy.getRawUserInfo() != null) {
            return "the name or the password for the proxy is wrong; correct it in the proxy's URL";
        }
        return "it needs a name and a password: set " + ProxyChoice.VARIABLE + "=http://NAME:PASSWORD@HOST:PORT";
    }

    private void startTls() throws IOException {
        String name = url.getHost().replace("[", "").replace("]", "");
        var secured = (SSLSocket) check.factory().createSocket(plain, name, port(), true);
        var parameters = secured.getSSLParameters();
        parameters.setProtocols(new String[] {"TLSv1.3", "TLSv1.2"});
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        secured.setSSLParameters(parameters);
        secured.startHandshake();
        in = new BufferedInputStream(secured.getInputStream());
        socket = secured;
    }

    /** Its reads count as silence even while TLS is loading, because they wait for the server. */
    private final class DirectSocket extends Socket {
        DirectSocket() {
            // Without this argument, the socket would use the platform's SOCKS proxy.
            super(Proxy.NO_PROXY);
        }

        @Override
        public InputStream getInputStream() throws IOException {
            return new FilterInputStream(super.getInputStream()) {
                @Override
                public int read(byte[] bytes, int offset, int length) throws IOException {
                    endWork();
                    try {
                        return super.read(bytes, offset, length);
                    } finally {
                        beginWork();
                    }
                }
            };
        }
    }
}
