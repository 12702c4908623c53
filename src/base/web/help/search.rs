//! Full-text search in the manual.

use super::markdown::{Article, Section};
use std::cmp::Reverse;

/// The search needs no session, and each term costs one pass over the manual.
pub const MAX_TERMS: usize = 12;
/// More results than this call for a better query.
const MAX_HITS: usize = 30;
/// The words of an excerpt: about two lines, of which a few precede the match.
const EXCERPT_WORDS: usize = 32;
const LEADING_WORDS: usize = 8;

/// The searchable sections of all pages.
pub struct Index<'a>(Vec<Entry<'a>>);

struct Entry<'a> {
    path: &'a str,
    title: &'a str,
    section: &'a Section,
    /// The title, the heading and the text.
    lowercase: String,
}

/// The best matches, and the number of all matches.
pub struct Results {
    pub hits: Vec<Hit>,
    pub total: usize,
}

/// A section that contains every term.
pub struct Hit {
    pub href: String,
    pub title: String,
    pub excerpt: Vec<Word>,
}

/// A word of an excerpt.
pub struct Word {
    pub text: String,
    pub is_match: bool,
}

impl<'a> Index<'a> {
    /// Takes each page with its path.
    pub fn new(pages: impl IntoIterator<Item = (&'a str, &'a Article)>) -> Self {
        let mut entries = Vec::new();
        for (path, Article { title, sections, .. }) in pages {
            for section in sections {
                let lowercase = format!("{title} {} {}", section.heading, section.text).to_lowercase();
                entries.push(Entry { path, title, section, lowercase });
            }
        }
        Self(entries)
    }

    /// `None` if the query has no terms, or more than [`MAX_TERMS`].
    pub fn search(&self, query: &str) -> Option<Results> {
        let query = query.to_lowercase();
        let terms = query.split_whitespace().map(|term| term.trim_matches(['"', '`', '?', ',', '.', ':']));
        let terms: Vec<&str> = terms.filter(|term| !term.is_empty()).collect();
        if !(1..=MAX_TERMS).contains(&terms.len()) {
            return None;
        }
        let mut found: Vec<_> =
            self.0.iter().filter(|entry| terms.iter().all(|term| entry.lowercase.contains(term))).collect();
        found.sort_by_cached_key(|entry| Reverse(entry.rank(&terms)));
        Some(Results { hits: found.iter().take(MAX_HITS).map(|entry| entry.hit(&terms)).collect(), total: found.len() })
    }
}

impl Entry<'_> {
    /// Terms in the heading count most. Sections of equal rank stay in the order of the manual.
    fn rank(&self, terms: &[&str]) -> usize {
        let has_phrase = self.lowercase.contains(&terms.join(" "));
        2 * count(&self.section.heading, terms) + count(self.title, terms) + usize::from(has_phrase) * terms.len()
    }

    fn hit(&self, terms: &[&str]) -> Hit {
        let Section { heading, anchor, text } = self.section;
        let title = if heading == self.title { heading.clone() } else { format!("{} › {heading}", self.title) };
        Hit { href: format!("/help/{}#{anchor}", self.path), title, excerpt: excerpt(text, terms) }
    }
}

/// How many of the terms occur in `text`.
fn count(text: &str, terms: &[&str]) -> usize {
    let text = text.to_lowercase();
    terms.iter().filter(|term| text.contains(**term)).count()
}

fn excerpt(text: &str, terms: &[&str]) -> Vec<Word> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let first_match = words.iter().position(|word| count(word, terms) > 0).unwrap_or_default();
    let start = first_match.saturating_sub(LEADING_WORDS);
    let end = words.len().min(start + EXCERPT_WORDS);
    let before = (start > 0).then_some("…");
    let after = (end < words.len()).then_some("…");
    let shown = before.into_iter().chain(words[start..end].iter().copied()).chain(after);
    shown.map(|word| Word { text: word.to_owned(), is_match: count(word, terms) > 0 }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::help::markdown::render;

    #[test]
    fn a_section_needs_every_term_and_headings_rank_first() {
        let article = render("# Backup\n## Save\nTest a\n`restore` in Zürich.\n## Restore\nStop first.", |_| true);
        let index = Index::new([("a.md", &article)]);
        let links = |query| Vec::from_iter(index.search(query).unwrap().hits.into_iter().map(|hit| hit.href));
        assert_eq!(links("backup RESTORE?"), ["/help/a.md#restore", "/help/a.md#save"]);
        assert_eq!(links("restore ZÜRICH"), ["/help/a.md#save"]);
        assert!(links("restore witness").is_empty());
        assert!(index.search(" ? ").is_none());
        assert!(index.search(&"a ".repeat(MAX_TERMS + 1)).is_none());
    }

    #[test]
    fn an_excerpt_surrounds_the_first_match() {
        let words = excerpt(&format!("{0} Seats {0}", "ä ".repeat(50)), &["seat"]);
        assert_eq!(words.len(), EXCERPT_WORDS + 2);
        assert_eq!(words.iter().position(|word| word.is_match), Some(LEADING_WORDS + 1));
    }
}
