//! Finds the addresses of a host at each connection. While the resolver is slow or fails, its last answer is used, so
//! that it cannot take a cluster down. An old address does no harm, because TLS proves who answers.

use crate::host_cache;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::time::{sleep, timeout_at};

/// How long a lookup may delay a connection to a known host: far less than an election.
const PATIENCE: Duration = Duration::from_millis(20);
/// Connections within this time share a lookup. A node that is off is called many times a second.
const SHARED: Duration = Duration::from_millis(200);
/// The same for [`last_known`], which is called all the time.
const WATCHED: Duration = Duration::from_secs(2);
/// How long one address may take while there are others to try, also new ones.
const ONE_OF_SEVERAL: Duration = Duration::from_secs(1);

/// How long [`resolve_current`] waits before it uses the last answer. libc tries the next server after five seconds.
const SLOW_ANSWER: Duration = Duration::from_secs(6);
/// How long [`resolve_current`] uses the last answer after lookups have begun to fail (RFC 8767 suggests one to three
/// days). The error cannot tell an outage from a deleted name: with `hosts: files dns myhostname`, both are "unknown".
const STALE_FOR: Duration = Duration::from_secs(24 * 60 * 60);

/// It stays small: only administrators and members choose the names.
static HOSTS: Mutex<BTreeMap<String, watch::Sender<Host>>> = Mutex::new(BTreeMap::new());

#[derive(Default)]
struct Host {
    /// The last answer. The address to try first is the first.
    addresses: Vec<IpAddr>,
    /// The start of the last lookup.
    asked: Option<Instant>,
    waiting: bool,
    error: Option<String>,
    /// The first failed lookup after the last answer.
    failing_since: Option<Instant>,
    /// The address of this machine, if the name is its own.
    own: Option<IpAddr>,
}

impl Host {
    fn answered(&mut self, name: &str, answer: io::Result<Vec<IpAddr>>) {
        self.waiting = false;
        match answer {
            Ok(mut addresses) => {
                if let Some(own) = self.own.filter(|_| addresses.iter().any(IpAddr::is_loopback)) {
                    addresses = vec![own];
                }
                addresses.sort_by_key(|new| self.addresses.iter().position(|old| old == new).unwrap_or(usize::MAX));
                (self.addresses, self.error) = (addresses, None);
                self.failing_since = None;
            }
            Err(error) => {
                if self.error.is_none() && !self.addresses.is_empty() {
                    tracing::warn!(name, %error, last = ?self.addresses, "a name does not resolve; using its last addresses");
                }
                self.error = Some(error.to_string());
                self.failing_since.get_or_insert_with(Instant::now);
            }
        }
    }

    /// Whether lookups have failed for so long that the name has probably been deleted.
    fn is_expired(&self, now: Instant) -> bool {
        self.failing_since.is_some_and(|since| now.duration_since(since) >= STALE_FOR)
    }
}

fn entry(name: &str) -> watch::Sender<Host> {
    HOSTS.lock().entry(name.to_owned()).or_default().clone()
}

/// Declares a name of this machine. Debian and cloud-init map it to 127.0.1.1, where a node does not listen.
pub fn set_own_name(name: &str, address: IpAddr) {
    entry(name).send_modify(|host| host.own = Some(address));
}

/// Sets the addresses to use until the first answer.
pub(crate) fn preload(name: &str, addresses: Vec<IpAddr>) {
    entry(name).send_modify(|host| {
        if host.addresses.is_empty() {
            host.addresses = addresses;
        }
    });
}

/// The last answer for each name.
pub(crate) fn answers() -> host_cache::Answers {
    let hosts = HOSTS.lock();
    let all = hosts.iter().map(|(name, host)| (name.clone(), host.borrow().addresses.iter().copied().collect()));
    let mut answers: host_cache::Answers = all.collect();
    answers.retain(|_, addresses| !addresses.is_empty());
    answers
}

/// Starts a lookup, unless one runs or has started within `recent`.
fn look_up(name: &str, recent: Duration) -> watch::Receiver<Host> {
    let host = entry(name);
    let begins = host.send_if_modified(|host| {
        let due = !host.waiting && host.asked.is_none_or(|at| at.elapsed() >= recent);
        if due {
            (host.waiting, host.asked) = (true, Some(Instant::now()));
        }
        due
    });
    if begins {
        let (told, asked) = (host.clone(), name.to_owned());
        // Not a thread of the runtime, whose end would wait for a dead resolver.
        let thread = std::thread::Builder::new().name("resolve".to_owned()).spawn(move || {
            let answer = (asked.as_str(), 0).to_socket_addrs().map(|all| all.map(|one| one.ip()).collect());
            told.send_modify(|host| host.answered(&asked, answer));
            host_cache::save();
        });
        if let Err(error) = thread {
            host.send_modify(|host| host.answered(name, Err(error)));
        }
    }
    host.subscribe()
}

/// The addresses of a DNS name or an IP address. There is at least one.
///
/// # Errors
/// When the name has never resolved.
pub async fn resolve(name: &str) -> io::Result<Vec<IpAddr>> {
    resolve_within(name, PATIENCE).await
}

/// As [`resolve`], for other services than nodes. It waits for a slow answer, and gives up the last answer after a day
/// of failed lookups, because the address of a deleted name may get another owner.
///
/// # Errors
/// When the name has never resolved, or has not resolved for a day.
pub async fn resolve_current(name: &str) -> io::Result<Vec<IpAddr>> {
    let addresses = resolve_within(name, SLOW_ANSWER).await?;
    let is_expired = HOSTS.lock().get(name).is_some_and(|host| host.borrow().is_expired(Instant::now()));
    match lookup_error(name) {
        Some(error) if is_expired => Err(error),
        _ => Ok(addresses),
    }
}

/// The error of the last lookup, even if an earlier answer is still in use.
#[must_use]
pub fn lookup_error(name: &str) -> Option<io::Error> {
    HOSTS.lock().get(name)?.borrow().error.as_deref().map(|why| unresolved(name, why))
}

fn unresolved(name: &str, why: &str) -> io::Error {
    let why = why.trim_start_matches("failed to lookup address information: ");
    io::Error::new(io::ErrorKind::NotFound, format!("{name} does not resolve: {why}"))
}

async fn resolve_within(name: &str, patience: Duration) -> io::Result<Vec<IpAddr>> {
    if let Ok(address) = name.parse() {
        return Ok(vec![address]);
    }
    let mut host = look_up(name, SHARED);
    let known_since = Some(host.borrow()).filter(|host| !host.addresses.is_empty()).and_then(|host| host.asked);
    let answered = async { drop(host.wait_for(|host| !host.waiting).await) };
    match known_since {
        Some(asked) => timeout_at((asked + patience).into(), answered).await.unwrap_or_default(),
        None => answered.await,
    }
    let host = host.borrow();
    if host.addresses.is_empty() {
        return Err(unresolved(name, host.error.as_deref().unwrap_or("it has no address")));
    }
    Ok(host.addresses.clone())
}

/// As [`resolve`] without a wait: a later call sees the new answer. Empty before the first one.
#[must_use]
pub fn last_known(name: &str) -> Vec<IpAddr> {
    name.parse().map_or_else(|_| look_up(name, WATCHED).borrow().addresses.clone(), |address| vec![address])
}

/// As [`dial`], for a single attempt. The `limit` begins after the lookup, so a slow resolver does not use it up.
///
/// # Errors
/// See [`dial`].
pub async fn dial_within<T, F: Future<Output = io::Result<T>>>(
    limit: Duration,
    place: &str,
    connect: impl Fn(SocketAddr) -> F,
) -> io::Result<T> {
    let mut other_addresses = 0;
    if let Some((name, _)) = place.rsplit_once(':').filter(|_| place.parse::<SocketAddr>().is_err()) {
        other_addresses = u32::try_from(resolve(name).await?.len() - 1).unwrap_or_default();
    }
    tokio::time::timeout(limit + ONE_OF_SEVERAL * other_addresses, dial(place, connect)).await?
}

/// Calls `connect` with the addresses of `HOST:PORT` until it succeeds.
///
/// # Errors
/// When the name does not resolve, or the last address has failed.
pub async fn dial<T, F: Future<Output = io::Result<T>>>(
    place: &str,
    connect: impl Fn(SocketAddr) -> F,
) -> io::Result<T> {
    if let Ok(address) = place.parse() {
        return connect(address).await;
    }
    let mut failure = io::Error::new(io::ErrorKind::InvalidInput, format!("`{place}` is not HOST:PORT"));
    let Some((name, Ok(port))) = place.rsplit_once(':').map(|(name, port)| (name, port.parse())) else {
        return Err(failure);
    };
    let mut addresses = resolve(name).await?.into_iter();
    while let Some(address) = addresses.next() {
        let is_last = addresses.len() == 0;
        let has_alternative = async {
            sleep(ONE_OF_SEVERAL).await;
            while is_last && look_up(name, SHARED).borrow().addresses.contains(&address) {
                sleep(SHARED).await;
            }
        };
        let result = tokio::select! {
            result = connect(SocketAddr::new(address, port)) => result,
            () = has_alternative => Err(io::ErrorKind::TimedOut.into()),
        };
        match result {
            Ok(connection) => return Ok(connection),
            Err(error) => failure = error,
        }
        if let Some(host) = HOSTS.lock().get(name) {
            host.send_modify(|host| host.addresses.sort_by_key(|other| *other == address));
        }
    }
    Err(failure)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn while_a_lookup_hangs_the_last_answer_is_used_and_the_working_address_comes_first() {
        let [silent, works] = [1, 2].map(|last| IpAddr::from([127, 0, 0, last]));
        let hanging =
            Host { addresses: vec![silent, works], asked: Some(Instant::now()), waiting: true, ..Host::default() };
        let host = watch::Sender::new(hanging);
        HOSTS.lock().insert("a.test".to_owned(), host.clone());
        let connect =
            |to: SocketAddr| async move { if to.ip() == works { Ok(to) } else { std::future::pending().await } };
        assert_eq!(dial("a.test:7", connect).await.unwrap(), SocketAddr::new(works, 7));
        for answer in [Err(io::Error::other("no server")), Ok(vec![silent, works])] {
            host.send_modify(|host| host.answered("a.test", answer));
            assert_eq!(host.borrow().addresses, [works, silent]);
        }
    }

    #[tokio::test]
    async fn other_services_get_the_last_answer_after_any_error_for_a_limited_time() {
        let known = IpAddr::from([192, 0, 2, 7]);
        let unknown = || io::Error::other("failed to lookup address information: Name or service not known");
        // A lookup that starts in the future counts as recent, so that no real one is made.
        let asked = Some(Instant::now() + STALE_FOR);
        let mut host = Host { addresses: vec![known], asked, ..Host::default() };
        host.answered("mail.test", Err(unknown()));
        let host = watch::Sender::new(host);
        HOSTS.lock().insert("mail.test".to_owned(), host.clone());
        assert_eq!(resolve_current("mail.test").await.unwrap(), [known]);

        let a_day_later = Instant::now() + STALE_FOR;
        host.send_modify(|host| host.answered("mail.test", Err(unknown())));
        assert!(host.borrow().is_expired(a_day_later), "another error must not extend the time");
        host.send_modify(|host| host.answered("mail.test", Ok(vec![known])));
        assert!(!host.borrow().is_expired(a_day_later));
    }

    #[test]
    fn the_own_name_never_leads_to_loopback() {
        let [own, outside, debian] = [[10, 0, 0, 5], [192, 0, 2, 5], [127, 0, 1, 1]].map(IpAddr::from);
        let mut host = Host { own: Some(own), ..Host::default() };
        for (answer, expected) in [(debian, own), (outside, outside)] {
            host.answered("own.test", Ok(vec![answer]));
            assert_eq!(host.addresses, [expected]);
        }
    }
}
