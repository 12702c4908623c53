import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import licraft.Agent;
import licraft.LicenseException;

/** A product that needs one license: {@code LICRAFT_CONNECTION=... VENDOR_ROOT=... java CheckoutExample [DIRECTORY]}. */
public final class CheckoutExample {
    private static final String PID = "EXAMPLE-JAVA";

    public static void main(String[] args) throws InterruptedException {
        // A real product has its vendor root built in, so that no customer can replace it.
        String root = System.getenv("VENDOR_ROOT");
        var builder = args.length == 0 ? Agent.builder(PID) : Agent.builder(Path.of(args[0]), PID);
        // It queues for a busy seat, but gives up soon without a server.
        builder.serverWait(Duration.ofSeconds(10));
        try (var seat = builder.root(root).checkout(Duration.ofHours(1), Map.of("ESSENTIAL", 1))) {
            System.out.println("ESSENTIAL: " + seat.agent().count("ESSENTIAL"));
        } catch (LicenseException | IllegalArgumentException e) {
            System.err.println(e.getMessage());
            System.exit(1);
        }
    }
}
