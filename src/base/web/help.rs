//! The built-in manual. Each file is served under `/help/` with its path in the repository, so relative links work as
//! they are written.
//!
//! It needs neither a session nor an active node, because it must be readable while the cluster is down.

mod markdown;
pub mod topics;

use crate::assets::Assets;
use crate::view::{page, problem, see_other};
use askama::Template;
use axum::Router;
use axum::extract::Path;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use http::StatusCode;
use http::header::CONTENT_TYPE;
use markdown::{Article, Part};
use std::sync::OnceLock;

const SUMMARY: &str = "docs/SUMMARY.md";

static FILES: OnceLock<Vec<File>> = OnceLock::new();

/// A page of the manual, or a file that a page links to.
struct File {
    path: &'static str,
    content: &'static [u8],
    /// Rendered at the first request.
    article: OnceLock<Article>,
}

#[derive(Template)]
#[template(path = "help.html")]
struct HelpPage<'a> {
    assets: Assets,
    path: &'a str,
    parts: &'a [Part],
    article: &'a Article,
}

/// Sets the paths and contents of the manual's files for this process. The binary embeds them, so that an edit of the
/// manual recompiles no library. Only the first call has an effect.
pub fn install(files: &[(&'static str, &'static [u8])]) {
    FILES.get_or_init(|| {
        files.iter().map(|&(path, content)| File { path, content, article: OnceLock::new() }).collect()
    });
}

pub fn routes<S: Clone + Send + Sync + 'static>() -> Router<S> {
    let start = get(|| async { see_other("/help/README.md") });
    Router::new().route("/help", start.clone()).route("/help/", start).route("/help/{*path}", get(serve))
}

fn find(path: &str) -> Option<&'static File> {
    FILES.get()?.iter().find(|file| file.path == path)
}

async fn serve(Path(path): Path<String>) -> Response {
    let Some((file, summary)) = find(&path).zip(find(SUMMARY)) else {
        return problem(StatusCode::NOT_FOUND, "Page not found", "The manual has no such page.");
    };
    let content_type = match path.rsplit('.').next() {
        Some("md") => return show(file, summary),
        Some("png") => "image/png",
        Some("svg") => "image/svg+xml",
        _ => "text/plain; charset=utf-8",
    };
    ([(CONTENT_TYPE, content_type)], file.content).into_response()
}

fn show(file: &File, summary: &File) -> Response {
    static PARTS: OnceLock<Vec<Part>> = OnceLock::new();
    let parts = PARTS.get_or_init(|| markdown::contents(&String::from_utf8_lossy(summary.content)));
    let article = file.article.get_or_init(|| markdown::render(&String::from_utf8_lossy(file.content)));
    page(StatusCode::OK, &HelpPage { assets: Assets, path: file.path, parts, article })
}
