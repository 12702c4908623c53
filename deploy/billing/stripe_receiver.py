"""An example webhook receiver that tells central the state of each Stripe subscription. See README.md.

It is tested with events in the shape of Stripe's published schema, but has never run against Stripe's servers.
"""

import json
import os
import ssl
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request, urlopen
from wsgiref.simple_server import make_server
from wsgiref.types import StartResponse, WSGIEnvironment

import stripe

SECRET = os.environ["STRIPE_WEBHOOK_SECRET"]
CENTRAL = os.environ["CENTRAL_URL"]
HEADERS = {"Authorization": f"Bearer {os.environ['CENTRAL_TOKEN']}", "Content-Type": "application/json"}
TLS = ssl.create_default_context(cafile=os.environ["CENTRAL_ROOT"])
STATUSES = {"trialing": "trial", "active": "active", "past_due": "active"}
STATUSES |= {"unpaid": "suspended", "paused": "suspended", "canceled": "cancelled"}
FIRST_CHARGE_SECONDS = 4 * 86400  # Stripe normally charges an hour after a trial, but can take three days.


def state_of(event: stripe.Event, subscription: stripe.Subscription) -> dict[str, Any] | None:
    """The state for central, or None if the event is no evidence of a payment or of an end."""
    previous = event.data.to_dict().get("previous_attributes") or {}
    status = STATUSES.get(subscription.status)
    # Stripe also starts new periods that it does not charge for, or whose predecessor is unpaid.
    was_paused = subscription.pause_collection is not None and previous.get("pause_collection", True) is not None
    was_late = subscription.status == "past_due" and previous.get("status") != "active"
    is_unpaid = was_paused or was_late or subscription.collection_method != "charge_automatically"
    if status is None or (status == "active" and is_unpaid):
        return None
    items = subscription.items.data
    period_end = min(item.current_period_end for item in items)
    paid_until = period_end
    if subscription.status == "past_due":
        paid_until = event.created  # Takes back the period that began before the charge failed.
        if subscription.trial_end and event.created < subscription.trial_end + FIRST_CHARGE_SECONDS:
            status = "trial"  # A customer who has never paid gets no grace period.
            paid_until = subscription.trial_end
    end = subscription.cancel_at
    if subscription.cancel_at_period_end or subscription.pause_collection is not None:
        end = min(end or period_end, period_end)
    licensed = [item for item in items if "license" in item.price.metadata]
    return {
        "customer": subscription.customer,
        "items": [{"tag": item.price.metadata["license"], "quantity": item.quantity} for item in licensed],
        "status": status,
        "paid_until": min(paid_until, end or paid_until) * 1000,
        "ends": end is not None and end <= paid_until,
        "event_time": event.created * 1000,
    }


def application(request: WSGIEnvironment, respond: StartResponse) -> list[bytes]:
    body = request["wsgi.input"].read(int(request.get("CONTENT_LENGTH") or 0))  # The signature covers the raw bytes.
    try:
        event = stripe.Webhook.construct_event(body, request.get("HTTP_STRIPE_SIGNATURE"), SECRET)
    except (ValueError, stripe.SignatureVerificationError):
        respond("400 Bad Request", [])
        return []
    subscription = event.data.object
    if isinstance(subscription, stripe.Subscription) and (state := state_of(event, subscription)):
        url = f"{CENTRAL}/api/v1/subscriptions/{subscription.id}"
        try:
            urlopen(Request(url, json.dumps(state).encode(), HEADERS, method="PUT"), timeout=10, context=TLS).close()
        except OSError as error:
            respond("502 Bad Gateway", [("Content-Type", "text/plain")])  # Stripe shows the text, and retries.
            return [error.read() if isinstance(error, HTTPError) else str(error).encode()]
    respond("200 OK", [])
    return []


if __name__ == "__main__":
    with make_server("127.0.0.1", int(os.environ.get("PORT", "4242")), application) as server:
        print(f"Listening on http://127.0.0.1:{server.server_port}", flush=True)
        server.serve_forever()
