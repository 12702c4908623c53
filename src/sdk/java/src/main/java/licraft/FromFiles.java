package licraft;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * The licenses that a checkout takes from license files.
 *
 * @param rest what the checkout needs from a server
 */
record FromFiles(LicenseFiles files, Counts taken, Counts rest) {
    /** An agent without a checkout reads no files. */
    static final FromFiles NONE = new FromFiles(null, Counts.NONE, Counts.NONE);

    static FromFiles take(LicenseFiles files, Counts licenses) {
        Coverage coverage = files.coverage();
        Counts taken = licenses.filter(tag -> coverage.covers(tag, licenses.get(tag)));
        return new FromFiles(files, taken, licenses.filter(tag -> !taken.has(tag)));
    }

    /** Whether the checkout needs no server. */
    boolean hasAll() {
        return !taken.isEmpty() && rest.isEmpty();
    }

    /** For a license that is taken. */
    long count(String tag) {
        return files.coverage().covers(tag, taken.get(tag)) ? taken.get(tag) : 0;
    }

    boolean isHeld() {
        return denial(taken).isEmpty();
    }

    /** Fails if a license has lapsed, and no new file renews it. */
    void ensure() throws LicenseException {
        if (isHeld()) return;
        files.read();
        Optional<LicenseException> denial = denial(taken);
        if (denial.isPresent()) throw denial.get();
    }

    /** Why the files have left a license to the server. */
    Optional<LicenseException> denialOfRest() {
        return denial(rest);
    }

    /** The error of a checkout that has no server for the rest. */
    LicenseException noConnection() {
        return files.noConnection(rest.byTag().keySet().stream().findFirst().orElse(null));
    }

    List<String> notices() {
        var notices = new ArrayList<String>();
        if (taken.isEmpty()) return notices;
        Coverage coverage = files.coverage();
        taken.byTag().forEach((tag, count) -> coverage.notice(tag, count)
                .or(() -> coverage.denial(tag, count).map(LicenseException::getMessage)).ifPresent(notices::add));
        return notices;
    }

    Status addTo(Status status) {
        return taken.isEmpty() ? status : files.coverage().addTo(status, taken);
    }

    void close() {
        if (!taken.isEmpty()) files.close();
    }

    private Optional<LicenseException> denial(Counts licenses) {
        if (licenses.isEmpty()) return Optional.empty();
        Coverage coverage = files.coverage();
        return licenses.byTag().keySet().stream().flatMap(tag -> coverage.denial(tag, licenses.get(tag)).stream())
                .findFirst();
    }
}
