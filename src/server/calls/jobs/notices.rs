//! Sends notices. Each receiver has its own tasks, so one that is down holds up nothing else. A delivery is recorded
//! after it has succeeded, so a failover can repeat a notice, but not lose it.

use super::alert_notices::{self, Batch};
use crate::service::Service;
use crate::settings::{number, value};
use connectors::notice::{Backoff, Message, Pause, Target};
use connectors::outgoing::explain;
use license::{
    AlertKind, AlertValues, Command, DeliveryAttempt, Millis, NewAlert, Notice, Receiver, Sent, Severity, State, Text,
};
use listing::Lists;
use net::AdminError;
use reports::{Report, Scope};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinHandle;

/// How often a report can be sent.
pub const REPORT_PERIODS: [&str; 3] = ["daily", "weekly", "monthly"];

/// A notice is delayed when it has waited for so many of the longest pauses.
const DELAYED_AFTER: u64 = 5;

/// Somebody waits for a test, while a mail server may take minutes.
const TEST_PATIENCE: Duration = Duration::from_secs(20);

/// A pause of this length is logged, also if it is not the first failure of its message.
const LONG_PAUSE: Duration = Duration::from_secs(600);

type Delivered = Result<DeliveryAttempt, AdminError>;

/// The receivers that must be left alone: as they were at that time, since when, and for how long.
#[derive(Default)]
pub(crate) struct Pauses(parking_lot::Mutex<BTreeMap<String, (Receiver, Instant, Duration)>>);

impl Pauses {
    fn holds(&self, receiver: &Receiver) -> bool {
        self.0.lock().get(&receiver.name).is_some_and(|(old, since, time)| {
            let same = (&old.url, &old.from, &old.user) == (&receiver.url, &receiver.from, &receiver.user);
            same && old.secret == receiver.secret && since.elapsed() < *time
        })
    }
}

/// The first day (UTC) of the period that contains `at`. A week begins on Monday.
pub fn period(every: &str, at: Millis) -> String {
    match every {
        "daily" => machine::date(at),
        "weekly" => machine::date(Millis(at.0.saturating_sub((at.0 / Millis::DAY + 3) % 7 * Millis::DAY))),
        _ => format!("{:.8}01", machine::date(at)),
    }
}

/// Alerts do not wait for a report, which a receiver may refuse for its size.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Queue {
    Alerts,
    Reports,
}

/// `id` is unique on this server, and the result on all.
pub(super) fn message_id(state: &State, id: &str) -> String {
    format!("{:.8}-{id}", state.meta().server_uid)
}

/// A message without content. See [`message_id`] for `id`.
pub(crate) fn message(state: &State, r#type: &'static str, id: &str, at: Millis) -> Message {
    Message {
        id: message_id(state, id),
        r#type,
        server: reports::server_name(state).replace(' ', "-"),
        timestamp: machine::rfc3339(at),
        severity: Severity::Informational.as_str(),
        server_uid: state.meta().server_uid.clone(),
        ..Message::default()
    }
}

/// The report that is due for a channel.
fn next_report(state: &State, lists: &Lists, receiver: &Receiver) -> Option<Message> {
    let [now, last] = [state.now(), receiver.reported].map(|at| period(&receiver.report_every, at));
    let report = Report::named(&receiver.report).filter(|_| now != last)?;
    let scope = Scope::of_server(state);
    let empty = message(state, "report", &format!("{}-{}-{now}", report.name, receiver.report_every), state.now());
    let (kind, subject, text) = (report.name.to_owned(), report.title.to_owned(), report.text(&scope));
    Some(Message { kind, subject, text, csv: Some(report.csv(&scope, lists)), ..empty })
}

/// An alert for each receiver that is behind, so that people and other receivers learn of it.
fn delayed(state: &State, now: Millis) -> Vec<NewAlert> {
    let patience = DELAYED_AFTER * 1_000 * number(state.settings(), "notice-retry-seconds");
    let behind =
        |receiver: &&Receiver| state.waiting(receiver).next().is_some_and(|first| first.at.plus(patience) < now);
    let alert = |Receiver { name, .. }: &Receiver| {
        NewAlert::new(
            format!("receiver {name}"),
            Severity::Major,
            AlertValues::NotificationsDelayed { channel: Text::new(name) },
        )
    };
    state.receivers().filter(behind).map(alert).collect()
}

const REFUSED_FOR: &str = " (refused for ";

/// The recipients who did not get a mail that others got, from the subject of its delivery.
#[must_use]
pub fn refused_recipients(subject: &str) -> Option<&str> {
    subject.rsplit_once(REFUSED_FOR).map(|(_, list)| list.trim_end_matches(')'))
}

impl Service {
    pub(super) async fn send_notices(&self) {
        let mut tasks: BTreeMap<(String, Queue), JoinHandle<()>> = BTreeMap::new();
        loop {
            self.next_turn().await;
            tasks.retain(|_, task| !task.is_finished());
            self.pauses.0.lock().retain(|name, _| self.state().receiver(name).is_some());
            for Receiver { name, .. } in self.state().receivers() {
                let alerts = || tokio::spawn(self.clone().send_alerts(name.clone()));
                tasks.entry((name.clone(), Queue::Alerts)).or_insert_with(alerts);
                let reports = || tokio::spawn(self.clone().send_reports(name.clone()));
                tasks.entry((name.clone(), Queue::Reports)).or_insert_with(reports);
            }
            let alerts = delayed(&self.state(), self.state().time(self.now()));
            self.keep_alerts(AlertKind::NoticesDelayed, alerts).await;
        }
    }

    /// A channel that may get messages now, with the present state.
    fn ready_receiver(&self, name: &str) -> Option<(Arc<State>, Receiver)> {
        let state = self.state();
        let receiver = state.receiver(name)?.clone();
        (self.is_active() && !self.pauses.holds(&receiver)).then_some((state, receiver))
    }

    /// Sends in order, until nothing waits.
    async fn send_alerts(self, name: String) {
        let mut backoff = Backoff::default();
        let mut sent = BTreeSet::new();
        while let Some((state, receiver)) = self.ready_receiver(&name) {
            sent.retain(|seq| *seq > receiver.delivered);
            let ahead = sent.clone();
            let find = move || Some((alert_notices::next(&state, &receiver, &ahead)?, receiver));
            // A panic has been logged.
            let Ok(Some((batch, receiver))) = tokio::task::spawn_blocking(find).await else { return };
            let Batch { message, notices, complete_up_to, is_known } = batch;
            let done = Sent::Notice(complete_up_to);
            let delivered = match is_known {
                true => Some(self.log_unsent(&receiver, message, done).await),
                false => self.deliver_unless_moved(&receiver, message, done).await,
            };
            if self.has_arrived(&name, delivered, &mut backoff).await {
                sent.extend(notices);
            }
        }
    }

    async fn send_reports(self, name: String) {
        let mut backoff = Backoff::default();
        loop {
            // The reports of all channels are due at the same moment.
            let mut turn = Some(self.reporting.lock().await);
            let Some((state, receiver)) = self.ready_receiver(&name) else { return };
            let lists = self.lists().clone();
            let find = move || Some((next_report(&state, &lists, &receiver)?, receiver));
            // A panic has been logged.
            let Ok(Some((message, receiver))) = tokio::task::spawn_blocking(find).await else { return };
            if message.csv.as_ref().is_none_or(|csv| csv.len() <= web::export::SHORT) {
                drop(turn.take());
            }
            let delivered = self.deliver_unless_moved(&receiver, message, Sent::Report).await;
            drop(turn);
            self.has_arrived(&name, delivered, &mut backoff).await;
        }
    }

    /// `None` if the channel has got another address in the meantime.
    async fn deliver_unless_moved(&self, receiver: &Receiver, message: Message, sent: Sent) -> Option<Delivered> {
        tokio::select! {
            delivered = self.deliver(receiver, message, sent) => Some(delivered),
            () = self.until_moved(receiver) => None,
        }
    }

    /// After a failure, it waits until the next attempt is due.
    async fn has_arrived(&self, name: &str, delivered: Option<Delivered>, backoff: &mut Backoff) -> bool {
        match delivered {
            Some(Ok(delivery)) if delivery.error.is_empty() => {
                backoff.succeeded();
                return true;
            }
            Some(Ok(DeliveryAttempt { error, .. }) | Err(AdminError { message: error, .. })) => {
                tracing::warn!(receiver = name, error, "a notification was not delivered and will be retried");
                let longest = Duration::from_secs(number(self.state().settings(), "notice-retry-seconds"));
                tokio::time::sleep(backoff.failed(longest)).await;
            }
            None => {}
        }
        false
    }

    /// Logs a message whose cause the channel knows already.
    async fn log_unsent(&self, receiver: &Receiver, message: Message, sent: Sent) -> Delivered {
        let subject = format!("{} (not sent, because the cause was reported before)", message.subject);
        let delivery =
            DeliveryAttempt { receiver: receiver.name.clone(), id: message.id, subject, ..DeliveryAttempt::default() };
        self.upkeep(Command::NoteDelivery { delivery: delivery.clone(), sent }).await?;
        Ok(delivery)
    }

    /// A corrected address must not wait for a server that is silent.
    async fn until_moved(&self, receiver: &Receiver) {
        while self.state().receiver(&receiver.name).is_some_and(|now| now.url == receiver.url) {
            tokio::time::sleep(super::LOOK).await;
        }
    }

    /// The page with more about a message.
    fn link(&self, message: &Message) -> String {
        let (state, (own, port)) = (self.state(), &self.pages);
        let settings = state.settings();
        let mut hosts = std::iter::once(settings.host_common_name.clone()).chain(settings.shared_hosts());
        let host = hosts.find(|host| !host.is_empty()).unwrap_or_else(|| own.to_string());
        let pages = match value(settings, "pages-url") {
            "" => format!("https://{}", config::with_port(host, *port)),
            url => url.trim_end_matches('/').to_owned(),
        };
        match message.r#type {
            "alert.raised" => format!("{pages}/alerts"),
            "alert.cleared" => format!("{pages}/alerts/history"),
            "report" => format!("{pages}/reports/{}", message.kind),
            _ => format!("{pages}/notices"),
        }
    }

    async fn send_one(&self, receiver: &Receiver, message: &Message, sent: Sent) -> anyhow::Result<Vec<String>> {
        let secret = self.unseal(Receiver::CONTEXT, receiver.secret.as_ref())?;
        let (target, outgoing) = (Target::new(receiver, &secret)?, self.outgoing()?);
        let sending = Box::pin(target.send(message, &outgoing));
        if sent != Sent::Test {
            return sending.await;
        }
        let late =
            |_| anyhow::anyhow!("no answer within {} seconds; the test may still arrive", TEST_PATIENCE.as_secs());
        tokio::time::timeout(TEST_PATIENCE, sending).await.map_err(late)?
    }

    /// Sends a notice that is not in the log, until it has arrived. Returns false if this node lacks the receiver.
    pub async fn send_own_notice(self, name: String, notice: Notice) -> bool {
        let mut backoff = Backoff::default();
        loop {
            let state = self.state();
            let Some(receiver) = state.receiver(&name) else { return false };
            if !self.pauses.holds(receiver) {
                let mut message = alert_notices::of_own_notice(&state, &notice);
                // Nothing answers at the virtual IP.
                message.link = format!("https://{}/", config::with_port(&self.pages.0, self.pages.1));
                let (delivery, _) = self.attempt(receiver, message, Sent::Notice(notice.seq)).await;
                if delivery.error.is_empty() {
                    tracing::info!(receiver = name, subject = delivery.subject, "a notification was delivered");
                    return true;
                }
                let error = delivery.error;
                tracing::warn!(receiver = name, error, "a notification was not delivered and will be retried");
            }
            let longest = Duration::from_secs(number(state.settings(), "notice-retry-seconds"));
            drop(state);
            tokio::time::sleep(backoff.failed(longest)).await;
        }
    }

    /// Sends a message and logs the result. Only the first failure of a message is logged.
    pub(crate) async fn deliver(&self, receiver: &Receiver, mut message: Message, sent: Sent) -> Delivered {
        message.link = self.link(&message);
        if let Some(open) = &mut message.still_open {
            open.link = self.link(open);
        }
        let (delivery, pause) = self.attempt(receiver, message, sent).await;
        if delivery.error.is_empty()
            || pause.is_some_and(|time| time >= LONG_PAUSE)
            || !self.state().deliveries().any(|old| old.receiver == receiver.name && old.id == delivery.id)
        {
            self.upkeep(Command::NoteDelivery { delivery: delivery.clone(), sent }).await?;
        }
        Ok(delivery)
    }

    /// Also returns the pause that the receiver has requested.
    async fn attempt(
        &self,
        receiver: &Receiver,
        mut message: Message,
        sent: Sent,
    ) -> (DeliveryAttempt, Option<Duration>) {
        message.node = self.pages.0.to_string();
        let result = self.send_one(receiver, &message, sent).await;
        let pause = result.as_ref().err().and_then(Pause::requested);
        if let Some(time) = pause {
            self.pauses.0.lock().insert(receiver.name.clone(), (receiver.clone(), Instant::now(), time));
        } else if result.is_ok() && sent == Sent::Test {
            self.pauses.0.lock().remove(&receiver.name);
        }
        let (subject, error) = match result {
            Ok(refused) if refused.is_empty() => (message.subject, String::new()),
            Ok(refused) => (format!("{}{REFUSED_FOR}{})", message.subject, refused.join(", ")), String::new()),
            Err(error) => (message.subject, explain(&error)),
        };
        let delivery =
            DeliveryAttempt { seq: 0, at: self.now(), receiver: receiver.name.clone(), id: message.id, subject, error };
        (delivery, pause)
    }
}
