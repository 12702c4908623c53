//! One file for each service. It turns requests into commands or queries, and records into messages.

mod accounts;
mod admin_identities;
mod alerts;
mod allocation;
mod analytics;
mod api_clients;
mod audit;
mod backup;
mod certificates;
mod clock;
mod cluster;
mod conversions;
mod deletion;
mod diagnostics;
pub(crate) mod doctor;
mod events;
mod files;
mod groups;
mod health;
mod instances;
pub(crate) mod invitations;
mod license_summary;
pub(crate) mod licenses;
mod long_lists;
mod named_users;
mod notices;
mod privacy;
mod reports;
mod rule_file;
mod rule_request;
mod seats;
mod settings;
mod stranded;
mod sync;
mod tokens;
mod users;
mod vendors;

pub use accounts::virtual_account_message;
pub use api_clients::api_client_message;
pub use backup::{backup_data, backup_name, manifest_message};
pub use certificates::uncovered_browser_host;
pub use rule_request::{rule_kind, seat_rule_kind};
pub use users::{check_name, user_message};

use input::name::look;
use net::{AdminError, Kind};
use operations::{Progress, Told};
use proto::calls::Replies;
use std::collections::BTreeSet;
use tokio::sync::mpsc::{self, UnboundedReceiver};
use tokio_stream::StreamExt;
use tokio_stream::wrappers::{ReceiverStream, UnboundedReceiverStream};

/// The requested page of a short list, and the number of rows on all pages. [`long_lists`] has the others.
fn page<R: proto::Row>(rows: impl Iterator<Item = R>, asked: &impl proto::Row) -> Result<(Vec<R>, u64), AdminError> {
    page_of(rows, |row| row, asked)
}

/// The same for records whose rows are costly.
fn page_of<T, R: proto::Row>(
    records: impl IntoIterator<Item = T>,
    row: impl Fn(T) -> R,
    asked: &impl proto::Row,
) -> Result<(Vec<R>, u64), AdminError> {
    proto::page_of(records, row, asked).map_err(|why| AdminError::new(Kind::Invalid, why))
}

/// A time as a value of a row.
fn time_value(at: Option<license::Millis>) -> proto::Value<'static> {
    proto::time(at).map_or(proto::Value::None, |time| proto::Value::Time(time.seconds, time.nanos))
}

/// Sets the default order of a list.
fn usually_by(name: &str, sort: &mut String) {
    if sort.trim().is_empty() {
        *sort = name.to_owned();
    }
}

/// `name`, with a number if one of `taken` looks the same.
fn unused_name(name: &str, taken: impl Iterator<Item = impl AsRef<str>>) -> String {
    let taken: BTreeSet<_> = taken.map(|other| look(other.as_ref())).collect();
    let mut candidates = std::iter::once(name.to_owned()).chain((2..).map(|number: u32| format!("{name} {number}")));
    candidates.find(|candidate| !taken.contains(&look(candidate))).unwrap_or_default()
}

/// The error for a change that was carried out, but whose record no longer exists.
fn gone(what: &str) -> AdminError {
    AdminError::new(Kind::NotFound, format!("the change was carried out, but the {what} has been deleted since"))
}

/// How many replies can wait for a slow reader.
const REPLY_BUFFER: usize = 64;

/// Runs `work` in a separate task, so that it continues if the caller disconnects. Streams its progress, and then its
/// result.
fn stream_work<T, W, R>(
    work: impl FnOnce(Progress) -> W,
    told: impl Fn(Told) -> T + Send + 'static,
    result: impl FnOnce(R) -> Option<T> + Send + 'static,
) -> Replies<T>
where
    T: Send + 'static,
    R: Send + 'static,
    W: Future<Output = Result<R, AdminError>> + Send + 'static,
{
    let (progress, listener): (Progress, UnboundedReceiver<Told>) = Progress::channel();
    let work = tokio::spawn(work(progress));
    let (tx, rx) = mpsc::channel(REPLY_BUFFER);
    tokio::spawn(async move {
        let mut steps = UnboundedReceiverStream::new(listener);
        // Ends when the work drops its sender.
        while let Some(step) = steps.next().await {
            if tx.send(Ok(told(step))).await.is_err() {
                return;
            }
        }
        let last = match work.await {
            Ok(Ok(done)) => result(done).map(Ok),
            Ok(Err(error)) => Some(Err(error)),
            Err(_) => Some(Err(AdminError::new(
                Kind::Internal,
                "the command stopped unexpectedly; check the log of the node",
            ))),
        };
        if let Some(last) = last {
            // The caller may have disconnected.
            let _ = tx.send(last).await;
        }
    });
    Box::pin(ReceiverStream::new(rx))
}
