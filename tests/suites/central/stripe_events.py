"""Sends signed events in the shape of Stripe's schema to the example receiver, and checks the result in central.

Usage: stripe_events.py RECEIVER OTHER_ROOT. The environment has the receiver's CENTRAL_ variables, and OTHER_ROOT is a
root certificate that has not signed central's certificate.
"""

import contextlib
import copy
import hmac
import itertools
import json
import os
import random
import ssl
import subprocess
import sys
import time
from datetime import UTC, datetime
from urllib.error import HTTPError
from urllib.request import Request, urlopen

SECRET = "whsec_test"
HOUR = 3600
DAY = 24 * HOUR
MONTH = 30 * DAY
# Noon of yesterday, so that no result depends on the time of day.
YESTERDAY = int(time.time()) // DAY * DAY - DAY // 2
TLS = ssl.create_default_context(cafile=os.environ["CENTRAL_ROOT"])
numbers = itertools.count(1)


@contextlib.contextmanager
def receiver(**settings):
    environment = os.environ | {"STRIPE_WEBHOOK_SECRET": SECRET, "PORT": "0"} | settings
    with subprocess.Popen([sys.executable, sys.argv[1]], env=environment, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process.stdout.readline().split()[-1]
        finally:
            process.kill()


def call(request):
    try:
        with urlopen(request, timeout=20, context=TLS) as response:
            return response.status, response.read().decode()
    except HTTPError as error:
        return error.code, error.read().decode()


def deliver(url, event, secret=SECRET, age=0):
    body = json.dumps(event, indent=2, ensure_ascii=False)
    sent = int(time.time()) - age
    signature = hmac.new(secret.encode(), f"{sent}.{body}".encode(), "sha256").hexdigest()
    headers = {"Content-Type": "application/json; charset=utf-8", "Stripe-Signature": f"t={sent},v1={signature}"}
    return call(Request(url, body.encode(), headers))


class Subscription:
    """A subscription at Stripe with its events. Times are in seconds from `start`."""

    def __init__(self, start, length, **fields):
        number = next(numbers)
        self.id = f"sub_{number}"
        self.start = start
        self.events = []
        self.object = {
            "id": self.id,
            "object": "subscription",
            "customer": f"cus_{number}",
            "description": "Büro",
            "status": "active",
            "collection_method": "charge_automatically",
            "cancel_at": None,
            "cancel_at_period_end": False,
            "pause_collection": None,
            "trial_end": start + length if fields.get("status") == "trialing" else None,
        } | fields
        self.quantities = {"BASE": 10, None: 1}
        self.period = (0, length)
        self.change(0, "created")

    def item(self, tag, quantity):
        metadata = {"license": tag} if tag else {}
        return {
            "id": f"si_{tag}",
            "object": "subscription_item",
            "subscription": self.id,
            "price": {"id": f"price_{tag}", "object": "price", "lookup_key": None, "metadata": metadata},
            "quantity": quantity,
            "current_period_start": self.start + self.period[0],
            "current_period_end": self.start + self.period[1],
        }

    def change(self, at, kind="updated", **fields):
        before = self.object
        items = [self.item(tag, quantity) for tag, quantity in self.quantities.items()]
        self.object = before | fields | {"items": {"object": "list", "data": items, "has_more": False}}
        data = {"object": self.object}
        if kind == "updated":
            data["previous_attributes"] = {name: old for name, old in before.items() if old != self.object[name]}
        event = {"id": f"evt_{self.id}_{len(self.events)}", "object": "event", "api_version": "2026-12-16.endive"}
        self.events.append(event | {"type": f"customer.subscription.{kind}", "created": self.start + at, "data": data})
        return self

    def renew(self, **fields):
        self.period = (self.period[1], self.period[1] + MONTH)
        return self.change(self.period[0], **fields)

    def add(self, at, tag, quantity):
        self.quantities[tag] = quantity
        return self.change(at)

    def in_central(self):
        url = f"{os.environ['CENTRAL_URL']}/api/v1/subscriptions/{self.id}"
        status, body = call(Request(url, headers={"Authorization": f"Bearer {os.environ['CENTRAL_TOKEN']}"}))
        if status == 404:
            return None
        assert status == 200, body
        shown = json.loads(body)["subscription"]
        return shown | {"has": {holding["tag"]: holding["today"] for holding in shown["holdings"] if holding["today"]}}


def day(days_after_yesterday):
    return datetime.fromtimestamp(YESTERDAY + days_after_yesterday * DAY, UTC).date().isoformat()


# Each story ends yesterday, and returns its subscription and what central must show today.


def trial():
    subscription = Subscription(YESTERDAY, 14 * DAY, status="trialing")
    return subscription, {"has": {"BASE": 10}, "last_day": day(14), "trial": True}


def first_payment():
    subscription = Subscription(YESTERDAY - 14 * DAY, 14 * DAY, status="trialing").renew(status="active")
    return subscription, {"has": {"BASE": 10}, "last_day": day(30), "trial": False, "cancelled": False}


def first_payment_fails():
    subscription, _ = first_payment()
    return subscription.change(14 * DAY + HOUR, status="past_due"), {"has": {}, "last_day": day(0), "trial": True}


def checkout_within_one_second():
    subscription = Subscription(YESTERDAY, MONTH, status="incomplete").change(0, status="active")
    return subscription, {"has": {"BASE": 10}, "last_day": day(30)}


def abandoned_checkout():
    subscription = Subscription(YESTERDAY - DAY, MONTH, status="incomplete")
    return subscription.change(23 * HOUR, status="incomplete_expired"), None


def unpaid_invoice():
    return Subscription(YESTERDAY, MONTH, collection_method="send_invoice"), None


def add_on():
    subscription = Subscription(YESTERDAY - 5 * DAY, MONTH).add(5 * DAY, "LAB", 2)
    return subscription, {"has": {"BASE": 10, "LAB": 2}, "last_day": day(25)}


def past_due_for_two_periods():
    subscription = Subscription(YESTERDAY - 2 * MONTH, MONTH).renew().change(MONTH + HOUR, status="past_due")
    return subscription.renew(), {"has": {}, "last_day": day(-30)}


def late_payment():
    subscription = Subscription(YESTERDAY - 35 * DAY, MONTH).renew().change(MONTH + HOUR, status="past_due")
    return subscription.change(35 * DAY, status="active"), {"has": {"BASE": 10}, "last_day": day(25)}


def paused_collection():
    subscription = Subscription(YESTERDAY - 2 * MONTH, MONTH)
    subscription.change(DAY, pause_collection={"behavior": "void", "resumes_at": None})
    return subscription.renew().renew(), {"has": {}, "last_day": day(-30)}


def cancellation_at_period_end():
    subscription = Subscription(YESTERDAY - 5 * DAY, MONTH).change(5 * DAY, cancel_at_period_end=True)
    return subscription, {"has": {"BASE": 10}, "last_day": day(25), "cancelled": True}


def deletion():
    subscription = Subscription(YESTERDAY - 5 * DAY, MONTH).add(5 * DAY, "LAB", 2)
    return subscription.change(5 * DAY, "deleted", status="canceled"), {"has": {}, "status": "cancelled"}


STORIES = [
    trial,
    first_payment,
    first_payment_fails,
    checkout_within_one_second,
    abandoned_checkout,
    unpaid_invoice,
    add_on,
    past_due_for_two_periods,
    late_payment,
    paused_collection,
    cancellation_at_period_end,
    deletion,
]
DELIVERIES = {
    "in order": lambda events: events,
    "reversed": lambda events: events[::-1],
    "doubled and shuffled": lambda events: random.Random(1).sample(events * 2, 2 * len(events)),
}


def check_stories(url):
    for story, (name, arrange) in itertools.product(STORIES, DELIVERIES.items()):
        subscription, expected = story()
        for event in arrange(subscription.events):
            response = deliver(url, event)
            assert response == (200, ""), f"{story.__name__}, {name}: {event['id']} got {response}"
        shown = subscription.in_central()
        found = shown and expected and {field: shown[field] for field in expected}
        is_right = shown is None if expected is None else found == expected
        assert is_right, f"{story.__name__}, {name}: expected {expected}, but central shows {shown}"


def check_failures(url):
    subscription = Subscription(YESTERDAY, MONTH)
    [event] = subscription.events
    assert deliver(url, event, secret="whsec_other")[0] == 400
    assert deliver(url, event, age=HOUR)[0] == 400
    assert call(Request(url, json.dumps(event).encode()))[0] == 400
    invoice = event | {"type": "invoice.created", "data": {"object": {"id": "in_1", "object": "invoice"}}}
    assert deliver(url, invoice)[0] == 200

    unknown_license = copy.deepcopy(event)
    unknown_license["data"]["object"]["items"]["data"][0]["price"]["metadata"]["license"] = "TYPO"
    status, text = deliver(url, unknown_license)
    assert status == 502 and "TYPO" in text, (status, text)
    with receiver(CENTRAL_ROOT=sys.argv[2]) as distrustful:
        status, text = deliver(distrustful, event)
    assert status == 502 and "CERTIFICATE_VERIFY_FAILED" in text, (status, text)
    assert subscription.in_central() is None

    assert deliver(url, event)[0] == 200
    assert subscription.in_central()["has"] == {"BASE": 10}


with receiver() as receiver_url:
    check_failures(receiver_url)
    check_stories(receiver_url)
