//! `licraft agent conformance`: checks an agent in any language.

use super::error::CliError;
use super::output::{Format, print_json, put};
use conformance::{Rule, Verdict, rules};
use serde_json::json;
use std::process::ExitCode;

#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:\n  licraft agent conformance --skip files,reports -- ./my-driver")]
#[command(after_long_help = include_str!("../../sdk/conformance/README.md"))]
pub struct Args {
    /// Check only these rules or groups.
    #[arg(long, value_name = "RULES", value_delimiter = ',', value_parser = known)]
    only: Vec<String>,
    /// Skip these rules or groups.
    #[arg(long, value_name = "RULES", value_delimiter = ',', value_parser = known)]
    skip: Vec<String>,
    /// List the rules, and check nothing.
    #[arg(long, conflicts_with = "driver")]
    list: bool,
    /// The program that drives the agent, with its arguments. --help explains it.
    #[arg(trailing_var_arg = true, required_unless_present = "list")]
    driver: Vec<String>,
}

fn known(name: &str) -> Result<String, &'static str> {
    rules().iter().any(|rule| rule.is(name)).then(|| name.into()).ok_or("no such rule or group; see --list")
}

impl Args {
    pub fn run(self, format: Format) -> Result<ExitCode, CliError> {
        let named = |names: &[String], rule: &Rule| names.iter().any(|name| rule.is(name));
        let (chosen, skipped): (Vec<_>, Vec<_>) = rules()
            .into_iter()
            .partition(|rule| (self.only.is_empty() || named(&self.only, rule)) && !named(&self.skip, rule));
        if chosen.is_empty() {
            return Err(CliError::usage("--only and --skip leave no rule"));
        }
        let say = |line: String| {
            if format != Format::Json {
                put(&(line + "\n"));
            }
        };
        let (mut results, mut broken) = (Vec::new(), Vec::new());
        let mut unsupported = 0;
        for rule in &chosen {
            let Rule { id, says, .. } = rule;
            if self.list {
                say(format!("{id:26} {says}"));
                results.push(json!(rule));
                continue;
            }
            let result = match rule.check(&self.driver)? {
                Verdict::Holds => None,
                Verdict::Broken(broken) => Some(broken),
                Verdict::Skipped => {
                    say(format!("skip   {id:26} The agent does not name \"proof\" in `can`."));
                    results.push(json!({"id": id, "says": says, "broken": null, "skipped": true}));
                    unsupported += 1;
                    continue;
                }
            };
            say(format!("{:7}{id:26} {says}", if result.is_some() { "BROKEN" } else { "ok" }));
            if let Some(result) = &result {
                say(format!("\n       {}\n       | {}\n", result.why, result.log.join("\n       | ")));
                broken.push(*id);
            }
            results.push(json!({"id": id, "says": says, "broken": result}));
        }
        if format == Format::Json {
            print_json(&results);
        }
        if let Some(first) = broken.first() {
            let what = format!("broken rules: {} of {}", broken.len(), chosen.len());
            return Err(CliError::failed(what)
                .because(broken.join(", "))
                .hint(format!("repeat one with --only {first}")));
        }
        if !self.list {
            say(format!("\nPassed: {}. Skipped: {}.", chosen.len() - unsupported, skipped.len() + unsupported));
        }
        Ok(ExitCode::SUCCESS)
    }
}
