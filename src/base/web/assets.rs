//! The style sheet, the typeface, the script and the icons. They are part of the program, and their file names contain a
//! hash of the content.

use axum::body::Bytes;
use axum::extract::Path;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use pki::sha256;
use std::sync::LazyLock;

/// The length of the hash in a file name. It is long enough that two contents never have the same name.
const HASH_BYTES: usize = 8;

struct Asset {
    path: String,
    content_type: &'static str,
    content: Bytes,
}

static ASSETS: LazyLock<[Asset; 6]> = LazyLock::new(|| {
    let asset = |name: &str, content_type, content: Bytes| Asset {
        path: format!("/assets/{}-{name}", hex::encode(&sha256(&content)[..HASH_BYTES])),
        content_type,
        content,
    };
    let font = asset("inter.woff2", "font/woff2", include_bytes!("assets/inter.woff2").as_slice().into());
    [
        asset(
            "style.css",
            "text/css; charset=utf-8",
            include_str!("assets/style.css").replace("inter.woff2", &font.path).into(),
        ),
        asset("help.css", "text/css; charset=utf-8", include_str!("assets/help.css").into()),
        asset("live.js", "text/javascript; charset=utf-8", include_str!("assets/live.js").into()),
        asset("outage.js", "text/javascript; charset=utf-8", include_str!("assets/outage.js").into()),
        asset("icon.svg", "image/svg+xml", include_str!("assets/icon.svg").into()),
        font,
    ]
});

/// The paths of the assets, for the pages.
#[derive(Default)]
pub struct Assets;

impl Assets {
    pub fn path(&self, name: &str) -> &'static str {
        ASSETS.iter().find(|asset| asset.path.ends_with(name)).map_or("", |asset| &asset.path)
    }
}

pub async fn serve(Path(file): Path<String>) -> Response {
    let Some(asset) = ASSETS.iter().find(|asset| asset.path.strip_prefix("/assets/") == Some(&file)) else {
        return StatusCode::NOT_FOUND.into_response();
    };
    (
        [(CONTENT_TYPE, asset.content_type), (CACHE_CONTROL, "public, max-age=31536000, immutable")],
        asset.content.clone(),
    )
        .into_response()
}

/// The SVG path of an icon of 16 by 16 units.
pub fn icon(name: &str) -> &'static str {
    match name {
        "home" => "M3 8l5-5 5 5v5H3z",
        "servers" => "M2.5 3.5h11v3h-11zM2.5 9.5h11v3h-11z",
        "warning" => "M8 2.5l6 10.5H2zM8 6.5v3",
        "chart" => "M3 13V7M8 13V3M13 13V9",
        "pulse" => "M2 8h3l2-4 2 8 2-4h3",
        "cluster" => "M8 2v7M3 14V9h10v5",
        "cycle" => "M13 6a5 5 0 0 0-9-1M3 10a5 5 0 0 0 9 1M4 2v3h3M12 14v-3H9",
        "building" => "M2 13V5l4-2v10M6 6h8v7H2",
        "person" => "M8 8a2.5 2.5 0 1 0 0-5 2.5 2.5 0 0 0 0 5M3 13c1-3 9-3 10 0",
        "shield" => "M8 2l5 2v4c0 3-2 5-5 6-3-1-5-3-5-6V4z",
        "download" => "M8 3v7M5 7.5l3 3 3-3M3 13h10",
        "sliders" => "M3 5h10M3 11h10M6 3.5v3M10 9.5v3",
        "box" => "M2.5 5L8 2.5 13.5 5v6L8 13.5 2.5 11zM2.5 5L8 7.5 13.5 5M8 7.5v6",
        "gauge" => "M3 12a6 6 0 1 1 10 0M8 9l2-3",
        "arrows" => "M3 5h10l-2.5-2.5M13 11H3l2.5 2.5",
        "mail" => "M2 4h12v8H2zM2 4l6 5 6-5",
        "globe" => "M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2M2 8h12M8 2c-3 3-3 9 0 12 3-3 3-9 0-12",
        "key" => "M5.5 8a2.5 2.5 0 1 0 0 5 2.5 2.5 0 0 0 0-5M7.3 8.7L13 3M10.5 5.5l2 2",
        "code" => "M5 5L2 8l3 3M11 5l3 3-3 3M9 3L7 13",
        "help" => "M5.5 5.5a2.5 2.5 0 1 1 2.5 2.5v2M8 13v.1",
        _ => "M3 3h10v10H3zM5.5 6h5M5.5 8.5h5",
    }
}
