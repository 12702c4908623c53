package licraft;

import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * What the license files of a machine give a product at one moment, and why they give no more.
 *
 * @param licenses those of the product's vendor, for any machine, in the order of the files
 * @param unusable what to tell about each file that is damaged or cannot be read
 * @param machineCode null if this machine has none, or if there is no license to compare it with
 * @param releaseDate null if the product has none
 */
record Coverage(List<FileLicense> licenses, List<String> unusable, String machineCode, String version,
        String releaseDate, long wall) {
    private static final String EXPIRED = "file-expired";

    boolean covers(String tag, long count) {
        return covering(tag, count).isPresent();
    }

    /** What to tell the user about a license that is covered. */
    Optional<String> notice(String tag, long count) {
        return covering(tag, count).flatMap(FileLicense::notice);
    }

    /** The best offer of each license of this machine that has a quantity now. */
    List<Availability> available() {
        var best = new LinkedHashMap<String, Availability>();
        licenses.stream().filter(license -> license.isHere() && license.quantity() > 0).map(FileLicense::availability)
                .sorted(Comparator.comparingLong(Availability::free).thenComparingLong(Availability::owned).reversed())
                .forEachOrdered(offer -> best.putIfAbsent(offer.tag(), offer));
        return List.copyOf(best.values());
    }

    /** The status of a license that a checkout has taken from a file. */
    Optional<Status.License> shown(String tag, long count) {
        return covering(tag, count).map(license -> license.shown(count))
                .or(() -> newestHere(tag).map(license -> license.shown(0)));
    }

    /** Adds the licenses that a checkout has taken from files to the status of what it has from its server. */
    Status addTo(Status own, Counts taken) {
        var usable = new HashMap<>(own.licenses());
        var stopped = new HashMap<>(own.stopped());
        // A directory can still have the same license from a server.
        usable.keySet().removeIf(taken::has);
        stopped.keySet().removeIf(taken::has);
        boolean hasOnlyFiles = own.registration().isEmpty() && usable.isEmpty() && stopped.isEmpty();
        for (String tag : taken.byTag().keySet()) {
            shown(tag, taken.get(tag)).ifPresent(license -> (license.count() > 0 ? usable : stopped).put(tag, license));
        }
        Status.State state = own.state();
        if (hasOnlyFiles) {
            boolean isPaid = stopped.isEmpty() && usable.values().stream().allMatch(Status.License::inCompliance);
            state = isPaid ? Status.State.AUTHORIZED : Status.State.OUT_OF_COMPLIANCE;
            if (usable.isEmpty()) state = Status.State.EXPIRED;
        }
        return new Status(state, own.time(), own.registration(), Map.copyOf(usable), own.refused(), own.nextContact(),
                own.expires(), own.enforceFrom(), own.pending(), own.usage(), Map.copyOf(stopped), own.outage());
    }

    /** Why the files do not cover a license. Empty if they do, or if they have nothing to do with it. */
    Optional<LicenseException> denial(String tag, long count) {
        if (covers(tag, count)) return Optional.empty();
        var causes = new LinkedHashMap<String, String>();
        newestHere(tag).ifPresent(own -> {
            if (!own.isAllowed()) causes.put("version-not-allowed", own.wrongVersion(version, releaseDate));
            else if (own.hasExpired()) causes.put(EXPIRED, own.expiry(wall));
            else causes.put("file-insufficient", own.shortage(count));
        });
        best(named(tag), byIssue().thenComparing(FileLicense::isHere)).filter(newest -> !newest.isHere())
                .ifPresent(newest -> causes.put("file-other-machine", newest.wrongMachine(machineCode)));
        if (!unusable.isEmpty()) causes.put("file-unusable", unusable.get(0));
        if (causes.isEmpty()) return Optional.empty();
        String code = causes.keySet().iterator().next();
        Optional<DenialCause> cause = code.equals(EXPIRED) ? Optional.of(DenialCause.EXPIRED) : Optional.empty();
        return Optional.of(LicenseException.denied(code, String.join(" ", causes.values()), cause));
    }

    /** Why the files give no license at all, if one of them is the cause. */
    Optional<LicenseException> firstDenial() {
        // Without a block, only an unusable file can be the cause, whatever the tag.
        return Stream.concat(licenses.stream().map(license -> license.sold().tag()), Stream.of(""))
                .flatMap(tag -> denial(tag, 1).stream()).findFirst();
    }

    private Stream<FileLicense> named(String tag) {
        return licenses.stream().filter(license -> license.sold().tag().equals(tag));
    }

    private Optional<FileLicense> newestHere(String tag) {
        return best(named(tag).filter(FileLicense::isHere), byIssue());
    }

    private Optional<FileLicense> covering(String tag, long count) {
        Stream<FileLicense> usable = named(tag).filter(license -> license.isHere() && license.isAllowed());
        return best(usable.filter(license -> license.quantity() >= count),
                Comparator.comparingLong(FileLicense::validUntil).thenComparing(byIssue()));
    }

    private static Comparator<FileLicense> byIssue() {
        return Comparator.comparingLong(license -> license.block().issued());
    }

    /** Among equals, the last one counts, as in the other SDKs. */
    private static Optional<FileLicense> best(Stream<FileLicense> licenses, Comparator<FileLicense> order) {
        return licenses.reduce((earlier, later) -> order.compare(earlier, later) > 0 ? earlier : later);
    }
}
