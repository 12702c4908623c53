//! Lists of names, as people type, paste or export them.

use crate::typed::{is_blank, trim};

/// The items of a list with line breaks, commas, semicolons or tabs. A `#` at the start of a word begins a comment.
/// A space separates nothing, because a login name can have one.
#[must_use]
pub fn items(text: &str) -> Vec<String> {
    let lines = text.split(['\r', '\n']).map(without_comment);
    let items = lines.flat_map(|line| line.split([',', ';', '\t'])).map(|item| trim(trim(item).trim_matches('"')));
    items.filter(|item| !item.is_empty()).map(str::to_owned).collect()
}

fn without_comment(line: &str) -> &str {
    let line = line.trim_start_matches(is_blank);
    let mut before_marks = line.match_indices('#').map(|(at, _)| &line[..at]);
    before_marks.find(|before| before.is_empty() || before.ends_with(char::is_whitespace)).unwrap_or(line)
}

#[cfg(test)]
mod tests {
    #[test]
    fn separators_quotes_and_comments_are_no_part_of_a_name() {
        let items = super::items("# design, 2030\r\nann, bob;\"Eve Adams\"\tjo # lead\rkim\u{a0}\n\n");
        assert_eq!(items, ["ann", "bob", "Eve Adams", "jo", "kim"]);
    }
}
