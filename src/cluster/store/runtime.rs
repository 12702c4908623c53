//! The runtime of openraft: tokio, with times that can be stretched. openraft reads its configuration only once, so
//! this is how the timing changes while a node runs.

#![allow(deprecated)] // The new path of TokioRuntime is in a crate that openraft does not re-export.

use openraft::impls::TokioRuntime as Tokio;
use openraft::{AsyncRuntime, OptionalSend};
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

tokio::task_local! {
    static STRETCH: Arc<Stretch>;
}

/// The factor for all leases and timeouts of one Raft node. A change also applies to a lease that has begun.
#[derive(Debug)]
pub struct Stretch {
    factor: AtomicU32,
    /// The shortest election timeout. No call gets less time, because no lease would then survive a slow link.
    shortest_timeout: Duration,
}

impl Stretch {
    #[must_use]
    pub fn new(factor: u32, shortest_timeout: Duration) -> Arc<Self> {
        Arc::new(Self { factor: factor.into(), shortest_timeout })
    }

    pub fn factor(&self) -> u32 {
        self.factor.load(Ordering::SeqCst).max(1)
    }

    pub fn set(&self, factor: u32) {
        self.factor.store(factor, Ordering::SeqCst);
    }

    /// Applies to `work`, and to the tasks that openraft starts in it.
    pub fn scope<F: Future>(self: &Arc<Self>, work: F) -> impl Future<Output = F::Output> + use<F> {
        STRETCH.scope(self.clone(), work)
    }

    /// The timeout for a call to which openraft gives `limit`, in one of its tasks. openraft never ends a call itself.
    #[must_use]
    pub fn timeout(limit: Duration) -> Duration {
        STRETCH.try_with(|stretch| limit.max(stretch.shortest_timeout) * stretch.factor()).unwrap_or(limit)
    }
}

fn factor() -> u32 {
    STRETCH.try_with(|stretch| stretch.factor()).unwrap_or(1)
}

/// The real length of one of openraft's durations. Anything shorter than an election timeout stays: the heartbeat
/// interval must suit a follower that does not have the leader's factor yet.
fn stretched(time: Duration) -> Duration {
    let is_timeout = STRETCH.try_with(|stretch| time >= stretch.shortest_timeout).unwrap_or(false);
    if is_timeout { time.saturating_mul(factor()) } else { time }
}

/// A real point in time. The leases and timeouts that openraft adds to it are stretched.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RaftInstant(pub Instant);

impl openraft::Instant for RaftInstant {
    fn now() -> Self {
        Self(tokio::time::Instant::now().into_std())
    }

    /// Not stretched: no timer of openraft uses it.
    fn elapsed(&self) -> Duration {
        Self::now().0 - self.0
    }

    fn checked_add(&self, time: Duration) -> Option<Self> {
        self.0.checked_add(stretched(time)).map(Self)
    }

    fn checked_sub(&self, time: Duration) -> Option<Self> {
        self.0.checked_sub(stretched(time)).map(Self)
    }
}

impl Add<Duration> for RaftInstant {
    type Output = Self;

    fn add(self, time: Duration) -> Self {
        Self(self.0 + stretched(time))
    }
}

impl Sub<Duration> for RaftInstant {
    type Output = Self;

    fn sub(self, time: Duration) -> Self {
        Self(self.0 - stretched(time))
    }
}

impl Sub for RaftInstant {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.0.duration_since(earlier.0).checked_div(factor()).unwrap_or_default()
    }
}

impl AddAssign<Duration> for RaftInstant {
    fn add_assign(&mut self, time: Duration) {
        *self = *self + time;
    }
}

impl SubAssign<Duration> for RaftInstant {
    fn sub_assign(&mut self, time: Duration) {
        *self = *self - time;
    }
}

#[derive(Debug)]
pub struct RaftRuntime(Tokio);

impl AsyncRuntime for RaftRuntime {
    type JoinError = tokio::task::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = tokio::task::JoinHandle<T>;
    type Sleep = tokio::time::Sleep;
    type Instant = RaftInstant;
    type TimeoutError = tokio::time::error::Elapsed;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = tokio::time::Timeout<T>;
    type ThreadLocalRng = <Tokio as AsyncRuntime>::ThreadLocalRng;
    type Mpsc = <Tokio as AsyncRuntime>::Mpsc;
    type Watch = <Tokio as AsyncRuntime>::Watch;
    type Oneshot = <Tokio as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <Tokio as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(task: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        match STRETCH.try_with(Arc::clone) {
            Ok(stretch) => tokio::spawn(stretch.scope(task)),
            Err(_) => tokio::spawn(task),
        }
    }

    /// Not stretched: these are the pauses before a new attempt.
    fn sleep(time: Duration) -> Self::Sleep {
        tokio::time::sleep(time)
    }

    fn sleep_until(deadline: RaftInstant) -> Self::Sleep {
        tokio::time::sleep_until(deadline.0.into())
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(limit: Duration, work: F) -> Self::Timeout<R, F> {
        tokio::time::timeout(Stretch::timeout(limit), work)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(deadline: RaftInstant, work: F) -> Self::Timeout<R, F> {
        tokio::time::timeout_at(deadline.0.into(), work)
    }

    fn is_panic(error: &Self::JoinError) -> bool {
        error.is_panic()
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        Tokio::thread_rng()
    }

    fn new(threads: usize) -> Self {
        Self(Tokio::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, work: F) -> T {
        self.0.block_on(work)
    }
}
