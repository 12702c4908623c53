//! The calls for license files.

use super::call::Answer;
use super::list::List;
use super::route::Kind::{Paged, Plain};
use super::route::{Group, get, post};
use super::{Named, invalid};
use crate::api::Request;
use orders::{FileAction, IssueFile, ReplaceFile};
use serde::Deserialize;

const FILES: &str = "/subscriptions/{subscription}/license-files";
const FILE: &str = "license-file:LicenseFile";

pub fn group() -> Group {
    let routes =
        vec![
            get(FILES, "List license files", "license-files:[FileRow]").handle(Paged, list),
            post(FILES, "Issue a license file", FILE)
                .ask_with(Plain, |subscription: String, file: IssueFile| change(subscription, FileAction::Issue(file))),
            post("/subscriptions/{subscription}/license-files/{machine}/replace", "Replace a license file", FILE)
                .ask_with(Plain, |(subscription, old): (String, String), new: ReplaceFile| {
                    change(subscription, FileAction::Replace(old, new))
                }),
            post("/subscriptions/{subscription}/license-files/{machine}/withdraw", "Withdraw a license file", FILE)
                .ask(Plain, |(subscription, machine): (String, String)| {
                    change(subscription, FileAction::Withdraw(machine))
                }),
        ];
    Group {
        name: "License files",
        about: "With a license file, one machine needs no server. It cannot be revoked.",
        routes,
    }
}

const fn change(subscription: String, action: FileAction) -> Request {
    Request::ChangeLicenseFile { subscription, action, dry_run: false }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NoFilters {}

async fn list(list: List, path: Named<String>) -> Answer {
    let NoFilters {} = list.filters()?;
    let subscription = Some(path.map_err(invalid)?.0);
    list.ask(Request::LicenseFiles { subscription, customer: None }).await
}
