//! Converts the manual's Markdown to HTML.

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd, html};
use std::collections::HashMap;

/// A rendered page, without its frame.
pub struct Article {
    pub title: String,
    pub html: String,
    pub sections: Vec<Section>,
}

/// A heading with the plain text up to the next heading.
#[derive(Default)]
pub struct Section {
    pub heading: String,
    pub anchor: String,
    pub text: String,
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

/// A link whose target fails `is_served` keeps only its text.
pub fn render(markdown: &str, is_served: impl Fn(&str) -> bool) -> Article {
    let mut events: Vec<_> = Parser::new_ext(markdown, Options::ENABLE_TABLES).collect();
    let sections = sections(&events);
    let mut anchors = sections.iter().map(|section| section.anchor.clone());
    let mut keeps_link = true;
    events.retain_mut(|event| {
        match event {
            Event::Start(Tag::Heading { id, .. }) => *id = anchors.next().map(Into::into),
            // Alignment needs inline styles, which the content security policy forbids.
            Event::Start(Tag::Table(alignments)) => alignments.clear(),
            Event::Start(Tag::Link { dest_url, .. }) => {
                keeps_link = is_served(dest_url);
                return keeps_link;
            }
            Event::End(TagEnd::Link) => return keeps_link,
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
    Article { title: sections.first().map(|first| first.heading.clone()).unwrap_or_default(), html, sections }
}

fn sections(events: &[Event<'_>]) -> Vec<Section> {
    let mut sections = Vec::new();
    let mut repeats = HashMap::new();
    for event in events {
        if matches!(event, Event::Start(Tag::Heading { .. })) {
            sections.push(Section::default());
        }
        let Some(section) = sections.last_mut() else { continue };
        match event {
            Event::Text(text) | Event::Code(text) => section.text.push_str(text),
            Event::End(TagEnd::Heading(_)) => {
                section.heading = std::mem::take(&mut section.text);
                section.anchor = anchor(&section.heading, &mut repeats);
            }
            Event::SoftBreak
            | Event::HardBreak
            | Event::Start(Tag::Paragraph | Tag::Item | Tag::TableCell | Tag::CodeBlock(_)) => section.text.push(' '),
            _ => {}
        }
    }
    sections
}

/// The anchor that GitHub and mdBook give to a heading. `repeats` counts the earlier anchors of the page.
fn anchor(heading: &str, repeats: &mut HashMap<String, usize>) -> String {
    let mut anchor = heading.to_lowercase().replace(' ', "-");
    anchor.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
    match *repeats.entry(anchor.clone()).and_modify(|count| *count += 1).or_insert(0) {
        0 => anchor,
        count => format!("{anchor}-{count}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_heading_has_its_own_anchor() {
        let article = render("# The `user's` page\n## Fixed\n## Fixed", |_| true);
        assert_eq!(article.title, "The user's page");
        for anchor in ["the-users-page", "fixed", "fixed-1"] {
            assert!(article.html.contains(&format!(r#" id="{anchor}""#)), "{}", article.html);
        }
    }

    #[test]
    fn raw_html_is_shown_as_text_and_comments_are_hidden() {
        assert_eq!(render("<!-- generated -->\nUse <NAME>.", |_| true).html.trim(), "<p>Use &lt;NAME&gt;.</p>");
    }

    #[test]
    fn links_to_unserved_files_become_text() {
        assert_eq!(render("[a](a/) [b](b.md)", |link| link == "b.md").html.trim(), r#"<p>a <a href="b.md">b</a></p>"#);
    }
}
