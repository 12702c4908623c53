//! `licraft rules`.

use super::console::errln;
use super::error::CliError;
use super::license::Named;
use super::output::{Format, Row, print_json, print_one, put};
use super::place::Place;
use super::terminal::Yes;
use super::{Context, allocation, files};
use proto::admin::{
    AllocationClient, ExportRulesRequest, LicenseRef, LimitOverageRequest, RuleDiff, RuleFileRequest, RulesClient,
    VirtualAccountRef,
};
use serde_json::json;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use web::view::counted;

/// Manage allocation rules, which decide who gets a license: one at a time, or all in a rule file.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft rules allow SOLVER --group design
  licraft rules export > rules.toml
  licraft rules apply rules.toml")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(clap::Subcommand, Debug)]
enum Verb {
    /// List the allocation rules, when each last matched, and why a rule has no effect.
    #[command(after_help = "Examples:\n  licraft rules list")]
    List(Place),
    #[command(flatten)]
    Allocation(allocation::Verb),
    /// Set an overage limit that is stricter than the vendor's. Products keep their current licenses.
    #[command(after_help = "Examples:\n  licraft rules overage SOLVER refuse\n  licraft rules overage SOLVER 10%")]
    Overage {
        #[command(flatten)]
        named: Named,
        /// `refuse`, a percentage of the purchased quantity, or `vendor` to remove your limit.
        limit: String,
    },
    /// Print the groups, rules and overage limits as a rule file.
    #[command(after_help = "Examples:\n  licraft rules export > rules.toml")]
    Export(Place),
    /// Show what a rule file would change, and which holders and waiters that would affect.
    #[command(after_help = "Examples:\n  licraft rules diff rules.toml")]
    Diff {
        #[command(flatten)]
        source: Source,
        /// Exit with 1 if there are changes.
        #[arg(long)]
        exit_code: bool,
    },
    /// Make the groups and rules equal to a rule file, in one atomic change. What the file lacks is removed.
    #[command(after_help = "Examples:\n  licraft rules apply rules.toml --yes")]
    Apply {
        #[command(flatten)]
        source: Source,
        #[command(flatten)]
        yes: Yes,
    },
    /// Print a FlexNet options file as a rule file, and list the lines that it cannot express.
    #[command(after_help = "Examples:\n  licraft rules import-flexnet vendor.opt > rules.toml")]
    ImportFlexnet {
        /// The options file, or - for standard input.
        file: PathBuf,
        #[command(flatten)]
        place: Place,
    },
}

#[derive(clap::Args, Debug)]
struct Source {
    /// The rule file, or - for standard input.
    file: PathBuf,
    /// Name or id:ID of the account; only needed if there are several, and the file names none.
    #[arg(long, value_name = "ACCOUNT")]
    account: Option<String>,
}

impl Source {
    fn read(self) -> Result<RuleFileRequest, CliError> {
        let text = files::text(&self.file, rules::MAX_FILE)?;
        Ok(RuleFileRequest { account: self.account.unwrap_or_default(), text, revision: None })
    }
}

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    let diff = |request: RuleFileRequest| context.call(request, RulesClient::diff);
    match args.verb {
        Verb::List(place) => allocation::list(place, context).await?,
        Verb::Allocation(verb) => allocation::run(verb, context).await?,
        Verb::Overage { named, limit } => {
            let LicenseRef { account, license } = named.into();
            let done = format!("The overage limit of {license} was saved. Products keep what they already have.");
            let request = LimitOverageRequest { account, license, limit };
            context.change(&done, request, AllocationClient::limit_overage).await?;
        }
        Verb::Export(place) => {
            let VirtualAccountRef { account, virtual_account } = place.into();
            let file = context.call(ExportRulesRequest { account, virtual_account }, RulesClient::export).await?;
            match context.format {
                Format::Json => print_one(Format::Json, &Row::of(&file, &[])),
                Format::Table | Format::Plain => put(&file.text),
            }
        }
        Verb::Diff { source, exit_code } => {
            let diff = diff(source.read()?).await?;
            show(&diff, context);
            if exit_code && !diff.changes.is_empty() {
                return Ok(ExitCode::FAILURE);
            }
        }
        Verb::Apply { source, yes } => {
            let request = source.read()?;
            let diff = diff(request.clone()).await?;
            if context.format == Format::Table {
                show(&diff, context);
            }
            let changes = counted(diff.changes.len(), "change", "changes");
            if !diff.changes.is_empty() {
                yes.confirm(&format!("Apply {changes} to account {}?", diff.account))?;
            }
            let request = RuleFileRequest { revision: Some(diff.revision), ..request };
            context.call(request, RulesClient::apply).await?;
            if context.format != Format::Table {
                show(&diff, context);
            } else if !diff.changes.is_empty() {
                context.say(&format!("Applied {changes} to account {}.", diff.account));
            }
        }
        Verb::ImportFlexnet { file, place } => import(&file, place.into(), context.format)?,
    }
    Ok(ExitCode::SUCCESS)
}

fn import(file: &Path, place: VirtualAccountRef, format: Format) -> Result<(), CliError> {
    let virtual_account =
        if place.virtual_account.is_empty() { license::DEFAULT_VIRTUAL_ACCOUNT } else { &place.virtual_account };
    let text = files::text(file, rules::MAX_FILE)?;
    let mut conversion = rules::flexnet::convert(&text, virtual_account).map_err(|why| files::unusable(file, why))?;
    conversion.file.account = (!place.account.is_empty()).then_some(place.account);
    let comments: String = conversion.skipped.iter().map(|skipped| format!("# {skipped}\n")).collect();
    let text = format!("{comments}{}", conversion.file);
    if format == Format::Json {
        let skipped =
            conversion.skipped.iter().map(|one| json!({ "line": one.line, "text": one.text, "reason": one.reason }));
        print_json(&json!({ "text": text, "skipped": Vec::from_iter(skipped) }));
    } else {
        put(&text);
        conversion.skipped.iter().for_each(|skipped| errln!("{skipped}"));
        let mut rules = conversion.file.main.licenses.values().flat_map(|rules| rules.keys());
        if rules.any(|(_, target)| matches!(target, license::NamedTarget::Label(_))) {
            errln!(
                "A PROJECT became a label. Users choose it with LICRAFT_LABEL=NAME instead of LM_PROJECT, which needs \
                 a product with the SDK of release 0.6.0 or later."
            );
        }
    }
    Ok(())
}

fn show(diff: &RuleDiff, context: &Context) {
    match context.format {
        Format::Json => print_one(Format::Json, &Row::of(diff, &[])),
        Format::Plain => context.list("changes", &diff.changes, &["virtualAccount", "added", "text"]),
        Format::Table => put(&(preview(diff).join("\n") + "\n")),
    }
}

fn preview(diff: &RuleDiff) -> Vec<String> {
    let mut lines = Vec::new();
    let mut changes = Vec::from_iter(&diff.changes);
    changes.sort_by_key(|change| &change.virtual_account);
    for section in changes.chunk_by(|a, b| a.virtual_account == b.virtual_account) {
        lines.push(match section[0].virtual_account.as_str() {
            "" => format!("Account {}", diff.account),
            name => format!("Virtual account {name}"),
        });
        lines
            .extend(section.iter().map(|change| format!("  {} {}", if change.added { '+' } else { '-' }, change.text)));
    }
    lines.push(match diff.affected_total {
        _ if changes.is_empty() => "No changes.".to_owned(),
        0 => "No holder or waiter is affected.".to_owned(),
        _ => "Affected products".to_owned(),
    });
    for product in &diff.affected {
        let user = if product.user.is_empty() { String::new() } else { format!("{} on ", product.user) };
        lines.push(format!("  {}: {user}{} {}", product.license, product.instance, product.effect));
    }
    let unnamed = diff.affected_total.saturating_sub(diff.affected.len() as u64);
    lines.extend((unnamed > 0).then(|| format!("  and {unnamed} more")));
    lines.extend(diff.warnings.iter().filter_map(allocation::warning));
    lines
}
