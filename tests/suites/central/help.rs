//! The Help links of central, and the manual that the binary serves.

use super::pages::signed_in;
use super::rest::http;
use super::{Central, CentralProcess, Scene, Service, operator, wall_clock};
use std::collections::BTreeMap;
use testkit::manual::help_topic;
use url::Url;
use web::help::topics;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_page_links_to_its_topic() {
    let scene = Scene::new().await;
    let mut ann = signed_in(&scene.central, &["ann"]).await;
    let pages = testkit::pages::CENTRAL.iter().map(|page| page.path);
    for path in pages.chain(["/renewals", "/import", "/users", "/webhooks", "/two-factor"]) {
        let page = ann.get(&path.replace("Example+Corp", "Example")).await;
        assert_eq!(help_topic(path, &page.text) == "central.md", path == "/", "{path} needs a topic of its own");
    }
    let sign_in = http(&scene.central).get(scene.central.url() + "/sign-in").send().await.unwrap();
    assert!(help_topic("/sign-in", &sign_in.text().await.unwrap()).starts_with("central-operation.md"));
}

/// The targets of the links, pictures, style sheets and scripts of a page.
fn links(html: &str) -> impl Iterator<Item = &str> {
    let tags = html.split('<').filter_map(|rest| Some(rest.split_once('>')?.0));
    tags.filter_map(|tag| tag.split_once(" href=\"").or(tag.split_once(" src=\""))?.1.split('"').next())
}

/// Runs the real binary, because no library contains the manual.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_link_of_the_served_manual_works_without_a_session() {
    let central = Central { dir: tempfile::tempdir().unwrap(), running: None };
    drop(Service::create(&central.home(), "Test", None, &operator(), wall_clock()).unwrap());
    let process = CentralProcess::start(&central.home());
    let client = http(&central);
    let docs = Url::parse(&process.url).unwrap().join("/help/docs/").unwrap();

    let topics = topics::NODE.iter().chain(topics::CENTRAL);
    let mut pending: Vec<_> = topics.map(|(page, topic)| (page.to_string(), docs.join(topic).unwrap())).collect();
    pending.push(("the search form".into(), docs.join("../search?q=restore+backup").unwrap()));
    let mut files = BTreeMap::new();
    while let Some((source, url)) = pending.pop() {
        let path = url.path().to_owned();
        if !files.contains_key(&path) {
            let response = client.get(url.clone()).send().await.unwrap();
            assert_eq!(response.status(), 200, "{source} links to {url}");
            let text = response.text().await.unwrap();
            if path.ends_with(".md") || path == "/help/search" {
                assert!(!text.contains("language-mermaid"), "{path} shows a diagram as source text");
                assert!(!text.contains("<p>Contributing</p>"), "{path} lists the section for contributors");
                let targets = links(&text).filter(|link| *link != "/").map(|link| url.join(link).unwrap());
                let local = targets.filter(|target| target.origin() == docs.origin());
                pending.extend(local.map(|target| (path.clone(), target)));
            }
            files.insert(path.clone(), text);
        }
        if let Some(anchor) = url.fragment() {
            assert!(files[&path].contains(&format!(r#" id="{anchor}""#)), "{source} links to {url}");
        }
    }
    for path in ["README.md", "docs/backup.md", "docs/images/overview.png", "src/sdk/c/licraft.h"] {
        assert!(files.contains_key(&format!("/help/{path}")), "no link leads to {path}");
    }
    assert!(files["/help/search"].contains("/help/docs/backup.md#"), "{}", files["/help/search"]);
    for page in ["missing.md", "architecture.md", "testing.md"] {
        assert_eq!(client.get(docs.join(page).unwrap()).send().await.unwrap().status(), 404, "{page}");
    }
}
