package licraft;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** The directory of a host whose name the network assigns. The conformance run needs namespaces for this. */
final class HostNameTest {
    private HostNameTest() {}

    public static void main(String[] args) throws Exception {
        if (!Host.IS_LINUX) return;
        Path work = Files.createTempDirectory(Path.of(args[0]), "names");
        onlyARealNameIsStatic(work.resolve("hostname"));
        theDirectoryWithBorrowedLicensesIsTakenOver(work);
    }

    private static void onlyARealNameIsStatic(Path file) throws Exception {
        expect(!AssignedName.isStatic(file), "a missing file has a name");
        for (String text : List.of("", "# office\n\n localhost \n", "localhost.localdomain")) {
            expect(!AssignedName.isStatic(Files.writeString(file, text)), text + " is a name");
        }
        expect(AssignedName.isStatic(Files.writeString(file, "# comment\noffice\n")), "office is no name");
    }

    private static void theDirectoryWithBorrowedLicensesIsTakenOver(Path parent) throws Exception {
        Path folder = parent.resolve("P@machine-b028-6d58");
        Path present = parent.resolve("P@home");
        long tomorrow = System.currentTimeMillis() + State.DAY;
        RunsTest.storeBorrowed(parent.resolve("P@machine-0000-0000"), null, tomorrow);
        RunsTest.storeBorrowed(parent.resolve("P2@home"), null, tomorrow);
        AssignedName.takeOver(folder, present);
        expect(Files.notExists(folder), "it takes the directory of another machine or product");

        Path run = parent.resolve("P@office/borrowed-1");
        RunsTest.storeBorrowed(run, List.of("SOLVER"), tomorrow);
        RunsTest.storeBorrowed(present, null, 0);
        Path chosen = AssignedName.takeOver(folder, present);
        expect(Files.readSymbolicLink(chosen).equals(Path.of("P@office")), "the borrowed license is lost");
        expect("office".equals(AssignedName.formerName(chosen)), "the former name is lost");

        for (Path path : List.of(run.resolve(Folder.STATE), run, run.getParent())) Files.delete(path);
        Agent.builder(AssignedName.takeOver(folder, present), "P").root("any").open().close();
        expect(StateFile.exists(folder), "the product cannot start anew after its directory was deleted");
    }

    private static void expect(boolean condition, String otherwise) {
        if (!condition) throw new AssertionError(otherwise);
    }
}
