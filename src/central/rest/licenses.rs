//! The calls for the catalog, the licenses of customers, and legacy licenses.

use super::call::{Answer, Call, Sent};
use super::list::List;
use super::route::Kind::{IfMatch, Paged, Plain, Tagged};
use super::route::{Body, DONE, Group, delete, get, patch, post};
use super::{invalid, read};
use crate::api::Request;
use crate::sales::{OldLicense, SetOldLicense};
use crate::store::Index;
use serde_json::Value;

const EXCEPTIONS: &str = "/accounts/{smart_account}/virtual-accounts/{virtual_account}/exceptions/{tag}";

pub fn group() -> Group {
    use Request as R;
    let routes = vec![
        get("/catalog", "Show the catalog", "catalog:[CatalogLicense]").ask(Tagged, |()| R::Catalog),
        post("/catalog", "Set a license of the catalog", "reach:Reach")
            .ask_with(IfMatch, |(), license| R::SetCatalog(license)),
        delete("/catalog/{tag}", "Remove a license from the catalog", DONE)
            .ask(IfMatch, |tag| R::RemoveFromCatalog { tag }),
        post("/entitlements", "Set a license", DONE).ask_with(IfMatch, |(), license| R::SetLicense(license)),
        patch("/entitlements", "Change a policy", DONE).ask_with(IfMatch, |(), policy| R::SetPolicy(policy)),
        delete(EXCEPTIONS, "End the exceptions of a license", DONE).ask(
            IfMatch,
            |(smart_account, virtual_account, tag)| R::FollowCatalog { smart_account, virtual_account, tag },
        ),
        get("/old-licenses", "List old licenses", "old-licenses:[OldLicense]").handle(Paged, old_licenses),
        post("/old-licenses", "Set an old license", DONE)
            .body(Body::json::<SetOldLicense>())
            .handle(Plain, set_old_license),
    ];
    Group { name: "Licenses", about: "The catalog, the exceptions of customers, and old licenses.", routes }
}

async fn old_licenses(list: List) -> Answer {
    list.paged("old-licenses", Request::OldLicenses, |snapshot, _, window| {
        Ok(snapshot.page::<OldLicense>(Index::OldLicenses, &[], window)?)
    })
    .await
}

async fn set_old_license(call: Call, Sent(body): Sent) -> Answer {
    let mut members: serde_json::Map<String, Value> = read(&body)?;
    let last_day = orders::moment::last_day(members.remove("last_day").unwrap_or_default()).map_err(invalid)?;
    let mut asked: SetOldLicense = read(Value::from(members).to_string().as_bytes())?;
    if last_day.is_some_and(|day| asked.term_end.replace(day.end()).is_some()) {
        return Err(invalid("give last_day or term_end, not both"));
    }
    call.ask(Request::SetOldLicense(asked)).await
}
