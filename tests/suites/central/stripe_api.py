"""A stand-in for the part of Stripe's API that the example receiver uses, on a loopback address.

Objects have the fields that Stripe's OpenAPI description requires for `VERSION`, and the optional ones that matter to
licenses. How a subscription moves from one state to the next follows Stripe's documentation, not a real account.

The documentation leaves two things open, so tests try both answers: whether the revision of an invoice names the
subscription, and whether a change credits time that Stripe has never charged. Here, only the classic billing mode does.
"""

import copy
import itertools
import json
import re
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

VERSION = "2026-12-16.endive"
API_KEY = "sk_test_licraft"
HOUR = 3600
DAY = 24 * HOUR
MONTH = 30 * DAY
YEAR = 365 * DAY
numbers = itertools.count(1)


def new_object(kind, prefix, **fields):
    return {"id": f"{prefix}_{next(numbers)}", "object": kind, "metadata": {}} | fields


def page_of(rows, url, limit):
    return {"object": "list", "url": url, "data": rows[:limit], "has_more": len(rows) > limit}


def length_of(price):
    recurring = price["recurring"]
    return {"week": 7 * DAY, "month": MONTH, "year": YEAR}[recurring["interval"]] * recurring["interval_count"]


def charges_of(price, quantity):
    """The quantity and amount of each line for a whole period. A tier's flat amount is a line without a quantity."""
    if price["billing_scheme"] == "per_unit":
        return [(quantity, quantity * price["unit_amount"])]
    charges = []
    below = 0
    for tier in price["tiers"]:
        top = min(quantity, tier["up_to"] or quantity)
        is_graduated = price["tiers_mode"] == "graduated"
        if is_graduated or top == quantity:
            units = top - below if is_graduated else quantity
            charges.append((units, units * tier["unit_amount"]))
            if tier["flat_amount"]:
                charges.append((0, tier["flat_amount"]))
        if top == quantity:
            break
        below = top
    return charges


class Subscription:
    """A subscription with its customer, invoices and events. Methods act at the time `now`, which `wait` advances."""

    def __init__(
        self, stripe, start, quantities, trial=0, first_invoice=True, days_until_due=None, backdate=0, **fields
    ):
        """`backdate` is the number of seconds by which `backdate_start_date` precedes `start`."""
        self.stripe = stripe
        self.now = start
        self.invoices = []
        self.pending_lines = []
        self.debits = {}
        self.events = []
        self.customer = new_object("customer", "cus", created=start, livemode=False)
        self.customer |= {"name": f"Büro {self.customer['id']}", "email": f"{self.customer['id']}@example.com"}
        self.fields = new_object(
            "subscription",
            "sub",
            automatic_tax={"enabled": False},
            billing_cycle_anchor=start + trial,
            billing_mode={"type": "flexible"},
            billing_schedules=[],
            cancel_at=None,
            cancel_at_period_end=False,
            cancellation_details={"reason": None},
            collection_method="send_invoice" if days_until_due else "charge_automatically",
            created=start,
            currency="usd",
            customer=self.customer["id"],
            days_until_due=days_until_due,
            discounts=[],
            invoice_settings={"issuer": {"type": "self"}},
            latest_invoice=None,
            livemode=False,
            pause_collection=None,
            pending_update=None,
            start_date=start - backdate,
            status="trialing" if trial else "active",
            trial_end=start + trial if trial else None,
        )
        self.fields |= fields
        self.id = self.fields["id"]
        self.items = [self.new_item(price, quantity, trial) for price, quantity in quantities.items()]
        if backdate:
            for item in self.items:
                length = length_of(item["price"])
                item["current_period_start"] -= backdate % length
                item["current_period_end"] -= backdate % length
        self.published = None
        stripe.subscriptions[self.id] = self
        if first_invoice:
            licensed = [item for item in self.items if "quantity" in item]
            self.invoice("subscription_create", [line for item in licensed for line in self.first_lines(item)])
        self.publish("created")
        if first_invoice:
            self.finalize()

    def new_item(self, price_id, quantity, length=0):
        price = self.stripe.prices[price_id]
        plan = {name: price[name] for name in ("id", "active", "billing_scheme", "created", "currency", "livemode")}
        plan |= {"object": "plan"} | price["recurring"]
        item = new_object("subscription_item", "si", created=self.now, discounts=[], plan=plan, price=price)
        item |= {"subscription": self.id} | ({} if quantity is None else {"quantity": quantity})
        self.start_period(item, length)
        return item

    def start_period(self, item, length=0):
        length = length or length_of(item["price"])
        item |= {"current_period_start": self.now, "current_period_end": self.now + length}

    def is_classic(self):
        return self.fields["billing_mode"]["type"] == "classic"

    def first_lines(self, item):
        """A backdated start is one proration in the classic billing mode, and a line for each period otherwise."""
        start = self.fields["start_date"]
        if start == self.now:
            return self.period_lines(item)
        if not self.is_classic():
            length = length_of(item["price"])
            periods = [(each, each + length) for each in range(start, item["current_period_end"], length)]
            return [line for period in periods for line in self.period_lines(item, period)]
        if item["current_period_start"] == self.now:
            return [self.proration(item, period=(start, self.now)), *self.period_lines(item)]
        return [self.proration(item, period=(start, item["current_period_end"]))]

    def period_lines(self, item, period=None):
        period = period or (self.now, item["current_period_end"])
        charges = charges_of(item["price"], item.get("quantity", 0))
        return [self.line(item, quantity, amount, period) for quantity, amount in charges]

    def proration(self, item, sign=1, period=None):
        """One line with the whole quantity, whatever the tiers."""
        start, end = period or (self.now, item["current_period_end"])
        quantity = item.get("quantity", 0)
        whole = sum(amount for _, amount in charges_of(item["price"], quantity))
        amount = sign * (whole * (end - start) // length_of(item["price"]))
        return self.line(item, quantity, amount, (start, end), proration=True, is_credit=sign < 0)

    def credit(self, item):
        if self.is_classic() or item["id"] in self.debits:
            self.pending_lines.append(self.proration(item, sign=-1))

    def line(self, item, quantity, amount, period, proration=False, is_credit=False):
        amount = 0 if self.fields["status"] == "trialing" else amount
        credited = self.debits.get(item["id"]) if is_credit else None
        if not is_credit:
            self.debits[item["id"]] = {"invoice": "in_0", "invoice_line_items": ["il_0"]}
        details = {
            "invoice_item": f"ii_{next(numbers)}" if proration else None,
            "proration": proration,
            "proration_details": {"credited_items": credited},
            "subscription": self.id,
            "subscription_item": item["id"],
        }
        price = {"price": item["price"]["id"], "product": item["price"]["product"]}
        return new_object(
            "line_item",
            "il",
            amount=amount,
            currency="usd",
            discountable=not proration,
            discounts=[],
            livemode=False,
            parent={
                "type": "subscription_item_details",
                "subscription_item_details": details,
                "invoice_item_details": None,
            },
            period={"start": period[0], "end": period[1]},
            pricing={"type": "price_details", "price_details": price},
            quantity=quantity,
            subtotal=amount,
        )

    def invoice(self, reason, lines):
        lines = self.pending_lines[::-1] + lines
        self.pending_lines = []
        total = sum(line["amount"] for line in lines)
        zeros = "amount_overpaid amount_paid amount_shipping attempt_count starting_balance"
        zeros += " post_payment_credit_notes_amount pre_payment_credit_notes_amount"
        invoice = dict.fromkeys(zeros.split(), 0) | new_object(
            "invoice",
            "in",
            amount_due=max(total, 0),
            amount_remaining=max(total, 0),
            attempted=False,
            auto_advance=True,
            automatic_tax={"enabled": False},
            billing_reason=reason,
            collection_method=self.fields["collection_method"],
            created=self.now,
            currency="usd",
            customer=self.customer["id"],
            default_tax_rates=[],
            discounts=[],
            due_date=None,
            from_invoice=None,
            issuer={"type": "self"},
            latest_revision=None,
            lines=lines,
            livemode=False,
            parent={
                "type": "subscription_details",
                "subscription_details": {"subscription": self.id},
                "quote_details": None,
            },
            payment_settings={},
            period_end=self.now,
            period_start=self.invoices[-1]["created"] if self.invoices else self.now,
            status="draft",
            status_transitions=dict.fromkeys(["finalized_at", "marked_uncollectible_at", "paid_at", "voided_at"]),
            subtotal=total,
            total=total,
        )
        self.invoices.append(invoice)
        self.selected = invoice
        self.fields["latest_invoice"] = invoice["id"]

    # What the API and the events show

    def shown(self):
        return self.fields | {
            "items": page_of(self.items, f"/v1/subscription_items?subscription={self.id}", self.stripe.embedded_page)
        }

    def shown_invoice(self, invoice):
        url = f"/v1/invoices/{invoice['id']}/lines"
        return invoice | {"lines": page_of(invoice["lines"], url, self.stripe.embedded_page)}

    def emit(self, kind, data):
        event = {"id": f"evt_{next(numbers)}", "object": "event", "api_version": VERSION, "created": self.now}
        event |= {"livemode": False, "pending_webhooks": 1, "type": kind, "data": copy.deepcopy(data)}
        self.events.append(event)
        self.stripe.on_event(event)

    def publish(self, kind="updated"):
        shown = copy.deepcopy(self.shown())
        data = {"object": shown}
        if kind == "updated":
            data["previous_attributes"] = {name: old for name, old in self.published.items() if old != shown[name]}
        self.published = shown
        self.emit(f"customer.subscription.{kind}", data)
        return self

    # What happens to a subscription

    def wait(self, seconds):
        self.now += seconds
        return self

    def update(self, **fields):
        if self.fields | fields != self.fields:
            self.fields |= fields
            self.publish()
        return self

    def start_next_period(self):
        """Advances to the next end of a period. The invoice for the new period is still a draft."""
        self.now = min(item["current_period_end"] for item in self.items)
        if self.fields["status"] == "trialing":
            self.fields["status"] = "active"
        renewed = [item for item in self.items if item["current_period_end"] == self.now]
        for item in renewed:
            self.start_period(item)
        self.invoice("subscription_cycle", [line for item in renewed for line in self.period_lines(item)])
        return self.publish()

    def renew(self):
        """Starts the next period, and leaves its invoice open, unless collection is paused."""
        self.start_next_period().wait(HOUR)
        behavior = (self.fields["pause_collection"] or {}).get("behavior")
        if behavior == "keep_as_draft" or self.fields["status"] == "unpaid":
            self.selected["auto_advance"] = False
            return self
        if behavior is None:
            return self.finalize()
        self.selected["status_transitions"]["finalized_at"] = self.now
        return self.void() if behavior == "void" else self.write_off("subscription_paused")

    def change(self, quantities, invoice_now=False, apply=True, prorate=True, restart=False):
        """Sets the items. A longer or shorter interval starts a new period, and so does `restart`."""
        kept = {item["price"]["id"]: item for item in self.items}
        period_ends = {length_of(item["price"]): item["current_period_end"] for item in self.items if not restart}
        items = []
        new_periods = []
        for price_id, item in kept.items():
            if prorate and (restart or quantities.get(price_id) != item.get("quantity")):
                self.credit(item)
        for price_id, quantity in quantities.items():
            item = (kept.get(price_id) or self.new_item(price_id, quantity)).copy()
            items.append(item)
            if price_id in kept and item.get("quantity") == quantity and not restart:
                continue
            if period_end := period_ends.get(length_of(item["price"])):
                item["current_period_end"] = period_end
            else:
                self.start_period(item)
            if quantity is None:
                continue
            item["quantity"] = quantity
            if not period_end:
                new_periods += self.period_lines(item)
            elif prorate:
                self.pending_lines.append(self.proration(item))
        if apply:
            self.items = items
        else:
            self.fields["pending_update"] = {"expires_at": self.now + 23 * HOUR}
        if not invoice_now and not new_periods:
            return self.publish()
        self.invoice("subscription_update", new_periods)
        return self.publish().finalize()

    def cancel(self, reason="cancellation_requested"):
        self.fields |= {"status": "canceled", "cancellation_details": {"reason": reason}}
        for invoice in self.invoices:
            invoice["auto_advance"] = False
        return self.publish("deleted")

    # What happens to an invoice: the latest, unless `select` has chosen another

    def select(self, invoice):
        self.selected = invoice
        return self

    def move_invoice(self, step, status, **fields):
        invoice = self.selected
        invoice |= fields | {"status": status}
        invoice["status_transitions"][f"{step}_at"] = self.now
        self.emit(f"invoice.{step}", {"object": self.shown_invoice(invoice)})
        return self

    def finalize(self):
        days = self.fields["days_until_due"]
        self.move_invoice("finalized", "open", due_date=days and self.now + days * DAY)
        return self.pay() if self.selected["amount_due"] == 0 else self

    def pay(self):
        self.move_invoice("paid", "paid", amount_paid=self.selected["amount_due"], amount_remaining=0)
        return self if self.fields["status"] == "trialing" else self.update(status="active")

    def fail(self, status="past_due"):
        self.wait(60)
        self.selected |= {"attempted": True, "attempt_count": 1}
        self.emit("invoice.payment_failed", {"object": self.shown_invoice(self.selected)})
        return self.update(status=status)

    def void(self):
        return self.move_invoice("voided", "void")

    def write_off(self, reason):
        details = {"uncollectible": {"reason": reason}}
        return self.move_invoice("marked_uncollectible", "uncollectible", status_details=details)

    def draft_revision(self, names_subscription=True):
        original = self.selected
        assert original["status"] in ("open", "uncollectible")
        revision = copy.deepcopy(original) | new_object("invoice", "in", created=self.now, status="draft")
        revision |= {"attempted": False, "attempt_count": 0, "auto_advance": False, "status_details": None}
        revision["from_invoice"] = {"action": "revision", "invoice": original["id"]}
        revision["status_transitions"] = dict.fromkeys(original["status_transitions"])
        if not names_subscription:
            revision |= {"billing_reason": "manual", "parent": None}
        self.invoices.append(revision)
        return self.select(revision)

    def revise(self, names_subscription=True):
        """Finalizing a revision voids the previous version, and all earlier versions then name the revision."""
        previous = self.selected
        revision = self.draft_revision(names_subscription).selected
        for invoice in self.invoices:
            if previous["id"] in (invoice["id"], invoice["latest_revision"]):
                invoice["latest_revision"] = revision["id"]
        previous["status"] = "void"
        previous["status_transitions"]["voided_at"] = self.now
        self.finalize()
        self.emit("invoice.voided", {"object": self.shown_invoice(previous)})
        return self


class ApiError(Exception):
    def __init__(self, status, message, **fields):
        self.status = status
        self.body = {"error": {"type": "invalid_request_error", "message": message} | fields}


def accept(parameters, pattern):
    for name in parameters:
        if not re.fullmatch(pattern, name):
            raise ApiError(400, f"Received unknown parameter: {name}", code="parameter_unknown", param=name)


def find(objects, kind, key):
    if key not in objects:
        raise ApiError(404, f"No such {kind}: '{key}'", code="resource_missing", param="id")
    return objects[key]


def expanded(subscription, parameters, prefix=""):
    names = {value for name, value in parameters.items() if name.startswith("expand")}
    for name in names - {f"{prefix}customer"}:
        raise ApiError(400, f"This property cannot be expanded ({name}).")
    return subscription.shown() | ({"customer": subscription.customer} if names else {})


class Stripe(ThreadingHTTPServer):
    """One Stripe account. A test can set `on_event` to receive events, and `on_request` to delay or fail a request."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.prices = {}
        self.subscriptions = {}
        # Stripe's pages are longer. With these, a receiver that reads only first pages fails.
        self.embedded_page = 2
        self.longest_page = 5
        self.on_event = lambda event: None
        self.on_request = lambda method, path: None
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request, client_address):
        """The test ends receivers that still have a connection."""

    def price(self, license, interval, usage_type="licensed", count=1, **tiers):
        """`graduated` or `volume` is a list of tiers, each with its upper bound, unit amount and flat amount."""
        price = new_object(
            "price",
            "price",
            active=True,
            billing_scheme="per_unit",
            created=0,
            currency="usd",
            livemode=False,
            metadata={"license": license} if license else {},
            product=f"prod_{next(numbers)}",
            recurring={"interval": interval, "interval_count": count, "usage_type": usage_type},
            type="recurring",
            unit_amount=1000 if interval == "month" else 10000,
        )
        for mode, rows in tiers.items():
            price |= {"billing_scheme": "tiered", "tiers_mode": mode, "unit_amount": None}
            price["tiers"] = [dict(zip(("up_to", "unit_amount", "flat_amount"), row, strict=True)) for row in rows]
        self.prices[price["id"]] = price
        return price["id"]

    def listed(self, rows, url, parameters, filters=""):
        accept(parameters, f"limit|starting_after|{filters}")
        limit = int(parameters.get("limit", 10))
        if not 1 <= limit <= 100:
            raise ApiError(400, "The limit must be between 1 and 100.", param="limit")
        if cursor := parameters.get("starting_after"):
            positions = {row["id"]: position for position, row in enumerate(rows)}
            rows = rows[find(positions, "object", cursor) + 1 :]
        return page_of(rows, url, min(limit, self.longest_page))

    def invoices(self, subscription_id=None):
        """Each invoice with its subscription, newest first."""
        if subscription_id:
            owner = find(self.subscriptions, "subscription", subscription_id)
            return [(owner, invoice) for invoice in reversed(owner.invoices) if invoice["parent"]]
        pairs = [(owner, invoice) for owner in self.subscriptions.values() for invoice in owner.invoices]
        return sorted(pairs, key=lambda pair: pair[1]["created"])[::-1]

    def find_invoice(self, key):
        return find({invoice["id"]: (owner, invoice) for owner, invoice in self.invoices()}, "invoice", key)

    def respond(self, method, path, parameters):
        self.on_request(method, path)
        match method, path.split("/")[1:]:
            case "GET", ["v1", "subscriptions"]:
                rows = [expanded(each, parameters, "data.") for each in reversed(self.subscriptions.values())]
                status = parameters.get("status")
                if status != "all":
                    rows = [row for row in rows if (row["status"] == status if status else row["status"] != "canceled")]
                return self.listed(rows, path, parameters, r"status|expand\[\d*\]")
            case "GET", ["v1", "subscriptions", key]:
                accept(parameters, r"expand\[\d*\]")
                return expanded(find(self.subscriptions, "subscription", key), parameters)
            case "POST", ["v1", "subscriptions", key]:
                accept(parameters, r"metadata\[\w{1,40}\]")
                subscription = find(self.subscriptions, "subscription", key)
                for name, value in parameters.items():
                    subscription.fields["metadata"][name.removeprefix("metadata[").removesuffix("]")] = value
                return subscription.shown()
            case "GET", ["v1", "subscription_items"]:
                subscription = find(self.subscriptions, "subscription", parameters.get("subscription"))
                url = f"{path}?subscription={subscription.id}"
                return self.listed(subscription.items, url, parameters, "subscription")
            case "GET", ["v1", "invoices"]:
                pairs = self.invoices(parameters.get("subscription"))
                rows = [owner.shown_invoice(invoice) for owner, invoice in pairs]
                return self.listed(rows, path, parameters, "subscription")
            case "GET", ["v1", "invoices", key]:
                accept(parameters, "")
                owner, invoice = self.find_invoice(key)
                return owner.shown_invoice(invoice)
            case "GET", ["v1", "invoices", key, "lines"]:
                _, invoice = self.find_invoice(key)
                return self.listed(invoice["lines"], path, parameters)
            case "GET", ["v1", "prices", key]:
                accept(parameters, "")
                return find(self.prices, "price", key)
        raise ApiError(404, f"Unrecognized request URL ({method}: {path}).")


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        url = urlsplit(self.path)
        form = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        try:
            if self.headers["Authorization"] != f"Bearer {API_KEY}":
                raise ApiError(401, "Invalid API Key provided.")
            if self.headers["Stripe-Version"] != VERSION:
                raise ApiError(400, f"The stand-in follows {VERSION}. Compare it with the new version's description.")
            status, body = 200, self.server.respond(self.command, url.path, dict(parse_qsl(url.query or form)))
        except ApiError as error:
            status, body = error.status, error.body
        encoded = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(encoded)))
        self.end_headers()
        self.wfile.write(encoded)

    do_POST = do_GET

    def log_message(self, *arguments):
        pass
