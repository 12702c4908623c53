//! Sends one attempt to the addresses of the server, as `proto/product.md` describes under "Racing the addresses".
//! It blocks, and has no thread of its own.

use crate::https::Connection;
use crate::opening::{Opening, Target};
use crate::patience::HEAD_START;
use crate::socket;
use crate::transport::{Address, Setback, Transport, mismatch};
use agent::message::RefusedAnswer;
use agent::{Directory, Event, Failure, Race, Request};
use std::collections::VecDeque;
use std::io;
use std::time::{Duration, Instant};

/// The result that the core must handle, and the failures of the other URLs.
pub(super) struct Finish {
    pub url: String,
    pub event: Event,
    pub others: Vec<(String, Failure, String)>,
}

/// The result of one URL.
struct Outcome {
    url: String,
    event: Event,
    weight: Weight,
    /// For people, if another result counts.
    why: String,
    /// When its request was sent, or else when it failed.
    sent: Instant,
}

/// Of several results, the greatest counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Weight {
    Mismatch,
    Unreachable,
    Standby,
    /// The core must act on it, unless an earlier request may still succeed.
    Decisive,
    Success,
}

/// A URL that has yet to start.
struct Entry {
    url: String,
    due: Instant,
    /// It has failed before in this race, and does not prolong it.
    is_repeat: bool,
    has_head_start: bool,
}

struct Runner<'a> {
    target: Target<'a>,
    stage: Stage,
    begun: Instant,
    is_repeat: bool,
    /// Until then, no other runner starts or sends.
    head_start_ends: Instant,
    /// Its connection is from an earlier request, and may lead to a host that has lost the address since.
    may_be_stale: bool,
}

enum Stage {
    Opening(Opening),
    Ready(Connection),
    Sent(Connection, Instant),
}

struct Field<'a> {
    transport: &'a mut Transport,
    request: &'a Request,
    held: Duration,
    deadline: Instant,
    entries: VecDeque<Entry>,
    runners: Vec<Runner<'a>>,
    outcomes: Vec<Outcome>,
}

pub(super) fn run(transport: &mut Transport, request: &Request, race: &Race) -> Finish {
    let now = Instant::now();
    let others = race.untried.iter().filter(|url| **url != request.url);
    let mut urls: Vec<&String> = std::iter::once(&request.url).chain(others).collect();
    urls.sort_by_key(|url| transport.experience.is_silent(url));
    let entry = |url: &String| Entry { url: url.clone(), due: now, is_repeat: false, has_head_start: true };
    let mut field = Field {
        entries: urls.into_iter().map(entry).collect(),
        transport,
        request,
        held: Duration::from_millis(race.held_ms),
        deadline: now + Duration::from_millis(request.timeout_ms),
        runners: Vec::new(),
        outcomes: Vec::new(),
    };
    loop {
        field.start_next();
        field.advance();
        if field.is_over() {
            return field.finish();
        }
        if let Err(error) = field.wait() {
            field.note(Outcome::failed(&request.url, error.into()));
            return field.finish();
        }
    }
}

impl Outcome {
    fn failed(url: &str, Setback { failure, why }: Setback) -> Self {
        let weight = match failure {
            Failure::Mismatch => Weight::Mismatch,
            Failure::Network => Weight::Unreachable,
            Failure::Dates => Weight::Decisive,
        };
        Self { url: url.to_owned(), event: Event::Failed(failure, why.clone()), weight, why, sent: Instant::now() }
    }

    /// `urls` are all that the agent knows.
    fn of_response(url: &str, status: u16, body: Vec<u8>, sent: Instant, urls: &[String]) -> Self {
        let problem = if status == 200 { None } else { serde_json::from_slice::<RefusedAnswer<'static>>(&body).ok() };
        let is_known = |address: &String| urls.iter().any(|url| url.split('/').nth(2) == Some(address));
        let has_news =
            || serde_json::from_slice(&body).is_ok_and(|named: Directory| !named.addresses.iter().all(is_known));
        let weight = match problem.as_ref().map(|problem| &*problem.code) {
            _ if status == 200 => Weight::Success,
            Some("standby" | "unavailable") if !has_news() => Weight::Standby,
            _ => Weight::Decisive,
        };
        let why = problem
            .map_or_else(|| format!("HTTP {status}"), |problem| format!("{} ({})", problem.detail, problem.code));
        Self { url: url.to_owned(), event: Event::Answer { status, body }, weight, why, sent }
    }
}

impl<'a> Field<'a> {
    /// When the next entry starts. `None` if none will.
    fn next_start(&self) -> Option<Instant> {
        let is_decided = self.outcomes.iter().any(|outcome| outcome.weight >= Weight::Decisive);
        let head_starts = self.runners.iter().map(|runner| runner.head_start_ends);
        let due = head_starts.fold(self.entries.front()?.due, Instant::max);
        let has_first_tries =
            self.entries.iter().any(|entry| !entry.is_repeat) || self.runners.iter().any(|runner| !runner.is_repeat);
        let is_in_time = self.outcomes.is_empty() && self.runners.is_empty() || due.max(Instant::now()) < self.deadline;
        (has_first_tries && is_in_time && !is_decided).then_some(due)
    }

    fn start_next(&mut self) {
        if self.next_start().is_some_and(|due| due <= Instant::now())
            && let Some(entry) = self.entries.pop_front()
        {
            match self.start(&entry) {
                Ok(runner) => self.runners.push(runner),
                Err(error) => self.note(Outcome::failed(&entry.url, error.into())),
            }
        }
    }

    fn start(&mut self, entry: &Entry) -> io::Result<Runner<'a>> {
        let server = Address::of_server(&entry.url).map_err(mismatch)?;
        let target = Target { url: entry.url.clone(), server, request: self.request, deadline: self.deadline };
        let kept = self.transport.take_kept(&target)?;
        let begun = Instant::now();
        Ok(Runner {
            may_be_stale: kept.is_some(),
            stage: kept.map_or_else(|| Stage::Opening(Opening::new(self.transport.first_way(&target))), Stage::Ready),
            target,
            begun,
            is_repeat: entry.is_repeat,
            head_start_ends: if entry.has_head_start { begun + HEAD_START } else { begun },
        })
    }

    fn advance(&mut self) {
        for _ in 0..self.runners.len() {
            let runner = self.runners.remove(0);
            let url = runner.target.url.clone();
            let due = runner.begun + HEAD_START;
            let outcome = match self.step(runner) {
                Ok(Some(outcome)) => outcome,
                Ok(None) => continue,
                Err(setback) => Outcome::failed(&url, setback),
            };
            // A standby, or a node that is restarting, may serve before a silent address is given up.
            if matches!(outcome.weight, Weight::Standby | Weight::Unreachable) {
                self.entries.push_back(Entry { url, due, is_repeat: true, has_head_start: true });
            }
            self.note(outcome);
        }
    }

    fn note(&mut self, outcome: Outcome) {
        match self.outcomes.iter_mut().find(|earlier| earlier.url == outcome.url) {
            // A standby that restarts to take over has still shown that the service is near.
            Some(earlier) if earlier.weight > outcome.weight => {}
            Some(earlier) => *earlier = outcome,
            None => self.outcomes.push(outcome),
        }
    }

    /// Returns the response of a runner, or puts the runner back.
    fn step(&mut self, mut runner: Runner<'a>) -> Result<Option<Outcome>, Setback> {
        if let Stage::Opening(opening) = &mut runner.stage {
            match opening.advance(self.transport, &mut runner.target) {
                Ok(None) => {}
                Ok(Some(connection)) => {
                    self.transport.note_way(&runner.target, &opening.way);
                    runner.stage = Stage::Ready(connection);
                }
                Err(setback) => *opening = Opening::new(self.transport.next_way(&runner.target, opening, setback)?),
            }
        }
        runner.stage = match runner.stage {
            Stage::Ready(mut connection) if self.sending_resumes().is_none_or(|at| at <= Instant::now()) => {
                connection.post(&runner.target).map_err(|error| connection.explain(error))?;
                let sent = Instant::now();
                let round_trip = connection.socket().round_trip;
                runner.head_start_ends = sent + self.held + self.transport.experience.head_start(round_trip);
                Stage::Sent(connection, sent)
            }
            Stage::Sent(mut connection, sent) => {
                if connection.has_response(sent).map_err(|error| connection.explain(error))? {
                    return self.receive(&runner.target, connection, sent).map(Some);
                }
                if Instant::now() >= runner.head_start_ends
                    && std::mem::take(&mut runner.may_be_stale)
                    && connection.socket().is_host_silent()
                {
                    let url = runner.target.url.clone();
                    self.transport.experience.note_silence(&url);
                    self.entries.push_front(Entry { url, due: sent, is_repeat: false, has_head_start: false });
                }
                Stage::Sent(connection, sent)
            }
            waiting => waiting,
        };
        self.runners.push(runner);
        Ok(None)
    }

    /// When the head starts of the open requests end.
    fn sending_resumes(&self) -> Option<Instant> {
        let senders = self.runners.iter().filter(|runner| matches!(runner.stage, Stage::Sent(..)));
        senders.map(|runner| runner.head_start_ends).max()
    }

    fn receive(&mut self, target: &Target<'_>, mut connection: Connection, sent: Instant) -> Result<Outcome, Setback> {
        let (status, body, closes) = connection.response().map_err(|error| connection.explain(error))?;
        if status < 500 {
            self.transport.experience.note_service(sent.elapsed().saturating_sub(self.held));
        }
        // The address may have moved away from a node that does not serve.
        if (200..500).contains(&status) && !closes {
            self.transport.keep(target, connection);
        }
        Ok(Outcome::of_response(&target.url, status, body, sent, &self.transport.urls))
    }

    fn is_over(&self) -> bool {
        let is_earlier = |runner: &Runner<'_>, than| matches!(runner.stage, Stage::Sent(_, sent) if sent < than);
        let decides = |outcome: &Outcome| match outcome.weight {
            Weight::Success => true,
            // A node may reject a request because it has got it twice.
            Weight::Decisive => !self.runners.iter().any(|runner| is_earlier(runner, outcome.sent)),
            Weight::Mismatch | Weight::Unreachable | Weight::Standby => false,
        };
        // To wait for a repeated connection attempt would leave the other addresses unwatched.
        let is_awaited = |runner: &Runner<'_>| !runner.is_repeat || matches!(runner.stage, Stage::Sent(..));
        self.outcomes.iter().any(decides) || !self.runners.iter().any(is_awaited) && self.next_start().is_none()
    }

    /// Waits until a runner can go on, or the next one must start.
    fn wait(&self) -> io::Result<()> {
        let mut sockets = Vec::new();
        let mut times = Vec::from_iter(self.next_start());
        for runner in &self.runners {
            match &runner.stage {
                Stage::Opening(opening) => {
                    let (interests, due) = opening.interests();
                    sockets.extend(interests);
                    times.push(due);
                }
                Stage::Ready(_) => times.push(self.sending_resumes().unwrap_or(runner.begun)),
                Stage::Sent(connection, sent) => {
                    sockets.push(connection.socket().interest());
                    times.push(connection.response_ends(*sent));
                    times.extend(runner.may_be_stale.then_some(runner.head_start_ends));
                }
            }
        }
        socket::wait(&mut sockets, times.into_iter().min().unwrap_or(self.deadline)).map(drop)
    }

    fn finish(mut self) -> Finish {
        // The earliest request of its weight, because a later one may have been rejected as its repeat.
        let rank = |outcome: &Outcome| (outcome.weight, std::cmp::Reverse(outcome.sent));
        let best = (0..self.outcomes.len()).max_by_key(|index| rank(&self.outcomes[*index])).unwrap_or_default();
        let Outcome { url, event, .. } = self.outcomes.remove(best);
        let failure = |other: Outcome| {
            (other.url, if other.weight == Weight::Mismatch { Failure::Mismatch } else { Failure::Network }, other.why)
        };
        Finish { url, event, others: self.outcomes.into_iter().map(failure).collect() }
    }
}
