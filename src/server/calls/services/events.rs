//! The event log, as pages or as a stream.

use super::audit::take_order;
use super::long_lists::{Take, each_as};
use super::{Replies, time_value};
use crate::caller::{Caller, Peer};
use crate::service::{Call, Service};
use crate::view::View;
use license::{AccountId, EventValues, Millis, Place, State, Topic};
use net::{AdminError, Kind};
use proto::admin::{Event, FollowEventsRequest, ListEventsReply, ListEventsRequest, Severity};
use proto::{Row, Value, time};
use std::borrow::Cow;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Request;
use tonic::metadata::MetadataMap;

/// The longest time to wait for an event, in seconds. Most proxies allow longer requests.
const MAX_WAIT: u64 = 30;
/// How often a waiting call checks for new events. Each check is only one atomic load.
const LOOK: Duration = Duration::from_millis(200);
/// How many messages are prepared for a slow reader.
const BUFFER: usize = 256;

impl proto::calls::Events for Service {
    async fn list(&self, request: Request<ListEventsRequest>) -> Result<ListEventsReply, AdminError> {
        let (call, mut asked) = Call::split(request)?;
        let account = std::mem::take(&mut asked.account);
        let account = call.view(&self.state()).account_or_server(&account)?.map(|account| account.id);
        check_wait(&asked, call.view(&self.state()))?;
        let newest_first = take_order(&mut asked.sort);
        let until = Instant::now() + Duration::from_secs(asked.wait);
        loop {
            let (state, wanted) = (self.state(), asked.clone());
            check_complete(call.view(&state), account, asked.after)?;
            let last = state.meta().last_event;
            let find = move |view: View<'_>, take: Take<'_, Event>| {
                let mut events: Vec<_> = seen(view, account, wanted.after).collect();
                if newest_first {
                    events.reverse();
                }
                each_as(events, |event| EventRow::of(view, event), EventRow::message, &wanted, take)
            };
            let reply = |events, total| ListEventsReply { events, total };
            let reply = self.long_list(&call, state, asked.limit, find, reply).await?;
            if reply.total > 0 || Instant::now() >= until || !self.is_active() {
                return Ok(reply);
            }
            // No event up to now matches, so only later ones must be checked.
            asked.after = last;
            tokio::time::sleep(LOOK).await;
        }
    }

    async fn follow(&self, request: Request<FollowEventsRequest>) -> Result<Replies<Event>, AdminError> {
        let by = request.extensions().get::<Peer>().cloned().map(|peer| (peer, request.metadata().clone()));
        let (call, asked) = Call::split(request)?;
        let account = call.view(&self.state()).account_or_server(&asked.account)?.map(|account| account.id);
        let (tx, rx) = mpsc::channel(BUFFER);
        tokio::spawn(self.clone().send_events(call.caller, by, account, asked.after, tx));
        Ok(Box::pin(ReceiverStream::new(rx)))
    }
}

impl Service {
    async fn send_events(
        self,
        mut caller: Caller,
        by: Option<(Peer, MetadataMap)>,
        account: Option<AccountId>,
        mut after: u64,
        tx: mpsc::Sender<Result<Event, AdminError>>,
    ) {
        // Events before this number are not checked for gaps: the reader knows of them, or has asked for all that are kept.
        let mut checked_from = if after == 0 { self.state().meta().first_event } else { 0 };
        loop {
            let state = self.state();
            // The caller may have been revoked or removed in the meantime, or may have the key of a replaced node.
            match by.as_ref().map(|(peer, metadata)| Caller::of(peer, metadata, &state)) {
                Some(Ok(now)) => caller = now,
                Some(Err(error)) => {
                    let _ = tx.send(Err(error)).await;
                    return;
                }
                None => {}
            }
            let view = View { state: &state, caller: &caller };
            // Copies the events, so that a slow reader does not keep the state in memory.
            let news: Vec<Event> =
                seen(view, account, after).take(BUFFER).map(|event| EventRow::of(view, event).message()).collect();
            let more = news.len() == BUFFER;
            let has_gap = has_gap(view, account, after.max(checked_from.saturating_sub(1)));
            let gap = has_gap.then(|| gap_event(&state, after));
            checked_from = state.meta().first_event;
            after = news.last().map_or(state.meta().last_event, |event| event.number);
            drop(state);
            for event in gap.into_iter().chain(news) {
                if tx.send(Ok(event)).await.is_err() {
                    return;
                }
            }
            if more {
                continue;
            }
            if !self.is_active() {
                let moved = AdminError::new(Kind::NotActive, "this node is no longer active").hint("follow again");
                // The reader may have disconnected.
                let _ = tx.send(Err(moved)).await;
                return;
            }
            tokio::select! {
                () = tokio::time::sleep(LOOK) => {}
                () = tx.closed() => return,
            }
        }
    }
}

fn check_complete(view: View<'_>, account: Option<AccountId>, after: u64) -> Result<(), AdminError> {
    if !has_gap(view, account, after) {
        return Ok(());
    }
    // A number with which `check_wait` lets the caller go on.
    let meta = view.state.meta();
    let newest = seen(view, None, meta.first_event.saturating_sub(1)).last();
    Err(AdminError::events_dropped(after, newest.map_or(meta.last_event, |event| event.seq.0)))
}

/// Whether the server has dropped events after the number `after` that the caller could have seen. 0 asks for all
/// events that are kept.
fn has_gap(view: View<'_>, account: Option<AccountId>, after: u64) -> bool {
    let state = view.state;
    // From `first_event` on, no number is missing.
    let mut older = (after.saturating_add(1)..state.meta().first_event).zip(state.events(after));
    if after == 0 || older.all(|(number, event)| event.seq.0 == number) {
        return false;
    }
    if account.is_none() && view.sees(Place::Server) {
        return true;
    }
    // The activity of others must not alarm the caller. For its own places, only the day of the last loss is known.
    let accounts = view.accounts().filter(|known| account.is_none_or(|id| id == known.id));
    let places = accounts.flat_map(|known| {
        let virtual_accounts = state.virtual_accounts(known.id).map(|va| Place::VirtualAccount(va.id));
        virtual_accounts.chain([Place::Account(known.id)])
    });
    let losses = places.filter(|place| view.sees(*place));
    let losses = losses.flat_map(|place| Topic::EVENTS.map(|topic| state.missing_until(place, topic)));
    losses.flatten().max().is_some_and(|last_loss| {
        let last_seen = state.events(0).take_while(|event| event.seq.0 <= after).last();
        last_seen.is_none_or(|event| event.at.0 / Millis::DAY <= last_loss)
    })
}

/// Tells the reader of a stream about a gap. It has no number of its own, so it repeats the last one.
fn gap_event(state: &State, after: u64) -> Event {
    Event {
        number: after,
        time: time(state.now()),
        severity: Severity::Minor.into(),
        kind: Kind::EventsDropped.as_str().to_owned(),
        actor: license::UPKEEP.to_owned(),
        message: format!("Some events after number {after} are no longer kept."),
        ..Event::default()
    }
}

/// Callers cannot wait for events after one that does not exist yet. Only events that the caller sees count, because
/// the newest number of the whole server would reveal the activity of others.
fn check_wait(asked: &ListEventsRequest, view: View<'_>) -> Result<(), AdminError> {
    let why = match asked.wait {
        0 => return Ok(()),
        // The event that the caller has seen last may have been dropped.
        1..=MAX_WAIT if asked.after < view.state.meta().first_event => return Ok(()),
        1..=MAX_WAIT if seen(view, None, asked.after.saturating_sub(1)).next().is_some() => return Ok(()),
        // Traffic leaves the log before older events do.
        1..=MAX_WAIT => {
            match seen(view, None, view.state.meta().first_event.saturating_sub(1)).last().map(|event| event.seq.0) {
                // The last event that the caller has seen may have been removed.
                None => return Ok(()),
                Some(newest) => format!("there is no event {} yet; the newest is {newest}", asked.after),
            }
        }
        _ => format!("wait is 0 to {MAX_WAIT} seconds"),
    };
    Err(AdminError::new(Kind::Invalid, why))
}

/// The events that the caller sees after a certain number, of one account or of all, oldest first.
fn seen(view: View<'_>, account: Option<AccountId>, after: u64) -> impl Iterator<Item = &license::Event> {
    let View { state, caller } = view;
    let of = move |event: &&license::Event| account.is_none() || event.account == account;
    state.events(after).filter(of).filter(move |event| caller.rights.sees_event(event, state))
}

/// The values of an event's message, without copies of the texts.
struct EventRow<'a> {
    view: View<'a>,
    event: &'a license::Event,
    text: Cow<'a, str>,
}

impl<'a> EventRow<'a> {
    fn of(view: View<'a>, event: &'a license::Event) -> Self {
        Self { view, event, text: view.caller.rights.event_text(event, view.state) }
    }

    fn message(&self) -> Event {
        let View { state, caller } = self.view;
        with_content(state, self.event, &self.text, caller.rights.event_values(self.event, state).as_deref())
    }
}

impl Row for EventRow<'_> {
    const FIELDS: &'static [&'static str] = Event::FIELDS;

    fn value(&self, field: usize) -> Value<'_> {
        let Self { view: View { state, .. }, event, text } = self;
        let severity = Severity::from(event.severity);
        match Self::FIELDS[field] {
            "number" => Value::Number(event.seq.0.into()),
            "time" => time_value(Some(event.at)),
            "severity" => Value::Word(severity.into(), severity.as_str_name()),
            "kind" => Value::Text(&event.kind),
            "account" => event.account.and_then(|id| state.account_name(id)).map_or(Value::None, Value::Text),
            "actor" => Value::Text(&event.actor),
            "message" => Value::Text(text),
            _ => Value::None,
        }
    }
}

fn with_content(state: &State, event: &license::Event, text: &str, values: Option<&EventValues>) -> Event {
    Event {
        number: event.seq.0,
        time: time(event.at),
        severity: Severity::from(event.severity).into(),
        kind: event.kind.to_string(),
        account: event.account.and_then(|id| state.account_name(id)).map(str::to_owned),
        actor: event.actor.to_string(),
        message: text.to_owned(),
        values: values.and_then(|values| proto::values(values.json())),
    }
}
