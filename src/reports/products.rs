//! Reports about product instances. They read each instance, so do not run them on a thread that serves requests.

use super::{Scope, links};
use license::{Millis, VirtualAccount};
use std::collections::BTreeMap;
use web::cell::{Cell, link};
use web::cells;
use web::list::{Asked, href};
use web::table::{Table, column, numbers};

fn product_type(name: &str, va: &VirtualAccount) -> Cell {
    link(
        if name.is_empty() { "No type" } else { name },
        href("/product-instances", [("va", va.id.to_string().as_str()), ("q", name)]),
    )
}

pub(crate) fn use_by_product(scope: &Scope<'_>, asked: &Asked) -> Table {
    let columns = [
        column("License"),
        column("Product Type"),
        column("Virtual Account"),
        numbers("Product Instances"),
        numbers("Count"),
        numbers("Most by one"),
        numbers("Purchased"),
    ];
    let rows = scope.vas.iter().flat_map(|(_, va)| {
        let mut sums = BTreeMap::<_, [u64; 3]>::new();
        for instance in scope.state.instances_of(va.id, None) {
            for (license, count) in instance.usage.iter() {
                let sum = sums.entry((*license, &*instance.product_type)).or_default();
                *sum = [sum[0] + 1, sum[1] + count, sum[2].max(*count)];
            }
        }
        sums.into_iter().map(|((id, name), [instances, count, most])| {
            let purchased = scope.state.pool(va.id, id).map(|pool| pool.purchased);
            cells![
                scope.state.license(id).map(links::license),
                product_type(name, va),
                scope.va_link(va),
                instances,
                count,
                most,
                purchased
            ]
        })
    });
    Table::of(asked, &columns, rows).search("License or product type").empty("No licenses are in use.")
}

pub(crate) fn by_state(scope: &Scope<'_>, asked: &Asked) -> Table {
    let columns = [
        column("Product Type"),
        column("Virtual Account"),
        numbers("Instances"),
        numbers("Out of Compliance"),
        numbers("Seen in 24 hours"),
        numbers("1–30 days"),
        numbers("30–90 days"),
        numbers("Longer ago"),
    ];
    let state = scope.state;
    let rows = scope.vas.iter().flat_map(|(_, va)| {
        let mut sums = BTreeMap::<_, [u64; 6]>::new();
        for instance in state.instances_of(va.id, None) {
            let [all, short, ages @ ..] = sums.entry(&*instance.product_type).or_default();
            *all += 1;
            *short += u64::from(instance.usage.iter().any(|(id, _)| {
                state.pool(va.id, *id).is_some_and(|pool| pool.is_short_for(instance.over_used_in(*id)))
            }));
            ages[[1, 30, 90].partition_point(|days| instance.last_contact.plus(days * Millis::DAY) <= state.now())] +=
                1;
        }
        sums.into_iter().map(|(name, counts)| {
            [product_type(name, va), scope.va_link(va)].into_iter().chain(counts.map(Cell::from)).collect::<Vec<_>>()
        })
    });
    Table::of(asked, &columns, rows).search("Product type or account").empty("No product instance is registered.")
}
