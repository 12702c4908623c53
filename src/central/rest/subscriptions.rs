//! The calls that act on a subscription as a whole.

use super::call::{Answer, Call, Sent, body};
use super::{Named, Wanted, at, booked, invalid, read_term};
use crate::api::{AdminReply, Reply, Request};
use crate::orders::{BookingOptions, OrderAction, Subscription, SubscriptionAction};
use crate::shared::Shared;
use axum::response::IntoResponse;
use axum::routing::MethodRouter;
use axum::{Json, Router};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use web::routing::{get, post};

pub fn routes() -> Router<Shared> {
    use SubscriptionAction as A;
    let path = |verb: &str| at(&format!("/subscriptions/{{subscription}}{verb}"));
    Router::new()
        .route(&path(""), get(show))
        .route(&path("/renew"), action(A::Renew))
        .route(&path("/change"), action(A::Change))
        .route(&path("/cancel"), action(A::Cancel))
        .route(&path("/reactivate"), action(A::Reactivate))
        .route(&path("/suspend"), action(A::Suspend))
        .route(&path("/resume"), action(A::Resume))
}

fn as_subscription(reply: Reply) -> Value {
    match reply {
        Reply::Admin(AdminReply::Order(first)) => json!({ "subscription": Subscription::from(*first) }),
        reply => body(&reply),
    }
}

async fn show(call: Call, path: Named<String>) -> Answer {
    call.show_as(Request::ShowSubscription { order: path.map_err(invalid)?.0 }, as_subscription).await
}

fn action<T: DeserializeOwned + Default + Send + 'static>(wrap: fn(T) -> SubscriptionAction) -> MethodRouter<Shared> {
    post(async move |call: Call, options: Wanted<BookingOptions>, path: Named<String>, Sent(body): Sent| -> Answer {
        let request = if body.is_empty() { T::default() } else { read_term(&body)? };
        let reply = booked(call, options, OrderAction::Subscription(path.map_err(invalid)?.0, wrap(request))).await?;
        Ok(Json(as_subscription(reply)).into_response())
    })
}
