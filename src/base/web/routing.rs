//! Routes with one boxed handler type.
//!
//! With axum's own functions, each handler gets its own stack of services, and the compiler proves `Send` for the
//! handler's future at every layer. Use `merge` to add a method, as in `get(show).merge(post(save))`.

use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter};
use std::pin::Pin;
use std::sync::Arc;

type Responding = Pin<Box<dyn Future<Output = Response> + Send>>;

#[derive(Clone)]
struct Boxed<S>(Arc<dyn Fn(Request, S) -> Responding + Send + Sync>);

impl<S: Clone + Send + Sync + 'static> Handler<(), S> for Boxed<S> {
    type Future = Responding;

    fn call(self, request: Request, state: S) -> Responding {
        (self.0)(request, state)
    }
}

fn on<T, S: Clone + Send + Sync + 'static>(method: MethodFilter, handler: impl Handler<T, S>) -> MethodRouter<S> {
    let boxed = Boxed(Arc::new(move |request, state| Box::pin(handler.clone().call(request, state))));
    axum::routing::on(method, boxed)
}

/// Also answers `HEAD`.
pub fn get<T, S: Clone + Send + Sync + 'static>(handler: impl Handler<T, S>) -> MethodRouter<S> {
    on(MethodFilter::GET, handler)
}

pub fn post<T, S: Clone + Send + Sync + 'static>(handler: impl Handler<T, S>) -> MethodRouter<S> {
    on(MethodFilter::POST, handler)
}

pub fn put<T, S: Clone + Send + Sync + 'static>(handler: impl Handler<T, S>) -> MethodRouter<S> {
    on(MethodFilter::PUT, handler)
}

pub fn patch<T, S: Clone + Send + Sync + 'static>(handler: impl Handler<T, S>) -> MethodRouter<S> {
    on(MethodFilter::PATCH, handler)
}

pub fn delete<T, S: Clone + Send + Sync + 'static>(handler: impl Handler<T, S>) -> MethodRouter<S> {
    on(MethodFilter::DELETE, handler)
}
