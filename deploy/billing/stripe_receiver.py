"""An example webhook receiver that tells central the state of each Stripe subscription. See README.md.

Stripe delivers events late, twice and out of order, so an event only says which subscription to look at. `synchronize`
fetches that subscription and sends its present state. The replay calls the same function for all subscriptions.

It is tested against a stand-in for Stripe's API, but has never run against Stripe's servers.
"""

import argparse
import json
import os
import smtplib
import ssl
import sys
from email.message import EmailMessage
from email.utils import formatdate, make_msgid
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request, urlopen
from wsgiref.simple_server import make_server
from wsgiref.types import StartResponse, WSGIEnvironment

import stripe
from stripe_billing import Billing, Reader
from stripe_state import CANCELLED, BadMetadata, state_of


def required(name: str, meaning: str) -> str:
    return os.environ.get(name) or sys.exit(f"The environment variable {name} is not set. Set it to {meaning}.")


TIMEOUT = 10
WEBHOOK_SECRET = required("STRIPE_WEBHOOK_SECRET", "the signing secret of your webhook endpoint in Stripe")
STRIPE = stripe.StripeClient(
    required("STRIPE_API_KEY", "a Stripe API key that can read subscriptions, invoices, prices and customers"),
    base_addresses={"api": os.environ.get("STRIPE_API_BASE") or stripe.DEFAULT_API_BASE},
    http_client=stripe.RequestsClient(timeout=TIMEOUT),
    max_network_retries=2,
)
CENTRAL_URL = required("CENTRAL_URL", "the URL of central, such as https://central.example.com:9444")
CENTRAL_TOKEN = required("CENTRAL_TOKEN", "a token from `licraft central token create --billing`")
CENTRAL_TLS = ssl.create_default_context(cafile=required("CENTRAL_ROOT", "the path of vendor-root.pem"))
SMTP_HOST = os.environ.get("SMTP_HOST")
MAIL_FROM = required("MAIL_FROM", "the sender of invitations, or unset SMTP_HOST") if SMTP_HOST else None

# Not `invoice.created`: if the response to that event is an error, Stripe delays all your invoices for up to 72 hours.
INVOICE_EVENTS = {"invoice.finalized", "invoice.paid", "invoice.voided", "invoice.marked_uncollectible"}
# The key in a subscription's metadata that holds the ID of the invitation that the buyer has received.
INVITATION_SENT = "licraft_invitation_sent"
# The key in a subscription's metadata that names the site, for a customer who has several.
SITE = "licraft_virtual_account"


class ServiceError(Exception):
    """Central or the mail server has failed or rejected a request."""


def log(message: str) -> None:
    print(message, file=sys.stderr, flush=True)


def synchronize(reader: Reader, subscription_id: str) -> None:
    """Tells central what Stripe says about the subscription. It is safe to repeat, even concurrently."""
    billing = reader.billing(subscription_id)
    state = state_of(billing)
    # An abandoned checkout must not create a customer. But what central has already granted must end.
    if state is None and call_central("GET", subscription_id) is None:
        return
    request = {
        **(state or CANCELLED),
        "customer": billing.customer.id,
        "customer_name": getattr(billing.customer, "name", None),  # A deleted customer has only an ID.
        "virtual_account": site_of(billing.subscription),
        "event_time": int(billing.now * 1000),
    }
    response = call_central("PUT", subscription_id, request)
    for warning in response["subscription"]["quote"]["warnings"]:
        log(f"{subscription_id}: {warning}")
    if response.get("invitation") and response["subscription"]["status"] == "active":
        invite_once(billing, response["invitation"])


def site_of(subscription: stripe.Subscription) -> str | None:
    """Only the first sale names the site. Otherwise, central would reject every renewal once the site is renamed."""
    site: str | None = subscription.metadata.to_dict().get(SITE)
    if site is None:
        return None
    known = call_central("GET", subscription.id)
    if known is None:
        return site
    if (actual := known["subscription"]["orders"][0]["virtual_account"]) != site:
        log(f"{subscription.id}: The licenses stay at the site {actual}, although `{SITE}` is {site}.")
    return None


def call_central(method: str, subscription_id: str, body: dict[str, Any] | None = None) -> Any:
    """Returns the response, or None if a GET finds no such subscription."""
    url = f"{CENTRAL_URL}/api/v1/subscriptions/{subscription_id}"
    headers = {"Authorization": f"Bearer {CENTRAL_TOKEN}", "Content-Type": "application/json"}
    request = Request(url, json.dumps(body).encode() if body else None, headers, method=method)
    try:
        with urlopen(request, timeout=TIMEOUT, context=CENTRAL_TLS) as response:
            return json.load(response)
    except HTTPError as error:
        if method == "GET" and error.code == 404:
            return None
        raise ServiceError(f"Central responded with {error.code}: {error.read().decode(errors='replace')}") from error
    except OSError as error:
        raise ServiceError(f"Cannot reach central: {error}. Check CENTRAL_URL and CENTRAL_ROOT.") from error


def invite_once(billing: Billing, invitation: dict[str, Any]) -> None:
    """Central repeats the invitation of a first sale until a server uses it, so Stripe records that it was sent."""
    subscription = billing.subscription
    if subscription.metadata.to_dict().get(INVITATION_SENT) == invitation["id"]:
        return
    address = getattr(billing.customer, "email", None)
    if not SMTP_HOST or not address:
        reason = "the customer has no email address" if SMTP_HOST else "SMTP_HOST is not set"
        log(f"{subscription.id}: Invitation {invitation['id']} was not sent, because {reason}. Send it from central.")
        return
    # Send first, and record afterwards: a failure between the two repeats the email, but never loses it.
    send_invitation(SMTP_HOST, address, invitation["invitation"])
    STRIPE.v1.subscriptions.update(subscription.id, {"metadata": {INVITATION_SENT: invitation["id"]}})


def send_invitation(smtp_host: str, address: str, invitation: str) -> None:
    """Put your own text and mail service here. The invitation is a secret, so keep it out of logs."""
    message = EmailMessage()
    message["From"] = MAIL_FROM
    message["To"] = address
    message["Subject"] = "Your licenses are ready"
    message["Date"] = formatdate()
    message["Message-ID"] = make_msgid()
    message.set_content(f"To get your licenses, run this on your license server:\n\nlicraft connect {invitation}\n")
    try:
        with smtplib.SMTP(smtp_host, timeout=TIMEOUT) as smtp:
            smtp.send_message(message)
    except OSError as error:
        raise ServiceError(f"The sale is booked, but its invitation was not sent: {error}. Check SMTP_HOST.") from error


def subscription_of(event: stripe.Event) -> str | None:
    """The ID of the subscription whose state the event may have changed."""
    subject: dict[str, Any] = event.data.to_dict()["object"]
    if event.type.startswith("customer.subscription."):
        return str(subject["id"])
    if event.type not in INVOICE_EVENTS:
        return None
    # Only the original of a revised invoice is sure to name the subscription.
    while previous := subject.get("from_invoice"):
        subject = STRIPE.v1.invoices.retrieve(previous["invoice"]).to_dict()
    # Before API version 2025-03-31.basil, the invoice itself has the field.
    details: dict[str, Any] = (subject.get("parent") or {}).get("subscription_details") or subject
    return details.get("subscription")


def handle(body: bytes, signature: str | None) -> tuple[str, str]:
    """Returns the HTTP status and its explanation. Stripe shows the text of an error, and retries the event."""
    try:
        event = STRIPE.construct_event(body, signature, WEBHOOK_SECRET)
    except (ValueError, stripe.SignatureVerificationError):
        return "400 Bad Request", "This is not a snapshot event with a valid signature. Check STRIPE_WEBHOOK_SECRET."
    try:
        if subscription_id := subscription_of(event):
            synchronize(Reader(STRIPE), subscription_id)
    except BadMetadata as error:
        return "422 Unprocessable Content", str(error)
    except ServiceError as error:
        return "502 Bad Gateway", str(error)
    except stripe.StripeError as error:
        return "502 Bad Gateway", f"A request to Stripe failed. If this persists, check STRIPE_API_KEY. {error}"
    return "200 OK", ""


def application(request: WSGIEnvironment, respond: StartResponse) -> list[bytes]:
    body = request["wsgi.input"].read(int(request.get("CONTENT_LENGTH") or 0))  # The signature covers the raw bytes.
    status, text = handle(body, request.get("HTTP_STRIPE_SIGNATURE"))
    if text:
        log(text)
    respond(status, [("Content-Type", "text/plain; charset=utf-8")])
    return [text.encode()]


def replay(subscription_ids: list[str]) -> int:
    """Synchronizes these subscriptions, or all if there are none. Returns the exit status."""
    reader = Reader(STRIPE)
    try:
        subscription_ids = subscription_ids or reader.read_all()
    except stripe.StripeError as error:
        sys.exit(f"Cannot list the subscriptions and invoices. If this persists, check STRIPE_API_KEY. {error}")
    failures = 0
    for subscription_id in subscription_ids:
        try:
            synchronize(reader, subscription_id)
        # Whatever is wrong with one subscription, the others must get their licenses.
        except Exception as error:  # noqa: BLE001
            log(f"{subscription_id} failed: {error}")
            failures += 1
    print(f"Synchronized {len(subscription_ids) - failures} of {len(subscription_ids)} subscriptions.")
    return 1 if failures else 0


def main() -> None:
    parser = argparse.ArgumentParser(description="Without a command, receives Stripe's webhooks on 127.0.0.1.")
    commands = parser.add_subparsers(dest="command")
    replay_command = commands.add_parser("replay", help="send the present state of subscriptions to central")
    replay_command.add_argument("ids", nargs="*", metavar="SUBSCRIPTION", help="default: all")
    arguments = parser.parse_args()
    if arguments.command == "replay":
        sys.exit(replay(arguments.ids))
    with make_server("127.0.0.1", int(os.environ.get("PORT", "4242")), application) as server:
        print(f"Listening on http://127.0.0.1:{server.server_port}", flush=True)
        server.serve_forever()


if __name__ == "__main__":
    main()
