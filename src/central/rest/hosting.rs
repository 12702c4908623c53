//! The calls for customers on the vendor's own cluster.

use super::route::Kind::Plain;
use super::route::{DONE, Group, delete, get, post, put};
use crate::api::Request;

pub fn group() -> Group {
    let routes = vec![
        get("/hosting", "Show the hosting cluster", "hosting:Hosting").ask(Plain, |()| Request::ShowHosting),
        put("/hosting", "Set the hosting cluster", DONE).ask_with(Plain, |(), access| Request::SetHosting(access)),
        delete("/hosting", "Remove the hosting cluster", DONE).ask(Plain, |()| Request::RemoveHosting),
        post("/hosting/customers", "Host a customer", "hosted:Hosted").ask_with(Plain, |(), site| Request::Host(site)),
        get("/hosting/ended", "List the hosted customers whose licenses have ended", "ended:[EndedTenant]")
            .ask(Plain, |()| Request::EndedTenants),
        post("/hosting/stop", "Stop hosting a customer", DONE).ask_with(Plain, |(), stop| Request::StopHosting(stop)),
    ];
    let about = "Customers without a server use your own cluster. Hosting a customer again returns the current connection \
                 string of the same token. The status 502 means that the cluster has failed, and that you can repeat the call.";
    Group { name: "Hosting", about, routes }
}
