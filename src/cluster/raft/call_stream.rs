//! Makes a frequent call over a gRPC stream that stays open.
//!
//! A unary call has headers and trailers, which double its packets and cost more CPU time than a heartbeat itself.

use futures::StreamExt;
use futures::stream::BoxStream;
use parking_lot::Mutex;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::Status;

pub(super) type Requests<Q> = UnboundedReceiverStream<Q>;
pub(super) type Responses<R> = BoxStream<'static, Result<R, Status>>;

/// One gRPC method.
#[async_trait::async_trait]
pub(super) trait Method<Q, R>: Sync {
    /// Each request gets one response, in order.
    async fn open(&self, requests: Requests<Q>) -> Result<Responses<R>, Status>;
}

/// The stream of one method to one node.
///
/// A call takes the stream, and puts it back only with its response. So a late response to a call that has timed out
/// never reaches the next call, where it would extend the lease.
pub(super) struct CallStream<Q, R>(Mutex<Option<(UnboundedSender<Q>, Responses<R>)>>);

impl<Q: Clone, R> CallStream<Q, R> {
    pub const fn new() -> Self {
        Self(Mutex::new(None))
    }

    /// The node may receive `request` twice.
    pub async fn call(&self, method: &impl Method<Q, R>, request: Q) -> Result<R, Status> {
        let kept = self.0.lock().take();
        // The stream may have ended long ago. A new one shows how the node responds now.
        if let Some((sender, responses)) = kept
            && sender.send(request.clone()).is_ok()
            && let Ok(response) = self.receive(sender, responses).await
        {
            return Ok(response);
        }
        let (sender, receiver) = unbounded_channel();
        sender.send(request).expect("the receiver is still here");
        self.receive(sender, method.open(Requests::new(receiver)).await?).await
    }

    async fn receive(&self, sender: UnboundedSender<Q>, mut responses: Responses<R>) -> Result<R, Status> {
        let response = responses.next().await.ok_or_else(|| Status::unavailable("the node is stopping"))??;
        *self.0.lock() = Some((sender, responses));
        Ok(response)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    /// Echoes requests, but not at once. Each stream ends after three.
    #[derive(Default)]
    struct Echo {
        opened: AtomicUsize,
    }

    #[async_trait::async_trait]
    impl Method<u8, u8> for Echo {
        async fn open(&self, requests: Requests<u8>) -> Result<Responses<u8>, Status> {
            self.opened.fetch_add(1, Relaxed);
            Ok(requests.take(3).then(|request| tokio::task::yield_now().map(move |()| Ok(request))).boxed())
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
}
