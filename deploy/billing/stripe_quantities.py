"""Works out how much of each price a customer has paid for.

A subscription shows a change at once, even if its invoice fails. That invoice credits the old quantity and charges the
new one, so it says what to withhold. Suppose a customer pays for 50 seats, adds one whose invoice is written off, and
pays for 10 more. The subscription then has 61 seats, of which one is unpaid, so the customer gets 60.

Only quantities count. With tiers, discounts and prorations, an amount says nothing about the number of seats.
"""

from collections import Counter
from collections.abc import Callable
from itertools import groupby, takewhile

from stripe_billing import Billing, Line, Price

Quantities = dict[Price, int]


class Tally:
    """The quantities of a subscription at one point of its history, and the part of them that is not paid."""

    def __init__(self) -> None:
        self.ordered: Counter[Price] = Counter()
        # Negative if an unpaid change has removed paid seats, because the customer has not received their credit.
        self.unpaid: Counter[Price] = Counter()

    def accept(self, price: Price, quantity: int) -> None:
        """Records a quantity for which nothing is owed. A step against an unpaid change first undoes that change."""
        unpaid = self.unpaid[price]
        moved = unpaid + quantity - self.ordered[price]
        self.unpaid[price] = min(max(moved, min(unpaid, 0)), max(unpaid, 0))
        self.ordered[price] = quantity

    def change(self, before: Quantities, after: Quantities, is_granted: bool) -> None:
        prices = before.keys() | after.keys()
        # Changes without an invoice of their own may have come first.
        for price in prices:
            self.accept(price, before.get(price, 0))
        if not is_granted:
            for price in prices:
                self.unpaid[price] += after.get(price, 0) - self.ordered[price]
                self.ordered[price] = after.get(price, 0)
            return

        # Stripe also credits unpaid seats, so their share moves to the price that replaces theirs.
        replaced = before.keys() - after.keys()
        credited = sum(before[price] for price in replaced)
        owed = sum(max(self.unpaid[price], 0) for price in replaced)
        successors = [price for price in after.keys() - before.keys() if owed and not self.unpaid[price]]
        for price in prices:
            self.accept(price, after.get(price, 0))
        for price in successors:
            self.unpaid[price] = after[price] * owed // credited

    def renew(self, interval: int, is_longest: bool) -> None:
        """A paid period charges for the whole quantity, so earlier changes no longer matter."""
        for price in self.unpaid:
            if is_longest or price.interval == interval:
                self.unpaid[price] = 0


def granted_quantities(billing: Billing, is_granted: Callable[[Line], bool]) -> Quantities:
    """What is ordered, without the changes whose lines are not granted."""
    ordered = {item.price: item.quantity for item in billing.items if item.price.is_license}
    longest = max(price.interval for price in ordered)
    tally = Tally()
    for _, group in groupby(billing.lines, key=lambda line: (line.invoice.id, line.start)):
        lines = list(group)
        if lines[0].is_change:
            before, after = before_and_after(billing, lines)
            tally.change(before, after, is_granted(lines[0]))
        for line in lines:
            if line.opens_period:
                tally.accept(line.price, line.quantity)
                if is_granted(line):
                    tally.renew(line.price.interval, is_longest=line.price.interval >= longest)
    prices = sorted(tally.ordered.keys() | ordered.keys(), key=lambda price: price.id)
    for price in prices:
        tally.accept(price, ordered.get(price, 0))
    granted = {price: tally.ordered[price] - tally.unpaid[price] for price in prices}
    return {price: quantity for price, quantity in granted.items() if quantity > 0 or ordered.get(price) == 0}


def before_and_after(billing: Billing, lines: list[Line]) -> tuple[Quantities, Quantities]:
    """The quantities that the lines of one change credit and charge."""
    credits = Counter((line.price, line.quantity) for line in lines if line.is_credit)
    charges = Counter((line.price, line.quantity) for line in lines if not line.is_credit)
    # Of two changes within one second, the second credits what the first has charged.
    before = dict(sorted(credits - charges, key=lambda pair: pair[1]))
    after = dict(sorted(charges - credits, key=lambda pair: pair[1]))
    replaces_a_price = bool(before.keys() - after.keys())
    for price in after.keys() - before.keys():
        if not replaces_a_price and may_be_paid_before_stripe(billing, price, lines):
            before[price] = after[price]  # The previous quantity is unknown, and none of it may be lost.
    return before, after


def may_be_paid_before_stripe(billing: Billing, price: Price, lines: list[Line]) -> bool:
    """Whether the customer may have brought the price from another billing system, so that no credit shows it."""
    change = lines[0]
    earlier = takewhile(lambda line: line is not change, billing.lines)
    if any(line.opens_period and line.price.interval == price.interval for line in earlier):
        return False
    if billing.subscription.billing_mode.type == "classic":
        # This mode always credits the old quantity, but the credit for a free tier looks like a second charge.
        return sum(line.price == price for line in lines) > 1
    is_new_item = any(item.price == price and item.created >= change.start for item in billing.items)
    is_add_on = is_new_item and any(item.created < change.start for item in billing.items)
    return not is_add_on
