//! A billing system with a monthly subscription, and what its customer has paid for. It uses no code of the product.

use jiff::ToSpan;
use jiff::civil::Date;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;

/// The default grace period of a monthly subscription.
const GRACE_DAYS: i64 = 30;
const TRIAL_DAYS: i64 = 30;

/// How one month is paid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Payment {
    OnTime,
    /// The card is charged in the afternoon of the first day.
    SameDay,
    /// On any day of the grace period.
    Late,
    /// In the afternoon of the grace period's last day.
    LastMoment,
    Twice,
    /// A dispute is won, and its two states arrive in the wrong order.
    OutOfOrder,
    /// The customer comes back only after the grace period.
    NotAtAll,
    /// The customer has cancelled the month before, and comes back some days after its end.
    AfterCancellation,
    /// The month before was refunded halfway.
    AfterRefund,
}

pub struct Subscription {
    pub tag: &'static str,
    /// The first day that is not paid for.
    pub unpaid_from: Date,
    /// No grace period follows the present term.
    pub is_final: bool,
    pub is_refunded: bool,
    payments: Vec<Payment>,
    /// The next payment, and the day in whose afternoon it is made.
    next: (Payment, Date),
}

impl Subscription {
    /// It starts as a trial, which is paid on its last day. Each kind of payment comes within the next nine.
    pub fn new(tag: &'static str, first_day: Date, random: &mut StdRng) -> Self {
        use Payment::*;
        // A late payment leaves too little of its month to cancel or refund it, so a usual payment follows.
        let mut runs: [&[Payment]; 6] =
            [&[Late, Twice], &[LastMoment, SameDay], &[OutOfOrder], &[NotAtAll], &[AfterCancellation], &[AfterRefund]];
        runs.shuffle(random);
        let mut payments = [&[OnTime], &runs.concat()[..]].concat();
        payments.reverse();
        let (unpaid_from, next) = (first_day + TRIAL_DAYS.days(), (OnTime, first_day));
        let mut new = Self { tag, unpaid_from, is_final: true, is_refunded: false, payments, next };
        new.plan(random);
        new
    }

    pub fn trial(&self, today: Date) -> String {
        self.state("--status trial", today, 6)
    }

    fn state(&self, options: &str, today: Date, hour: u8) -> String {
        let (tag, paid_until) = (self.tag, self.unpaid_from - 1.day());
        format!(
            "central subscription set SUB-{tag} --customer cus_1 --customer-name Example --item {tag}=2 {options} \
             --billing-period monthly --paid-until {paid_until} --yes --event-time {today}T{hour:02}:00:00Z"
        )
    }

    /// The last day on which the product works.
    pub fn last_day(&self) -> Date {
        self.unpaid_from + (if self.is_final { 0 } else { GRACE_DAYS } - 1).days()
    }

    pub fn has_had_every_payment(&self) -> bool {
        self.payments.is_empty()
    }

    fn plan(&mut self, random: &mut StdRng) {
        let usual = [Payment::OnTime, Payment::SameDay][random.random_range(0..2)];
        let payment = self.payments.last().copied().unwrap_or(usual);
        let delay = match payment {
            Payment::OnTime | Payment::Twice | Payment::OutOfOrder => -1,
            Payment::SameDay => 0,
            Payment::Late => random.random_range(1..GRACE_DAYS),
            Payment::LastMoment => GRACE_DAYS - 1,
            Payment::NotAtAll => GRACE_DAYS + random.random_range(4..10),
            Payment::AfterCancellation => random.random_range(4..10),
            Payment::AfterRefund => -5,
        };
        self.next = (payment, self.unpaid_from + delay.days());
    }

    /// The commands of this afternoon.
    pub fn bill(&mut self, today: Date, random: &mut StdRng) -> Vec<String> {
        match self.next {
            // After a very late payment, the next one may be overdue already.
            (_, day) if day <= today => self.pay(today, random),
            (Payment::AfterCancellation, _) if !self.is_final && today + 15.days() >= self.unpaid_from => {
                self.is_final = true;
                vec![self.state("--ends", today, 12)]
            }
            (Payment::AfterRefund, _) if !self.is_final && today + 12.days() >= self.unpaid_from => {
                (self.unpaid_from, self.is_final, self.is_refunded) = (today + 1.day(), true, true);
                vec![self.state("--status cancelled", today, 12)]
            }
            _ => Vec::new(),
        }
    }

    fn pay(&mut self, today: Date, random: &mut StdRng) -> Vec<String> {
        let payment = self.next.0;
        if matches!(payment, Payment::NotAtAll | Payment::AfterCancellation | Payment::AfterRefund) {
            self.unpaid_from = today;
        }
        self.unpaid_from += 1.month();
        (self.is_final, self.is_refunded) = (false, false);
        self.payments.pop();
        self.plan(random);
        println!("{today} {}: {payment:?}, unpaid from {}", self.tag, self.unpaid_from);
        let paid = self.state("", today, 14);
        match payment {
            Payment::Twice => vec![paid.clone(), paid],
            Payment::OutOfOrder => vec![paid, self.state("--status suspended", today, 13)],
            _ => vec![paid],
        }
    }
}
