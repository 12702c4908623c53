//! Makes a frequent call over a gRPC stream that stays open.
//!
//! A unary call has headers and trailers, which double its packets and cost more CPU time than a heartbeat itself.

use futures::StreamExt;
use futures::stream::BoxStream;
use parking_lot::Mutex;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Code, Status};

pub(super) type Requests<Q> = UnboundedReceiverStream<Q>;
pub(super) type Responses<R> = BoxStream<'static, Result<R, Status>>;

/// The two forms of one gRPC method.
#[async_trait::async_trait]
pub(super) trait Method<Q, R>: Sync {
    /// Each request gets one response, in order.
    async fn open(&self, requests: Requests<Q>) -> Result<Responses<R>, Status>;
    /// For a node of a release without the stream.
    async fn unary(&self, request: Q) -> Result<R, Status>;
}

enum Route<Q, R> {
    Stream(UnboundedSender<Q>, Responses<R>),
    Unary,
}

/// The stream of one method to one node.
///
/// A call takes the stream, and puts it back only with its response. So a late response to a call that has timed out
/// never reaches the next call, where it would extend the lease.
pub(super) struct CallStream<Q, R>(Mutex<Option<Route<Q, R>>>);

impl<Q: Clone, R> CallStream<Q, R> {
    pub const fn new() -> Self {
        Self(Mutex::new(None))
    }

    /// The node may receive `request` twice.
    pub async fn call(&self, method: &impl Method<Q, R>, request: Q) -> Result<R, Status> {
        let route = self.0.lock().take();
        match route {
            Some(Route::Unary) => return self.unary(method, request).await,
            // The stream may have ended long ago. A new one shows how the node responds now.
            Some(Route::Stream(sender, responses)) => {
                if sender.send(request.clone()).is_ok()
                    && let Ok(response) = self.receive(sender, responses).await
                {
                    return Ok(response);
                }
            }
            None => {}
        }
        let (sender, receiver) = unbounded_channel();
        sender.send(request.clone()).expect("the receiver is still here");
        match method.open(Requests::new(receiver)).await {
            Err(status) if status.code() == Code::Unimplemented => self.unary(method, request).await,
            responses => self.receive(sender, responses?).await,
        }
    }

    async fn receive(&self, sender: UnboundedSender<Q>, mut responses: Responses<R>) -> Result<R, Status> {
        let response = responses.next().await.ok_or_else(|| Status::unavailable("the node is stopping"))??;
        *self.0.lock() = Some(Route::Stream(sender, responses));
        Ok(response)
    }

    /// After a failure, the stream is tried again, because the node may have restarted for an upgrade.
    async fn unary(&self, method: &impl Method<Q, R>, request: Q) -> Result<R, Status> {
        let response = method.unary(request).await?;
        *self.0.lock() = Some(Route::Unary);
        Ok(response)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

    /// Echoes requests, but not at once. Each stream ends after three.
    #[derive(Default)]
    struct Echo {
        is_old: AtomicBool,
        opened: AtomicUsize,
    }

    #[async_trait::async_trait]
    impl Method<u8, u8> for Echo {
        async fn open(&self, requests: Requests<u8>) -> Result<Responses<u8>, Status> {
            self.opened.fetch_add(1, Relaxed);
            if self.is_old.load(Relaxed) {
                return Err(Status::unimplemented(""));
            }
            Ok(requests.take(3).then(|request| tokio::task::yield_now().map(move |()| Ok(request))).boxed())
        }

        async fn unary(&self, request: u8) -> Result<u8, Status> {
            if self.is_old.load(Relaxed) { Ok(request) } else { Err(Status::unavailable("restarting")) }
        }
    }

    #[tokio::test]
    async fn calls_share_a_stream_and_none_fails_when_it_ends() {
        let (node, stream) = (Echo::default(), CallStream::new());
        for request in 0..6 {
            assert_eq!(stream.call(&node, request).await.unwrap(), request);
        }
        assert_eq!(node.opened.load(Relaxed), 2);
    }

    #[tokio::test]
    async fn a_call_never_gets_the_response_to_a_cancelled_one() {
        let (node, stream) = (Echo::default(), CallStream::new());
        stream.call(&node, 1).await.unwrap();
        assert!(stream.call(&node, 2).now_or_never().is_none());
        assert_eq!(stream.call(&node, 3).await.unwrap(), 3);
    }

    #[tokio::test]
    async fn an_older_node_gets_unary_calls_until_it_is_upgraded() {
        let (node, stream) = (Echo { is_old: true.into(), ..Echo::default() }, CallStream::new());
        for request in 0..5 {
            assert_eq!(stream.call(&node, request).await.unwrap(), request);
        }
        assert_eq!(node.opened.load(Relaxed), 1);
        node.is_old.store(false, Relaxed);
        stream.call(&node, 5).await.unwrap_err();
        assert_eq!(stream.call(&node, 6).await.unwrap(), 6);
    }
}
