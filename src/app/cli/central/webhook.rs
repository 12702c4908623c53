//! `licraft central webhook`.

use super::super::error::CliError;
use super::super::output::{Format, Row, cell, print_list, print_one, put, time};
use super::super::terminal::Yes;
use super::ask;
use super::print::done;
use central::admin::{AddWebhook, NewWebhook, Reply, Request, WebhookRow};
use std::path::Path;

/// Manage the webhooks that receive central's events, signed according to Standard Webhooks.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:\n  licraft central webhook add shop --url https://shop.example.com/licraft")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(clap::Subcommand, Debug)]
enum Verb {
    /// Add a webhook for future events. Its signing secret is shown only once.
    #[command(after_help = "Examples:
  licraft central webhook add shop --url https://shop.example.com/licraft --kind account-registered")]
    Add {
        /// Name of the webhook.
        name: String,
        /// HTTPS URL that receives the events.
        #[arg(long)]
        url: String,
        /// Only events of this kind; may be repeated. Default: all.
        #[arg(long = "kind", value_name = "KIND", value_delimiter = ',')]
        kinds: Vec<String>,
    },
    /// List the webhooks and their delivery errors.
    #[command(after_help = "Examples:\n  licraft central webhook list -o json")]
    List,
    /// Send a test event. If it is delivered, pending events are sent immediately.
    #[command(after_help = "Examples:\n  licraft central webhook test shop")]
    Test {
        /// Name of the webhook.
        name: String,
    },
    /// Delete a webhook.
    #[command(after_help = "Examples:\n  licraft central webhook delete shop --yes")]
    Delete {
        /// Name of the webhook.
        name: String,
        #[command(flatten)]
        yes: Yes,
    },
}

pub async fn run(dir: &Path, args: Args, format: Format) -> Result<(), CliError> {
    let request = match args.verb {
        Verb::Add { name, url, kinds } => Request::AddWebhook(AddWebhook { name, url, kinds }),
        Verb::List => Request::Webhooks,
        Verb::Test { name } => Request::TestWebhook { name },
        Verb::Delete { name, yes } => {
            yes.confirm(&format!("Delete webhook {name}?"))?;
            Request::DeleteWebhook { name }
        }
    };
    match ask(dir, request).await? {
        Reply::Webhook(NewWebhook { name, secret }) => match format {
            Format::Table => put(&format!("Webhook:        {name}\nSigning secret: {secret} (shown once)\n")),
            _ => print_one(format, &Row::new().with("name", cell(name)).with("secret", cell(secret))),
        },
        Reply::Webhooks(all) => {
            print_list(format, "webhooks", &all.into_iter().map(row).collect::<Vec<_>>());
        }
        reply => done(format, reply)?,
    }
    Ok(())
}

fn row(hook: WebhookRow) -> Row {
    Row::new()
        .with("name", cell(hook.name.as_str()))
        .with("status", cell(hook.status()))
        .with("url", cell(hook.url))
        .with("delivered", cell(hook.delivered.map(|at| time(at.0))))
        .with("missed", cell(hook.missed))
        .with("failure", cell(hook.failure))
        .json_only("kinds", cell(hook.kinds))
        .json_only("after", cell(hook.after))
}
