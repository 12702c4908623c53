"""Reads subscriptions and their invoices from Stripe. `stripe_state.py` decides what they mean.

Times are in seconds, as in Stripe.
"""

import time
from collections import defaultdict
from dataclasses import dataclass, replace

import stripe

INTERVAL_DAYS = {"day": 1, "week": 7, "month": 30, "year": 360}  # Only for comparisons: 12 months equal a year.
# The statuses in which Stripe has stopped collecting.
GIVEN_UP = ("unpaid", "canceled")
# The most that Stripe returns for one request.
PAGE = 100


@dataclass(frozen=True)
class Price:
    """A Stripe price, with its interval in days and the value of its metadata key `license`."""

    id: str
    interval: int
    license: str | None
    is_metered: bool

    @property
    def is_license(self) -> bool:
        """A metered price has no quantity to sell. A price without the key counts, so that the omission is reported."""
        return not self.is_metered and self.license != "none"


@dataclass(frozen=True)
class Item:
    """What the customer has ordered of one price, whether or not it is paid."""

    price: Price
    quantity: int
    created: int
    period_end: int


@dataclass(frozen=True)
class Line:
    """A charge or credit for the whole quantity of a license price, for the time from `start` to `end`."""

    price: Price
    quantity: int
    start: int
    end: int
    amount: int
    invoice: stripe.Invoice  # In its latest revision.
    is_credit: bool
    is_change: bool  # Stripe has invoiced it at once for a change, rather than with a renewal.
    opens_period: bool  # It charges for a billing period, rather than for a change within one.
    is_settled: bool


@dataclass(frozen=True)
class Billing:
    """What Stripe knows about one subscription at the time `now`."""

    now: float
    subscription: stripe.Subscription
    customer: stripe.Customer
    items: list[Item]
    lines: list[Line]  # Oldest first.


class Reader:
    """One look at Stripe, for one event or one replay. It reads each price only once."""

    def __init__(self, client: stripe.StripeClient) -> None:
        self.api = client.v1
        # Central keeps the state with the latest time, so take the time before the first request. A fetch that starts
        # after the last change sees that change, whereas one that merely ends last can have read the older state.
        self.now = time.time()
        self.prices: dict[str, Price] = {}
        self.subscriptions: dict[str, stripe.Subscription] = {}
        self.invoices: dict[str, stripe.Invoice] = {}
        self.invoices_of: dict[str | None, list[stripe.Invoice]] = defaultdict(list)  # Newest first.

    def read_all(self) -> list[str]:
        """Reads the whole account in pages, which saves two requests per subscription. Returns IDs, oldest first."""
        # Without the status `all`, Stripe would leave out the cancelled ones.
        pages = self.api.subscriptions.list({"status": "all", "limit": PAGE, "expand": ["data.customer"]})
        self.subscriptions = {subscription.id: subscription for subscription in pages.auto_paging_iter()}
        self.add_invoices(self.api.invoices.list({"limit": PAGE}))
        return list(reversed(self.subscriptions))

    def billing(self, subscription_id: str) -> Billing:
        if subscription_id not in self.subscriptions:
            # The subscription comes before its invoices, so that a new period never appears without its unpaid invoice.
            subscription = self.api.subscriptions.retrieve(subscription_id, {"expand": ["customer"]})
            self.add_invoices(self.api.invoices.list({"subscription": subscription_id, "limit": PAGE}))
            self.subscriptions[subscription_id] = subscription
        subscription = self.subscriptions[subscription_id]
        assert isinstance(subscription.customer, stripe.Customer)
        # A metered item has no quantity.
        items = [
            Item(self.price(item.price), getattr(item, "quantity", None) or 0, item.created, item.current_period_end)
            for item in subscription.items.auto_paging_iter()
        ]
        longest = max((item.price.interval for item in items if item.price.is_license), default=0)
        lines: list[Line] = []
        for invoice in self.invoices_of[subscription_id]:
            if invoice.from_invoice:
                continue  # A revision counts in the place of its original.
            added = self.license_lines(invoice, subscription)
            lines = added + lines
            renews_all = any(line.opens_period and line.amount > 0 and line.price.interval >= longest for line in added)
            # Older invoices no longer matter, and a long one would cost further requests.
            if renews_all and invoice.billing_reason == "subscription_cycle" and invoice.status == "paid":
                break
        return Billing(self.now, subscription, subscription.customer, items, lines)

    def add_invoices(self, pages: stripe.ListObject[stripe.Invoice]) -> None:
        for invoice in list(pages.auto_paging_iter()):
            self.invoices[invoice.id] = invoice
            details = invoice.parent and invoice.parent.subscription_details
            self.invoices_of[str(details.subscription) if details else None].append(invoice)

    def price(self, price: stripe.Price | str) -> Price:
        if isinstance(price, str):
            return self.prices.get(price) or self.price(self.api.prices.retrieve(price))
        recurring = price.recurring
        converted = Price(
            id=price.id,
            interval=INTERVAL_DAYS[recurring.interval] * recurring.interval_count if recurring else 0,
            license=price.metadata.to_dict().get("license"),
            is_metered=recurring is not None and recurring.usage_type == "metered",
        )
        return self.prices.setdefault(price.id, converted)

    def latest_revision(self, invoice: stripe.Invoice) -> stripe.Invoice:
        if not isinstance(invoice.latest_revision, str):
            return invoice
        return self.invoices.get(invoice.latest_revision) or self.api.invoices.retrieve(invoice.latest_revision)

    def license_lines(self, invoice: stripe.Invoice, subscription: stripe.Subscription) -> list[Line]:
        """Oldest first. The original invoice says what was sold, and its latest revision whether that is paid."""
        revision = self.latest_revision(invoice)
        settled = is_settled(revision, subscription)
        prorations = []
        periods: dict[tuple[Price, int], Line] = {}
        for row in invoice.lines.auto_paging_iter():
            details = row.parent and (row.parent.subscription_item_details or row.parent.invoice_item_details)
            price_details = row.pricing and getattr(row.pricing, "price_details", None)
            if not row.parent or not details or not price_details:
                continue
            if row.parent.type == "invoice_item_details" and not details.proration:
                continue  # A one-time item, such as a setup fee.
            price = self.price(price_details.price)
            if not price.is_license:
                continue
            credits_a_line = bool(details.proration_details and details.proration_details.credited_items)
            is_credit = row.amount < 0 or credits_a_line
            line = Line(
                price=price,
                quantity=row.quantity or 0,
                start=row.period.start,
                end=row.period.end,
                amount=row.amount,
                invoice=revision,
                is_credit=is_credit,
                is_change=invoice.billing_reason == "subscription_update",
                opens_period=not is_credit and (not details.proration or is_short_period(invoice, row.period.start)),
                is_settled=settled,
            )
            if details.proration:
                prorations.append(line)
                continue
            # A tiered price has a line for each tier, and one without a quantity for each flat amount.
            if tiers := periods.get((price, line.start)):
                line = replace(line, quantity=tiers.quantity + line.quantity, amount=tiers.amount + line.amount)
            periods[price, line.start] = line
        return sorted([*prorations, *periods.values()], key=lambda line: line.start)


def is_short_period(invoice: stripe.Invoice, start: int) -> bool:
    """Whether a proration charges for a backdated start or a short first or last period, and not for a change."""
    if invoice.billing_reason == "subscription_cycle":
        return start >= invoice.period_end  # On a renewal, that is the end of the previous period.
    return invoice.billing_reason == "subscription_create"


def is_settled(invoice: stripe.Invoice, subscription: stripe.Subscription) -> bool:
    """Whether the invoice is paid, or `pause_collection` has waived it, which still counts after the pause."""
    if invoice.status == "paid":
        return True
    if subscription.status in GIVEN_UP:
        return False  # Stripe then also holds back and closes invoices, but not as a gift.
    if invoice.status == "draft":
        return invoice.auto_advance is False
    if invoice.status == "uncollectible":
        details = invoice.to_dict().get("status_details") or {}
        return bool((details.get("uncollectible") or {}).get("reason") == "subscription_paused")
    if invoice.status == "void":
        # Stripe records no reason. A pause voids an invoice at once, whereas a failed debit or a person does so later.
        times = invoice.status_transitions
        open_for = times.voided_at - times.finalized_at if times.voided_at and times.finalized_at else 0
        return invoice.attempt_count == 0 and open_for < 10
    return False
