//! A billing system with a monthly subscription, and what its customer has paid for. It uses no code of the product.

use jiff::ToSpan;
use jiff::civil::Date;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;

/// The default grace period.
const GRACE_DAYS: i64 = 90;

/// How one month is paid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Payment {
    OnTime,
    /// The card is charged in the afternoon of the first day.
    SameDay,
    Late,
    Twice,
    /// A chargeback is won, and its two events arrive in the wrong order.
    OutOfOrder,
    /// The customer comes back only after the grace period.
    NotAtAll,
}

pub struct Subscription {
    pub tag: &'static str,
    /// The first day that is not paid for.
    pub unpaid_from: Date,
    /// Whether the present term follows an earlier one.
    pub is_renewed: bool,
    payments: Vec<Payment>,
    /// The next payment, and the day in whose afternoon it is made.
    next: (Payment, Date),
    invoices: u32,
}

impl Subscription {
    /// Each kind of payment comes within the first six.
    pub fn new(tag: &'static str, first_day: Date, random: &mut StdRng) -> Self {
        use Payment::*;
        let mut payments = vec![OnTime, SameDay, Late, Twice, OutOfOrder, NotAtAll];
        payments.shuffle(random);
        let unpaid_from = first_day + 1.month();
        let mut new = Self { tag, unpaid_from, is_renewed: false, payments, next: (OnTime, first_day), invoices: 0 };
        new.plan(random);
        new
    }

    pub fn order(&self) -> String {
        let tag = self.tag;
        format!(
            "central order add --smart-account Example --virtual-account Default --license {tag} --quantity 2 --months 1 \
             --reference SUB-{tag}"
        )
    }

    /// The last day on which the product works.
    pub fn last_day(&self) -> Date {
        self.unpaid_from + (GRACE_DAYS - 1).days()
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
            Payment::Late => random.random_range(2..25),
            Payment::NotAtAll => GRACE_DAYS + random.random_range(4..10),
        };
        self.next = (payment, self.unpaid_from + delay.days());
    }

    /// The commands of this afternoon.
    pub fn bill(&mut self, today: Date, random: &mut StdRng) -> Vec<String> {
        let (payment, day) = self.next;
        if day != today {
            return Vec::new();
        }
        self.invoices += 1;
        let (tag, invoice) = (self.tag, self.invoices);
        let event = |verb: &str, hour: u8| {
            format!(
                "central subscription {verb} SUB-{tag} --reference {tag}-{invoice}-{verb} --yes --event-time {today}T{hour}:00:00Z"
            )
        };
        let mut renewal = format!("{} --months 1", event("renew", 12));
        if payment == Payment::NotAtAll {
            // Months keep the day on which they have begun, which must be one that every month has.
            self.unpaid_from = today.with().day(today.day().min(28)).build().unwrap();
            renewal += &format!(" --first-day {}", self.unpaid_from);
        }
        self.unpaid_from += 1.month();
        self.is_renewed = true;
        self.payments.pop();
        self.plan(random);
        println!("{today} {tag}: {payment:?}, unpaid from {}", self.unpaid_from);
        match payment {
            Payment::Twice => vec![renewal.clone(), renewal],
            Payment::OutOfOrder => vec![renewal, event("resume", 14), event("suspend", 13)],
            _ => vec![renewal],
        }
    }
}
