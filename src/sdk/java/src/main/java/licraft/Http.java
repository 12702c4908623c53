package licraft;

import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * HTTP/1.1 on one kept connection. The clients of the JDK do not fit: they need a setting of the whole JVM for a
 * proxy with a password, and they choose the connection themselves.
 */
final class Http {
    static final int MAX_BODY = 4 << 20;
    /** The timeout of one attempt. */
    static final int TOTAL = 10_000;
    /** The header with the authentication schemes of a proxy. It can be repeated. */
    static final String CHALLENGES = "proxy-authenticate";
    private static final int MAX_LINE = 16_384;
    /** A time limit leaves the last attempt this long, so that it shows more than its own timeout. */
    private static final long LAST_ATTEMPT = 300;
    private static final long LOOK_AT_LIMIT = 100;

    private final Routes routes;
    private final Silence silence;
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

    Http(ProxyChoice proxies, Silence silence) {
        routes = new Routes(proxies);
        this.silence = silence;
    }

    /** The connection for the next {@link #post}: the kept one, or one that is not open yet. */
    Connection connection(URI url, Tls tls, long time, boolean forTime) {
        Connection old = kept;
        boolean reuse = old != null && !forTime && old.isUsable(url, time);
        if (old != null && !reuse) old.end();
        Connection connection = reuse ? old : new Connection(url, tls.new Check(time, forTime), silence);
        connection.noteRequest(forTime);
        kept = connection;
        return connection;
    }

    /** One attempt. It has its own thread, because name lookups and sockets know no interrupt and no deadline. */
    Response post(Connection connection, byte[] body, Routes.Search search)
            throws Failure, LicenseException, InterruptedException {
        boolean isReused = connection.isOpen();
        var task = new FutureTask<>(() -> {
            if (!isReused) routes.open(connection, search);
            return connection.post(body);
        });
        running = task;
        boolean keep = false;
        try {
            if (closed) throw LicenseException.closed();
            if (Thread.interrupted()) throw new InterruptedException();
            var thread = new Thread(task, "licraft-attempt");
            thread.setDaemon(true);
            thread.start();
            Response response = await(task);
            if (response.status < 500) routes.noteService();
            // After an error, a new connection can lead to another node.
            keep = response.status < 500 && !response.header("connection").contains("close");
            return response;
        } catch (CancellationException e) {
            throw LicenseException.closed();
        } catch (ExecutionException e) {
            if (e.getCause() instanceof Error error) throw error;
            if (e.getCause() instanceof Failure failure) throw failure;
            Failure failure = connection.failure(e.getCause());
            if (!isReused || failure.kind != Failure.Kind.NO_ANSWER) throw failure;
            throw new Failure(Failure.Kind.STALE_CONNECTION, failure.getMessage(), failure);
        } finally {
            if (!keep) connection.end();
        }
    }

    private Response await(FutureTask<Response> task) throws Failure, ExecutionException, InterruptedException {
        long begun = SystemClocks.awake();
        while (true) {
            try {
                return task.get(LOOK_AT_LIMIT, TimeUnit.MILLISECONDS);
            } catch (TimeoutException e) {
                long age = SystemClocks.awake() - begun;
                if (age >= TOTAL || age >= LAST_ATTEMPT && silence.endsAttempts()) throw Failure.timeout(e);
            }
        }
    }

    void close() {
        closed = true;
        if (running != null) running.cancel(false);
        if (kept != null) kept.end();
    }

    /** Reads one answer. */
    static Response read(InputStream in) throws IOException {
        Response head = head(in);
        while (head.status < 200) head = head(in);
        return new Response(head.status, head.headers, body(in, head));
    }

    /** Reads an answer up to its body. Names and values are in lower case. */
    static Response head(InputStream in) throws IOException {
        String first = line(in);
        if (!first.matches("HTTP/1\\.[01] \\d{3}( .*)?")) throw new IOException("the answer is not HTTP");
        return new Response(Integer.parseInt(first.substring(9, 12)), headers(in), new byte[0]);
    }

    private static Map<String, String> headers(InputStream in) throws IOException {
        var headers = new HashMap<String, String>();
        for (String line; !(line = line(in)).isEmpty(); ) {
            String[] parts = line.toLowerCase(Locale.ROOT).split(":", 2);
            if (parts.length < 2 || headers.size() > 100) throw new IOException("the HTTP headers are not valid");
            String value = parts[1].strip();
            boolean isRepeated = parts[0].equals(CHALLENGES) && headers.containsKey(CHALLENGES);
            if (isRepeated) value = headers.get(CHALLENGES) + ", " + value;
            if (value.length() > MAX_LINE) throw new IOException("the HTTP headers are too long");
            headers.put(parts[0], value);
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
            if (c < 0 || line.length() > MAX_LINE) throw new IOException("a line of the answer is cut off or too long");
        }
        return line.toString().strip();
    }
}
