package licraft;

import java.io.File;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import licraft.Builder.Settings;
import licraft.SeatFile.Seat;
import licraft.Status.License;

/** The seats that {@code licraft agent run} hands down to the processes of its job, and a run to nested checkouts. */
final class Inheritance {
    private static final String VARIABLE = "LICRAFT_SEATS";

    private final Settings settings;
    private final Timekeeper clock;
    private final Map<String, Verified> verified = new HashMap<>(); // by path
    private volatile List<String> paths;
    private volatile List<Offer> offers;
    private String failure;
    private int outerJobs;

    private record Verified(byte[] content, String root, SeatFile file) {}

    Inheritance(Settings settings, Timekeeper clock) {
        this.settings = settings;
        this.clock = clock;
        // Windows has no `licraft agent run`, so a value there was copied from another host.
        String value = Host.IS_WINDOWS ? "" : System.getenv().getOrDefault(VARIABLE, "");
        paths = Arrays.stream(value.split(File.pathSeparator)).filter(path -> !path.isEmpty()).toList();
        offers = settings.role().enclosing();
    }

    /** What the product must still request itself. */
    Counts subtractFrom(Counts licenses, State s) {
        List<Seat> seats = seats(s);
        // A smaller count would return a borrowed seat.
        return licenses.map(tag -> licenses.get(tag) - total(seats, tag, 0)).union(licenses.intersection(s.borrowed()));
    }

    /** The tags that a checkout needs and does not inherit. */
    List<String> runLicenses(State s) {
        return List.copyOf(subtractFrom(settings.role().licenses(), s).byTag().keySet());
    }

    Stream<Proof> proofs(String tag, State s) {
        return seats(s).stream().filter(seat -> seat.license().tag().equals(tag)).map(Seat::proof)
                .filter(Objects::nonNull);
    }

    long addTo(long own, String tag, State s) {
        return total(seats(s), tag, own);
    }

    Status addTo(Status own, State s) {
        List<Seat> seats = seats(s);
        if (seats.isEmpty()) return own;
        var usable = new HashMap<>(own.licenses());
        var stopped = new HashMap<>(own.stopped());
        for (Seat seat : seats) {
            License license = seat.license();
            if (license.count() == 0) stopped.putIfAbsent(license.tag(), license);
            else usable.merge(license.tag(), license, (held, more) -> held.withCount(sum(held.count(), seat)));
        }
        stopped.keySet().removeAll(usable.keySet());
        boolean onlyInherits = own.state() == Status.State.NO_LICENSES_IN_USE && !usable.isEmpty();
        return new Status(onlyInherits ? Status.State.AUTHORIZED : own.state(), own.time(), own.registration(),
                Map.copyOf(usable), own.refused(), own.nextContact(), own.expires(), own.enforceFrom(), own.pending(),
                own.usage(), Map.copyOf(stopped));
    }

    /** Why a file gives no seats. */
    synchronized Optional<String> failure(State s) {
        readAll(s);
        return Optional.ofNullable(failure);
    }

    /** The number of jobs and checkouts around this one. It drops when one ends. */
    synchronized int outerJobs(State s) {
        readAll(s);
        return outerJobs + (int) offers.stream().filter(Offer::isOpen).count();
    }

    void close() {
        paths = List.of();
        offers = List.of();
    }

    private static long total(List<Seat> seats, String tag, long own) {
        long count = own;
        for (Seat seat : seats) {
            if (seat.license().tag().equals(tag)) count = sum(count, seat);
        }
        return count;
    }

    private static long sum(long held, Seat seat) {
        long inherited = seat.license().count();
        return held == 0 ? inherited : Math.max(held, Math.min(held + inherited, seat.limit()));
    }

    private List<Seat> seats(State s) {
        if (paths.isEmpty() && offers.isEmpty()) return List.of();
        var seats = new ArrayList<Seat>();
        for (SeatFile file : readAll(s).values()) seats.addAll(file.seats(settings, clock, s.newest));
        for (Offer offer : offers) seats.addAll(offer.seats(settings, s));
        return seats;
    }

    /** One file for each other instance. */
    private synchronized Map<String, SeatFile> readAll(State s) {
        var files = new TreeMap<String, SeatFile>();
        failure = null;
        outerJobs = 0;
        for (String path : paths) {
            try {
                byte[] content = Folder.read(Path.of(path));
                // It is missing after the job, and on the other hosts to which a scheduler copies the environment.
                if (content == null) continue;
                SeatFile file = verify(path, content, settings.root() == null ? s.root : settings.root());
                if (file != null && !file.isOuter()) continue;
                outerJobs++;
                boolean isOfOtherInstance = file != null && !file.instance.equals(s.instance());
                if (isOfOtherInstance && file.isFor(settings, s)) files.put(file.instance, file);
            } catch (LicenseException | Failure | GeneralSecurityException | IllegalArgumentException e) {
                failure = "The seats in " + path + " (" + VARIABLE + ") cannot be used: " + e.getMessage();
            }
        }
        return files;
    }

    /** Null for a job without seats. */
    private SeatFile verify(String path, byte[] content, String root) throws Failure, GeneralSecurityException {
        if (content.length == 0) return null;
        Verified last = verified.get(path);
        if (last != null && Arrays.equals(last.content, content) && Objects.equals(last.root, root)) return last.file;
        var file = new SeatFile(Json.parse(content), root, clock.boot());
        verified.put(path, new Verified(content, root, file));
        return file;
    }
}
