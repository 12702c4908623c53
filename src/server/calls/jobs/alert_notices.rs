//! Makes one message of the waiting notices that have one cause.

use super::notices::{message, message_id};
use connectors::notice::address::{self, Audience};
use connectors::notice::{Message, MessageAlert};
use license::{AlertCause, AlertCauses, AlertGroup, AlertValues, AlertView, Notice, Receiver, State};
use reports::Scope;
use std::collections::BTreeSet;

/// The waiting notices among which one message finds its alerts.
const LOOK_AHEAD: usize = 500;

/// The next message about alerts for a channel.
pub(super) struct Batch {
    pub message: Message,
    /// The notices that it contains.
    pub notices: Vec<u64>,
    /// Up to this notice, nothing waits after the delivery.
    pub complete_up_to: u64,
    /// The channel was told the same cause, so the message is only logged.
    pub is_known: bool,
}

/// `sent` has the notices that went out ahead of their turn, together with an earlier one.
pub(super) fn next(state: &State, receiver: &Receiver, sent: &BTreeSet<u64>) -> Option<Batch> {
    let waiting = Vec::from_iter(state.waiting(receiver).filter(|notice| !sent.contains(&notice.seq)).take(LOOK_AHEAD));
    let first = *waiting.first()?;
    let causes =
        AlertCauses::among(state, waiting.iter().map(|notice| state.notice_view(notice)).chain(state.alert_views()));
    let cause = causes.of(state.notice_view(first));
    let audience = address::audience(&receiver.url);
    let mut members = Vec::new();
    let mut seen = BTreeSet::new();
    for notice in waiting.iter().take(if audience == Audience::Log { 1 } else { LOOK_AHEAD }) {
        // The notices of one alert keep their order, so that the last one tells its state.
        let is_next = seen.insert(&notice.alert.key);
        if is_next && notice.cleared == first.cleared && causes.of(state.notice_view(notice)) == cause {
            members.push(*notice);
        }
    }
    let notices = Vec::from_iter(members.iter().map(|notice| notice.seq));
    let is_done = |seq: &u64| sent.contains(seq) || notices.contains(seq);
    let complete_up_to = state.waiting(receiver).map(|notice| notice.seq).take_while(is_done).last()?;

    let group = AlertGroup::new(cause.clone(), members.iter().map(|notice| state.notice_view(notice)).collect());
    let mut message = of_group(state, first, &group);
    let is_related = |view: &AlertView<'_>| receiver.wants(view) && causes.of(*view) == cause;
    let is_shared = !matches!(cause, AlertCause::Single(_));
    if first.cleared && is_shared {
        let open = Vec::from_iter(state.alert_views().filter(is_related));
        if !open.is_empty() {
            let rest =
                of_group(state, &Notice { cleared: false, ..first.clone() }, &AlertGroup::new(cause.clone(), open));
            message.text += &format!("\nStill open: {}", rest.subject);
            message.still_open = Some(Box::new(rest));
        }
    }
    // An alert that is sent again has become worse.
    let are_new = members.iter().all(|notice| !notice.cleared && notice.at == notice.alert.raised);
    let is_known =
        audience == Audience::People && is_shared && are_new && was_told(state, receiver, &group, is_related);
    Some(Batch { message, notices, complete_up_to, is_known })
}

/// Whether a channel has received a related alert of the same kind and severity that nobody has acknowledged yet.
fn was_told(
    state: &State,
    receiver: &Receiver,
    group: &AlertGroup<'_>,
    is_related: impl Fn(&AlertView<'_>) -> bool,
) -> bool {
    let is_alike = |notice: &&Notice| {
        let alert = &notice.alert;
        let is_open =
            state.alert(&alert.key).is_some_and(|open| open.raised == alert.raised && open.acknowledged.is_none());
        let covers = |new: &AlertView<'_>| new.key.kind == alert.key.kind && new.severity <= alert.severity;
        !notice.cleared && is_open && group.members.iter().all(covers) && is_related(&state.notice_view(notice))
    };
    let has_arrived = |notice: &Notice| {
        let id = message_id(state, &notice_id(notice));
        state
            .deliveries()
            .any(|delivery| delivery.receiver == receiver.name && delivery.id == id && delivery.error.is_empty())
    };
    let from_the_start = Receiver { delivered: 0, ..receiver.clone() };
    let earlier = state.waiting(&from_the_start).take_while(|notice| notice.seq <= receiver.delivered);
    earlier.filter(is_alike).any(has_arrived)
}

/// With the time, because a restored server uses numbers again.
fn notice_id(notice: &Notice) -> String {
    format!("{}-{}", notice.at.0, notice.seq)
}

/// The message of a notice that is not in the state.
pub(super) fn of_own_notice(state: &State, notice: &Notice) -> Message {
    let group = AlertGroup::new(AlertCause::Single(notice.alert.key.clone()), vec![(&notice.alert).into()]);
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
    let alert = |view: &AlertView<'_>| MessageAlert {
        kind: view.key.kind.to_string(),
        source: view.key.source.clone(),
        severity: view.severity.as_str(),
        message: view.message.clone(),
        values: view.values.map(AlertValues::json),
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
