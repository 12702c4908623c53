package licraft;

import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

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

    private final Routes routes;
    private final Silence silence;
    private volatile Connection kept;
    private volatile Race running;
    private volatile boolean closed;

    /**
     * The signed body of one attempt, and where it may go.
     *
     * @param untried the URLs that have not failed in this pass, the current one first
     * @param time at which the server's certificates must be valid
     * @param held for how long the server may hold the request on purpose
     */
    record Request(byte[] body, List<URI> untried, Routes.Search search, boolean hasReachedServer, Tls tls, long time,
            boolean isForTime, long held) {}

    record Response(int status, Map<String, String> headers, byte[] body) {
        String header(String name) {
            return headers.getOrDefault(name, "");
        }

        boolean hasType(String type) {
            return header("content-type").split(";", 2)[0].strip().equals(type);
        }
    }

    Http(Routes routes, Silence silence) {
        this.routes = routes;
        this.silence = silence;
    }

    Routes routes() {
        return routes;
    }

    /** One attempt. It keeps the connection of a node that serves. */
    Race.Finish post(Request request) throws LicenseException, InterruptedException {
        var race = new Race(request, kept, routes, silence);
        kept = null;
        running = race;
        if (closed) race.cancel();
        Race.Finish finish = race.run();
        running = null;
        Support.noteAttempt(finish);
        Response response = finish.best().response();
        // After an error, a new connection can lead to another node.
        boolean keeps = response != null && response.status < 500 && !response.header("connection").contains("close");
        if (keeps) kept = finish.best().connection();
        if (!keeps || closed) finish.best().connection().end();
        return finish;
    }

    /** The next attempt opens a new connection. */
    void endKept() {
        Connection connection = kept;
        kept = null;
        if (connection != null) connection.end();
    }

    void close() {
        closed = true;
        Race race = running;
        if (race != null) race.cancel();
        Connection connection = kept;
        if (connection != null) connection.end();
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
