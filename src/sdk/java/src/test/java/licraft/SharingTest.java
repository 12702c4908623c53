package licraft;

import java.net.URL;
import java.net.URLClassLoader;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;

/** Several agents of one JVM share a directory. The conformance run has only one in each process. */
final class SharingTest {
    private static final int LOCKED = 3;

    private SharingTest() {}

    public static void main(String[] args) throws Exception {
        Path work = Path.of(args[0]);
        noRecordIsLost(work.resolve("records"));
        noAgentDropsTheLocksOfAnother(work.resolve("locks"));
        aLateWriteReplacesNothing(work.resolve("late"));
    }

    private static void noRecordIsLost(Path folder) throws Exception {
        Callable<Void> worker = () -> {
            Thread.currentThread().interrupt();
            try (Agent agent = open(folder)) {
                for (int i = 0; i < 10; i++) agent.measure("TRAFFIC", 1);
            }
            expect(Thread.interrupted(), "the interrupt is lost");
            return null;
        };
        var threads = Executors.newCachedThreadPool();
        try {
            for (var result : threads.invokeAll(Collections.nCopies(4, worker))) result.get();
        } finally {
            threads.shutdown();
        }
        try (Agent agent = open(folder)) {
            expect(agent.status().usage().records() == 40, "the usage is " + agent.status().usage());
        }
    }

    private static void noAgentDropsTheLocksOfAnother(Path folder) throws Exception {
        URL[] jar = {Agent.class.getProtectionDomain().getCodeSource().getLocation()};
        try (Agent first = open(folder); var loader = new URLClassLoader(jar, ClassLoader.getPlatformClassLoader())) {
            Thread.currentThread().interrupt();
            open(folder).close();
            first.due();
            expect(Thread.interrupted(), "the interrupt is lost");
            Object builder = loader.loadClass("licraft.Agent").getMethod("builder", Path.class, String.class)
                    .invoke(null, folder, "P");
            builder.getClass().getMethod("root", String.class).invoke(builder, "any");
            ((AutoCloseable) builder.getClass().getMethod("open").invoke(builder)).close();
            expect(isLocked(folder.resolve("lock")) && isLocked(folder.resolve("process-0.lock")), "a lock is lost");
        }
        expect(!isLocked(folder.resolve("lock")), "the last agent has left its lock");
    }

    /** The writer is suspended between its last check of the turn and the rename. */
    private static void aLateWriteReplacesNothing(Path path) throws Exception {
        var folder = new Folder(path);
        Turn writer = turn(folder);
        Turn other = turn(folder);
        writer.take(0);
        try {
            new StateFile(folder).write(new State(Json.EMPTY), 0, () -> {
                boolean isHeld = writer.isHeld();
                other.sync(() -> {});
                other.take(1);
                return isHeld;
            });
            throw new AssertionError("the write has succeeded");
        } catch (Turn.Lost expected) {
            expect(Files.notExists(folder.state), "the state is replaced");
        }
    }

    private static Turn turn(Folder folder) {
        return new Turn(folder, new Timekeeper(Clocks.system()), failure -> expect(false, failure.getMessage()));
    }

    private static Agent open(Path folder) throws LicenseException {
        return Agent.builder(folder, "P").root("any").open();
    }

    private static boolean isLocked(Path file) throws Exception {
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        int status = new ProcessBuilder(java, "-cp", System.getProperty("java.class.path"), Probe.class.getName(),
                file.toString()).inheritIO().start().waitFor();
        expect(status == 0 || status == LOCKED, "the probe has failed");
        return status == LOCKED;
    }

    private static void expect(boolean condition, String otherwise) {
        if (!condition) throw new AssertionError(otherwise);
    }

    /** Locks a file as an older agent does. Only another process sees a lock that the JVM has lost. */
    static final class Probe {
        public static void main(String[] args) throws Exception {
            try (var file = FileChannel.open(Path.of(args[0]), StandardOpenOption.WRITE)) {
                System.exit(file.tryLock() == null ? LOCKED : 0);
            }
        }
    }
}
