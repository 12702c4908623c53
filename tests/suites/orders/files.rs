//! License files under the random sales of `requests`: files and server together have exactly what was sold.

use super::requests::{TAGS, Vendor};
use super::{Central, REQUESTS};
use license::Millis;
use licraft_orders::{
    Book, Context, FileAction, FileItem, FileState, IssueFile, LicenseFile, OrderRecord, ReplaceFile,
};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

const DAYS: [u64; 9] = [0, 1, 7, 13, 29, 31, 59, 364, 1_000];

fn random_action(random: &mut StdRng) -> FileAction {
    let [machine, other] = [(); 2].map(|()| format!("PC-{}", random.random_range(0..3)));
    match random.random_range(0..6) {
        0 => FileAction::Withdraw(machine),
        1 => FileAction::Replace(machine, ReplaceFile { machine: other, label: None }),
        2 => {
            let tag = TAGS[random.random_range(0..TAGS.len())].to_owned();
            let items = vec![FileItem { tag, quantity: random.random_range(1..8) }];
            FileAction::Issue(IssueFile { machine, items, uncounted: true, label: None })
        }
        _ => FileAction::Issue(IssueFile { machine, uncounted: true, ..IssueFile::default() }),
    }
}

fn change(book: &Book, first: usize, action: &FileAction, has_server: bool, now: Millis) -> Option<(Book, usize)> {
    let mut next = book.clone();
    let context = Context { now, actor: "vendor", last_order_number: &mut 0 };
    let change = next.change_file(first, action, has_server, &context).ok()?;
    (!change.is_repeat).then_some((next, change.index))
}

fn held(order: &OrderRecord) -> impl Iterator<Item = &LicenseFile> {
    order.files.iter().filter(|file| file.is_held())
}

fn signed(file: &LicenseFile, tag: &str, at: Millis) -> u64 {
    let terms = file.licenses.iter().filter(|license| license.tag == tag).flat_map(|license| &license.terms);
    terms.filter(|term| term.in_force(at)).map(|term| term.quantity).sum()
}

/// "A file counts against the quantity of its subscription", and the server gets all the rest.
fn assert_server_has_the_rest(central: &Central, now: Millis) {
    let book = &central.book;
    let delivered = book.for_delivery().server_licenses(now);
    for at in DAYS.map(|days| now.plus(days * Millis::DAY)) {
        for (tag, sold) in TAGS.into_iter().zip(central.purchased(at)) {
            let mut in_files = 0;
            for (first, order) in book.orders().iter().enumerate().filter(|(_, order)| !order.files.is_empty()) {
                let counts: u64 = held(order).filter_map(|file| file.counts.get(tag)).sum();
                in_files += counts.min(central.of_subscription(first, at).get(tag).copied().unwrap_or(0));
            }
            let on_server = delivered.iter().find(|one| one.tag == tag).map_or(0, |one| one.purchased_at(at));
            assert_eq!(on_server + in_files, sold, "{tag} on {}", at.day());
        }
    }
    for sold in book.licenses(now).iter().filter(|sold| !sold.terms.is_empty()) {
        let has_term = delivered.iter().any(|one| one.tag == sold.tag && !one.terms.is_empty());
        assert!(has_term, "{} looks as if it was never sold", sold.tag);
    }
}

/// A new file "never gives more than its count or its subscription", even together with the other current ones.
fn assert_signed_is_sold(central: &Central, first: usize, index: usize, now: Millis) {
    let rows = central.book.files_of(first, now);
    let files = &central.book.orders()[first].files;
    assert_eq!(rows[index].state, FileState::Current, "{:?}", files[index]);
    for at in DAYS.map(|days| now.plus(days * Millis::DAY)) {
        let sold = central.of_subscription(first, at);
        for tag in TAGS {
            assert!(signed(&files[index], tag, at) <= files[index].counts.get(tag).copied().unwrap_or(0));
            let current = files.iter().zip(&rows).filter(|(_, row)| row.state == FileState::Current);
            let total: u64 = current.map(|(file, _)| signed(file, tag, at)).sum();
            assert!(total <= sold.get(tag).copied().unwrap_or(0), "{tag} on {}: {files:?}", at.day());
        }
    }
}

#[test]
fn files_and_server_together_have_what_was_sold() {
    let mut issued = 0;
    let seeds = if std::env::var_os("LICRAFT_TEST_ALL").is_some() { 1_000 } else { 40 };
    for seed in 0..seeds {
        println!("seed {seed}");
        let mut vendor = Vendor::new(seed);
        let mut random = StdRng::seed_from_u64(seed);
        let mut central = Central::new();
        for _ in 0..REQUESTS {
            let request = vendor.next(&Vec::from_iter(central.book.orders().iter().map(OrderRecord::id)));
            let now = vendor.now;
            central = central.after(&request, now).unwrap_or(central);
            let subscriptions = central.book.subscription_orders();
            if subscriptions.is_empty() {
                continue;
            }
            let first = subscriptions[random.random_range(0..subscriptions.len())][0];
            let action = random_action(&mut random);
            if let Some((book, index)) = change(&central.book, first, &action, seed % 2 == 0, now) {
                central.book = book;
                if !matches!(action, FileAction::Withdraw(_)) {
                    issued += 1;
                    assert_signed_is_sold(&central, first, index, now);
                }
            }
            assert_server_has_the_rest(&central, now);
        }
    }
    assert!(issued > seeds, "too little happened: {issued}");
}
