//! The built-in manual. Each file is served under `/help/` with its path in the repository, so relative links work as
//! they are written.
//!
//! It needs neither a session nor an active node, because it must be readable while the cluster is down.

mod markdown;
mod search;
pub mod topics;

use crate::assets::Assets;
use crate::form::query;
use crate::view::{page, problem, see_other};
use askama::Template;
use axum::Router;
use axum::extract::Path;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use http::header::CONTENT_TYPE;
use http::{StatusCode, Uri};
use markdown::{Article, Part};
use search::{Index, Results};
use std::sync::OnceLock;
use url::Url;

const SUMMARY: &str = "docs/SUMMARY.md";

static FILES: OnceLock<Vec<File>> = OnceLock::new();

/// A page of the manual, or a file that a page links to.
struct File {
    path: &'static str,
    content: &'static [u8],
    /// Rendered at the first request.
    article: OnceLock<Article>,
}

impl File {
    fn article(&self) -> &Article {
        self.article
            .get_or_init(|| markdown::render(&String::from_utf8_lossy(self.content), |link| self.can_link_to(link)))
    }

    /// Directories and the pages for contributors are not served.
    fn can_link_to(&self, link: &str) -> bool {
        let target = Url::parse(&format!("file:///{}", self.path)).and_then(|page| page.join(link));
        target.is_ok_and(|target| target.scheme() != "file" || find(target.path().trim_start_matches('/')).is_some())
    }
}

#[derive(Template)]
#[template(path = "help.html")]
struct HelpPage<'a> {
    assets: Assets,
    path: &'a str,
    parts: &'a [Part],
    article: &'a Article,
}

#[derive(Template)]
#[template(path = "help_search.html")]
struct SearchPage<'a> {
    assets: Assets,
    path: &'a str,
    parts: &'a [Part],
    query: &'a str,
    results: Option<Results>,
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
    Router::new()
        .route("/help", start.clone())
        .route("/help/", start)
        .route("/help/search", get(show_results))
        .route("/help/{*path}", get(serve))
}

fn find(path: &str) -> Option<&'static File> {
    FILES.get()?.iter().find(|file| file.path == path)
}

async fn serve(Path(path): Path<String>) -> Response {
    let Some(file) = find(&path) else {
        return problem(StatusCode::NOT_FOUND, "Page not found", "The manual has no such page.");
    };
    let content_type = match path.rsplit('.').next() {
        Some("md") => return show(file),
        Some("png") => "image/png",
        Some("svg") => "image/svg+xml",
        _ => "text/plain; charset=utf-8",
    };
    ([(CONTENT_TYPE, content_type)], file.content).into_response()
}

/// The table of contents, with only the pages that are embedded.
fn parts() -> &'static [Part] {
    static PARTS: OnceLock<Vec<Part>> = OnceLock::new();
    let Some(summary) = find(SUMMARY) else { return &[] };
    PARTS.get_or_init(|| {
        let mut parts = markdown::contents(&String::from_utf8_lossy(summary.content));
        for part in &mut parts {
            part.chapters.retain(|chapter| find(&chapter.path).is_some());
        }
        parts.retain(|part| !part.chapters.is_empty());
        parts
    })
}

fn show(file: &File) -> Response {
    page(StatusCode::OK, &HelpPage { assets: Assets, path: file.path, parts: parts(), article: file.article() })
}

async fn show_results(uri: Uri) -> Response {
    static INDEX: OnceLock<Index<'static>> = OnceLock::new();
    let index = INDEX.get_or_init(|| {
        let files = parts().iter().flat_map(|part| &part.chapters).filter_map(|chapter| find(&chapter.path));
        Index::new(files.map(|file| (file.path, file.article())))
    });
    let query = query(&uri, "q");
    let results = index.search(&query);
    page(StatusCode::OK, &SearchPage { assets: Assets, path: "", parts: parts(), query: &query, results })
}
