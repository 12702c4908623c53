//! All groups and rules of an account as one file: its export, its difference to the state, and its application.

use super::allocation::{check, invalid, message, overage_command};
use crate::caller::Permit;
use crate::service::{Call, Service};
use crate::view::View;
use license::{
    Account, Action, Command, LicenseId, NamedRule, OverUse, Place, Refusal, RuleChanges, State, VirtualAccount,
    VirtualAccountId,
};
use net::{AdminError, Kind};
use proto::admin::*;
use rules::Section;
use std::collections::BTreeMap;
use tonic::Request;

/// How many affected products a response names. A rule for all licenses can affect a million.
const MAX_AFFECTED: usize = 1_000;
/// How many unknown licenses an error names.
const NAMED_LICENSES: usize = 10;

impl proto::calls::Rules for Service {
    async fn export(&self, request: Request<ExportRulesRequest>) -> Result<RuleFile, AdminError> {
        let (call, request) = Call::split(request)?;
        self.aside(call, move |view| export(view, &request)).await.map(|(_, file)| file)
    }

    async fn diff(&self, request: Request<RuleFileRequest>) -> Result<RuleDiff, AdminError> {
        let (call, request) = Call::split(request)?;
        permit_somewhere(call.view(&self.state()), &request.account)?;
        self.aside(call, move |view| Plan::read(view, &request)?.diff(view)).await.map(|(_, diff)| diff)
    }

    async fn apply(&self, request: Request<RuleFileRequest>) -> Result<RuleDiff, AdminError> {
        let (call, mut request) = Call::split(request)?;
        // The first attempt has raised the revision.
        if call.answered(&self.state()).transpose()?.is_some() {
            request.revision = None;
        }
        let prepare = move |view: View<'_>| {
            let permit = permit_somewhere(view, &request.account)?;
            let plan = Plan::read(view, &request)?;
            plan.check_permissions(view)?;
            Ok((permit, plan.diff(view)?, plan.changes))
        };
        let (call, (permit, diff, changes)) = self.aside(call, prepare).await?;
        // Even without changes: only a commit shows that this node's state was current.
        self.change(&call, |_| Ok((permit, Command::ApplyRules { changes: changes.into() }))).await?;
        Ok(diff)
    }

    async fn check(&self, request: Request<SetAllocationRuleRequest>) -> Result<SeatRule, AdminError> {
        let (call, request) = Call::split(request)?;
        Ok(self.aside(call, move |view| check(view, &request)).await?.1)
    }
}

impl Service {
    /// Runs long work on a thread that serves no renewals.
    pub(super) async fn aside<T: Send + 'static>(
        &self,
        call: Call,
        work: impl FnOnce(View<'_>) -> Result<T, AdminError> + Send + 'static,
    ) -> Result<(Call, T), AdminError> {
        let state = self.state();
        let done = tokio::task::spawn_blocking(move || work(call.view(&state)).map(|result| (call, result))).await;
        done.map_err(|error| AdminError::new(Kind::Internal, error.to_string()))?
    }
}

/// The permission to manage any virtual account of `account`, so that others do not get a file parsed.
fn permit_somewhere(view: View<'_>, account: &str) -> Result<Permit, AdminError> {
    let named = VirtualAccountRef { account: account.to_owned(), virtual_account: String::new() };
    let places = view.virtual_accounts(Some(&named))?.into_iter().map(|(_, va)| Place::VirtualAccount(va.id));
    let permit = places.map(|place| view.permit(Action::ManageInstances, place)).reduce(Result::or);
    permit.unwrap_or_else(|| view.permit(Action::ManageInstances, Place::Server))
}

fn export(view: View<'_>, request: &ExportRulesRequest) -> Result<RuleFile, AdminError> {
    let state = view.state;
    let account = view.account(&request.account)?;
    let mut file = rules::RuleFile { account: Some(account.name.clone()), ..rules::RuleFile::default() };
    if request.virtual_account.is_empty() {
        let limited = state.licenses(account.id).filter(|license| license.overage_limit != OverUse::Allow);
        let limits = limited.map(|license| (license.tag.clone(), license.overage_limit));
        file.overage = view.sees(Place::Account(account.id)).then(|| limits.collect());
        for va in view.places(account, |_| true) {
            if va.id == account.default_va {
                file.main = section(state, va.id);
            } else {
                file.others.insert(va.name.clone(), section(state, va.id));
            }
        }
    } else {
        let va = view.virtual_account_of(account, &request.virtual_account)?;
        file.virtual_account = Some(va.name.clone());
        file.main = section(state, va.id);
    }
    Ok(RuleFile { text: file.to_string(), revision: state.rule_revision(account.id) })
}

fn section(state: &State, va: VirtualAccountId) -> Section {
    let mut section = Section::default();
    for group in state.allocation_groups(va) {
        let owned = state.group_members(group.id).filter(|member| !group.external.contains(&member.kind));
        section.groups.insert(group.name.clone(), owned.map(|member| (member.kind, member.value.clone())).collect());
        if !group.external.is_empty() {
            section.external.insert(group.name.clone(), group.external.iter().copied().collect());
        }
    }
    for rule in state.allocation_rules(va) {
        let rules = section.licenses.entry(state.rule_tag(rule.license).to_owned()).or_default();
        rules.insert((rule.kind, rule.named_target()), rule.count);
    }
    section
}

fn unusable(why: impl Into<String>) -> AdminError {
    invalid("text", "the rule file cannot be used").because(why)
}

/// The changes that make the state equal to a file.
struct Plan<'a> {
    account: &'a Account,
    /// The virtual accounts that the file covers.
    scope: Vec<VirtualAccountId>,
    changes: RuleChanges,
    changes_overage: bool,
    has_overage_table: bool,
}

impl<'a> Plan<'a> {
    fn read(view: View<'a>, request: &RuleFileRequest) -> Result<Self, AdminError> {
        let state = view.state;
        let named = view.account_or_server(&request.account)?;
        let file: rules::RuleFile = request.text.parse().map_err(unusable)?;
        let account = named.map_or_else(|| view.account(file.account.as_deref().unwrap_or_default()), Ok)?;
        if let Some(other) =
            file.account.as_ref().filter(|name| view.account(name).ok().map(|own| own.id) != Some(account.id))
        {
            return Err(unusable(format!("it is for account {other:.128}, not {}", account.name))
                .hint("choose that account, or change the line `account` in the file"));
        }
        if request.revision.is_some_and(|revision| revision != state.rule_revision(account.id)) {
            return Err(Refusal::changed().into());
        }
        let mut plan = Self {
            account,
            scope: Vec::new(),
            changes: RuleChanges::new(state, account.id),
            changes_overage: false,
            has_overage_table: file.overage.is_some(),
        };
        let empty = Section::default();
        for (va, section) in sections(view, account, &file, &empty)? {
            let rules = rules_of(view, account, va.id, section)?;
            plan.changes
                .replace(state, va.id, &section.groups, &section.external, rules)
                .map_err(|why| unusable(format!("in {}, {why}", va.name)))?;
            plan.scope.push(va.id);
        }
        if let Some(listed) = &file.overage {
            let is_complete = file.virtual_account.is_none() && view.sees(Place::Account(account.id));
            plan.limit_overage(view, listed, is_complete)?;
        }
        Ok(plan)
    }

    /// A complete list removes the limits that it lacks.
    fn limit_overage(
        &mut self,
        view: View<'_>,
        listed: &BTreeMap<String, OverUse>,
        is_complete: bool,
    ) -> Result<(), AdminError> {
        let mut limits = BTreeMap::new();
        for (name, limit) in listed {
            limits.insert(view.license(self.account, name).map_err(|error| error.at("text"))?.id, *limit);
        }
        for license in view.state.licenses(self.account.id) {
            if let Some(limit) = limits.get(&license.id).copied().or(is_complete.then_some(OverUse::Allow)) {
                self.changes_overage |= self.changes.limit_overage(license, limit);
            }
        }
        Ok(())
    }

    fn check_permissions(&self, view: View<'_>) -> Result<(), AdminError> {
        let rules =
            self.changes.virtual_accounts().into_iter().map(|va| (Action::ManageInstances, Place::VirtualAccount(va)));
        let overage = self.changes_overage.then_some((Action::ManageLicenses, Place::Account(self.account.id)));
        rules.chain(overage).try_for_each(|(action, place)| view.permit(action, place).map(drop))
    }

    fn with_next_step(&self, view: View<'_>, refusal: Refusal) -> AdminError {
        let needs_limit = refusal.needs_overage_limit();
        // Its field is that of a single rule, not of this request.
        let error = AdminError::from(Refusal { field: "", ..refusal });
        if !needs_limit {
            return error;
        }
        match self.changes.reserved_without_limit(view.state) {
            // The table could remove a limit that the command has set.
            Some(license) if self.has_overage_table => {
                error.hint(format!("write `{:?} = \"refuse\"` under [overage] in the file", license.tag))
            }
            Some(license) => error.run(overage_command(view, license)),
            None => error,
        }
    }

    fn diff(&self, view: View<'_>) -> Result<RuleDiff, AdminError> {
        let state = view.state;
        let preview = state.preview_rules(&self.changes).map_err(|refusal| self.with_next_step(view, refusal))?;
        let changes = self.changes.differences(state).map(|difference| RuleChange {
            virtual_account: difference
                .va
                .and_then(|id| state.virtual_account(id))
                .map(|va| va.name.clone())
                .unwrap_or_default(),
            added: difference.is_added,
            text: difference.text,
        });
        let affected = preview.affected.iter().take(MAX_AFFECTED).filter_map(|product| {
            let instance = state.instance(product.instance)?;
            Some(AffectedProduct {
                instance: instance.name(),
                instance_id: instance.id.0,
                user: instance.name_for(license::SeatRule::Cap).to_owned(),
                license: state.rule_tag(product.license).to_owned(),
                waiting: product.is_waiting,
                effect: product.effect.clone(),
            })
        });
        let rules = self.scope.iter().flat_map(|va| preview.after.allocation_rules(*va));
        Ok(RuleDiff {
            account: self.account.name.clone(),
            revision: state.rule_revision(self.account.id),
            changes: changes.collect(),
            affected: affected.collect(),
            affected_total: preview.affected.len() as u64,
            warnings: rules
                .filter_map(|rule| message(&preview.after, rule))
                .filter(|rule| rule.warning.is_some())
                .collect(),
        })
    }
}

/// Each virtual account that a file covers. One that it does not mention loses its groups and rules.
fn sections<'a>(
    view: View<'a>,
    account: &Account,
    file: &'a rules::RuleFile,
    empty: &'a Section,
) -> Result<Vec<(&'a VirtualAccount, &'a Section)>, AdminError> {
    if let Some(name) = &file.virtual_account {
        return Ok(vec![(view.virtual_account_of(account, name)?, &file.main)]);
    }
    let main = (file.main != *empty).then_some(("", &file.main));
    let mut named = BTreeMap::new();
    for (name, section) in main.into_iter().chain(file.others.iter().map(|(name, section)| (name.as_str(), section))) {
        let va = view.virtual_account_of(account, name)?;
        if named.insert(va.id, section).is_some() {
            return Err(unusable(format!("it has two sections for virtual account {}", va.name)).hint("join them"));
        }
    }
    Ok(view.places(account, |_| true).into_iter().map(|va| (va, named.get(&va.id).copied().unwrap_or(empty))).collect())
}

fn rules_of(
    view: View<'_>,
    account: &Account,
    va: VirtualAccountId,
    section: &Section,
) -> Result<Vec<(NamedRule, u64)>, AdminError> {
    let state = view.state;
    // An export also has the rules of a license that the caller no longer sees.
    let with_rules: BTreeMap<&str, LicenseId> =
        state.allocation_rules(va).map(|rule| (state.rule_tag(rule.license), rule.license)).collect();
    let mut all = Vec::new();
    let mut unknown = Vec::new();
    for (name, rules) in &section.licenses {
        match with_rules.get(name.as_str()).map_or_else(|| view.rule_license(account, name), |id| Ok(*id)) {
            Ok(id) => all.extend(rules.iter().map(|((kind, target), count)| ((id, *kind, target.clone()), *count))),
            Err(error) if error.kind != Kind::NotFound => return Err(error.at("text")),
            Err(_) if unknown.len() == NAMED_LICENSES => {
                unknown.push("and others".to_owned());
                break;
            }
            Err(error) if error.why.is_empty() => unknown.push(format!("`{name:.128}`")),
            Err(error) => unknown.push(format!("`{name:.128}` ({})", error.why)),
        }
    }
    if unknown.is_empty() {
        return Ok(all);
    }
    Err(unusable(format!("account {} has no license {}", account.name, unknown.join(", ")))
        .hint("correct or remove these in the file; ")
        .command("license list")
        .then(" shows the tags"))
}
