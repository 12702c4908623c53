//! `licraft instance stranded` and `licraft instance dismiss`.

use super::Context;
use super::error::CliError;
use super::place::Search;
use license::NOTES_PER_COMMAND;
use proto::admin::{DismissStrandedRequest, InstancesClient, ListStrandedRequest, StrandedProduct};

const COLUMNS: &[&str] = &["id", "name", "host", "user", "lastContact", "addresses", "cutOff", "borrowedUntil"];

#[derive(clap::Args, Debug)]
#[group(required = true, multiple = false)]
pub struct DismissArgs {
    /// IDs from `licraft instance stranded`.
    #[arg(value_name = "ID")]
    ids: Vec<u64>,
    /// All that are stranded now.
    #[arg(long)]
    all: bool,
}

async fn all(search: String, context: &Context) -> Result<Vec<StrandedProduct>, CliError> {
    let client = context.client().await?;
    let mut products = Vec::new();
    loop {
        let asked = ListStrandedRequest { search: search.clone(), offset: products.len() as u64, ..Default::default() };
        let reply = client.call(asked, InstancesClient::list_stranded).await?;
        let is_last = reply.products.is_empty() || (products.len() + reply.products.len()) as u64 >= reply.total;
        products.extend(reply.products);
        if is_last {
            return Ok(products);
        }
    }
}

pub async fn list(Search { search }: Search, context: &Context) -> Result<(), CliError> {
    let what = if search.is_empty() { "stranded products" } else { "matching products" };
    context.list(what, &all(search, context).await?, COLUMNS);
    Ok(())
}

pub async fn dismiss(args: DismissArgs, context: &Context) -> Result<(), CliError> {
    let mut ids = match args.all {
        true => all(String::new(), context).await?.iter().map(|product| product.id).collect(),
        false => args.ids,
    };
    ids.sort_unstable();
    ids.dedup();
    for part in ids.chunks(NOTES_PER_COMMAND) {
        context.call(DismissStrandedRequest { ids: part.to_vec() }, InstancesClient::dismiss_stranded).await?;
    }
    let done = format!("Dismissed: {}. A product is counted again if it comes back with too few addresses.", ids.len());
    context.done(&done, &());
    Ok(())
}
