//! The page on which the user confirms the result of an order form.

use super::customer;
use crate::orders::{Effect, OrderReply};
use axum::response::Response;
use web::cell::Cell;
use web::cells;
use web::fields::Fields;
use web::shell::Shell;
use web::table::{Table, column, numbers, sentences};
use web::view::{Badge, Tone};

fn row(effect: &Effect) -> Vec<Cell> {
    let words = |rules: &[String]| if rules.is_empty() { "default rules".to_owned() } else { rules.join("; ") };
    let rules_before =
        (effect.rules_before != effect.rules_after).then(|| format!("Before: {}", words(&effect.rules_before)));
    cells![
        &effect.tag,
        effect.from.to_string(),
        effect.before,
        effect.after,
        Cell::from(words(&effect.rules_after)).below(rules_before)
    ]
}

pub fn page(mut shell: Shell, preview: &OrderReply, form: Fields) -> Response {
    shell.crumb = customer::place(&preview.order.smart_account, &preview.order.virtual_account);
    shell = shell.lead("Review the result before you confirm. Nothing has been changed yet.");
    if let Some(quote) = &preview.quote {
        for warning in &quote.warnings {
            shell = shell.part(Some(Cell::from(Badge(Tone::Warn, "Warning")).and(warning).class("caution")));
        }
        let columns = [column("License"), column("From"), numbers("Before"), numbers("After"), sentences("Rules")];
        shell = shell.table(Table::small(&columns, quote.effects.iter().map(row)).empty("Nothing changes."));
    }
    shell.form(form.says("The customer's server receives the change at its next synchronization.")).page()
}
