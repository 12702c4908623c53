package licraft;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;

/** Immutable license counts above 0, sorted by tag. */
record Counts(Map<String, Long> byTag) {
    static final Counts NONE = new Counts(Map.of());

    Counts {
        byTag = new TreeMap<>(byTag);
        byTag.values().removeIf(count -> count <= 0);
    }

    /** From an argument of the product. */
    static Counts checked(Map<String, ? extends Number> given) {
        Limits.number("number of licenses", given.size(), 0, Limits.MAX_LICENSES);
        var counts = new TreeMap<String, Long>();
        given.forEach((tag, count) ->
                counts.put(Limits.text("tag", tag), Limits.number("count", count.longValue(), 0, Limits.MAX_COUNT)));
        return new Counts(counts);
    }

    static Counts of(List<Json> licenses) {
        return of(licenses, license -> license.number("count"));
    }

    static Counts of(List<Json> licenses, ToLongFunction<Json> count) {
        var counts = new TreeMap<String, Long>();
        for (Json license : licenses) counts.put(license.text("tag"), count.applyAsLong(license));
        return new Counts(counts);
    }

    List<Json> toJson() {
        return byTag.keySet().stream().map(tag -> Json.of("tag", tag, "count", get(tag))).toList();
    }

    long get(String tag) {
        return byTag.getOrDefault(tag, 0L);
    }

    boolean has(String tag) {
        return byTag.containsKey(tag);
    }

    boolean isEmpty() {
        return byTag.isEmpty();
    }

    /** The same tags with other counts. */
    Counts map(ToLongFunction<String> count) {
        var counts = new TreeMap<String, Long>();
        for (String tag : byTag.keySet()) counts.put(tag, count.applyAsLong(tag));
        return new Counts(counts);
    }

    Counts filter(Predicate<String> keeps) {
        return map(tag -> keeps.test(tag) ? get(tag) : 0);
    }

    Counts union(Counts other) {
        var counts = new TreeMap<>(byTag);
        other.byTag.forEach((tag, count) -> counts.merge(tag, count, Math::max));
        return new Counts(counts);
    }

    Counts intersection(Counts other) {
        return map(tag -> Math.min(get(tag), other.get(tag)));
    }

    /** The generated method of a record is built at its first call, which slows down the first checkout. */
    @Override
    public boolean equals(Object other) {
        return other instanceof Counts counts && byTag.equals(counts.byTag);
    }

    @Override
    public int hashCode() {
        return byTag.hashCode();
    }

    /** The tags of which too few are held. */
    Set<String> missing(Counts held) {
        return filter(tag -> held.get(tag) < get(tag)).byTag.keySet();
    }
}
