package licraft;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.InetAddress;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** One name lookup with a timeout. The system's resolver takes its time if its name server is behind a VPN. */
final class Resolver {
    /** A resolver asks its second name server after 5 seconds. The rest of the attempt is for the company's proxy. */
    private static final long WAIT = 6_000;

    private final FutureTask<List<InetAddress>> lookup;

    Resolver(String host) {
        lookup = new FutureTask<>(() -> List.of(InetAddress.getAllByName(host)));
    }

    /** Ends the wait in {@link #addresses}. Nothing can stop the system's resolver itself. */
    void cancel() {
        lookup.cancel(false);
    }

    /** At least one address. */
    List<InetAddress> addresses() throws IOException {
        var thread = new Thread(lookup, "licraft-lookup");
        thread.setDaemon(true);
        thread.start();
        try {
            return lookup.get(WAIT, TimeUnit.MILLISECONDS);
        } catch (TimeoutException e) {
            throw new IOException("no name server answers", e);
        } catch (CancellationException e) {
            throw new IOException("the attempt is over", e);
        } catch (ExecutionException e) {
            throw new IOException("the name has no address", e.getCause());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("the name lookup was interrupted");
        }
    }
}
