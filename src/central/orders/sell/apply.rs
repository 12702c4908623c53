//! Carries out a booking in its book.

use super::OrderAction;
use crate::book::{Book, Context};
use crate::catalog::Catalog;
use crate::refusal::{Result, invalid};

/// The result of a booking.
pub struct Booked {
    /// The index of the order that it has made or changed.
    pub order: usize,
    pub warnings: Vec<String>,
    /// See [`Quote::ends_paid_licenses`](crate::Quote::ends_paid_licenses).
    pub ends_paid_licenses: bool,
}

impl Booked {
    pub(crate) const fn of(order: usize) -> Self {
        Self { order, warnings: Vec::new(), ends_paid_licenses: false }
    }
}

impl Book {
    /// `named` is the index of the order that `action` names, if that exists.
    pub fn book(
        &mut self,
        action: &OrderAction,
        named: Option<usize>,
        catalog: &mut Catalog,
        context: &mut Context,
    ) -> Result<Booked> {
        let before = self.clone();
        let mut booked = match (action, named) {
            (OrderAction::Add(sale), _) => {
                let order = self.sell(catalog, sale.lines.clone(), sale.billing_period, context)?;
                Booked {
                    warnings: sale.lines.iter().flat_map(|new| new.policy.warnings()).collect(),
                    ..Booked::of(order)
                }
            }
            (OrderAction::Set(id, state), _) => {
                let first = named.unwrap_or_else(|| self.open_subscription(id, context));
                self.update(first, catalog, context, |update| update.set(state))?
            }
            (_, None) => return Err(invalid("order", "this request needs an existing order")),
            (OrderAction::Subscription(_, action), Some(first)) => {
                self.update(first, catalog, context, |update| update.act(action))?
            }
            (OrderAction::Renew(_, request), Some(order)) => {
                self.update(order, catalog, context, |update| update.renew_order(order, request))?
            }
            (OrderAction::Change(_, request), Some(order)) => {
                self.update(order, catalog, context, |update| update.change_order(order, request))?
            }
            (OrderAction::Cancel(_, request), Some(order)) => {
                self.update(order, catalog, context, |update| update.cancel_order(order, request))?
            }
        };
        booked.warnings.extend(self.rule_warnings(&before, catalog));
        booked.warnings.extend(self.file_warnings(&before, context.now));
        Ok(booked)
    }

    /// Adds the first order of a subscription, still without lines, and returns its index.
    fn open_subscription(&mut self, id: &str, context: &mut Context) -> usize {
        let first = self.add_empty(format!("starts the subscription {id}"), context);
        self.name_order(first, id);
        first
    }
}
