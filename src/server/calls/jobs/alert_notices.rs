//! Makes one message of the waiting notices that have one cause.

use super::incidents::Incidents;
use super::notices::{message, message_id};
use super::retries::{Candidate, Lane, Retries, lane_of};
use connectors::notice::address::{self, Audience};
use connectors::notice::{Message, MessageAlert};
use license::{Alert, AlertCause, AlertCauses, AlertGroup, AlertValues, ChannelProgress, Notice, Receiver, State};
use reports::Scope;
use std::collections::BTreeSet;

/// The most alerts in one message.
const MAX_MEMBERS: usize = 500;

/// The next message about alerts for a channel. It takes one request, so a retry repeats nothing that has arrived.
pub(super) struct Batch {
    pub message: Message,
    /// The notices that have failed if it fails, and the lane of their retries.
    pub notices: Vec<u64>,
    pub lane: Lane,
    /// It is the first attempt to tell of a raised alert.
    pub is_new: bool,
    pub is_retry: bool,
    /// Why the message is only logged.
    pub needless: Option<&'static str>,
    /// The channel's [`Receiver::delivered`] and its progress after the delivery.
    pub delivered: u64,
    pub progress: ChannelProgress,
}

/// A message, and what its delivery settles.
struct Draft<'a> {
    message: Message,
    settled: Vec<&'a Candidate<'a>>,
    needless: Option<&'static str>,
}

/// Waiting notices that were all raised or all cleared, with one cause.
struct Members<'a> {
    state: &'a State,
    receiver: &'a Receiver,
    causes: AlertCauses<'a>,
    cause: AlertCause,
    /// The oldest is first.
    members: Vec<&'a Candidate<'a>>,
}

/// `None` if nothing is due. `held` is the channel's pause.
pub(super) fn next(state: &State, receiver: &Receiver, retries: &Retries, held: Option<u64>) -> Option<Batch> {
    let waiting = Vec::from_iter(state.waiting(receiver));
    let candidates = retries.candidates(&waiting, held);
    let first = candidates.iter().find(|candidate| candidate.is_due)?;
    let audience = address::audience(&receiver.url);
    let causes = AlertCauses::among(state, waiting.iter().map(|notice| &notice.alert).chain(state.alerts()));
    let cause = causes.of(&first.notice.alert);
    // A retry keeps its members, because a receiver recognizes it by its ID.
    let belongs = |other: &&Candidate<'_>| {
        let is_alike = (other.notice.cleared, other.failure) == (first.notice.cleared, first.failure);
        is_alike && other.notice.seq != first.notice.seq && causes.of(&other.notice.alert) == cause
    };
    let most = if audience == Audience::Log { 1 } else { MAX_MEMBERS };
    let mut members = Vec::from_iter(std::iter::once(first).chain(candidates.iter().filter(belongs)).take(most));
    members.sort_by_key(|member| member.notice.seq);
    let notices = members.iter().map(|member| member.notice.seq).collect();

    let members = Members { state, receiver, causes, cause, members };
    let mut progress = receiver.progress.clone();
    let Draft { message, settled, needless } = if audience == Audience::Incidents {
        let mut incidents = Incidents::of(state, receiver, &waiting);
        let draft = members.for_incidents(&mut incidents, &waiting);
        progress.incidents = incidents.stored();
        draft
    } else {
        members.draft(audience == Audience::People)
    };
    for member in settled {
        progress.ahead.extend(member.replaced.iter().chain([&member.notice.seq]));
    }
    let delivered = match waiting.iter().find(|notice| !progress.ahead.contains(&notice.seq)) {
        Some(next) => next.seq - 1,
        None => *progress.ahead.last()?,
    };
    progress.ahead.retain(|seq| *seq > delivered);
    let lane = lane_of(first.notice);
    let is_new = matches!(first.lane, Lane::New(_));
    Some(Batch { message, notices, lane, is_new, is_retry: first.failure.is_some(), needless, delivered, progress })
}

impl<'a> Members<'a> {
    fn first(&self) -> &'a Notice {
        self.members[0].notice
    }

    fn group_of(&self, members: &[&'a Candidate<'a>]) -> AlertGroup<'a> {
        AlertGroup::new(self.cause.clone(), members.iter().map(|one| &one.notice.alert).collect())
    }

    fn is_related(&self, alert: &Alert) -> bool {
        let is_shared = !matches!(self.cause, AlertCause::Single(_));
        is_shared && self.receiver.wants(alert) && self.causes.of(alert) == self.cause
    }

    /// The open alerts with this cause, and the message that raises them.
    fn still_open(&self) -> Option<(AlertGroup<'a>, Message)> {
        let open = Vec::from_iter(self.state.alerts().filter(|alert| self.is_related(alert)));
        if open.is_empty() {
            return None;
        }
        let group = AlertGroup::new(self.cause.clone(), open);
        let message = of_group(self.state, &Notice { cleared: false, ..self.first().clone() }, &group);
        Some((group, message))
    }

    /// One message about all members.
    fn draft(&self, is_for_people: bool) -> Draft<'a> {
        let group = self.group_of(&self.members);
        let mut message = of_group(self.state, self.first(), &group);
        if self.first().cleared
            && let Some((_, rest)) = self.still_open()
        {
            message.text += &format!("\nStill open: {}", rest.subject);
        }
        // An alert that is sent again has become worse.
        let are_new = self.members.iter().all(|one| !one.notice.cleared && one.notice.at == one.notice.alert.raised);
        let is_known =
            is_for_people && are_new && was_told(self.state, self.receiver, &group, |alert| self.is_related(alert));
        Draft { message, settled: self.members.clone(), needless: is_known.then_some("the cause was reported before") }
    }

    /// A message that triggers or resolves at most one incident, which it enters in `incidents`.
    fn for_incidents(&self, incidents: &mut Incidents, waiting: &[&Notice]) -> Draft<'a> {
        if !self.first().cleared {
            let draft = self.draft(true);
            if draft.needless.is_none() {
                incidents.trigger(&self.group_of(&self.members).lead().key);
            }
            return draft;
        }
        let has_incident = |member: &Candidate<'_>| incidents.has(&member.notice.alert.key);
        let Some(ended) = self.members.iter().copied().find(|member| has_incident(member)) else {
            return Draft { needless: Some("it has no incident of its own"), ..self.draft(true) };
        };
        // The rest of the cause needs an incident before this one ends, unless it has one or is about to get one.
        let pending = BTreeSet::from_iter(waiting.iter().map(|notice| &notice.alert.key));
        if let Some((rest, mut message)) = self.still_open()
            && !rest.members.iter().any(|alert| incidents.has(&alert.key) || pending.contains(&alert.key))
        {
            incidents.trigger(&rest.lead().key);
            message.id += "-open";
            return Draft { message, settled: Vec::new(), needless: None };
        }
        let mut settled = self.members.clone();
        settled.retain(|member| member.notice.seq == ended.notice.seq || !has_incident(member));
        let key = &ended.notice.alert.key;
        incidents.resolve(key);
        let message = of_group(self.state, self.first(), &self.group_of(&settled));
        let message = Message { kind: key.kind.to_string(), source: key.source.clone(), ..message };
        Draft { message, settled, needless: None }
    }
}

/// Whether a channel has received a related alert of the same kind and severity that nobody has acknowledged yet.
fn was_told(state: &State, receiver: &Receiver, group: &AlertGroup<'_>, is_related: impl Fn(&Alert) -> bool) -> bool {
    let is_alike = |notice: &&Notice| {
        let alert = &notice.alert;
        let is_open =
            state.alert(&alert.key).is_some_and(|open| open.raised == alert.raised && open.acknowledged.is_none());
        let covers = |new: &&Alert| new.key.kind == alert.key.kind && new.severity <= alert.severity;
        !notice.cleared && is_open && group.members.iter().all(covers) && is_related(&notice.alert)
    };
    let has_arrived = |notice: &Notice| {
        let id = message_id(state, &notice_id(notice));
        state
            .deliveries()
            .any(|delivery| delivery.receiver == receiver.name && delivery.id == id && delivery.error.is_empty())
    };
    let from_the_start = Receiver { delivered: 0, progress: ChannelProgress::default(), ..receiver.clone() };
    let earlier = state.waiting(&from_the_start).filter(|notice| receiver.is_done_with(notice.seq));
    earlier.filter(is_alike).any(has_arrived)
}

/// With the time, because a restored server uses numbers again.
fn notice_id(notice: &Notice) -> String {
    format!("{}-{}", notice.at.0, notice.seq)
}

/// The message of a notice that is not in the state.
pub(super) fn of_own_notice(state: &State, notice: &Notice) -> Message {
    let group = AlertGroup::new(AlertCause::Single(notice.alert.key.clone()), vec![&notice.alert]);
    of_group(state, notice, &group)
}

/// `first` gives the message its ID and time, and says whether the alerts were raised or cleared.
fn of_group(state: &State, first: &Notice, group: &AlertGroup<'_>) -> Message {
    let lead = group.lead();
    let vendor = lead.account.and_then(|id| state.shown_vendor(id)).map(|vendor| format!(" ({vendor})"));
    let related = match group.members.len() - 1 {
        0 => String::new(),
        count => format!(", with {}", web::view::counted(count, "related alert", "related alerts")),
    };
    let about =
        format!("{}: {}{}{related}", lead.key.kind.title(), lead.key.source, vendor.as_deref().unwrap_or_default());
    let (r#type, subject, text) = if first.cleared {
        ("alert.cleared", format!("Cleared: {about}"), format!("This alert has cleared: {about}."))
    } else {
        let shown = Scope::of_server(state).group_text(group);
        let details: String = group.details().iter().map(|(_, line)| format!("\n- {line}")).collect();
        let text = format!("{}. {}{details}", shown.message.trim_end_matches('.'), shown.action);
        let is_summary = shown.message != lead.message;
        ("alert.raised", if is_summary { shown.message + &vendor.unwrap_or_default() } else { about }, text)
    };
    let alert = |alert: &&Alert| MessageAlert {
        kind: alert.key.kind.to_string(),
        source: alert.key.source.clone(),
        severity: alert.severity.as_str(),
        message: alert.message.clone(),
        values: alert.values.as_deref().map(AlertValues::json),
    };
    Message {
        severity: group.severity().as_str(),
        kind: lead.key.kind.to_string(),
        source: lead.key.source.clone(),
        subject,
        text,
        alerts: group.members.iter().map(alert).collect(),
        ..message(state, r#type, &notice_id(first), first.at)
    }
}
