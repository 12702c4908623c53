//! The page on which the user confirms the result of the form of a subscription.

use super::customer;
use axum::response::Response;
use license::Millis;
use orders::{Effect, OrderReply};
use web::cell::Cell;
use web::cells;
use web::fields::Fields;
use web::shell::Shell;
use web::table::{Table, column, numbers, sentences};
use web::view::{Badge, Tone};

/// `previous` is the row above. Rules that it has already named are left out, and so is a row without other news.
fn row(effect: &Effect, previous: Option<&Effect>) -> Option<Vec<Cell>> {
    let words = |rules: &[String]| {
        if rules.is_empty() { "Default: overage has no limit".to_owned() } else { web::words::rules(&rules.join("; ")) }
    };
    let is_known = previous.is_some_and(|above| above.tag == effect.tag && above.rules_after == effect.rules_after);
    let has_changed = effect.before > 0 && effect.rules_before != effect.rules_after;
    let rules = (!is_known).then(|| {
        Cell::from(words(&effect.rules_after))
            .below(has_changed.then(|| format!("Before: {}", words(&effect.rules_before))))
    });
    let has_news = !is_known || effect.before != effect.after;
    has_news.then(|| cells![&effect.tag, effect.from.to_string(), effect.before, effect.after, rules])
}

pub fn page(mut shell: Shell, (preview, is_new_customer): (&OrderReply, bool), form: Fields, now: Millis) -> Response {
    if !is_new_customer {
        shell.crumb = customer::place(&preview.order.smart_account, &preview.order.virtual_account);
    }
    // The other lines say what the table does.
    shell = shell.lead(preview.done.lines().next().map(web::words::rules));
    if is_new_customer {
        shell = shell
            .part(Some(Cell::from(format!("{} will be a new customer.", preview.order.smart_account)).class("line")));
    }
    if let Some(quote) = &preview.quote {
        for warning in &quote.warnings {
            shell = shell.part(Some(
                Cell::from(Badge(Tone::Warn, "Warning"))
                    .and(web::cell::linked(&web::words::rules(warning), &[]))
                    .class("caution"),
            ));
        }
        let changes = quote.effects.iter().filter(|one| one.before != one.after || one.rules_before != one.rules_after);
        let previous = [None].into_iter().chain(changes.clone().map(Some));
        let rows = changes.zip(previous).filter_map(|(effect, previous)| row(effect, previous));
        let columns = [column("License"), column("From"), numbers("Before"), numbers("After"), sentences("Rules")];
        shell = shell.table(Table::small(&columns, rows).empty("No quantity changes."));
    }
    let form = preview.stops_in_words(now).into_iter().fold(form, |form, stop| form.says(&stop));
    let says = "Nothing has been changed yet. After you confirm, the customer's server receives the change at its next \
                synchronization.";
    shell.form(form.says(says)).page()
}
