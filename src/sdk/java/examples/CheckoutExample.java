import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import licraft.Agent;
import licraft.LicenseException;

/** A product that needs one license. */
public final class CheckoutExample {
    public static void main(String[] args) throws InterruptedException {
        if (args.length != 1) {
            System.err.println("Usage: CheckoutExample FOLDER, with LICRAFT_CONNECTION set");
            System.exit(2);
        }
        // A real product also pins its vendor with root() and requireProof().
        var builder = Agent.builder(Path.of(args[0]), "EXAMPLE-JAVA");
        try (var seat = builder.checkout(Duration.ofMinutes(1), Map.of("ESSENTIAL", 1))) {
            System.out.println("ESSENTIAL: " + seat.agent().count("ESSENTIAL"));
        } catch (LicenseException | IllegalArgumentException e) {
            System.err.println(e.getMessage());
            System.exit(1);
        }
    }
}
