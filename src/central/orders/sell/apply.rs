//! Carries out a booking in its book.

use super::OrderAction;
use crate::book::{Book, Context, LineId};
use crate::catalog::Catalog;
use crate::holdings::Loss;
use crate::refusal::{Result, invalid};
use crate::subscription::SubscriptionAction;

/// The result of a booking.
pub struct Booked {
    /// The index of the order that it has made or changed.
    pub order: usize,
    pub warnings: Vec<String>,
    /// A line for people about the grace period of what ends.
    pub about_grace: Option<String>,
}

impl Book {
    /// `named` is the index of the order that `action` names, if that exists. `is_final` takes the grace period from
    /// what a cancellation or a change takes away.
    pub fn book(
        &mut self,
        action: &OrderAction,
        named: Option<usize>,
        is_final: bool,
        catalog: &mut Catalog,
        context: &mut Context,
    ) -> Result<Booked> {
        let before = self.clone();
        let mut warnings = self.subscription_warnings(action, named, context.now);
        let order = match (action, named) {
            (OrderAction::Add(sale), _) => {
                warnings.extend(sale.lines.iter().flat_map(|new| new.policy.warnings()));
                self.sell(catalog, sale.lines.clone(), context)?
            }
            (OrderAction::Set(id, state), _) => {
                let first = named.unwrap_or_else(|| self.open_subscription(id, context));
                warnings = self.set_subscription(first, state, catalog, context)?;
                first
            }
            (OrderAction::Renew(_, renewal), Some(order)) => self.renew(order, renewal, context)?,
            (OrderAction::Change(_, request), Some(order)) => self.change(order, request, context)?,
            (OrderAction::Cancel(_, request), Some(order)) => self.cancel(order, request, context)?,
            (OrderAction::Subscription(_, action), Some(first)) => {
                warnings = self.update_subscription(first, action, catalog, context)?;
                first
            }
            (_, None) => return Err(invalid("order", "this request needs an existing order")),
        };
        let about_grace = self.settle_grace(&before, (action, order), is_final, context)?;
        warnings.extend(self.rule_warnings(&before, catalog));
        Ok(Booked { order, warnings, about_grace })
    }

    /// Makes what a cancellation or a change takes away final. Otherwise returns a line that names this option, if a
    /// grace period follows.
    fn settle_grace(
        &mut self,
        before: &Self,
        (action, order): (&OrderAction, usize),
        is_final: bool,
        context: &Context,
    ) -> Result<Option<String>> {
        let (loss, line) = match action {
            OrderAction::Cancel(_, request) => (Loss::Cancellation, request.line),
            OrderAction::Change(_, request) => (Loss::Reduction, request.line),
            OrderAction::Subscription(_, SubscriptionAction::Cancel(request)) => {
                (Loss::Cancellation, request.event.line)
            }
            OrderAction::Subscription(_, SubscriptionAction::Change(request)) => (Loss::Reduction, request.event.line),
            _ if is_final => return Err(invalid("final", "only a cancellation or a change can be final")),
            _ => return Ok(None),
        };
        let items = self.chosen(order, line)?;
        if is_final {
            let losing = items.into_iter().filter(|item| self.make_final(*item, &[loss], context)).count();
            return Ok((losing == 0).then(|| "Nothing is taken away, so nothing is final.".into()));
        }
        let has_grace = |item: &LineId| self.policy(&self.line(*item).tag, context.now).grace() > 0;
        let is_open = items.into_iter().filter(has_grace).any(|item| self.has_new_loss(before, item, loss));
        let text = "Products keep what ends for its grace period. For a final end, with no grace period, use --final (REST: \
                    ?final=true).";
        Ok(is_open.then(|| text.to_owned()))
    }
}
