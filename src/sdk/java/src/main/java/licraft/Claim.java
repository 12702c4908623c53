package licraft;

import java.util.Objects;

/** What one process needs, and the time since boot until which it waits for what it lacks. */
record Claim(Kind kind, Counts licenses, long waitsUntil) {
    static final long NO_WAIT = -State.NEVER;

    enum Kind {
        /** It has made no request, and may use all. The licenses are what the product wanted at its start. */
        IMPLICIT,
        REQUESTED,
        /** It has returned its seats. */
        RETURNED
    }

    static Claim implicit(Counts wanted) {
        return new Claim(Kind.IMPLICIT, wanted, NO_WAIT);
    }

    static Claim requested(Counts licenses) {
        return new Claim(Kind.REQUESTED, licenses, NO_WAIT);
    }

    static Claim of(Json json, Timekeeper clock) {
        long until = json.has("waits_until") ? clock.fromShared(json.number("waits_until")) : NO_WAIT;
        return new Claim(Kind.valueOf(json.text("kind", "IMPLICIT")), Counts.of(json.objects("licenses")), until);
    }

    Json toJson(Timekeeper clock) {
        return Json.of("kind", kind.name(), "licenses", licenses.toJson(),
                "waits_until", waits() ? clock.toShared(waitsUntil) : null);
    }

    Claim until(long limit) {
        return new Claim(kind, licenses, limit);
    }

    Claim within(Counts limit) {
        return new Claim(kind, licenses.intersection(limit), waitsUntil);
    }

    /** As in {@link Counts}, the generated method would slow down the first checkout. */
    @Override
    public boolean equals(Object other) {
        return other instanceof Claim claim && kind == claim.kind && licenses.equals(claim.licenses)
                && waitsUntil == claim.waitsUntil;
    }

    @Override
    public int hashCode() {
        return Objects.hash(kind, licenses, waitsUntil);
    }

    boolean waits() {
        return waitsUntil != NO_WAIT;
    }

    boolean isImplicit() {
        return kind == Kind.IMPLICIT;
    }

    boolean isReturned() {
        return kind == Kind.RETURNED;
    }
}
