package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.SSLSocketFactory;

/**
 * HTTP/1.1 on one kept connection. The clients of the JDK do not fit: they need a setting of the whole JVM for a
 * proxy with a password, and they choose the connection themselves.
 */
final class Http {
    static final int MAX_BODY = 4 << 20;
    private static final int WAIT = 2_000;
    /** For the first connection to one of several addresses. A server that is farther away gets WAIT next time. */
    private static final int FIRST_TRY = 400;
    /** Before its response to CONNECT, a proxy looks up the server and connects to it. */
    private static final int TUNNEL_WAIT = 4_000;
    private static final int TOTAL = 10_000;

    private final ProxyChoice proxies;
    private volatile Connection kept;
    private volatile FutureTask<Response> running;
    private volatile boolean closed;

    record Response(int status, Map<String, String> headers, byte[] body) {
        String header(String name) {
            return headers.getOrDefault(name, "");
        }

        boolean hasType(String type) {
            return header("content-type").split(";", 2)[0].strip().equals(type);
        }
    }

    Http(ProxyChoice proxies) {
        this.proxies = proxies;
    }

    /** One attempt. It has its own thread, because name lookups and sockets know no interrupt and no deadline. */
    Response post(URI url, byte[] body, Tls tls, long time, boolean forTime, boolean hasOthers)
            throws Failure, LicenseException, InterruptedException {
        Connection old = kept;
        boolean reuse = old != null && !forTime && old.isUsable(url, time);
        if (old != null && !reuse) old.end();
        Connection connection = reuse ? old : new Connection(url, tls.new Check(time, forTime));
        connection.wasForTime = forTime;
        var task = new FutureTask<>(() -> connection.post(body, hasOthers ? FIRST_TRY : WAIT));
        kept = connection;
        running = task;
        boolean keep = false;
        try {
            if (closed) throw LicenseException.closed();
            if (Thread.interrupted()) throw new InterruptedException();
            var thread = new Thread(task, "licraft-attempt");
            thread.setDaemon(true);
            thread.start();
            Response response = task.get(TOTAL, TimeUnit.MILLISECONDS);
            // After an error, a new connection can lead to another node.
            keep = response.status < 500 && !response.header("connection").contains("close");
            return response;
        } catch (CancellationException e) {
            throw LicenseException.closed();
        } catch (TimeoutException e) {
            throw new Failure(Failure.Kind.TIMEOUT, "the answer took more than 10 seconds", e);
        } catch (ExecutionException e) {
            if (e.getCause() instanceof LicenseException refusal) throw refusal;
            if (e.getCause() instanceof Error error) throw error;
            throw failure(e.getCause(), reuse);
        } finally {
            if (!keep) connection.end();
        }
    }

    private static Failure failure(Throwable error, boolean reused) {
        var kind = reused ? Failure.Kind.STALE_CONNECTION : Failure.Kind.NO_ANSWER;
        for (Throwable cause = error; cause != null; cause = cause.getCause()) {
            if (cause instanceof Failure failure) return failure;
            if (cause instanceof SocketTimeoutException) kind = Failure.Kind.TIMEOUT;
        }
        return new Failure(kind, error.toString(), error);
    }

    void close() {
        closed = true;
        if (running != null) running.cancel(false);
        if (kept != null) kept.end();
    }

    private final class Connection {
        private final URI url;
        private final Tls.Check check;
        private final SSLSocketFactory factory;
        /** Its last request was for the time, so its chain has not been checked at the time of the agent. */
        private boolean wasForTime;
        private volatile Socket plain;
        private volatile boolean ended;
        private SSLSocket socket;
        private InputStream in;
        private int roundTrip;

        Connection(URI url, Tls.Check check) {
            this.url = url;
            this.check = check;
            factory = check.factory();
        }

        boolean isUsable(URI target, long time) {
            return !ended && url.equals(target) && (!wasForTime || check.passesAt(time));
        }

        Response post(byte[] body, int connectWait) throws IOException, LicenseException {
            int port = url.getPort() < 0 ? 443 : url.getPort();
            String host = url.getHost() + ":" + port;
            if (socket == null) {
                URI proxy = proxies.forHost(url.getHost());
                long begun = SystemClocks.awake();
                if (proxy == null) connect(url.getHost(), port, connectWait);
                else tunnel(proxy, host);
                long connected = SystemClocks.awake();
                handshake(port);
                // Each of the two steps takes at least one round trip. The faster one counts, so that a lost packet
                // does not delay the next failover.
                roundTrip = (int) Math.min(WAIT, Math.min(connected - begun, SystemClocks.awake() - connected));
            }
            String path = url.getRawPath().length() > 1 ? url.getRawPath() : "/SmartTransport";
            socket.getOutputStream().write(("POST " + path + " HTTP/1.1\r\nHost: " + host
                    + "\r\nContent-Type: application/jose+json\r\nContent-Length: " + body.length + "\r\n\r\n"
                    + new String(body, UTF_8)).getBytes(UTF_8));
            // The server holds a waiter's renewal for a second, and the round trip comes on top.
            socket.setSoTimeout(WAIT + roundTrip);
            in.mark(1);
            if (in.read() < 0) throw new EOFException("the connection was closed without an answer");
            in.reset();
            socket.setSoTimeout(TOTAL);
            return read(in);
        }

        private void connect(String host, int port, int wait) throws IOException {
            IOException last = null;
            for (InetAddress address : InetAddress.getAllByName(host)) {
                plain = new Socket(Proxy.NO_PROXY);
                try {
                    if (ended) throw new IOException("the attempt is over");
                    plain.connect(new InetSocketAddress(address, port), wait);
                    plain.setTcpNoDelay(true);
                    // This limits each wait for the other side. The work of a cold JVM does not count.
                    plain.setSoTimeout(WAIT);
                    return;
                } catch (IOException e) {
                    plain.close();
                    if (last != null) e.addSuppressed(last);
                    last = e;
                }
            }
            throw new IOException("cannot connect to " + host + ":" + port + ": " + last.getMessage(), last);
        }

        private void tunnel(URI proxy, String host) throws IOException, LicenseException {
            connect(proxy.getHost(), proxy.getPort() < 0 ? 80 : proxy.getPort(), WAIT);
            String login = proxy.getUserInfo() == null ? ""
                    : "Proxy-Authorization: Basic " + Crypto.base64(proxy.getUserInfo().getBytes(UTF_8)) + "\r\n";
            plain.getOutputStream().write(
                    ("CONNECT " + host + " HTTP/1.1\r\nHost: " + host + "\r\n" + login + "\r\n").getBytes(UTF_8));
            plain.setSoTimeout(TUNNEL_WAIT);
            int status = head(plain.getInputStream()).status;
            plain.setSoTimeout(WAIT);
            if (status == 407) {
                throw new LicenseException("untrusted", "The proxy " + proxy.getHost()
                        + " needs a valid name and password. Give them as http://NAME:PASSWORD@HOST:PORT.");
            }
            if (status / 100 != 2) throw new IOException("the proxy has answered with status " + status);
        }

        private void handshake(int port) throws IOException {
            String name = url.getHost().replace("[", "").replace("]", "");
            socket = (SSLSocket) factory.createSocket(plain, name, port, true);
            var parameters = socket.getSSLParameters();
            parameters.setProtocols(new String[] {"TLSv1.3", "TLSv1.2"});
            parameters.setEndpointIdentificationAlgorithm("HTTPS");
            socket.setSSLParameters(parameters);
            socket.startHandshake();
            in = new BufferedInputStream(socket.getInputStream());
        }

        /** Closes the plain socket, because closing TLS can block. */
        void end() {
            ended = true;
            try {
                if (plain != null) plain.close();
            } catch (IOException e) {
                Agent.warn("Cannot close the connection to " + url + ": " + e + ". It is not used again.");
            }
        }
    }

    /** Reads one answer. */
    static Response read(InputStream in) throws IOException {
        Response head = head(in);
        while (head.status < 200) head = head(in);
        return new Response(head.status, head.headers, body(in, head));
    }

    private static Response head(InputStream in) throws IOException {
        String first = line(in);
        if (!first.matches("HTTP/1\\.[01] \\d{3}( .*)?")) throw new IOException("the answer is not HTTP");
        return new Response(Integer.parseInt(first.substring(9, 12)), headers(in), new byte[0]);
    }

    private static Map<String, String> headers(InputStream in) throws IOException {
        var headers = new HashMap<String, String>();
        for (String line; !(line = line(in)).isEmpty(); ) {
            String[] parts = line.toLowerCase(Locale.ROOT).split(":", 2);
            if (parts.length < 2 || headers.size() > 100) throw new IOException("the HTTP headers are not valid");
            headers.put(parts[0], parts[1].strip());
        }
        return headers;
    }

    private static byte[] body(InputStream in, Response head) throws IOException {
        if (head.header("transfer-encoding").contains("chunked")) {
            var body = new ByteArrayOutputStream();
            for (int size; (size = size(line(in).split(";", 2)[0].strip(), 16)) != 0; ) {
                body.write(exactly(in, size, MAX_BODY - body.size()));
                if (!line(in).isEmpty()) throw new IOException("a chunk of the answer is longer than its size");
            }
            headers(in);
            return body.toByteArray();
        }
        String length = head.header("content-length");
        if (!length.isEmpty()) return exactly(in, size(length, 10), MAX_BODY);
        head.headers.put("connection", "close");
        return head.status == 204 ? head.body : in.readNBytes(MAX_BODY);
    }

    private static int size(String text, int radix) throws IOException {
        if (text.matches(radix == 16 ? "0*\\p{XDigit}{1,7}" : "0*\\d{1,9}")) return Integer.parseInt(text, radix);
        throw new IOException("a length in the answer is no number, or too large");
    }

    private static byte[] exactly(InputStream in, int size, int max) throws IOException {
        if (size > max) throw new IOException("the answer is too large");
        byte[] bytes = in.readNBytes(size);
        if (bytes.length < size) throw new EOFException("the answer is cut off");
        return bytes;
    }

    private static String line(InputStream in) throws IOException {
        var line = new StringBuilder();
        for (int c; (c = in.read()) != '\n'; line.append((char) c)) {
            if (c < 0 || line.length() > 16_384) throw new IOException("a line of the answer is cut off or too long");
        }
        return line.toString().strip();
    }
}
