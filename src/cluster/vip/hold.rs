//! The holder: a thread that decides whether the addresses must be on this host.

use super::budget::was_sent;
use super::driver::{Driver, Finding};
use super::netlink::LIFETIME;
use super::{Guard, Holding, Stage, park};
use machine::make_urgent;
use socket2::Socket;
use std::io;
use std::net::{IpAddr, Shutdown};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;

/// The wait between two checks while nothing would wake the holder.
const LOOK: Duration = Duration::from_millis(5);
/// The holder polls for this time after it has added or removed the addresses: for the first announcements, and
/// because a lease can come back without a change of the role.
const SETTLE: Duration = Duration::from_secs(1);
/// The address is removed this long before the lease ends, so that it is removed in time even on a busy machine.
pub const MARGIN: Duration = Duration::from_millis(20);
/// How often the lifetime of a held address is renewed. The lifetime is one second.
const RENEW: Duration = Duration::from_millis(200);
/// How often a node without the addresses checks its interface, and looks for addresses that must not be there.
const CHECK: Duration = Duration::from_millis(500);
/// The same problem is logged again only after this time.
const LOG_EVERY: Duration = Duration::from_secs(10);
/// When the address is announced after a take-over: many times at first, and again later in case some were lost.
const ANNOUNCE_AFTER_MS: [u64; 8] = [0, 20, 100, 250, 500, 1_000, 2_000, 4_000];
/// After that, it is announced this often. A router that has missed all of those may keep its entry for hours.
const ANNOUNCE_EVERY: Duration = Duration::from_secs(5);
/// The wait between two announcements against another host that claims the address. Otherwise forged frames
/// could make us flood the link.
const DEFEND_EVERY: Duration = Duration::from_secs(1);
/// After a take-over, the kernel of the former holder may still answer for this time. This is not reported.
const FORMER_HOLDER: Duration = Duration::from_millis(1_500);

/// What the holder needs.
pub struct Holder {
    pub guard: Arc<dyn Guard>,
    pub stage: Arc<dyn Stage>,
    pub addresses: watch::Receiver<Vec<IpAddr>>,
    pub report: watch::Sender<Holding>,
    pub findings: mpsc::UnboundedSender<Finding>,
    pub stop: CancellationToken,
}

/// Holds the addresses while the guard says that this node serves, until `stop`. The receiver completes when all
/// addresses are removed. `runtime` runs the tasks that the stage opens.
///
/// # Errors
/// When the thread cannot be started.
pub fn hold(holder: Holder, driver: Box<dyn Driver>, runtime: Handle) -> io::Result<oneshot::Receiver<()>> {
    let (ended, end) = oneshot::channel();
    std::thread::Builder::new().name("vip".to_owned()).spawn(move || {
        make_urgent();
        let _runtime = runtime.enter();
        Loop::new(holder, driver).run();
        // The receiver may have been dropped.
        let _ = ended.send(());
    })?;
    Ok(end)
}

/// The addresses that are on this host now.
struct Open {
    addresses: Vec<IpAddr>,
    listeners: CancellationToken,
    sockets: Vec<Socket>,
    since: Instant,
    announced: usize,
    announced_at: Instant,
    /// Whether an announcement waits for room in the ARP budget.
    owes_announcement: bool,
    defended: Instant,
    renewed: Instant,
    /// The end of the lease at the last renewal. If it has not changed, there was no new acknowledgement.
    lease: Instant,
}

struct Loop {
    holder: Holder,
    driver: Box<dyn Driver>,
    open: Option<Open>,
    retry_at: Instant,
    /// When the addresses were last added or removed.
    moved: Instant,
    checked: Option<Instant>,
    logged: Option<(String, Instant)>,
}

impl Loop {
    fn new(holder: Holder, driver: Box<dyn Driver>) -> Self {
        Self {
            holder,
            driver,
            open: None,
            retry_at: Instant::now(),
            moved: Instant::now(),
            checked: None,
            logged: None,
        }
    }

    fn run(mut self) {
        loop {
            // Subscribe first, so that no change is missed.
            let change = self.holder.guard.next_change();
            let stopping = self.holder.stop.is_cancelled();
            let wanted = self.holder.addresses.borrow_and_update().clone();
            let lease = self.lease().filter(|_| !stopping && !wanted.is_empty());
            match lease {
                Some(lease) => self.serve(&wanted, lease),
                None => self.idle(&wanted),
            }
            if stopping {
                return;
            }
            let soon = Instant::now() + LOOK;
            let next = self.next_duty(lease.is_some()).filter(|_| change.is_some()).map_or(soon, |due| due.max(soon));
            let change = change.unwrap_or_else(|| Box::pin(std::future::pending()));
            let news = async {
                tokio::select! {
                    () = change => {}
                    Ok(()) = self.holder.addresses.changed() => {}
                    () = self.holder.stop.cancelled() => {}
                }
            };
            park::until(news, lease.map_or(next, |lease| next.min(lease - MARGIN)));
        }
    }

    /// When the regular work is due. `None` while the holder must poll.
    fn next_duty(&self, serves: bool) -> Option<Instant> {
        match &self.open {
            _ if self.moved.elapsed() < SETTLE => None,
            Some(open) => Some(open.renewed + RENEW),
            None if serves => None,
            None => self.checked.map(|at| at + CHECK),
        }
    }

    /// The end of the lease, if enough time is left.
    fn lease(&self) -> Option<Instant> {
        self.holder.guard.serving_until().filter(|until| *until > Instant::now() + MARGIN)
    }

    /// This node serves, so the addresses must be on this host.
    fn serve(&mut self, wanted: &[IpAddr], lease: Instant) {
        if self.open.as_ref().is_some_and(|open| open.addresses != wanted) {
            self.close();
        }
        if self.open.is_none() && Instant::now() >= self.retry_at {
            match self.raise(wanted, lease) {
                Ok(open) => {
                    tracing::info!(addresses = ?wanted, "virtual address held");
                    self.logged = None;
                    self.holder.report.send_replace(Holding { held: wanted.to_vec(), trouble: None });
                    self.open = Some(open);
                    self.moved = Instant::now();
                }
                Err(error) => {
                    self.trouble(&error);
                    self.retry_at = Instant::now() + self.driver.pause();
                }
            }
        }
        if let Err(error) = self.keep(lease) {
            self.close();
            self.trouble(&error);
        }
    }

    fn raise(&mut self, wanted: &[IpAddr], lease: Instant) -> io::Result<Open> {
        let guard = &self.holder.guard;
        let serving = || guard.serving_until().is_some_and(|until| until > Instant::now() + MARGIN);
        self.driver.raise(wanted, &serving)?;
        let listeners = CancellationToken::new();
        let sockets = self.holder.stage.open(wanted, listeners.clone()).inspect_err(|_| self.lower(wanted))?;
        let now = Instant::now();
        let addresses = wanted.to_vec();
        Ok(Open {
            addresses,
            listeners,
            sockets,
            since: now,
            announced: 0,
            announced_at: now,
            owes_announcement: false,
            defended: now,
            renewed: now,
            lease,
        })
    }

    /// The regular work of a holder: renew, announce, and defend the addresses.
    fn keep(&mut self, lease: Instant) -> io::Result<()> {
        let Some(open) = &mut self.open else { return Ok(()) };
        let age = open.since.elapsed();
        let outlasts = lease > open.renewed + Duration::from_secs(LIFETIME.into());
        let renews = open.renewed.elapsed() >= RENEW && (lease != open.lease || outlasts);
        if renews {
            self.driver.renew(&open.addresses)?;
            open.renewed = Instant::now();
            open.lease = lease;
        }
        let is_due = match ANNOUNCE_AFTER_MS.get(open.announced) {
            Some(after) => age >= Duration::from_millis(*after),
            None => open.announced_at.elapsed() >= ANNOUNCE_EVERY,
        };
        // When the lease runs out, a pair needs the ARP budget for its claim. So a repeat waits for a renewal.
        if is_due && (renews || age < SETTLE) {
            open.announced += 1;
            open.announced_at = Instant::now();
            open.owes_announcement = true;
        }
        for finding in self.driver.findings() {
            match finding {
                Finding::Stranger { .. } if age < FORMER_HOLDER => continue,
                Finding::Stranger { .. } if open.defended.elapsed() >= DEFEND_EVERY => {
                    open.defended = Instant::now();
                    open.owes_announcement = true;
                }
                // The neighbours may have forgotten it, or may have learned another host for it.
                Finding::PutBack(_) => open.owes_announcement = true,
                Finding::Stranger { .. } | Finding::Stray(_) => {}
            }
            // When the node ends, the receiver may be closed.
            let _ = self.holder.findings.send(finding);
        }
        // An overdue renewal means that the peer is about to watch this host, and the kernel's replies need the room.
        if open.owes_announcement && open.renewed.elapsed() < RENEW {
            open.owes_announcement = !was_sent(self.driver.announce(&open.addresses))?;
        }
        Ok(())
    }

    /// This node does not serve, so no address may be on this host.
    fn idle(&mut self, wanted: &[IpAddr]) {
        if self.open.is_some() {
            self.close();
            self.checked = None;
        }
        if self.checked.is_some_and(|at| at.elapsed() < CHECK) && !self.holder.stop.is_cancelled() {
            return;
        }
        self.checked = Some(Instant::now());
        // Without an address, the driver needs neither an interface nor capabilities.
        let checked =
            if wanted.is_empty() { Ok(()) } else { self.driver.sweep(wanted).and_then(|()| self.driver.check()) };
        match checked {
            Err(error) => self.trouble(&error),
            Ok(()) => {
                self.logged = None;
                self.holder.report.send_if_modified(|holding| holding.trouble.take().is_some());
            }
        }
        for finding in self.driver.findings() {
            if let Finding::Stray(address) = &finding {
                tracing::warn!(%address, "the virtual address was on this host, which does not serve; removed it");
                let _ = self.holder.findings.send(finding);
            }
        }
    }

    /// Closes the listeners first, so that nothing answers on an address that is being removed.
    fn close(&mut self) {
        let Some(open) = self.open.take() else { return };
        open.listeners.cancel();
        for socket in open.sockets {
            if let Err(error) = socket.shutdown(Shutdown::Both) {
                tracing::warn!(%error, "a listener on the virtual address stays open until its task runs");
            }
        }
        self.lower(&open.addresses);
        self.moved = Instant::now();
        tracing::info!(addresses = ?open.addresses, "virtual address removed");
        self.holder.report.send_replace(Holding::default());
    }

    fn lower(&mut self, addresses: &[IpAddr]) {
        if let Err(error) = self.driver.lower(addresses) {
            tracing::error!(%error, "the virtual address may still be on this host");
            self.trouble(&error);
        }
    }

    fn trouble(&mut self, error: &io::Error) {
        let why = error.to_string();
        if self.logged.as_ref().is_none_or(|(old, at)| *old != why || at.elapsed() > LOG_EVERY) {
            tracing::warn!(%why, "problem with the virtual address; trying again");
            self.logged = Some((why.clone(), Instant::now()));
        }
        self.holder.report.send_if_modified(|holding| {
            let news = holding.trouble.as_ref() != Some(&why);
            holding.trouble = Some(why);
            news
        });
    }
}

#[cfg(test)]
mod tests;
