//! Splits an options file into lines and words.

use super::{QUOTES, is_group, is_option};

/// Twice what one rule file can change. Each line and each word costs memory.
const MAX_LINES: usize = 100_000;
/// Enough for the most members of a server, and for the rules beside them.
const MAX_WORDS: usize = 600_000;

/// The lines with their numbers, joined where they end with a backslash.
pub(super) fn logical_lines(text: &str) -> Result<Vec<(usize, String)>, String> {
    let mut lines: Vec<(usize, String)> = Vec::new();
    let mut words = 0;
    let mut is_continued = false;
    let mut is_in_group = false;
    for (index, line) in text.lines().map(input::typed::trim).enumerate().filter(|(_, line)| !line.starts_with('#')) {
        let content = line.trim_end_matches('\\').trim_end();
        words += content
            .split(|c: char| c == ',' || c.is_whitespace() || QUOTES.contains(&c))
            .filter(|word| !word.is_empty())
            .count();
        match lines.last_mut() {
            // A backslash that was left behind must not turn the next rule into members.
            Some((_, joined)) if is_continued && !(is_in_group && is_option(line)) => joined.extend([" ", content]),
            _ if content.is_empty() => continue,
            _ => {
                is_in_group = is_group(content);
                lines.push((index + 1, content.to_owned()));
            }
        }
        is_continued = line.ends_with('\\');
        if lines.len() > MAX_LINES || words > MAX_WORDS {
            return Err(format!(
                "it has more than {MAX_LINES} lines or {MAX_WORDS} words; check that it is the right file"
            ));
        }
    }
    Ok(lines)
}

/// The words of a line.
pub(super) struct Words<'a> {
    pub certain: Vec<&'a str>,
    /// A member of a group with a `#` in it, which may start a comment. The words after it are not read.
    pub doubtful: Option<&'a str>,
}

/// Splits a line at spaces outside of quotes, up to a comment.
pub(super) fn words(line: &str) -> Result<Words<'_>, String> {
    let has_members = is_group(line);
    let mut certain = Vec::new();
    let mut rest = line.trim_start();
    while !rest.is_empty() && !rest.starts_with('#') {
        let (word, after) = match rest.strip_prefix(QUOTES) {
            Some(inside) => inside.split_once(QUOTES).ok_or("a quote is not closed")?,
            None => rest.split_once(char::is_whitespace).unwrap_or((rest, "")),
        };
        // The keyword and the name of the group come first.
        let is_member = has_members && certain.len() >= 2;
        if is_member && word.contains('#') && !rest.starts_with(QUOTES) {
            return Ok(Words { certain, doubtful: Some(word) });
        }
        certain.push(input::typed::trim(word));
        rest = after.trim_start();
    }
    Ok(Words { certain, doubtful: None })
}
