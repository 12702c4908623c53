//! Converts the manual's Markdown to HTML.

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd, html};
use std::collections::HashMap;

/// A rendered page, without its frame.
pub struct Article {
    pub title: String,
    pub html: String,
}

/// A group of pages in the table of contents.
pub struct Part {
    pub title: String,
    pub chapters: Vec<Chapter>,
}

/// A link in the table of contents.
pub struct Chapter {
    pub title: String,
    pub path: String,
    pub nested: bool,
}

/// Reads `docs/SUMMARY.md`, which has one heading or link on each line.
pub fn contents(summary: &str) -> Vec<Part> {
    let mut parts = Vec::new();
    for line in summary.lines() {
        if let Some(title) = line.strip_prefix("# ") {
            parts.push(Part { title: title.to_owned(), chapters: Vec::new() });
        } else if let Some(part) = parts.last_mut() {
            part.chapters.extend(chapter(line));
        }
    }
    parts
}

fn chapter(line: &str) -> Option<Chapter> {
    let (title, link) = line.split_once('[')?.1.strip_suffix(')')?.split_once("](")?;
    let path = link.strip_prefix("../").map_or_else(|| format!("docs/{link}"), str::to_owned);
    Some(Chapter { title: title.to_owned(), path, nested: line.starts_with(' ') })
}

pub fn render(markdown: &str) -> Article {
    let mut events: Vec<_> = Parser::new_ext(markdown, Options::ENABLE_TABLES).collect();
    let headings = headings(&events);
    let mut anchors = anchors(&headings);
    let mut links_to_directory = false;
    events.retain_mut(|event| {
        match event {
            Event::Start(Tag::Heading { id, .. }) => *id = anchors.next().map(Into::into),
            // Alignment needs inline styles, which the content security policy forbids.
            Event::Start(Tag::Table(alignments)) => alignments.clear(),
            // Directories are not served, so only the text of such a link remains.
            Event::Start(Tag::Link { dest_url, .. }) => {
                links_to_directory = dest_url.ends_with('/') && !dest_url.contains("://");
                return !links_to_directory;
            }
            Event::End(TagEnd::Link) => return !links_to_directory,
            Event::Html(text) | Event::InlineHtml(text) if text.starts_with("<!--") => return false,
            Event::Html(text) | Event::InlineHtml(text) => *event = Event::Text(text.clone()),
            _ => {}
        }
        true
    });
    let mut html = String::new();
    html::push_html(&mut html, events.into_iter());
    // Wide blocks scroll sideways, and need the focus to do so by keyboard.
    let html = html
        .replace("<pre>", r#"<pre tabindex="0">"#)
        .replace("<table>", r#"<table tabindex="0">"#)
        .replace("<th>", r#"<th scope="col">"#);
    Article { title: headings.first().cloned().unwrap_or_default(), html }
}

fn headings(events: &[Event<'_>]) -> Vec<String> {
    let mut headings = Vec::new();
    let mut heading = String::new();
    for event in events {
        match event {
            Event::Start(Tag::Heading { .. }) => heading.clear(),
            Event::Text(text) | Event::Code(text) => heading.push_str(text),
            Event::End(TagEnd::Heading(_)) => headings.push(heading.clone()),
            _ => {}
        }
    }
    headings
}

/// The anchors that GitHub and mdBook give to these headings.
fn anchors(headings: &[String]) -> impl Iterator<Item = String> {
    let mut repeats = HashMap::new();
    headings.iter().map(move |heading| {
        let mut anchor = heading.to_lowercase().replace(' ', "-");
        anchor.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
        match *repeats.entry(anchor.clone()).and_modify(|count| *count += 1).or_insert(0) {
            0 => anchor,
            count => format!("{anchor}-{count}"),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_heading_has_its_own_anchor() {
        let article = render("# The `user's` page\n## Fixed\n## Fixed");
        assert_eq!(article.title, "The user's page");
        for anchor in ["the-users-page", "fixed", "fixed-1"] {
            assert!(article.html.contains(&format!(r#" id="{anchor}""#)), "{}", article.html);
        }
    }

    #[test]
    fn raw_html_is_shown_as_text_and_comments_are_hidden() {
        assert_eq!(render("<!-- generated -->\nUse <NAME>.").html.trim(), "<p>Use &lt;NAME&gt;.</p>");
    }

    #[test]
    fn links_to_directories_become_text() {
        assert_eq!(render("[a](a/) [b](b.md)").html.trim(), r#"<p>a <a href="b.md">b</a></p>"#);
    }
}
