//! Estimates the memory that the TOML parser needs for a text. The parser has no limit of its own, and builds its whole
//! tree before anything can be checked. Two bytes of a text can cost it a kilobyte.

use toml_parser::Source;
use toml_parser::lexer::TokenKind;

/// Enough for the most groups and members of a server, with thousands of rules.
const BUDGET: usize = 160 << 20;

/// What fits into [`BUDGET`], in the unit that a user can count.
pub(crate) const LIMIT: &str = "about 500000 group members, 200000 rules or 30000 sections";

/// The bytes for each token and its event, and in addition for a key or value, a list, and a table.
const TOKEN: usize = 48;
const VALUE: usize = 128;
const LIST: usize = 256;
const TABLE: usize = 1_280;

/// Longer paths are not compared, so that the time stays linear.
const LONGEST_PATH: usize = 512;

pub(crate) fn is_affordable(text: &str) -> bool {
    let mut cost = 0;
    let mut line_start = 0;
    let mut has_inline_table = false;
    let mut last_header = "";
    let mut last_entry = "";
    for token in Source::new(text).lex() {
        let span = token.span();
        let is_first = span.start() == line_start;
        let line = text.get(line_start..span.end()).unwrap_or_default();
        let is_header = line.starts_with('[');
        cost += TOKEN;
        match token.kind() {
            TokenKind::Whitespace if is_first => line_start = span.end(),
            TokenKind::Newline => {
                if has_inline_table {
                    last_header = "";
                    last_entry = "";
                } else if is_header {
                    last_header = line;
                    last_entry = "";
                } else {
                    last_entry = line;
                }
                has_inline_table = false;
                line_start = span.end();
            }
            TokenKind::Dot => {
                // Lines such as `cap."user ann" = 1` and `cap."user bob" = 2` share their table.
                let last = if is_header { last_header } else { last_entry };
                let is_known = !has_inline_table && line.len() <= LONGEST_PATH && last.starts_with(line);
                cost += if is_known { 0 } else { TABLE };
            }
            TokenKind::LeftCurlyBracket => {
                has_inline_table = true;
                cost += TABLE;
            }
            TokenKind::LeftSquareBracket => cost += if is_first { TABLE } else { LIST },
            TokenKind::Whitespace
            | TokenKind::Comment
            | TokenKind::Comma
            | TokenKind::Equals
            | TokenKind::RightSquareBracket
            | TokenKind::RightCurlyBracket => {}
            _ => cost += VALUE,
        }
        if cost > BUDGET {
            return false;
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_numbers_in_the_error_are_about_right() {
        for (most, start, entry) in [
            (500_000, "[groups.a]\nusers = [\n", "  \"ann\",\n"),
            (200_000, "[licenses.A]\n", "cap.\"user ann\" = 1\n"),
            (30_000, "", "\n[licenses.A]\ncap.\"user ann\" = 1\n"),
        ] {
            assert!(LIMIT.contains(&most.to_string()));
            let fits = |count| is_affordable(&format!("{start}{}", entry.repeat(count)));
            assert!(fits(most) && !fits(2 * most), "{entry}");
        }
    }
}
