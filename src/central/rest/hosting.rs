//! The calls for customers on the vendor's own cluster.

use super::call::{Answer, Call, Sent};
use super::read;
use super::route::Kind::{Once, Plain};
use super::route::{Body, DONE, Group, delete, get, post, put};
use crate::api::Request;
use crate::hosting::{ClusterAccess, StopHosting};
use crate::servers::Site;

pub fn group() -> Group {
    let routes = vec![
        get("/hosting", "Show the hosting cluster", "hosting:Hosting").ask(Plain, |()| Request::ShowHosting),
        put("/hosting", "Set the hosting cluster", DONE).body(Body::json::<ClusterAccess>()).handle(Plain, set),
        delete("/hosting", "Remove the hosting cluster", DONE).ask(Once, |()| Request::RemoveHosting),
        post("/hosting/customers", "Host a customer", "hosted:Hosted").body(Body::json::<Site>()).handle(Plain, add),
        get("/hosting/ended", "List the hosted customers whose licenses have ended", "ended:[EndedTenant]")
            .ask(Plain, |()| Request::EndedTenants),
        post("/hosting/stop", "Stop hosting a customer", DONE).body(Body::json::<StopHosting>()).handle(Plain, stop),
    ];
    let about = "Customers without a server use your own cluster. Hosting a customer again returns the current connection \
                 string of the same token. The status 502 means that the cluster has failed, and that you can repeat the call.";
    Group { name: "Hosting", about, routes }
}

async fn set(call: Call, Sent(body): Sent) -> Answer {
    call.repeatable()?.ask(Request::SetHosting(read(&body)?)).await
}

async fn add(call: Call, Sent(body): Sent) -> Answer {
    call.repeatable()?.ask(Request::Host(read(&body)?)).await
}

async fn stop(call: Call, Sent(body): Sent) -> Answer {
    call.repeatable()?.ask(Request::StopHosting(read(&body)?)).await
}
