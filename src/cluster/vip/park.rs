//! Lets a thread wait for a future without the timers of a runtime, which other work could delay.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Wake, Waker};
use std::thread::{self, Thread};
use std::time::Instant;

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// Blocks until `event` or `deadline`. It may return earlier.
pub(super) fn until(event: impl Future<Output = ()>, deadline: Instant) {
    let waker = Waker::from(Arc::new(Unpark(thread::current())));
    let mut event = pin!(event);
    if event.as_mut().poll(&mut Context::from_waker(&waker)).is_pending() {
        thread::park_timeout(deadline.saturating_duration_since(Instant::now()));
    }
}
