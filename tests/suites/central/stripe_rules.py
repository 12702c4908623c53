"""Checks the states that the example receiver works out, without a central or a network.

Usage: stripe_rules.py DIRECTORY [FIRST_SEED COUNT], where DIRECTORY is that of the receiver.

The main property is that an unpaid invoice never takes away what is paid. Each seed generates the history of one
subscription, and keeps its own record of what the customer has paid for.
"""

import dataclasses
import json
import random
import sys
from collections import Counter
from urllib.parse import parse_qsl, urlsplit

import stripe
from stripe_api import API_KEY, DAY, HOUR, Stripe, Subscription, length_of

sys.path.insert(0, sys.argv[1])
from stripe_billing import Reader
from stripe_state import state_of

FIRST_SEED, COUNT = map(int, sys.argv[2:] or (0, 100))
START = 1_800_000_000
STRIPE = Stripe()
PRICING = {
    "unit": {},
    "graduated": {"graduated": [(10, 900, 0), (40, 700, 0), (None, 500, 0)]},
    "volume": {"volume": [(10, 900, 0), (40, 600, 0), (None, 400, 0)]},
    "flat": {"graduated": [(20, 0, 15000), (None, 500, 0)]},
    "flat-volume": {"volume": [(20, 0, 15000), (50, 0, 30000), (None, 100, 40000)]},
    "free-tier": {"graduated": [(5, 0, 0), (None, 800, 0)]},
}
# Each price has a tag of its own, so that a state shows the quantity of each price.
PRICES = {
    interval: [STRIPE.price(f"{name}-{interval}", interval, **tiers) for name, tiers in PRICING.items()]
    for interval in ("month", "year")
}
PRICE_OF_TAG = {price["metadata"]["license"]: price["id"] for price in STRIPE.prices.values()}


class DirectCalls(stripe.HTTPClient):
    """Calls the stand-in without a connection, which would take most of the time."""

    name = "direct"

    def request(self, method, url, headers, post_data=None):
        parts = urlsplit(url)
        return json.dumps(STRIPE.respond(method.upper(), parts.path, dict(parse_qsl(parts.query)))), 200, {}


CLIENT = stripe.StripeClient(API_KEY, http_client=DirectCalls())


def state(subscription):
    return state_of(dataclasses.replace(Reader(CLIENT).billing(subscription.id), now=subscription.now))


class History:
    """One generated subscription. Its customer must have at least `paid` until `paid_until`."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.steps = []
        self.interval = self.random.choice(list(PRICES))
        self.has_terms = self.random.random() < 0.3
        prices = self.random.sample(PRICES[self.interval], self.random.randint(1, 2))
        quantities = {price: self.random.randint(6, 60) for price in prices}
        start = self.random.choice(["new", "backdated", "moved"])
        # After a move, only a credit above $0 says what a change has replaced. A story covers a change without one.
        mode = "classic" if start == "moved" else self.random.choice(["classic", "flexible"])
        length = length_of(STRIPE.prices[prices[0]])
        self.subscription = Subscription(
            STRIPE,
            START,
            quantities,
            first_invoice=start != "moved",
            backdate=0 if start == "new" else self.random.choice([length // 3, length, length * 5 // 2]),
            days_until_due=3 if self.has_terms else None,
            billing_mode={"type": mode},
        )
        if start != "moved":
            self.subscription.pay()
        self.subscription.wait(HOUR)
        self.record_paid_period()
        self.check(f"{start} in the {mode} mode with {self.named(quantities)}, payment terms: {self.has_terms}")

    @staticmethod
    def named(quantities):
        return {STRIPE.prices[price]["metadata"]["license"]: quantity for price, quantity in quantities.items()}

    def ordered(self):
        return Counter({item["price"]["id"]: item["quantity"] for item in self.subscription.items})

    def period_end(self):
        return self.subscription.items[0]["current_period_end"]

    def granted(self):
        """The quantities, and their end."""
        found = state(self.subscription)
        if found is None or found["status"] != "active":
            return Counter(), 0
        items = Counter({PRICE_OF_TAG[item["tag"]]: item["quantity"] for item in found["items"]})
        return items, found["paid_until"] // 1000

    def record_paid_period(self):
        self.paid = self.ordered()
        self.paid_until = self.period_end()
        self.owes_nothing = True

    def record_paid_change(self, old, new):
        """The customer gets at least the added seats, and loses at most the removed ones."""
        if self.paid_until != self.period_end():
            # The period itself is unpaid, so a payment for a change within it promises nothing.
            self.paid -= old - new
            return
        was_paid = self.paid.copy()
        for price in old | new:
            if new[price] > old[price]:
                self.paid[price] = max(was_paid[price], min(was_paid[price] + new[price] - old[price], new[price]))
            elif new[price] < old[price]:
                self.paid[price] = min(was_paid[price], new[price])
        for replaced in old.keys() - new.keys():
            for successor in new.keys() - old.keys():
                self.paid[successor] = max(was_paid[successor], min(was_paid[replaced], new[successor]))

    def check(self, step, may_replace=False):
        """`may_replace`: the customer has asked to give up licenses, and the invoice for that is not due yet."""
        self.steps.append(step)
        items, end = self.granted()
        shown = f"{self.named(items)} until {end}, but {self.named(self.paid)} are paid until {self.paid_until}"
        if self.subscription.now < self.paid_until:
            assert end >= self.paid_until and (may_replace or items >= self.paid), shown
        if self.owes_nothing:
            assert (items, end) == (self.ordered(), self.period_end()), shown
        return items, end

    def next_quantities(self, kind):
        quantities = dict(self.ordered())
        price = self.random.choice(list(quantities))
        unused = self.random.choice([other for other in PRICES[self.interval] if other not in quantities] or [None])
        match kind:
            case "reduction" if quantities[price] > 1:
                quantities[price] = self.random.randint(1, quantities[price] - 1)
            case "add-on" if unused:
                quantities[unused] = self.random.randint(1, 30)
            case "other plan" if unused:
                quantities[unused] = quantities.pop(price)
            case "other interval":
                self.interval = "year" if self.interval == "month" else "month"
                quantities = {self.random.choice(PRICES[self.interval]): quantities[price]}
            case _:
                quantities[price] += self.random.choice([1, 1, 10, 45])
        return Counter(quantities)

    def change(self):
        kinds = ["upgrade"] * 4 + ["reduction", "add-on", "other plan", "other interval", "new billing date"]
        kind = self.random.choice(kinds)
        before = self.granted()
        old = self.ordered()
        new = self.next_quantities(kind)
        self.subscription.change(new, invoice_now=True, restart=kind == "new billing date")
        if self.collect(f"{kind} to {self.named(new)}", before, may_replace=not new >= self.paid):
            if kind in ("other interval", "new billing date"):
                self.record_paid_period()
            else:
                self.record_paid_change(old, new)
            self.check("paid")

    def change_without_invoice(self):
        """The vendor takes back what is not paid."""
        quantities = self.ordered() & self.paid
        if quantities:
            self.subscription.change(quantities, prorate=False)
            for price in quantities:
                self.paid[price] = quantities[price]
            self.check(f"set to {self.named(quantities)} without prorations")

    def renew(self):
        self.subscription.update(status="active").renew()
        if self.collect("renewal", before=None):
            self.record_paid_period()
            self.check("paid")

    def collect(self, step, before, may_replace=False):
        """Decides the fate of the latest invoice, and returns whether it is paid. Until then, `before` must stay."""
        subscription = self.subscription
        if subscription.selected["status"] == "paid":
            self.steps.append(f"{step}, with nothing to pay")
            return True
        owed_nothing = self.owes_nothing
        self.owes_nothing = False

        def check_unpaid(step):
            invoice = subscription.selected
            is_within_terms = invoice["status"] == "open" and (invoice["due_date"] or 0) > subscription.now
            found = self.check(step, may_replace and is_within_terms)
            if is_within_terms:
                subscription.wait(3 * DAY)
                found = self.check("overdue")
            if before is None:
                assert found[1] <= max(self.paid_until, self.period_end() - 1), "an unpaid renewal has given its period"
            elif subscription.now < self.paid_until:
                assert found[0] <= before[0], f"an unpaid invoice has given {self.named(found[0] - before[0])}"

        check_unpaid(step)
        subscription.fail()
        fates = {
            "written off": lambda: subscription.write_off("user_forgiven"),
            "revised": lambda: subscription.revise(names_subscription=self.random.random() < 0.5).wait(HOUR),
            "revision drafted": subscription.draft_revision,
            "Stripe gives up": lambda: subscription.update(status="unpaid"),
        }
        for fate in self.random.sample(list(fates), self.random.randint(0, 2)):
            invoice = subscription.selected
            fates[fate]()
            if fate == "revision drafted":
                subscription.select(invoice)
            check_unpaid(fate)
        match self.random.choice(["paid", "paid", "voided", "left unpaid"]):
            case "paid":
                subscription.pay()
                self.owes_nothing = owed_nothing
                return True
            case "voided":
                subscription.void()
                check_unpaid("voided")
        return False

    def run(self):
        for _ in range(6):
            self.subscription.wait(self.random.choice([0, HOUR, 2 * DAY]))
            # An invoice and its revision can take a week, which must fit into the period.
            if self.period_end() - self.subscription.now < 8 * DAY:
                self.renew()
            else:
                self.random.choices([self.change, self.change_without_invoice, self.renew], [6, 1, 2])[0]()


def check_unpaid_invoices_never_take_away_what_is_paid():
    failures = []
    for seed in range(FIRST_SEED, FIRST_SEED + COUNT):
        STRIPE.subscriptions.clear()
        history = History(seed)
        try:
            history.run()
        except AssertionError as error:
            failures.append("\n  ".join([f"seed {seed}: {error}", *history.steps]))
    assert not failures, f"{len(failures)} of {COUNT} histories fail:\n" + "\n".join(failures[:3])


def check_billing_periods():
    periods = {
        "monthly": [("week", 1), ("week", 4), ("month", 1)],
        "quarterly": [("week", 5), ("month", 2), ("week", 13), ("month", 3)],
        "yearly": [("month", 4), ("month", 12), ("year", 1), ("year", 3)],
    }
    for expected, intervals in periods.items():
        for interval, count in intervals:
            quantities = {STRIPE.price("BASE", interval, count=count): 1, STRIPE.price("LAB", "week"): 1}
            found = state(Subscription(STRIPE, START, quantities).pay())
            assert found.get("billing_period") == expected, (interval, count, found)

    monthly = Subscription(STRIPE, START, {PRICES["month"][0]: 1}).pay().wait(DAY)
    assert state(monthly.change({PRICES["year"][0]: 1}).fail())["billing_period"] == "monthly"
    assert state(monthly.pay())["billing_period"] == "yearly"


def check_tag_with_separators():
    tag = "regid.2027-01.com.example.base,1.0_x*2"
    found = state(Subscription(STRIPE, START, {STRIPE.price(tag, "year"): 3}).pay())
    assert found["items"] == [{"tag": tag, "quantity": 3}], found


check_unpaid_invoices_never_take_away_what_is_paid()
check_billing_periods()
check_tag_with_separators()
