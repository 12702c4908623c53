"""Works out which licenses a Stripe subscription gives, and until when. README.md lists the resulting rules.

A subscription says what the customer has ordered, but not what is paid: Stripe starts a period before it charges, and
reports `active` while an invoice or a bank debit is pending. Only the lines of the invoices say what is paid.

Suppose a customer pays for 50 seats in January, and adds a seat in June, whose invoice fails. The January line opens
the billing period, so it decides the date: the end of the year. The June line is an unpaid change, so the quantity
stays at 50 until that invoice is paid.

Times are in seconds, as in Stripe. Only the state for central has milliseconds.
"""

import json
from dataclasses import dataclass
from datetime import UTC, date, datetime, time
from typing import Literal, NotRequired, TypedDict

from stripe_billing import GIVEN_UP, Billing, Line, Price
from stripe_quantities import granted_quantities

DAY = 86400
# How long a trial goes on while Stripe collects the first payment. A card takes an hour, and a bank debit takes days.
FIRST_PAYMENT_WAIT = 14 * DAY
# Central's default grace periods. A subscription has one date there, so with several intervals the receiver removes a
# license whose payment is that late.
GRACE = {"monthly": 30 * DAY, "quarterly": 90 * DAY, "yearly": 90 * DAY}
# The key in a subscription's metadata that holds the last day that was paid outside Stripe.
PAID_UNTIL = "licraft_paid_until"

BillingPeriod = Literal["monthly", "quarterly", "yearly"]


class Item(TypedDict):
    tag: str
    quantity: int


class State(TypedDict):
    """The part of `PUT /subscriptions/ID` that describes the licenses."""

    status: Literal["trial", "active", "suspended", "cancelled"]
    items: list[Item]
    paid_until: NotRequired[int]
    billing_period: NotRequired[BillingPeriod]
    ends: NotRequired[bool]


CANCELLED: State = {"status": "cancelled", "items": []}


# Metadata


class BadMetadata(Exception):
    """A key that is missing or unreadable. To ignore it could cancel what the customer has paid for."""

    def __init__(self, problem: str, remedy: str) -> None:
        super().__init__(
            f"Nothing was changed, because {problem}. In Stripe, set the key to {remedy}. Then resend the event, or "
            "run the replay."
        )


def licenses_of(price: Price) -> dict[str, int]:
    """How many licenses of each tag one unit of the price gives."""
    remedy = 'a tag from your catalog, to quantities such as {"BASE": 100}, or to `none` if the price is not a license'
    if price.license is None:
        raise BadMetadata(f"the price {price.id} has no metadata key `license`", remedy)
    # A tag can contain commas and other separators, so several tags need JSON.
    if not price.license.startswith("{"):
        return {price.license: 1}
    unreadable = BadMetadata(f"the metadata key `license` of the price {price.id} is {price.license}", remedy)
    try:
        licenses: dict[str, int] = json.loads(price.license)
    except ValueError as error:
        raise unreadable from error
    if not licenses or not all(type(count) is int and count > 0 for count in licenses.values()):
        raise unreadable
    return licenses


def paid_elsewhere_until(billing: Billing) -> int | None:
    text = billing.subscription.metadata.to_dict().get(PAID_UNTIL)
    if text is None:
        return None
    try:
        return int(datetime.combine(date.fromisoformat(text), time.max, UTC).timestamp())
    except ValueError as error:
        problem = f"the metadata key `{PAID_UNTIL}` of the subscription {billing.subscription.id} is {text}"
        raise BadMetadata(problem, "a day such as 2030-12-31") from error


# The state


def state_of(billing: Billing) -> State | None:
    """The state for central, or None if the subscription gives no licenses, and perhaps never has."""
    subscription = billing.subscription
    ordered = [item for item in billing.items if item.price.is_license]
    if subscription.status == "canceled":
        return state_after_cancellation(billing) if ordered else None
    # A metered price needs no key beside a license. Without one, it may have replaced the license by mistake.
    for item in ordered or billing.items:
        licenses_of(item.price)  # Reports a forgotten key now, even if the price is not paid yet.
    if not ordered or subscription.status in ("incomplete", "incomplete_expired"):
        return None
    state = running_state(billing)
    if state is None:
        return None

    end = state["paid_until"] // 1000
    # `unpaid` can stem from a small invoice, which must not take away a paid year.
    if subscription.status == "paused" or (subscription.status == "unpaid" and end <= billing.now):
        state["status"] = "suspended"
    cancel_at = subscription.cancel_at
    if cancel_at is None and subscription.cancel_at_period_end:
        cancel_at = min(item.period_end for item in billing.items)
    if cancel_at is not None and cancel_at <= end:
        state["paid_until"] = cancel_at * 1000
        state["ends"] = True
    return state


def state_after_cancellation(billing: Billing) -> State:
    """Licenses end now, unless Stripe has cancelled over a failed invoice. It refunds nothing then: paid time stays."""
    details = billing.subscription.cancellation_details
    if details is None or details.reason != "payment_failed":
        return CANCELLED
    state = running_state(billing)
    if state is None or state["status"] == "trial" or state["paid_until"] <= billing.now * 1000:
        return CANCELLED
    state["ends"] = True
    return state


def running_state(billing: Billing) -> State | None:
    """The state if the subscription is neither paused nor cancelled, or None if its licenses have not begun."""
    elsewhere = paid_elsewhere_until(billing) or 0

    def is_paid(line: Line) -> bool:
        return line.is_settled or (not line.is_change and line.start < elsewhere)

    def is_granted(line: Line) -> bool:
        return is_paid(line) or (line.is_change and (due_date_of(billing, line) or 0) > billing.now)

    granted = granted_quantities(billing, is_granted)
    # A switch to another interval that is not due yet must not shorten the time that is paid.
    intervals = {price.interval for price in granted | granted_quantities(billing, is_paid)}
    terms = {interval: term for interval in intervals if (term := term_of(billing, interval))}
    if not terms:
        return None
    latest = max(terms.values(), key=lambda term: (term.end, not term.is_trial))
    running = [interval for interval, term in terms.items() if term == latest or still_runs(billing, interval, term)]
    items: list[Item] = []
    for price, quantity in granted.items():
        if price.interval in running:
            items += [{"tag": tag, "quantity": count * quantity} for tag, count in licenses_of(price).items()]
    return {
        "status": "trial" if latest.is_trial else "active",
        "items": items,
        "paid_until": latest.end * 1000,
        "billing_period": billing_period_of(max(running)),
        "ends": False,
    }


def billing_period_of(days: int) -> BillingPeriod:
    if days <= 31:
        return "monthly"
    return "quarterly" if days <= 92 else "yearly"


# Until when


@dataclass(frozen=True)
class Term:
    """The time for which the customer may use the licenses. No grace period follows a trial."""

    end: int
    is_trial: bool


def still_runs(billing: Billing, interval: int, term: Term) -> bool:
    """Whether the term or its grace period includes today."""
    has_grace = not term.is_trial and billing.subscription.status not in GIVEN_UP
    return billing.now < term.end + (GRACE[billing_period_of(interval)] if has_grace else 0)


def term_of(billing: Billing, interval: int) -> Term | None:
    """The term of the licenses with this interval, or None if it has not begun."""
    subscription = billing.subscription
    elsewhere = paid_elsewhere_until(billing) or 0
    if subscription.status == "trialing" and subscription.trial_end:
        return Term(max(subscription.trial_end, elsewhere), is_trial=has_only_tried(billing, subscription.trial_end))

    lines = [line for line in billing.lines if line.price.interval == interval]
    paid, unpaid = last_paid_and_next(lines)
    paid_until = max(elsewhere, paid_before_stripe_until(lines))
    # The $0 line of a trial keeps its dates if the trial is cut short, so it proves nothing.
    if paid and (paid.amount > 0 or paid.start >= (subscription.trial_end or 0)):
        paid_until = max(paid_until, paid.end)

    items = [item for item in billing.items if item.price.is_license and item.price.interval == interval]
    period_end = max((item.period_end for item in items), default=0)
    is_free = subscription.pause_collection is not None and subscription.status not in GIVEN_UP
    if unpaid is None or is_free:
        # Nothing is owed for the current period. It can even lack an invoice, before the first billing date.
        end = max(period_end, paid_until)
        return Term(end, is_trial=has_only_tried(billing, end))
    return term_while_unpaid(billing, unpaid, max(unpaid.start, paid_until), period_end)


def paid_before_stripe_until(lines: list[Line]) -> int:
    """An unpaid change can end a period that Stripe has never invoiced. Only its credit still shows the paid time."""
    invoiced = {line.end for line in lines if line.opens_period}
    credits = [line for line in lines if line.is_credit and line.is_change and not line.is_settled]
    return max((line.end for line in credits if line.end not in invoiced), default=0)


def term_while_unpaid(billing: Billing, unpaid: Line, end: int, period_end: int) -> Term | None:
    """The term if the invoice for the time after `end` is not paid. Central's grace period follows a paid term."""
    subscription = billing.subscription
    is_first_payment = has_only_tried(billing, end)
    # A customer who pays within your payment terms is not late.
    if due_date := due_date_of(billing, unpaid):
        return Term(max(end, min(due_date, period_end)), is_trial=is_first_payment)
    if not is_first_payment:
        return Term(end, is_trial=False)
    if subscription.trial_end is None:
        return None
    is_being_collected = subscription.status == "active" and unpaid.invoice.status in ("draft", "open")
    return Term(end + FIRST_PAYMENT_WAIT if is_being_collected else end, is_trial=True)


def has_only_tried(billing: Billing, until: int) -> bool:
    """Whether the customer has had nothing but a trial, if any, until then."""
    subscription = billing.subscription
    if paid_elsewhere_until(billing) is not None:
        return False
    # Vendors also use a trial to move the billing date of a paying customer.
    has_paid = any(line.is_settled and line.amount > 0 and line.start < until for line in billing.lines)
    return not has_paid and until < (subscription.trial_end or subscription.start_date) + DAY


def last_paid_and_next(lines: list[Line]) -> tuple[Line | None, Line | None]:
    """The lines that open the last settled billing period, and the unsettled one after it."""
    paid = None
    unpaid = None
    for line in sorted(lines, key=lambda line: line.start):
        if not line.opens_period:
            continue
        if line.is_settled:
            paid = line
            unpaid = None
        elif unpaid is None:
            unpaid = line
    return paid, unpaid


def due_date_of(billing: Billing, line: Line) -> int | None:
    """The end of the payment terms, if the customer pays by invoice and Stripe still waits for this one."""
    if line.invoice.status in ("draft", "open") and billing.subscription.status not in GIVEN_UP:
        return line.invoice.due_date
    return None
