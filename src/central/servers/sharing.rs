//! What a server reports about the counting of runs and named users.

use crate::sales::{StoredBook, still_shared_by};
use crate::store::{AccountRecord, Change};
use documents::SyncRequest;
use license::{MAX_MESSAGE, MAX_SHARING_PRODUCTS_SENT};

/// Replaces the last report in `account`, and raises an event if the new one shows more sharing.
pub fn note_sharing(account: &mut AccountRecord, book: &StoredBook, request: &SyncRequest, change: &mut Change) {
    let known = still_shared_by(account, book, change.now);
    account.synchronized = Some(change.now);
    account.counts_runs = request.counts_runs;
    account.sharing_products.clear();
    // The customer controls this text, and terminals print it.
    let is_printable = |product: &String| product.len() <= MAX_MESSAGE && !product.contains(char::is_control);
    // Only the vendor's tags count, and only as many products as an honest server sends, so none can fill the disk.
    let own = request.sharing_products.iter().filter(|(tag, _)| book.held.contains_key(*tag));
    let reported = own.flat_map(|(tag, products)| products.iter().map(move |product| (tag, product)));
    for (tag, product) in reported.filter(|(_, product)| is_printable(product)).take(MAX_SHARING_PRODUCTS_SENT) {
        account.sharing_products.entry(tag.clone()).or_default().push(product.clone());
    }
    let mut news = still_shared_by(account, book, change.now);
    news.retain(|shared| shared.is_new(&known));
    // One event is enough, and an old server can have hundreds of licenses.
    let message = match &news[..] {
        [] => return,
        [only] => only.to_string(),
        [first, others @ ..] => format!("{first} More licenses are affected: {}.", others.len()),
    };
    change.note_account("still-shared", account, message);
}
