//! The list of old licenses.

use super::values::{text, value};
use super::{Answer, App, Viewer, entered};
use crate::api::Request;
use crate::caller::Caller;
use crate::sales::{OldLicense, SetOldLicense, load_catalog};
use crate::store::{Index, Snapshot};
use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use documents::Digest;
use net::Problem;
use orders::Day;
use std::sync::Arc;
use web::cells;
use web::fields::{Entered, Fields, field, hidden};
use web::form::Form;
use web::list::Asked;
use web::table::column;
use web::view::{Time, see_other};

const HREF: &str = "/old-licenses";

async fn catalog(app: &App, viewer: &Viewer, uri: &Uri, entered: Entered) -> Answer {
    let list = |snapshot: &Snapshot, _: &Caller, window| Ok(snapshot.page(Index::OldLicensesByChange, &[], window)?);
    let row = |old: OldLicense| {
        let converted = old.converted.as_ref().map(|by| super::accounts::customer(old.status(), &by.smart_account));
        cells![
            &old.description,
            web::words::rules(&old.in_words()),
            converted.unwrap_or_else(|| old.status().into()),
            Time(old.changed)
        ]
        .into()
    };
    let columns = ["Legacy License", "Becomes", "Status", "Changed"].map(column);
    let table = app.table(viewer, &Asked::read(uri), (&columns, ""), list, row).await?;
    let fields = [
        field("old", "Serial number")
            .about("description")
            .required()
            .hint("For a license file: sha256: and the hash of the file."),
        field("tag", "License tag")
            .about("license tag")
            .required()
            .hint("If the legacy license converts to several licenses, add one entry for each."),
        field("name", "License name").about("license name").required(),
        field("quantity", "Quantity")
            .number(0, license::MAX_COUNT, "")
            .required()
            .hint("0 removes this license from the entry."),
        field("last", "Last day").about("last day").kind("date"),
        field("perpetual", "Or perpetual: the licenses never expire").kind("checkbox"),
        field("smart", "Smart account")
            .about("smart account")
            .hint("Only this customer can convert it. Use this if serial numbers are easy to guess."),
        // `save` asks about a tag only once.
        hidden("asked-tag", entered.form.text("tag")),
    ];
    let shell = viewer
        .shell(HREF, "Legacy Licenses")
        .lead("The licenses that customers receive when they convert a legacy license.")
        .entered(entered);
    Ok(shell
        .form(Fields::new("Add a legacy license", HREF, "Save", fields))
        .table(table.search("Legacy license or status").empty("No legacy licenses yet."))
        .page())
}

pub async fn show(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    catalog(&app, &viewer, &uri, Entered::default()).await
}

fn request(form: &Form) -> Result<Request, Problem> {
    let [description, tag, name, quantity, smart] =
        ["old", "tag", "name", "quantity", "smart"].map(|field| form.get(field).trim().to_owned());
    Ok(Request::SetOldLicense(SetOldLicense {
        sha256: description
            .strip_prefix("sha256:")
            .map_or(Ok(Digest::of_text(&description)), str::parse)
            .map_err(|why| Problem::invalid(why).at("old"))?,
        description,
        smart_account: Some(smart).filter(|name| !name.is_empty()),
        tag,
        name,
        quantity: quantity
            .parse()
            .map_err(|_| Problem::invalid("the quantity must be a whole number").at("quantity"))?,
        term_end: value::<Day>(form, "last")?.map(Day::end),
        perpetual: text(form, "perpetual").is_some(),
        ..SetOldLicense::default()
    }))
}

pub async fn save(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri, form: Form) -> Answer {
    let saved = async {
        let tag = form.text("tag");
        let needs_check = form.text("asked-tag") != tag && form.text("quantity") != "0";
        if needs_check && app.shared.read(load_catalog).await?.get(&tag).is_none() {
            let question = format!("{tag} is not in the catalog. Is it a new license? If so, click Save again");
            return Err(Problem::invalid(question).at("tag"));
        }
        app.shared.request(viewer.caller(), request(&form)?).await
    };
    let Err(problem) = saved.await else { return Ok(see_other(HREF)) };
    catalog(&app, &viewer, &uri, entered(form, problem)).await
}
