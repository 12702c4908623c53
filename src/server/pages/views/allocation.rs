//! Allocation rules: their table and form for the Seats page, and the page that explains a request.

use super::{files, seats};
use crate::App;
use crate::act::{Entered, Posted};
use crate::view::{Badge, Tone, Viewer, frame};
use axum::extract::State as Of;
use axum::response::Response;
use axum::{Extension, Router};
use license::State;
use net::AdminError;
use proto::admin::{ExplainRequest, RuleTarget, SeatRule, SeatRuleKind, SetAllocationRuleRequest};
use proto::calls::Allocation;
use reports::Scope;
use std::sync::Arc;
use web::cell::{Cell, link, prose};
use web::fields::{Field, Fields, field};
use web::form::{Form, query};
use web::list::href;
use web::routing::{get, post};
use web::table::{Row, Table, Verb, column, numbers};
use web::{cells, facts};

pub const EXPLAIN: &str = "/seats/explain";
const TITLE: &str = "Explain a request";

/// Each with its value in forms, its option, and its words in the table.
const KINDS: [(SeatRuleKind, &str, &str, &str); 4] = [
    (SeatRuleKind::Reservation, "reservation", "Reserve", "Reserved for"),
    (SeatRuleKind::Cap, "cap", "Cap", "Cap for"),
    (SeatRuleKind::Allow, "allow", "Allow", "Allowed for"),
    (SeatRuleKind::Deny, "deny", "Deny", "Denied to"),
];
const TARGETS: [(RuleTarget, &str, &str); 3] = [
    (RuleTarget::User, "user", "A user"),
    (RuleTarget::Group, "group", "A group"),
    (RuleTarget::Label, "label", "A label"),
];

pub fn routes() -> Router<Arc<App>> {
    Router::new().route(EXPLAIN, get(show).merge(post(explain)))
}

pub fn place_field(state: &State, viewer: &Viewer) -> Field {
    field("place", "In virtual account").select(files::places(state, viewer)).value(viewer.asked().filter("va"))
}

pub fn rule_form(state: &State, viewer: &Viewer) -> Fields {
    let fields = [
        place_field(state, viewer).hint("To reserve licenses for a virtual account, transfer them there."),
        field("license", "License name or tag").required(),
        field("kind", "Rule").select(KINDS.map(|(_, value, option, _)| (value, option))).hint(
            "Deny rules take precedence. Once a license has an allow rule, only requests that match an allow rule \
             are granted.",
        ),
        field("target", "For").select(TARGETS.map(|(_, value, option)| (value, option))),
        field("name", "User, group or label")
            .required()
            .hint("A cap for the user * applies to every user who has no other cap."),
        field("count", "Count").number(0, license::MAX_COUNT, "").hint("Only for reservations and caps."),
    ];
    Fields::new("Set a rule", seats::HREF, "Save", fields)
}

pub async fn set_rule(app: &App, viewer: &Viewer, form: &Form) -> Result<(), AdminError> {
    // A rule that is removed is named in the URL.
    let [account, va, license, name, kind, target] =
        ["account", "in", "license", "name", "kind", "target"].map(|name| form.text(name) + &query(&viewer.uri, name));
    let remove = !va.is_empty();
    let (account, virtual_account) =
        if remove { (account, va) } else { files::chosen(&app.state(), &form.get("place")) };
    let request = SetAllocationRuleRequest {
        account,
        virtual_account,
        license,
        kind: KINDS.iter().find(|known| known.1 == kind).map_or(SeatRuleKind::Reservation, |known| known.0).into(),
        target: TARGETS.iter().find(|known| known.1 == target).map_or(RuleTarget::Unspecified, |known| known.0).into(),
        name,
        count: form.number("count", "the count")?,
        remove,
    };
    Allocation::set_rule(&app.context.service, viewer.request(form, request)).await
}

pub fn rules(scope: &Scope<'_>, rules: &[SeatRule], may_remove: bool) -> Table {
    let row = |rule: &SeatRule| {
        let (_, kind, _, words) = *KINDS.iter().find(|known| known.0 == rule.kind())?;
        let (_, target, _) = *TARGETS.iter().find(|known| known.0 == rule.target())?;
        let cells = cells![
            format!("{words} {target} {}", rule.name),
            link(&rule.license, format!("/licenses/{}", rule.license_id)),
            scope.place_link(&rule.account, &rule.virtual_account),
            matches!(rule.kind(), SeatRuleKind::Reservation | SeatRuleKind::Cap).then_some(rule.count),
            (rule.name != "*").then_some(rule.in_use)
        ];
        let license = format!("id:{}", rule.license_id);
        let named = [
            ("kind", kind),
            ("target", target),
            ("account", &rule.account),
            ("in", &rule.virtual_account),
            ("license", &license),
            ("name", &rule.name),
        ];
        Some(Row::new(cells, may_remove.then(|| Verb::post("Remove", href(seats::HREF, named)))))
    };
    let columns = [column("Rule"), column("License"), column("Virtual Account"), numbers("Count"), numbers("In Use")];
    Table::small(&columns, rules.iter().filter_map(row)).empty("None.")
}

fn explain_form(state: &State, viewer: &Viewer) -> Fields {
    let fields = [
        place_field(state, viewer),
        field("license", "License name or tag").value(query(&viewer.uri, "license")).required(),
        field("user", "User"),
        field("host", "Host name"),
        field("address", "IP address").hint("For groups with subnets."),
        field("label", "Label"),
        field("count", "Count").number(1, license::MAX_COUNT, "").with("placeholder", 1),
        field("token_id", "Token ID").hint("Only for a token with a fixed user or group."),
    ];
    Fields::new("Request", EXPLAIN, "Explain", fields)
        .says("Check whether a user on a given host would get the license now. This changes nothing.")
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Response {
    let state = app.state();
    frame(&state, &viewer, seats::HREF, TITLE).form(explain_form(&state, &viewer)).page()
}

async fn explain(Of(app): Of<Arc<App>>, Posted { viewer, form }: Posted) -> Response {
    let state = app.state();
    let result = async {
        let (account, virtual_account) = files::chosen(&state, &form.get("place"));
        let [license, user, host, address, label] =
            ["license", "user", "host", "address", "label"].map(|name| form.text(name));
        let count = form.number("count", "the count")?;
        let token_id = form.number("token_id", "the token ID")?;
        let request = ExplainRequest { account, virtual_account, license, user, host, address, label, count, token_id };
        Allocation::explain(&app.context.service, viewer.look(request)).await
    };
    let result = result.await;
    let shell = frame(&state, &viewer, seats::HREF, TITLE);
    let shell = match result {
        Err(error) => shell.entered(Entered::refused(form, error)),
        Ok(result) => {
            let verdict = if result.granted { Badge(Tone::Good, "Granted") } else { Badge(Tone::Bad, "Denied") };
            shell
                .entered(Entered { error: None, form })
                .lead(Cell::from(verdict).and(prose(&result.detail)))
                .facts(facts![
                    ("Deciding rule", result.rule),
                    ("User", result.user),
                    ("Groups", result.groups.join(", "))
                ])
                .heading("Matching rules")
                .table(rules(&viewer.everything(&state), &result.rules, false))
        }
    };
    shell.form(explain_form(&state, &viewer)).page()
}
