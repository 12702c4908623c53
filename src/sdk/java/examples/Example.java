import java.nio.file.Path;
import java.util.Map;
import licraft.Agent;
import licraft.Device;
import licraft.LicenseException;
import licraft.Status;

/** A product that needs one license. */
public final class Example {
    public static void main(String[] args) throws InterruptedException {
        if (args.length != 4) {
            System.err.println("Usage: VENDOR_ROOT=... java Example FOLDER URL CA TOKEN");
            System.exit(2);
        }
        var device = new Device("EXAMPLE-JAVA", "1");
        // A real product has its vendor root built in, so that no customer can replace it.
        String root = System.getenv("VENDOR_ROOT");
        // A product that keeps running also calls run() in a thread.
        try (Agent agent = Agent.builder(Path.of(args[0]), device).root(root).url(args[1]).ca(args[2]).open()) {
            if (agent.status().state() == Status.State.UNREGISTERED) {
                agent.register(args[3]);
            }
            for (Status.Refusal refusal : agent.request(Map.of("ESSENTIAL", 1)).refused()) {
                System.err.println(refusal.detail());
            }
            System.out.println("ESSENTIAL: " + agent.count("ESSENTIAL"));
        } catch (LicenseException e) {
            System.err.println(e.code() + ": " + e.getMessage());
            System.exit(1);
        }
    }
}
