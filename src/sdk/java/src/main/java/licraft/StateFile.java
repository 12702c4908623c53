package licraft;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Objects;
import java.util.function.BooleanSupplier;

/** The file state.json, and its content as this process has last read or written it. */
final class StateFile {
    private final Folder folder;
    private byte[] known;

    StateFile(Folder folder) {
        this.folder = folder;
    }

    /** The unverified state, before the agent is open. It is empty for a job and for a new product. */
    static State peek(Path directory) throws LicenseException {
        if (directory == null || !Files.isDirectory(directory)) return new State(Json.EMPTY);
        return Objects.requireNonNullElse(new StateFile(new Folder(directory)).changed(), new State(Json.EMPTY));
    }

    /** Whether an agent has used this directory, which can be null. */
    static boolean exists(Path directory) {
        return directory != null && Files.exists(directory.resolve(Folder.STATE));
    }

    boolean isKnown() {
        return known != null;
    }

    /** The stored state, or null if it is known already. */
    State changed() throws LicenseException {
        byte[] bytes = Folder.read(folder.state);
        if (Arrays.equals(bytes, known)) return null;
        if (bytes == null) throw Folder.gone(folder.state);
        State state = parse(folder.state, bytes);
        known = bytes;
        return state;
    }

    /** The turn is checked after the slow part. Whoever takes it later deletes the draft, so no newer state is lost. */
    void write(State state, int slot, BooleanSupplier hasTurn) throws LicenseException {
        byte[] bytes = state.toJson().bytes();
        Path draft = folder.draft(slot);
        try {
            Folder.writeDraft(draft, bytes);
            if (hasTurn.getAsBoolean()) {
                Folder.replace(draft, folder.state);
                known = bytes;
                return;
            }
        } catch (LicenseException e) {
            if (hasTurn.getAsBoolean()) throw e;
        }
        Folder.delete(draft);
        throw new Turn.Lost();
    }

    private static State parse(Path file, byte[] bytes) throws LicenseException {
        try {
            Json json = Json.parse(bytes);
            if (json.number("version") == State.VERSION) return new State(json);
            if (json.number("version") < State.VERSION) throw new IllegalArgumentException("it has no version");
            throw new LicenseException("storage", file + " has version " + json.number("version")
                    + ": a newer agent has written it. Use the version of the product that wrote it.");
        } catch (IllegalArgumentException e) {
            throw new LicenseException("storage", file + " is damaged: " + e.getMessage()
                    + ". Restore it from a backup, or delete it and register again.", e);
        }
    }
}
