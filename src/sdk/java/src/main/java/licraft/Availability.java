package licraft;

/**
 * A license that the customer owns, from {@link Builder#available}.
 *
 * @param free how many a new checkout would get now, without waiting and without overage
 */
public record Availability(String tag, String name, long owned, long free) {
    /** From an entry of the pool query. Servers up to release 0.7.0 do not send "available". */
    static Availability of(Json pool) {
        long free = pool.number("free", 0);
        if (pool.has("own_limit")) {
            Json own = pool.object("own_limit");
            free = Math.min(free, Math.max(0, own.number("limit", 0) - own.number("in_use", 0)));
        }
        return new Availability(pool.text("tag"), pool.text("name", ""), pool.number("purchased", 0),
                pool.number("available", free));
    }

    /** Not the sum, because a checkout takes each license from one source. */
    Availability max(Availability other) {
        return new Availability(tag, name, Math.max(owned, other.owned), Math.max(free, other.free));
    }
}
