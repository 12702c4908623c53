package licraft;

import java.util.List;

/**
 * What a checkout adds to the settings of its agent. It is never stored.
 *
 * @param licenses what the checkout needs
 * @param enclosing the offers of the checkouts in which it is nested
 * @param parent null unless it is a run that registers without a token
 */
record Role(Kind kind, Counts licenses, List<Offer> enclosing, Parent parent) {
    static final Role AGENT = new Role(Kind.AGENT, Counts.NONE, List.of(), null);

    enum Kind {
        /** No checkout. */
        AGENT,
        /** A checkout that shares the product's directory, or that has a token for jobs. */
        CHECKOUT,
        /** The one checkout that uses the borrowed licenses of the product's directory. */
        ALONE,
        /** A job in memory that has no token for jobs. */
        RUN,
        /** A run that has moved to a subdirectory in order to borrow. */
        BORROWER
    }

    /** The registered product whose key entitles a run to register. */
    record Parent(String instance, Json key) {
        /** The field "run_of" of a registration with this CSR. */
        Json vouchFor(byte[] csr) {
            return Json.of("instance", instance, "key", Crypto.proofOfKey(key, csr));
        }
    }

    /** A checkout that starts now on this thread. */
    static Role checkout(Counts licenses) {
        return new Role(Kind.CHECKOUT, licenses, Offer.ofThisThread(), null);
    }

    Role as(Kind other) {
        return new Role(other, licenses, enclosing, null);
    }

    Role asRunOf(State product) {
        return new Role(Kind.RUN, licenses, enclosing, new Parent(product.instance(), product.key));
    }

    /** Whether no other run can use the instance. */
    boolean isAlone() {
        return kind == Kind.ALONE || kind == Kind.BORROWER;
    }

    /** Whether the instance is that of one run, which has neither the product's serial number nor its devices. */
    boolean isRun() {
        return kind == Kind.RUN || kind == Kind.BORROWER;
    }
}
