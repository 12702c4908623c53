"""Runs the example receiver between a stand-in for Stripe and a real central, and checks the result in central.

Usage: stripe_events.py RECEIVER OTHER_ROOT LICRAFT CENTRAL_DIR. The environment has the receiver's CENTRAL_ variables.
OTHER_ROOT is a root certificate that has not signed central's certificate. LICRAFT makes and serves a backup of
CENTRAL_DIR.
"""

import contextlib
import email
import email.policy
import hmac
import json
import os
import random
import socketserver
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from stripe_api import API_KEY, HOUR, ApiError
from stripe_stories import (
    BASE,
    FLAT_TIER,
    GRADUATED,
    LAB,
    METERED,
    STORIES,
    STRIPE,
    THE_YEAR,
    VOLUME,
    YEARLY_BASE,
    YEARLY_LAB,
    day,
    licensed,
    paid_year,
    subscribe,
)

RECEIVER, OTHER_ROOT, LICRAFT, CENTRAL_DIR = sys.argv[1:]
SECRET = "whsec_test"
CENTRAL = os.environ["CENTRAL_URL"]
TLS = ssl.create_default_context(cafile=os.environ["CENTRAL_ROOT"])
ENVIRONMENT = os.environ | {"STRIPE_WEBHOOK_SECRET": SECRET, "STRIPE_API_KEY": API_KEY, "STRIPE_API_BASE": STRIPE.url}
ENVIRONMENT |= {"PORT": "0", "SMTP_HOST": "", "PYTHONDONTWRITEBYTECODE": "1"}
failures = []


@contextlib.contextmanager
def case(name):
    """Records a failure and goes on, so that one run shows all wrong results."""
    try:
        yield
    except Exception as error:  # noqa: BLE001
        is_explained = isinstance(error, AssertionError) and error.args
        failures.append(f"{name}: {error if is_explained else traceback.format_exc()}")


@contextlib.contextmanager
def server(command, **settings):
    """Yields the URL that a server prints at its start."""
    with tempfile.TemporaryFile("w+") as log:
        environment = ENVIRONMENT | settings
        with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=log, text=True) as process:
            try:
                line = process.stdout.readline()
                assert line, f"{command} did not start"
                yield line.split()[-1]
            finally:
                process.kill()
                log.seek(0)
                if "Traceback" in (text := log.read()) or not line:
                    print(text[-4000:], file=sys.stderr)


def receiver(**settings):
    return server([sys.executable, RECEIVER], **settings)


def run_receiver(*arguments, **settings):
    command = [sys.executable, RECEIVER, *arguments]
    return subprocess.run(command, env=ENVIRONMENT | settings, capture_output=True, text=True, timeout=120, check=False)


def call(request):
    try:
        with urlopen(request, timeout=60, context=TLS) as response:
            return response.status, response.read().decode()
    except HTTPError as error:
        return error.code, error.read().decode()


def deliver(url, event, secret=SECRET, age=0):
    body = json.dumps(event, indent=2, ensure_ascii=False)
    sent = int(time.time()) - age
    signature = hmac.new(secret.encode(), f"{sent}.{body}".encode(), "sha256").hexdigest()
    headers = {"Content-Type": "application/json; charset=utf-8", "Stripe-Signature": f"t={sent},v1={signature}"}
    return call(Request(url, body.encode(), headers))


def deliver_all(url, events):
    for event in events:
        response = deliver(url, event)
        assert response == (200, ""), f"{event['type']} got {response}"


@contextlib.contextmanager
def hook(name, function):
    original = getattr(STRIPE, name)
    setattr(STRIPE, name, function)
    try:
        yield
    finally:
        setattr(STRIPE, name, original)


def live(url):
    """Delivers each event before the next thing happens at Stripe."""
    return hook("on_event", lambda event: deliver_all(url, [event]))


def in_central(subscription, central=CENTRAL):
    headers = {"Authorization": f"Bearer {os.environ['CENTRAL_TOKEN']}"}
    status, body = call(Request(f"{central}/api/v1/subscriptions/{subscription.id}", headers=headers))
    if status == 404:
        return None
    assert status == 200, body
    shown = json.loads(body)["subscription"]
    stop = max((holding["products_stop"] or "" for holding in shown["holdings"]), default="")
    has = {holding["tag"]: holding["today"] for holding in shown["holdings"] if holding["today"]}
    return shown | {"has": has, "products_stop": stop, "stopped": stop <= day(1)}


def expect(subscription, expected, central=CENTRAL):
    shown = in_central(subscription, central)
    if shown is None and expected is None:
        return
    expected = expected or {"has": {}, "status": "cancelled", "stopped": True}
    found = shown and {field: shown[field] for field in expected}
    assert found == expected, f"expected {expected}, but central shows {found}"


def check_stories_live(url):
    for story in STORIES:
        with case(f"{story.__name__}, live"), live(url):
            expect(*story())


def check_stories_late(url):
    """Two random events arrive after the story has ended, one of them twice, and all others are lost."""
    shuffler = random.Random(1)
    for story in STORIES:
        with case(f"{story.__name__}, late"):
            subscription, expected = story()
            signals = [event for event in subscription.events if event["type"] != "invoice.payment_failed"]
            first, second = shuffler.choices(signals, k=2)
            deliver_all(url, [first, second, first])
            expect(subscription, expected)
            assert expected or in_central(subscription) is None, "a customer without a license was created"


def check_rejected_events(url):
    subscription = subscribe(0).pay()
    event = subscription.events[0]
    assert deliver(url, event, secret="whsec_other")[0] == 400
    assert deliver(url, event, age=HOUR)[0] == 400
    assert call(Request(url, json.dumps(event).encode()))[0] == 400
    with receiver(CENTRAL_ROOT=OTHER_ROOT) as distrustful:
        status, text = deliver(distrustful, event)
    assert status == 502 and "CERTIFICATE_VERIFY_FAILED" in text, (status, text)
    assert in_central(subscription) is None

    deliver_all(url, [event])
    expect(subscription, licensed(30))
    assert in_central(subscription)["orders"][0]["smart_account"] == subscription.customer["name"]

    status, text = deliver(url, subscribe(0, {STRIPE.price("TYPO", "month"): 1}).pay().events[0])
    assert status == 502 and "TYPO" in text, (status, text)


def check_failure_of_stripe(url):
    def deny_invoices(method, path):
        if path == "/v1/invoices":
            raise ApiError(403, "The key lacks the permission for invoices.")

    with live(url):
        subscription = paid_year()
    paid = subscription.events[-1]
    one_time_invoice = paid | {"data": {"object": paid["data"]["object"] | {"parent": None}}}
    with hook("on_request", deny_invoices):
        status, text = deliver(url, paid)
        # An error for `invoice.created` would hold up all of the vendor's invoices.
        deliver_all(url, [paid | {"type": "invoice.created"}, one_time_invoice])
    assert status == 502 and "permission for invoices" in text, (status, text)
    expect(subscription, THE_YEAR)


def check_price_without_key(url):
    price = STRIPE.price(None, "year")
    for items in [{price: 60}, {YEARLY_BASE: 60, price: 1}, {METERED: None}]:
        with live(url):
            subscription = paid_year()
        status, text = deliver(url, subscription.change(items).events[-1])
        assert status == 422 and list(items)[-1] in text and "`license`" in text, (status, text)
        expect(subscription, THE_YEAR)
        deliver_all(url, subscription.cancel().events[-1:])
        expect(subscription, None)

    subscription = paid_year().change({price: 60})
    STRIPE.prices[price]["metadata"]["license"] = "BASE"
    deliver_all(url, subscription.events[-1:])
    expect(subscription, licensed(305, {"BASE": 60}))


def check_unreadable_metadata(url):
    for text in ['{"BASE": 1', '{"BASE": 0}', '{"BASE": "100"}', '{"BASE": true}', "{}"]:
        with live(url):
            subscription = paid_year()
        status, reason = deliver(url, subscription.change({STRIPE.price(text, "year"): 1}).events[-1])
        assert status == 422 and text in reason, (status, reason)
        expect(subscription, THE_YEAR)

    subscription.change({YEARLY_BASE: 50}).update(metadata={"licraft_paid_until": "12/31/2030"})
    status, reason = deliver(url, subscription.events[-1])
    assert status == 422 and "`licraft_paid_until`" in reason and "2030-12-31" in reason, (status, reason)
    expect(subscription, THE_YEAR)


def check_customer_with_two_sites(url):
    def manage(*arguments):
        command = [LICRAFT, "central", "customer", *arguments, "--dir", CENTRAL_DIR]
        subprocess.run(command, check=True, capture_output=True)

    subscription = subscribe(35).pay()
    name = subscription.customer["name"]
    sites = ["--virtual-account", "Berlin", "--virtual-account", "Paris"]
    manage("create", name, "--external-id", subscription.customer["id"], *sites)
    status, text = deliver(url, subscription.events[-1])
    assert status == 502 and "2 virtual accounts" in text, (status, text)
    with live(url):
        subscription.update(metadata={"licraft_virtual_account": "Paris"})
        assert in_central(subscription)["orders"][0]["virtual_account"] == "Paris"
        manage("rename", name, "--virtual-account", "Paris", "Lyon")
        subscription.renew().pay()
    expect(subscription, licensed(25))


def check_overlapping_fetches(url):
    """A fetch that has read the old plan reaches central after one that has read the new plan."""
    has_read_old_plan = threading.Event()
    may_go_on = threading.Event()

    def hold_first_fetch(method, path):
        if path == "/v1/invoices" and not has_read_old_plan.is_set():
            has_read_old_plan.set()
            may_go_on.wait(60)

    subscription = subscribe(0, {BASE: 20}).pay()
    with receiver() as other_url, hook("on_request", hold_first_fetch), ThreadPoolExecutor() as pool:
        slow = pool.submit(deliver_all, other_url, subscription.events[:1])
        try:
            assert has_read_old_plan.wait(20), "the receiver has not fetched the invoices"
            deliver_all(url, subscription.change({LAB: 5}).events[-1:])
        finally:
            may_go_on.set()
        slow.result()
    expect(subscription, licensed(30, {"LAB": 5}))


class MailHandler(socketserver.StreamRequestHandler):
    """Enough of SMTP to receive a message."""

    def handle(self):
        self.wfile.write(b"220 ready\r\n" if self.server.is_up else b"421 try later\r\n")
        for command in self.rfile:
            if command.upper().startswith(b"DATA"):
                self.wfile.write(b"354 go on\r\n")
                message = b"".join(iter(self.rfile.readline, b".\r\n"))
                self.server.messages.append(email.message_from_bytes(message, policy=email.policy.default))
            self.wfile.write(b"221 bye\r\n" if command.upper().startswith(b"QUIT") else b"250 ok\r\n")


def check_invitation(url_without_mail):
    mail = socketserver.TCPServer(("127.0.0.1", 0), MailHandler)
    mail.is_up = False
    mail.messages = []
    threading.Thread(target=mail.serve_forever, daemon=True).start()
    with receiver(SMTP_HOST=f"127.0.0.1:{mail.server_address[1]}", MAIL_FROM="sales@example.com") as url:
        # Neither a receiver without mail nor a failed attempt loses the invitation.
        with live(url_without_mail):
            subscription = subscribe(5).pay()
        status, text = deliver(url, subscription.events[-1])
        assert status == 502 and "try later" in text, (status, text)
        mail.is_up = True
        deliver_all(url, subscription.events * 2)
        with live(url):
            subscription.change({BASE: 20})
            subscribe(0, status="incomplete").fail(status="incomplete")
        deliver_all(url, subscribe(40).pay().renew().fail().events[-1:])
    assert [message["To"] for message in mail.messages] == [subscription.customer["email"]], mail.messages

    # Central repeats the invitation, even for a state that is too old to change anything.
    state = {
        "status": "active",
        "items": [{"tag": "BASE", "quantity": 1}],
        "paid_until": day(1),
        "event_time": f"{day(-9)}T12:00:00Z",
    }
    headers = {"Authorization": f"Bearer {os.environ['CENTRAL_TOKEN']}"}
    url = f"{CENTRAL}/api/v1/subscriptions/{subscription.id}"
    _, body = call(Request(url, json.dumps(state).encode(), headers, method="PUT"))
    assert f"licraft connect {json.loads(body)['invitation']['invitation']}" in mail.messages[0].get_content()


def check_replay_after_restore(url):
    STRIPE.subscriptions.clear()
    with live(url):
        renewed = subscribe(35).pay()
        cancelled = paid_year()
    with tempfile.TemporaryDirectory() as directory:
        backup = f"{directory}/backup"
        for verb, central in ("backup", CENTRAL_DIR), ("restore", backup):
            command = [LICRAFT, "central", verb, f"{backup}.file", "--passphrase-file", "-", "--dir", central]
            subprocess.run(command, input=b"correct horse battery staple", check=True, capture_output=True)
        with live(url):
            renewed.renew().pay()
            cancelled.cancel()
        broken = subscribe(0, {STRIPE.price(None, "month"): 1}).pay()
        lost = {story.__name__: story() for story in STORIES}

        with server([LICRAFT, "central", "serve", "--listen", "127.0.0.1:0", "--dir", backup]) as restored:
            expect(cancelled, THE_YEAR, restored)
            replay = run_receiver("replay", CENTRAL_URL=restored)
            total = len(STRIPE.subscriptions)
            assert (replay.returncode, replay.stdout) == (1, f"Synchronized {total - 1} of {total} subscriptions.\n")
            assert f"{broken.id} failed: Nothing was changed" in replay.stderr, replay.stderr
            expect(renewed, licensed(25), restored)
            expect(cancelled, None, restored)
            for name, (subscription, expected) in lost.items():
                with case(f"{name}, replayed"):
                    expect(subscription, expected, restored)

            before = in_central(renewed, restored)
            replay = run_receiver("replay", renewed.id, CENTRAL_URL=restored)
            assert (replay.returncode, replay.stdout) == (0, "Synchronized 1 of 1 subscriptions.\n"), replay
            assert in_central(renewed, restored) == before


def check_reads_of_the_replay(_):
    """Stripe allows every account 10,000 reads a month. The daily replay must leave half of them for events."""
    STRIPE.subscriptions.clear()
    many_tiers = STRIPE.price("BASE", "year", graduated=[(10, 900, 0), (20, 800, 0), (30, 700, 0), (None, 600, 0)])
    long_invoice = dict.fromkeys([YEARLY_LAB, GRADUATED, VOLUME, FLAT_TIER, many_tiers], 60)
    for number in range(200):
        is_monthly = number % 4 == 0
        quantities = {BASE: 10} if is_monthly else long_invoice if number % 10 == 1 else {YEARLY_BASE: 10}
        subscription = subscribe(735, quantities).pay()
        for _ in range(24 if is_monthly else 2):
            subscription.renew().pay()

    reads = []
    count = hook("on_request", lambda method, path: reads.append(path))
    with count, hook("longest_page", 100), hook("embedded_page", 10):
        replay = run_receiver("replay")
    assert (replay.returncode, replay.stdout) == (0, "Synchronized 200 of 200 subscriptions.\n"), replay.stdout
    assert len(reads) * 31 <= 5000, f"one replay reads {len(reads)} times"
    expect(subscription, licensed(360))


def check_settings(_):
    result = run_receiver("replay", STRIPE_API_KEY="")
    assert result.returncode == 1 and result.stderr.startswith("The environment variable STRIPE_API_KEY"), result
    result = run_receiver("replay", STRIPE_API_KEY="sk_test_other")
    assert result.returncode == 1 and "Invalid API Key" in result.stderr and "Traceback" not in result.stderr, result


CHECKS = [
    check_stories_live,
    check_stories_late,
    check_rejected_events,
    check_price_without_key,
    check_unreadable_metadata,
    check_customer_with_two_sites,
    check_failure_of_stripe,
    check_overlapping_fetches,
    check_invitation,
    check_replay_after_restore,
    check_reads_of_the_replay,
    check_settings,
]

with receiver() as receiver_url:
    for check in CHECKS:
        with case(check.__name__):
            check(receiver_url)
sys.exit("\n".join(failures) or None)
