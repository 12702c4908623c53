//! Decides which connections a port keeps when it has too few places. A source cannot take all places from the others,
//! and known clients come before strangers.

use super::source::Source;
use indexmap::IndexMap;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// How many places are checked to find one that can be freed. A check of all places would delay
/// everyone while thousands wait.
const LOOKED_AT: usize = 64;
/// Strangers can make a connection hold its largest buffers, so they get no more places on a larger machine.
pub(super) const MAX_STRANGERS: usize = 8_192;
/// A known connection is idle after this time. Before that, its client may still send the next request.
const PAUSE: Duration = Duration::from_secs(1);

/// Returns the present number of places.
pub(super) type Limit = Box<dyn Fn() -> usize + Send + Sync>;

/// The places of one port.
pub(super) struct Places {
    limit: Limit,
    table: Mutex<Table>,
}

#[derive(Default)]
struct Table {
    taken: IndexMap<u64, Taken>,
    last: u64,
    /// Where the last search for a place started.
    looked: usize,
    /// The number of connections of strangers, for each source.
    strangers: HashMap<Source, usize>,
    known: usize,
}

struct Taken {
    source: Source,
    known: bool,
    /// The number of requests that are being answered.
    working: usize,
    /// Those of them that have arrived completely and wait for this node.
    waiting: usize,
    /// When the last request was answered, or the connection started.
    idle_since: Instant,
    end: CancellationToken,
}

/// The place of one connection. Dropping it frees the place.
pub struct Place {
    places: Arc<Places>,
    id: u64,
    end: CancellationToken,
}

/// While this value exists, a request of the connection is being answered.
pub struct Working(Arc<Place>);

/// While this value exists, a complete request waits for this node. The client is not responsible for this time.
pub struct Waiting(Arc<Place>);

impl Places {
    pub(super) fn new(most: usize) -> Arc<Self> {
        Self::with_limit(Box::new(move || most))
    }

    pub(super) fn with_limit(limit: Limit) -> Arc<Self> {
        Arc::new(Self { limit, table: Mutex::default() })
    }

    /// Takes a place for a connection from `source`. `None` if all places are taken and none can be freed for it. This
    /// host always gets a place, because it checks that its own port answers.
    pub(super) fn take(self: &Arc<Self>, source: Source, this_host: bool) -> Option<Place> {
        let most = (self.limit)();
        let mut table = self.table.lock();
        if table.taken.len() >= most || table.is_full_of_strangers() {
            match table.least_needed(source) {
                Some(id) => table.remove(id),
                None if this_host => {}
                None => return None,
            }
        }
        // After the limit has fallen, each new connection replaces two.
        if table.taken.len() >= most
            && let Some(id) = table.least_needed(source)
        {
            table.remove(id);
        }
        table.last += 1;
        let (id, end) = (table.last, CancellationToken::new());
        let taken =
            Taken { source, known: false, working: 0, waiting: 0, idle_since: Instant::now(), end: end.clone() };
        table.taken.insert(id, taken);
        *table.strangers.entry(source).or_default() += 1;
        Some(Place { places: self.clone(), id, end })
    }
}

impl Taken {
    fn is_idle(&self) -> bool {
        self.working == 0 && self.idle_since.elapsed() >= PAUSE
    }
}

impl Table {
    fn is_full_of_strangers(&self) -> bool {
        self.taken.len() - self.known >= MAX_STRANGERS
    }

    /// The connection that must give its place to a new one from `source`. First choice is the oldest stranger from the
    /// source with the most strangers, if that source has more than `source`. Second choice is an idle known
    /// connection; if it is from another source, only a source without strangers may take its place.
    fn least_needed(&mut self, source: Source) -> Option<u64> {
        // Check places that are evenly spread, and different ones each time.
        let step = self.taken.len().div_ceil(LOOKED_AT).max(1);
        self.looked = (self.looked + 1) % step;
        let strangers = |of: &Source| self.strangers.get(of).copied().unwrap_or_default();
        let (own, most) = (strangers(&source), self.strangers.values().copied().max().unwrap_or_default());
        let gives_way = |taken: &Taken| match taken.known {
            false => most > own && strangers(&taken.source) == most && taken.waiting == 0,
            true => !self.is_full_of_strangers() && taken.is_idle() && (own == 0 || taken.source == source),
        };
        let looked_at = self.taken.iter().skip(self.looked).step_by(step);
        let candidates = looked_at.filter(|(_, taken)| gives_way(taken));
        candidates.min_by_key(|(_, taken)| (taken.known, taken.idle_since)).map(|(id, _)| *id)
    }

    fn remove(&mut self, id: u64) {
        if let Some(taken) = self.taken.swap_remove(&id) {
            taken.end.cancel();
            if taken.known {
                self.known -= 1;
            } else {
                self.no_stranger(taken.source);
            }
        }
    }

    fn no_stranger(&mut self, source: Source) {
        if let Some(count) = self.strangers.get_mut(&source) {
            *count -= 1;
            if *count == 0 {
                self.strangers.remove(&source);
            }
        }
    }
}

impl Place {
    /// A load balancer has named the client of this new connection.
    pub(super) fn comes_from(&self, source: Source) {
        let mut table = self.places.table.lock();
        if let Some(taken) = table.taken.get_mut(&self.id).filter(|taken| !taken.known) {
            let balancer = std::mem::replace(&mut taken.source, source);
            table.no_stranger(balancer);
            *table.strangers.entry(source).or_default() += 1;
        }
    }

    /// The client has identified itself.
    pub fn known(&self) {
        let mut table = self.places.table.lock();
        if let Some(taken) = table.taken.get_mut(&self.id).filter(|taken| !taken.known) {
            taken.known = true;
            let source = taken.source;
            table.no_stranger(source);
            table.known += 1;
        }
    }

    #[must_use]
    pub fn working(self: &Arc<Self>) -> Working {
        self.change(|taken| taken.working += 1);
        Working(self.clone())
    }

    pub(super) fn is_working(&self) -> bool {
        // A connection that has lost its place is about to be closed.
        self.places.table.lock().taken.get(&self.id).is_none_or(|taken| taken.working > 0)
    }

    /// Waits until the connection must close. This is when another connection needs its place more, or when a stranger
    /// was idle for `patience`: it sends nothing, its request is too slow, or it does not read the answer.
    pub async fn over(&self, patience: Duration) {
        let idle = async {
            loop {
                // A timer for each of them would wake the node more often than their requests do.
                if self.places.table.lock().taken.get(&self.id).is_some_and(|taken| taken.known) {
                    return std::future::pending().await;
                }
                let idle = |taken: &Taken| (!taken.known && taken.waiting == 0).then(|| taken.idle_since.elapsed());
                let idle = self.places.table.lock().taken.get(&self.id).and_then(idle);
                let left = patience.saturating_sub(idle.unwrap_or_default());
                if left.is_zero() {
                    return;
                }
                tokio::time::sleep(left).await;
            }
        };
        tokio::select! {
            () = self.end.cancelled() => {}
            () = idle => {}
        }
    }

    fn change(&self, change: impl FnOnce(&mut Taken)) {
        if let Some(taken) = self.places.table.lock().taken.get_mut(&self.id) {
            change(taken);
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.places.table.lock().remove(self.id);
    }
}

impl Working {
    /// A part of the answer was sent, so the connection is not idle.
    pub fn goes_on(&self) {
        self.0.change(|taken| taken.idle_since = Instant::now());
    }
}

impl Drop for Working {
    fn drop(&mut self) {
        self.0.change(|taken| {
            taken.working -= 1;
            taken.idle_since = Instant::now();
        });
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.0.change(|taken| {
            taken.waiting -= 1;
            taken.idle_since = Instant::now();
        });
    }
}

/// Records that a request with these extensions has arrived completely. It waits for this node until the
/// returned value is dropped.
pub fn waiting(request: &http::Extensions) -> Option<Waiting> {
    let place = request.get::<Arc<Place>>()?;
    place.change(|taken| taken.waiting += 1);
    Some(Waiting(place.clone()))
}

/// Records that the client of a request with these extensions has identified itself.
pub fn recognise(request: &http::Extensions) {
    if let Some(place) = request.get::<Arc<Place>>() {
        place.known();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::IpAddr;

    fn source(last: u8) -> Source {
        IpAddr::from([192, 0, 2, last]).into()
    }

    #[test]
    fn a_client_behind_a_balancer_does_not_take_the_places_of_the_others() {
        let (places, balancer) = (Places::new(4), source(1));
        let taken = fill(&places, balancer);
        taken[0].comes_from(source(2));
        taken[1..].iter().for_each(|place| place.comes_from(source(3)));
        assert!(places.take(balancer, false).is_some());
        assert!(!taken[0].end.is_cancelled());
    }

    /// Fills all places with strangers from `source`.
    fn fill(places: &Arc<Places>, from: Source) -> Vec<Place> {
        std::iter::from_fn(|| places.take(from, false)).collect()
    }

    /// Makes the connections that are idle now old enough.
    fn pause(places: &Places) {
        places.table.lock().taken.values_mut().for_each(|taken| taken.idle_since -= PAUSE);
    }

    #[test]
    fn the_source_with_the_most_strangers_gives_places_to_others_but_not_to_itself() {
        let places = Places::new(4);
        let flood = fill(&places, source(1));
        assert_eq!(flood.len(), 4);
        let (first, second) = (places.take(source(2), false).unwrap(), places.take(source(2), false).unwrap());
        assert!(flood[0].end.is_cancelled() && flood[1].end.is_cancelled() && !flood[2].end.is_cancelled());
        // Both sources have two places now.
        assert!(places.take(source(2), false).is_none() && places.take(source(1), false).is_none());
        assert!(places.take(source(3), false).is_some() && !first.end.is_cancelled() && !second.end.is_cancelled());
        // This host's check of its own port always gets a place.
        let looks: Vec<_> = (0..9).map(|_| places.take(source(9), true).unwrap()).collect();
        assert!(looks.iter().filter(|look| !look.end.is_cancelled()).count() >= 2);
    }

    #[test]
    fn a_known_client_gives_its_place_only_when_idle_and_not_to_a_source_with_strangers() {
        let places = Places::new(3);
        let site: Vec<_> = fill(&places, source(1)).into_iter().map(Arc::new).collect();
        site.iter().for_each(|place| place.known());
        let (working, _) = (site[0].working(), site[2].working());
        assert!(places.take(source(1), false).is_none(), "they have just sent a request");
        pause(&places);
        // One of the known clients of this site is idle.
        let newcomer = places.take(source(1), false).unwrap();
        assert!(site[1].end.is_cancelled() && !site[0].end.is_cancelled());
        // The source has a stranger now, so its next connection takes the place of that one.
        let other = places.take(source(2), false).unwrap();
        assert!(newcomer.end.is_cancelled() && places.take(source(2), false).is_none());
        drop((other, working, site, newcomer));
        let table = places.table.lock();
        assert!(table.taken.is_empty() && table.strangers.is_empty());
    }

    #[test]
    fn a_new_connection_finds_a_place_when_only_few_are_strangers() {
        let places = Places::new(LOOKED_AT * 100);
        let site: Vec<_> = fill(&places, source(1)).into_iter().map(Arc::new).collect();
        site[1..].iter().for_each(|place| place.known());
        pause(&places);
        assert!(places.take(source(2), false).is_some());
    }

    #[test]
    fn strangers_get_no_more_places_on_a_large_port_and_push_out_no_known_client() {
        let places = Places::new(50_000 + 2 * MAX_STRANGERS);
        let site: Vec<_> = (0..50_000).map(|_| places.take(source(1), false).inspect(Place::known).unwrap()).collect();
        pause(&places);
        let flood = fill(&places, source(1));
        assert_eq!(flood.len(), MAX_STRANGERS);
        assert!(places.take(source(2), false).is_some());
        assert!(site.iter().all(|place| !place.end.is_cancelled()));
    }

    #[test]
    fn a_port_shrinks_to_a_lower_limit() {
        let limit = Arc::new(Mutex::new(10));
        let shared = limit.clone();
        let places = Places::with_limit(Box::new(move || *shared.lock()));
        let mut site = fill(&places, source(1));
        *limit.lock() = 6;
        for expected in [9, 8, 7, 6, 6] {
            site.iter().for_each(Place::known);
            pause(&places);
            site.push(places.take(source(2), false).unwrap());
            assert_eq!(site.iter().filter(|place| !place.end.is_cancelled()).count(), expected);
        }
    }

    #[tokio::test]
    async fn an_idle_stranger_is_closed_but_not_while_it_waits_for_this_node_or_when_it_is_known() {
        let (places, patience) = (Places::new(3), Duration::from_millis(20));
        let [stranger, waits, known] = [1, 2, 3].map(|last| Arc::new(places.take(source(last), false).unwrap()));
        known.known();
        let mut request = http::Extensions::new();
        request.insert(waits.clone());
        let (_slow, waiting) = (stranger.working(), waiting(&request));
        stranger.over(patience).await;
        for stays in [&waits, &known] {
            assert!(tokio::time::timeout(patience * 5, stays.over(patience)).await.is_err());
        }
        drop(waiting);
        waits.over(patience).await;
    }
}
