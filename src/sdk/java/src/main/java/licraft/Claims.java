package licraft;

import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/** Combines the claims of all processes into the one request of their product. src/sdk/processes.md has the rules. */
final class Claims {
    private Claims() {}

    static List<Claim> others(State s) {
        return s.peers.stream().map(Processes.Peer::claim).toList();
    }

    static Stream<Claim> all(State s) {
        return Stream.concat(others(s).stream(), Stream.of(s.claim));
    }

    /** What the product must request if this process changes its claim to these counts. */
    static Counts totalWith(State s, Counts own, long boot) {
        Counts releasable = s.claim.isImplicit() ? own : own.union(s.claim.licenses());
        Set<String> missing = own.missing(s.granted(boot));
        Counts total = own;
        for (Claim other : others(s)) {
            if (other.isImplicit()) {
                total = total.union(s.requested().filter(tag -> !releasable.has(tag)));
            } else {
                // A larger count that was denied must not get this one denied, too.
                total = total.union(other.licenses().filter(tag -> other.waits() || !missing.contains(tag)));
            }
        }
        return total;
    }

    /** A borrowed license that the product would keep for other processes, although this one keeps only these. */
    static Optional<String> borrowedForOthers(State s, Counts kept, long boot) {
        return totalWith(s, kept, boot).intersection(s.borrowed()).missing(kept).stream().findFirst();
    }

    /** The claim of this process after it has returned its seats. */
    static Claim withoutSeats(State s) {
        Counts claimed = s.isShared && !s.claim.isImplicit() ? s.claim.licenses() : s.requested();
        return new Claim(Claim.Kind.RETURNED, claimed.filter(s.withoutLease()::has), Claim.NO_WAIT);
    }

    /** What the product needs then. Empty if no process goes on. */
    static Optional<Counts> totalWithoutSeats(State s, long boot) {
        if (others(s).stream().allMatch(Claim::isReturned)) return Optional.empty();
        Counts total = totalWith(s, withoutSeats(s).licenses(), boot).union(s.borrowed());
        for (Claim other : others(s)) {
            if (!other.isImplicit()) continue;
            total = total.union(s.requested().filter(tag -> other.licenses().isEmpty() || other.licenses().has(tag)));
        }
        return Optional.of(total);
    }

    /** The request that is due because a process has ended, or because the last request left this one out. */
    static Optional<Counts> correction(State s) {
        boolean rejoins = s.claim.waits() && s.queue == null;
        boolean mayDiffer = s.isShared || rejoins || !s.reclaimed.isEmpty();
        if (s.claim.kind() != Claim.Kind.REQUESTED || !mayDiffer) return Optional.empty();
        Counts total = s.requested();
        if (all(s).noneMatch(Claim::isImplicit)) {
            total = total.intersection(all(s).map(Claim::licenses).reduce(s.borrowed(), Counts::union));
        }
        if (s.claim.waits()) {
            total = total.union(s.claim.licenses());
        } else if (s.queue == null) {
            // Of the counts that are denied, the smallest is requested first.
            List<String> denied = s.authorization.objects("refused").stream().map(one -> one.text("tag")).toList();
            Counts granted = Counts.of(s.licenses());
            Set<String> missing = s.claim.licenses().missing(granted);
            Set<String> open = s.requested().missing(granted);
            Counts smaller = s.claim.licenses().filter(missing::contains).filter(denied::contains).intersection(total);
            total = total.union(s.claim.licenses().filter(tag -> !open.contains(tag)));
            total = total.filter(tag -> !smaller.has(tag)).union(smaller);
        }
        return rejoins || !total.equals(s.requested()) ? Optional.of(total) : Optional.empty();
    }
}
