//! A part of a page that most users never open.

use askama::Template;
use askama::filters::HtmlSafe;

#[derive(Template)]
#[template(ext = "html", source = r#"<details class="advanced"><summary>{{ title }}</summary>{{ part }}</details>"#)]
pub struct Advanced<T: HtmlSafe> {
    pub title: &'static str,
    pub part: T,
}

impl<T: HtmlSafe> HtmlSafe for Advanced<T> {}
