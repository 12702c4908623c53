//! The random steps of a billing system, which knows each subscription by its first order.

use super::life::Life;
use super::orders::Line;
use super::{DAY, NEVER, SECOND, day};
use central::admin::{
    Booking, CancelSubscription, ChangeSubscription, Day, OrderAction, SubscriptionAction, SubscriptionEvent,
};
use license::Millis;
use rand::RngExt;

#[derive(Clone, Copy)]
pub enum Stop {
    Suspension,
    Cancellation,
}

impl Stop {
    fn action(self, event: SubscriptionEvent) -> SubscriptionAction {
        match self {
            Self::Suspension => SubscriptionAction::Suspend(event),
            Self::Cancellation => {
                SubscriptionAction::Cancel(CancelSubscription { event, ..CancelSubscription::default() })
            }
        }
    }
}

impl Life {
    fn first_line(&self, series: u64) -> &Line {
        self.model.lines.iter().find(|line| line.series == series).unwrap()
    }

    fn terms(&mut self, series: u64) -> impl Iterator<Item = &mut Line> {
        self.model.lines.iter_mut().filter(move |line| line.series == series)
    }

    pub fn event(&self, series: u64) -> SubscriptionEvent {
        SubscriptionEvent {
            reference: Some(self.reference()),
            event_time: None,
            line: Some(self.first_line(series).number),
        }
    }

    pub fn send_event(&mut self, series: u64, action: SubscriptionAction) {
        self.send(OrderAction::Subscription(self.first_line(series).order.clone(), action));
    }

    /// A line that runs at `time`, in a subscription without a refund.
    fn subscription(&mut self, time: u64) -> Option<Line> {
        let refunded: Vec<_> = self.model.lines.iter().filter(|line| line.cancelled).map(|line| line.series).collect();
        Some(self.line(|line| line.ordered_at(time) > 0 && !refunded.contains(&line.series))?.1)
    }

    pub fn change_subscription(&mut self) {
        let ((time, from), quantity) = (self.soon(), self.random.random_range(1..=5));
        let Some(Line { series, tag, .. }) = self.subscription(time) else { return };
        self.model.count("change during a suspension", self.stopped.contains_key(&series));
        self.did("subscription change", format!("{quantity} {tag} #{series} from {}", day(time)));
        let change = ChangeSubscription {
            event: self.event(series),
            quantity: Some(quantity),
            from: from.map(Day::start),
            ..ChangeSubscription::default()
        };
        self.send_event(series, SubscriptionAction::Change(change));
        let terms = self.model.lines.iter().filter(|line| line.series == series);
        let starts: Vec<_> = terms.map(|line| self.model.start_of_change(line, time, quantity)).collect();
        self.terms(series).zip(starts).for_each(|(line, start)| line.quantities.push((start, quantity)));
    }

    pub fn stop_subscription(&mut self) {
        let now = self.model.now;
        let running = self.subscription(now).filter(|line| !self.stopped.contains_key(&line.series));
        let Some(Line { series, tag, .. }) = running else { return };
        let (stop, kind) = self.pick([(Stop::Suspension, "suspension"), (Stop::Cancellation, "cancellation")]).unwrap();
        self.did(kind, format!("{tag} #{series}"));
        let order = self.first_line(series).order.clone();
        let mut booking = Booking::from(OrderAction::Subscription(order, stop.action(self.event(series))));
        // The option has no effect, so the model ignores it.
        booking.options.is_final = matches!(stop, Stop::Cancellation) && self.random.random_bool(0.6);
        self.send(booking);
        self.terms(series).for_each(|line| line.pauses.push((now, NEVER)));
        self.stopped.insert(series, stop);
    }

    /// Afterwards, an older event that stops it may arrive.
    pub fn continue_subscription(&mut self) {
        let now = self.model.now;
        let Some((series, stop)) = self.stopped.pop_first() else { return };
        let (action, kind) = match stop {
            Stop::Suspension => (SubscriptionAction::Resume(self.event(series)), "resumption"),
            Stop::Cancellation => (SubscriptionAction::Reactivate(self.event(series)), "reactivation"),
        };
        self.did(kind, format!("#{series}"));
        self.send_event(series, action);
        self.terms(series).flat_map(|line| &mut line.pauses).for_each(|(_, until)| *until = now.min(*until));
        if self.random.random_bool(0.5) {
            self.did("outdated event", format!("#{series}"));
            let mut event = self.event(series);
            event.reference = Some(format!("late-{now}"));
            event.event_time = Some(Millis(now - self.random.random_range(SECOND..DAY)));
            self.send_event(series, stop.action(event));
        }
    }
}
