package licraft;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.InetAddress;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Looks up names with a timeout. The system's resolver takes its time if its name server is behind a VPN. */
final class Resolver {
    /** A resolver asks its second name server after 5 seconds. The rest of the attempt is for the company's proxy. */
    private static final long WAIT = 6_000;

    private Resolver() {}

    /** At least one address. */
    static List<InetAddress> addresses(String host) throws IOException {
        var lookup = new FutureTask<>(() -> List.of(InetAddress.getAllByName(host)));
        var thread = new Thread(lookup, "licraft-lookup");
        thread.setDaemon(true);
        thread.start();
        try {
            return lookup.get(WAIT, TimeUnit.MILLISECONDS);
        } catch (TimeoutException e) {
            throw new IOException("no name server answers", e);
        } catch (ExecutionException e) {
            throw new IOException("the name has no address", e.getCause());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("the name lookup was interrupted");
        }
    }
}
