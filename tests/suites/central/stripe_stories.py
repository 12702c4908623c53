"""What can happen to a Stripe subscription, and what central must show afterwards.

A story returns its subscription and the expected fields, or None if the customer must have no license and no paid day.
`has` is today's quantity of each license. Days count from yesterday, when most stories end.
"""

import time
from datetime import UTC, datetime

from stripe_api import DAY, HOUR, MONTH, YEAR, Stripe, Subscription

# Noon, so that no result depends on the time of day.
YESTERDAY = int(time.time()) // DAY * DAY - DAY // 2
STRIPE = Stripe()
BASE = STRIPE.price("BASE", "month")
LAB = STRIPE.price("LAB", "month")
YEARLY_BASE = STRIPE.price("BASE", "year")
YEARLY_LAB = STRIPE.price("LAB", "year")
SUPPORT = STRIPE.price("none", "month")
METERED = STRIPE.price(None, "month", "metered")
METERED_LAB = STRIPE.price("LAB", "month", "metered")
GRADUATED = STRIPE.price("BASE", "year", graduated=[(40, 10000, 0), (None, 8000, 0)])
VOLUME = STRIPE.price("BASE", "year", volume=[(50, 10000, 0), (None, 9900, 20000)])
FLAT_TIER = STRIPE.price("BASE", "year", graduated=[(50, 0, 400000), (None, 8000, 0)])
PACK = STRIPE.price('{"BASE": 100}', "year")
BUNDLE = STRIPE.price('{"BASE": 1, "LAB": 2}', "year")
CLASSIC = {"type": "classic"}
STORIES = []


def story(function):
    STORIES.append(function)
    return function


def subscribe(days_ago, quantities=None, **options):
    return Subscription(STRIPE, YESTERDAY - days_ago * DAY, quantities or {BASE: 10}, **options)


def paid_year(price=YEARLY_BASE):
    """50 seats, paid 60 days ago."""
    return subscribe(60, {price: 50}).pay().wait(60 * DAY)


def moved_to_stripe(**options):
    """50 seats, paid to another billing system 60 days ago."""
    return subscribe(10, {YEARLY_BASE: 50}, backdate=50 * DAY, first_invoice=False, **options).wait(10 * DAY)


def day(days):
    return datetime.fromtimestamp(YESTERDAY + days * DAY, UTC).date().isoformat()


def licensed(last_day, has=None, **fields):
    return {"has": has or {"BASE": 10}, "last_day": day(last_day), "trial": False, "cancelled": False} | fields


def in_grace(last_day, days=30):
    return {"has": {}, "last_day": day(last_day), "trial": False, "products_stop": day(last_day + days + 1)}


THE_YEAR = licensed(305, {"BASE": 50})


# Cards and trials


@story
def checkout_within_one_second():
    return subscribe(0, status="incomplete").pay(), licensed(30)


@story
def abandoned_checkout():
    return subscribe(1, status="incomplete").wait(23 * HOUR).void().update(status="incomplete_expired"), None


@story
def trial():
    return subscribe(0, trial=14 * DAY), licensed(14, trial=True)


@story
def first_payment():
    return subscribe(14, trial=14 * DAY).renew().pay(), licensed(30)


@story
def first_payment_fails():
    expected = {"has": {}, "last_day": day(0), "trial": True, "products_stop": day(1)}
    return subscribe(14, trial=14 * DAY).renew().fail(), expected


@story
def trial_that_moves_the_billing_date_of_a_paying_customer():
    subscription = subscribe(5).pay().wait(5 * DAY)
    subscription.start_period(subscription.items[0], 40 * DAY)
    return subscription.update(status="trialing", trial_end=YESTERDAY + 40 * DAY), licensed(40)


@story
def free_time_before_the_first_billing_date():
    return subscribe(5, first_invoice=False), licensed(25)


@story
def first_invoice_after_free_time_is_not_charged_yet():
    return subscribe(30, first_invoice=False).start_next_period(), in_grace(0)


@story
def renewal_that_is_not_charged_yet():
    return subscribe(30).pay().start_next_period(), in_grace(0)


@story
def more_invoices_than_a_page_has():
    subscription = subscribe(180).pay()
    for _ in range(6):
        subscription.renew().fail()
    return subscription, in_grace(-150)


@story
def late_payment():
    return subscribe(35).pay().renew().fail().wait(5 * DAY).pay(), licensed(25)


@story
def written_off_renewal():
    return subscribe(35).pay().renew().fail().wait(4 * DAY).write_off("user_forgiven").update(
        status="active"
    ), in_grace(-5)


@story
def retries_are_exhausted():
    return subscribe(65).pay().renew().fail().update(status="unpaid").renew(), {"has": {}, "stopped": True}


# Payment by invoice


@story
def first_invoice_is_open():
    return subscribe(0, {YEARLY_BASE: 10}, days_until_due=30), licensed(30, trial=True)


@story
def first_invoice_is_paid():
    return subscribe(20, {YEARLY_BASE: 10}, days_until_due=30).wait(20 * DAY).pay(), licensed(345)


@story
def first_invoice_is_voided():
    return subscribe(5, {YEARLY_BASE: 10}, days_until_due=30).wait(5 * DAY).void(), None


@story
def renewal_invoice_is_open():
    return subscribe(375, {YEARLY_BASE: 10}, days_until_due=30).pay().renew(), licensed(20)


@story
def renewal_invoice_is_overdue():
    return subscribe(45, days_until_due=10).pay().renew().wait(10 * DAY).update(status="past_due"), in_grace(-5)


@story
def invoice_for_more_seats_is_open():
    subscription = subscribe(60, {YEARLY_BASE: 50}, days_until_due=30).pay().wait(60 * DAY)
    return subscription.change({YEARLY_BASE: 60}, invoice_now=True), licensed(305, {"BASE": 60})


@story
def invoice_for_more_seats_is_overdue():
    subscription = subscribe(60, {YEARLY_BASE: 50}, days_until_due=30).pay().wait(20 * DAY)
    return subscription.change({YEARLY_BASE: 60}, invoice_now=True).wait(30 * DAY).update(status="past_due"), THE_YEAR


# Bank debits, which leave the subscription active


@story
def first_debit_is_processing():
    return subscribe(0), None


@story
def debit_after_a_trial_is_processing():
    return subscribe(16, trial=14 * DAY).renew(), licensed(12, trial=True)


@story
def debit_for_a_renewal_fails():
    return subscribe(35).pay().renew().wait(4 * DAY).fail(status="active").void(), in_grace(-5)


# Changes


@story
def add_on_that_is_billed_with_the_renewal():
    subscription = subscribe(5).pay().wait(5 * DAY).change({BASE: 10, LAB: 2})
    return subscription, licensed(25, {"BASE": 10, "LAB": 2})


@story
def add_on_stays_while_that_renewal_is_charged():
    subscription = subscribe(35, {SUPPORT: 1}).pay().wait(5 * DAY).change({SUPPORT: 1, BASE: 10})
    return subscription.start_next_period(), in_grace(-5)


@story
def two_changes_in_one_second():
    return subscribe(5).pay().wait(5 * DAY).change({BASE: 20}).change({LAB: 5}), licensed(25, {"LAB": 5})


@story
def one_more_seat_is_paid():
    return paid_year().change({YEARLY_BASE: 51}, invoice_now=True).pay(), licensed(305, {"BASE": 51})


@story
def one_more_seat_fails():
    return paid_year().change({YEARLY_BASE: 51}, invoice_now=True).fail(), THE_YEAR


@story
def one_more_seat_fails_until_stripe_gives_up():
    return paid_year().change({YEARLY_BASE: 51}, invoice_now=True).fail().update(status="unpaid"), THE_YEAR


@story
def one_more_seat_fails_until_stripe_cancels():
    subscription = paid_year().change({YEARLY_BASE: 51}, invoice_now=True).fail().cancel("payment_failed")
    return subscription, THE_YEAR | {"cancelled": True, "products_stop": day(306)}


@story
def debit_for_one_more_seat_fails():
    return paid_year().change({YEARLY_BASE: 51}, invoice_now=True).fail(status="active").void(), THE_YEAR


@story
def other_plan_fails():
    return paid_year().change({YEARLY_LAB: 80}, invoice_now=True).fail(), THE_YEAR


@story
def small_payment_after_a_large_upgrade_has_failed():
    subscription = paid_year().change({YEARLY_BASE: 500}, invoice_now=True).fail().wait(HOUR)
    return subscription.change({YEARLY_BASE: 501}, invoice_now=True).pay(), licensed(305, {"BASE": 51})


@story
def other_plan_is_paid_after_a_large_upgrade_has_failed():
    subscription = paid_year().change({YEARLY_BASE: 500}, invoice_now=True).fail().wait(HOUR)
    return subscription.change({YEARLY_LAB: 500}, invoice_now=True), licensed(305, {"LAB": 50})


def written_off_seat():
    return paid_year().change({YEARLY_BASE: 51}, invoice_now=True).fail().write_off("user_forgiven").wait(HOUR)


@story
def upgrade_is_paid_after_a_seat_was_written_off():
    return written_off_seat().change({YEARLY_BASE: 61}, invoice_now=True).pay(), licensed(305, {"BASE": 60})


@story
def upgrade_is_paid_after_a_written_off_seat_was_removed():
    subscription = written_off_seat().change({YEARLY_BASE: 50}, prorate=False).wait(HOUR)
    return subscription.change({YEARLY_BASE: 60}, invoice_now=True).pay(), licensed(305, {"BASE": 60})


@story
def small_payment_after_a_renewal_has_failed():
    subscription = subscribe(35).pay().renew().fail().wait(DAY)
    return subscription.change({BASE: 11}, invoice_now=True).pay(), in_grace(-5)


@story
def renewal_pays_for_an_upgrade_that_had_failed():
    subscription = subscribe(35).pay().wait(DAY).change({BASE: 20}, invoice_now=True).fail()
    return subscription.renew().pay(), licensed(25, {"BASE": 20})


@story
def pending_update_expires_and_is_tried_again():
    subscription = subscribe(5).pay().wait(DAY).change({BASE: 20}, invoice_now=True, apply=False).fail(status="active")
    subscription.wait(23 * HOUR).void().update(pending_update=None)
    return subscription.change({BASE: 20}, invoice_now=True).pay(), licensed(25, {"BASE": 20})


@story
def switch_to_yearly_fails():
    return subscribe(5).pay().wait(5 * DAY).change({YEARLY_BASE: 10}, invoice_now=True).fail(), licensed(25)


@story
def switch_to_monthly():
    return paid_year().change({BASE: 10}, invoice_now=True), licensed(30)


# Tiers, packs and bundles


@story
def one_more_seat_fails_with_a_graduated_price():
    return paid_year(GRADUATED).change({GRADUATED: 51}, invoice_now=True).fail(), THE_YEAR


@story
def one_more_seat_fails_with_a_volume_price():
    return paid_year(VOLUME).change({VOLUME: 51}, invoice_now=True).fail(), THE_YEAR


@story
def one_more_seat_fails_with_a_flat_tier():
    return paid_year(FLAT_TIER).change({FLAT_TIER: 51}, invoice_now=True).fail(), THE_YEAR


@story
def one_more_pack_fails():
    subscription = subscribe(60, {PACK: 2, YEARLY_BASE: 5}).pay().wait(60 * DAY)
    return subscription.change({PACK: 3, YEARLY_BASE: 5}, invoice_now=True).fail(), licensed(305, {"BASE": 205})


@story
def bundle():
    return paid_year(BUNDLE), licensed(305, {"BASE": 50, "LAB": 100})


# Backdated starts


@story
def one_more_seat_fails_after_a_move_to_stripe():
    return moved_to_stripe(billing_mode=CLASSIC).change({YEARLY_BASE: 51}, invoice_now=True).fail(), THE_YEAR


@story
def one_more_seat_fails_and_no_invoice_shows_the_previous_quantity():
    return moved_to_stripe().change({YEARLY_BASE: 51}, invoice_now=True).fail(), licensed(305, {"BASE": 51})


@story
def add_on_fails_after_a_move_to_stripe():
    return moved_to_stripe().change({YEARLY_BASE: 50, YEARLY_LAB: 5}, invoice_now=True).fail(), THE_YEAR


@story
def new_billing_date_fails_after_a_move_to_stripe():
    return moved_to_stripe(billing_mode=CLASSIC).change({YEARLY_BASE: 50}, restart=True).fail(), THE_YEAR


@story
def backdated_start_is_paid():
    return subscribe(0, backdate=65 * DAY).pay(), licensed(25)


@story
def backdated_start_is_not_paid():
    return subscribe(0, backdate=2 * MONTH, billing_mode=CLASSIC), None


# Revisions, and payments outside Stripe


def failed_renewal():
    return subscribe(35).pay().renew().fail().wait(DAY)


@story
def revision_of_a_renewal_is_a_draft():
    return failed_renewal().draft_revision(), in_grace(-5)


@story
def revision_of_a_renewal_is_open():
    return subscribe(35).pay().renew().revise(), in_grace(-5)


@story
def revision_of_a_renewal_is_paid():
    return failed_renewal().revise().pay(), licensed(25)


@story
def second_revision_is_paid_and_names_no_subscription():
    subscription = failed_renewal().update(status="active")
    return subscription.revise(names_subscription=False).wait(DAY).revise(names_subscription=False).pay(), licensed(25)


@story
def revision_of_an_upgrade_is_paid():
    subscription = paid_year().change({YEARLY_BASE: 60}, invoice_now=True).fail().revise().pay()
    return subscription, licensed(305, {"BASE": 60})


@story
def voided_renewal_is_paid_elsewhere():
    return failed_renewal().void().update(metadata={"licraft_paid_until": day(25)}), licensed(25)


@story
def time_that_was_paid_elsewhere_has_passed():
    return subscribe(5).pay().update(metadata={"licraft_paid_until": day(-40)}), licensed(25)


@story
def trial_covers_time_that_was_paid_elsewhere():
    return subscribe(0, trial=100 * DAY, metadata={"licraft_paid_until": day(100)}), licensed(100)


# Several intervals


@story
def metered_and_monthly_items_beside_yearly_seats():
    subscription = subscribe(35, {METERED: None, METERED_LAB: None, SUPPORT: 1, YEARLY_BASE: 10})
    return subscription.pay().renew().pay(), licensed(330)


@story
def monthly_support_fails_beside_yearly_seats():
    return subscribe(35, {SUPPORT: 1, YEARLY_BASE: 10}).pay().renew().fail(), licensed(330)


@story
def monthly_license_is_late_beside_yearly_seats():
    subscription = subscribe(35, {SUPPORT: 1, LAB: 2, YEARLY_BASE: 10}).pay().renew().fail()
    return subscription, licensed(330, {"BASE": 10, "LAB": 2})


@story
def monthly_license_stays_unpaid_beside_yearly_seats():
    return subscribe(65, {LAB: 2, YEARLY_BASE: 10}).pay().renew().fail().renew().fail(), licensed(300)


@story
def monthly_license_is_paid_when_stripe_gives_up_on_a_yearly_seat():
    subscription = subscribe(5, {LAB: 2, YEARLY_BASE: 10}).pay().wait(5 * DAY)
    subscription.change({LAB: 2, YEARLY_BASE: 11}, invoice_now=True).fail().update(status="unpaid")
    return subscription, licensed(360, {"BASE": 10, "LAB": 2})


@story
def monthly_license_is_paid_but_the_yearly_seats_are_not():
    return subscribe(35, {SUPPORT: 1, LAB: 2, YEARLY_BASE: 10}).renew().pay(), licensed(25, {"LAB": 2})


@story
def yearly_seat_is_paid_after_the_switch_to_yearly_has_failed():
    subscription = subscribe(5).pay().wait(4 * DAY).change({YEARLY_BASE: 10}).fail().wait(DAY)
    return subscription.change({YEARLY_BASE: 11}, invoice_now=True).pay(), licensed(25, {"BASE": 11})


@story
def support_alone():
    return subscribe(5, {SUPPORT: 1}).pay(), None


@story
def last_license_is_removed():
    return subscribe(5, {SUPPORT: 1, BASE: 10}).pay().wait(5 * DAY).change({SUPPORT: 1}), None


# Pauses and cancellations


def paused_collection(behavior):
    return subscribe(65).pay().update(pause_collection={"behavior": behavior, "resumes_at": None}).renew().renew()


@story
def collection_is_paused():
    return paused_collection("void"), licensed(25)


@story
def collection_resumes_after_voided_invoices():
    return paused_collection("void").update(pause_collection=None), licensed(25)


@story
def collection_resumes_after_drafts():
    return paused_collection("keep_as_draft").update(pause_collection=None), licensed(25)


@story
def collection_resumes_after_uncollectible_invoices():
    return paused_collection("mark_uncollectible").update(pause_collection=None), licensed(25)


@story
def subscription_is_paused():
    return subscribe(5).pay().wait(5 * DAY).update(status="paused"), {"has": {}, "status": "suspended"}


@story
def cancellation_at_period_end():
    subscription = subscribe(5).pay().update(cancel_at_period_end=True)
    return subscription, licensed(25, cancelled=True, products_stop=day(26))


@story
def cancellation_on_a_date():
    return paid_year().update(cancel_at=YESTERDAY + MONTH), licensed(30, {"BASE": 50}, cancelled=True)


@story
def cancellation_after_the_paid_time():
    return paid_year().update(cancel_at=YESTERDAY + 2 * YEAR), THE_YEAR


@story
def cancellation():
    return paid_year().cancel(), {"has": {}, "status": "cancelled", "stopped": True}


@story
def cancellation_after_a_failed_renewal():
    return subscribe(40).pay().renew().fail().cancel("payment_failed"), {"has": {}, "stopped": True}


@story
def customer_is_deleted():
    subscription = paid_year()
    subscription.customer = {"id": subscription.customer["id"], "object": "customer", "deleted": True}
    return subscription.cancel(), {"has": {}, "status": "cancelled", "stopped": True}
