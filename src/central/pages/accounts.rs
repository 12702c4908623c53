//! Smart accounts with their virtual accounts, purchased licenses and usage.

use super::{Answer, App, Viewer, unexpected};
use crate::admin::{AccountRow, AdminReply, AdminRequest};
use crate::document::LicenseTerms;
use askama::Template;
use axum::Extension;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use std::sync::Arc;
use web::list::{Asked, List};
use web::view::{Shell, page};

/// A license of a virtual account. A virtual account without licenses has one row without a license.
#[derive(Clone)]
struct Row {
    smart_account: String,
    virtual_account: String,
    account: String,
    license: Option<LicenseRow>,
}

#[derive(Clone)]
struct LicenseRow {
    name: String,
    tag: String,
    purchased: u64,
    terms: String,
    policy: String,
    in_use: u64,
    substitution: i64,
    balance: i128,
}

proto::row!(Row: smart_account, virtual_account, account, license);
proto::row!(LicenseRow: name, tag, terms, policy);

#[derive(Template)]
#[template(path = "central_accounts.html")]
struct AccountsPage {
    shell: Shell,
    list: List<Row>,
    may_change: bool,
}

pub async fn show(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    let AdminReply::Accounts(rows) = app.ask(&viewer, AdminRequest::ListAccounts).await? else {
        return Err(unexpected());
    };
    let list = Asked::read(&uri).page(rows.into_iter().flat_map(licenses).collect());
    Ok(page(
        StatusCode::OK,
        &AccountsPage { shell: viewer.shell("/", "Accounts"), list, may_change: viewer.is_operator() },
    ))
}

fn licenses(row: AccountRow) -> Vec<Row> {
    let usage = row.usage;
    let head = Row {
        smart_account: row.smart_account,
        virtual_account: row.virtual_account.unwrap_or_default(),
        account: row.account.unwrap_or_default(),
        license: None,
    };
    if row.licenses.is_empty() {
        return vec![head];
    }
    let license = |license: LicenseTerms| {
        let used = usage.iter().find(|used| used.tag == license.tag);
        let (in_use, substitution) = used.map_or((0, 0), |used| (used.in_use, used.substitution));
        let (purchased, terms) = (license.purchased(), license.terms_in_words());
        let balance = i128::from(purchased) + i128::from(substitution) - i128::from(in_use);
        let LicenseTerms { name, tag, policy, .. } = license;
        let policy = policy.in_words().join("\n");
        LicenseRow { name, tag, purchased, terms, policy, in_use, substitution, balance }
    };
    row.licenses.into_iter().map(|l| Row { license: Some(license(l)), ..head.clone() }).collect()
}
