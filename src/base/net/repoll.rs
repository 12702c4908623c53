//! Keeps a future on its thread when it wakes itself.
//!
//! hyper passes the body of a request to the handler through a channel, although both are in one task. tokio takes
//! such a wake-up for a yield: it puts the task at the end of the queue, and wakes another worker to steal it.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::SeqCst};
use std::task::{Context, Poll, Wake, Waker};

/// A future that wakes itself more often really wants to yield.
const MAX_POLLS: usize = 4;

const POLLING: u8 = 1;
const WOKEN: u8 = 2;

/// A waker that reaches its task only between polls.
struct Relay {
    flags: AtomicU8,
    task: Waker,
}

impl Wake for Relay {
    fn wake(self: Arc<Self>) {
        // The end of a poll swaps the flags. So either it sees `WOKEN`, or this sees no `POLLING`.
        if self.flags.fetch_or(WOKEN, SeqCst) & POLLING == 0 {
            self.task.wake_by_ref();
        }
    }
}

/// Polls `future` again at once if it is woken during a poll.
pub(super) fn repolled<F: Future + Unpin>(mut future: F) -> impl Future<Output = F::Output> {
    let mut relay: Option<Arc<Relay>> = None;
    poll_fn(move |cx| {
        relay.take_if(|relay| !relay.task.will_wake(cx.waker()));
        let relay = relay.get_or_insert_with(|| Arc::new(Relay { flags: AtomicU8::new(0), task: cx.waker().clone() }));
        let waker = Waker::from(relay.clone());
        for _ in 0..MAX_POLLS {
            relay.flags.swap(POLLING, SeqCst);
            let poll = Pin::new(&mut future).poll(&mut Context::from_waker(&waker));
            let is_woken = relay.flags.swap(0, SeqCst) & WOKEN != 0;
            if poll.is_ready() || !is_woken {
                return poll;
            }
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::pin;

    fn task() -> Arc<Relay> {
        Arc::new(Relay { flags: AtomicU8::new(0), task: Waker::noop().clone() })
    }

    #[test]
    fn only_a_future_that_keeps_waking_itself_wakes_its_task() {
        for (mut wakes, expected) in [(1, (Poll::Ready(()), 0)), (100, (Poll::Pending, WOKEN))] {
            let future = pin!(repolled(poll_fn(|cx| {
                cx.waker().wake_by_ref();
                wakes -= 1;
                if wakes < 0 { Poll::Ready(()) } else { Poll::Pending }
            })));
            let task = task();
            let poll = future.poll(&mut Context::from_waker(&task.clone().into()));
            assert_eq!((poll, task.flags.load(SeqCst)), expected);
        }
    }

    #[test]
    fn a_later_wake_up_reaches_the_task_that_has_polled_last() {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let mut future = pin!(repolled(receiver));
        let tasks = [task(), task()];
        for task in &tasks {
            assert!(future.as_mut().poll(&mut Context::from_waker(&task.clone().into())).is_pending());
        }
        sender.send(()).unwrap();
        assert_eq!(tasks.map(|task| task.flags.load(SeqCst)), [0, WOKEN]);
    }
}
