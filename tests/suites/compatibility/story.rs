//! Plays `story.txt`. With the program of a release, this makes its pins. With today's, it shows today's interfaces.

use super::{answers, data, schemas};
use license::Millis;
use pki::ca::{self, Authority, Leaf, Purpose};
use pki::jws::{Algorithm, SigningKey};
use serde_json::Value;
use std::path::{Path, PathBuf};
use testkit::pins::{self, FIRST_DAY, Facts, Release, Site};

/// The lines of the story under `[name]`.
pub fn part(name: &str) -> String {
    let story = std::fs::read_to_string("tests/suites/compatibility/story.txt").unwrap();
    let lines = story.split_once(&format!("\n[{name}]\n")).unwrap().1.lines().take_while(|line| !line.starts_with('['));
    lines.filter(|line| !line.is_empty() && !line.starts_with('#')).collect::<Vec<_>>().join("\n")
}

/// Starts all, with the primary as the active node.
pub fn start(site: &mut Site) {
    site.play("start central primary-node secondary-node witness");
    activate(site, "primary-node");
}

/// A node that has just started refuses a switchover for a moment.
pub fn activate(site: &mut Site, node: &str) {
    testkit::wait::until("a normal cluster with this active node", || {
        let status = site.attempt(&format!("@{node} ha status")).0;
        let (normal, active) = (status["cluster"] == "normal", status["vip"]["holder"] == node);
        // What is printed on the way depends on timing.
        site.printed.pop();
        if let Some(holder) = status["vip"]["holder"].as_str().filter(|_| normal && !active) {
            site.attempt(&format!("@{holder} ha switchover --to {node}"));
            site.printed.pop();
        }
        normal && active
    });
}

/// Sends a request to a port of the site, and returns status and text. The certificates are of another year.
fn http(request: impl FnOnce(&reqwest::Client) -> reqwest::RequestBuilder) -> (u16, String) {
    _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let client = reqwest::Client::builder().no_proxy().tls_danger_accept_invalid_certs(true);
    let client = client.redirect(reqwest::redirect::Policy::none()).timeout(testkit::wait::PATIENCE).build().unwrap();
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let answer = request(&client).send().await.unwrap();
        (answer.status().as_u16(), answer.text().await.unwrap())
    })
}

fn get(site: &Site, url: &str, token: Option<&str>) -> String {
    let (status, text) = http(|client| match token {
        Some(token) => client.get(site.fill(url)).bearer_auth(site.fill(token)),
        None => client.get(site.fill(url)),
    });
    assert_eq!(status, 200, "{url}: {text}");
    text
}

fn post(site: &Site, path: &str, form: &str) -> (u16, String) {
    let origin = site.fill("https://$host.vip:$port.gui");
    http(|client| {
        let request = client.post(format!("{origin}{path}")).header("origin", &origin);
        request.header("content-type", "application/x-www-form-urlencoded").body(site.fill(form))
    })
}

/// Uses the password of a user, the secret of an API client, and a token of central.
pub fn sign_in(site: &Site) {
    let signed_in = post(site, "/sign-in", "name=admin&password=correct+horse+battery+staple");
    assert_eq!(signed_in.0, 303, "{}", signed_in.1);
    let token =
        post(site, "/oauth/token", "grant_type=client_credentials&client_id=$client.id&client_secret=$client.secret");
    assert_eq!(token.0, 200, "{}", token.1);
    central_rest(site, "accounts");
}

fn central_rest(site: &Site, path: &str) -> Value {
    let url = format!("https://$host.central:$port.central/api/v1/{path}");
    serde_json::from_str(&get(site, &url, Some("$central-token.token"))).unwrap()
}

fn write_browser_certificate(site: &Site) {
    let (now, key) = (Millis(site.time().unsigned_abs() * 1_000), SigningKey::generate(Algorithm::Es256).unwrap());
    let (authority, host) = (Authority::self_signed("Example CA", 800, now).unwrap(), site.fill("$host.vip"));
    let leaf = Leaf {
        common_name: host.clone(),
        purpose: Purpose::Server,
        hosts: vec![host.clone()],
        uris: Vec::new(),
        crl: None,
        serial: [1; 16],
        not_before: now,
        not_after: now.plus(365 * Millis::DAY),
    };
    let certificate = authority.issue_leaf(&ca::csr(&key, &host).unwrap(), &leaf).unwrap();
    std::fs::write(site.path("browser.pem"), ca::certificates_pem([certificate.as_slice(), authority.cert_der()]))
        .unwrap();
    std::fs::write(site.path("browser.key"), ca::key_pem(&key.to_pkcs8_der().unwrap())).unwrap();
}

/// Writes the pins of data into `folder`. Returns the interfaces, with the names of their pins.
fn play(program: &Path, folder: &Path) -> [(&'static str, Facts); 6] {
    let mut site = Site::new(program);
    write_browser_certificate(&site);
    site.play(FIRST_DAY);
    site.play(&part("fill"));
    site.pass_a_day();
    start(&mut site);
    sign_in(&site);
    site.play(&part("next day"));
    for (name, facts) in data::SHOWN_PARTS.map(|name| (name, data::shown(&mut site, name))) {
        pins::write(&folder.join(format!("shown-{name}.txt")), &facts);
    }
    site.pack(&folder.join(data::SITE));
    pins::write(&folder.join(data::RECORDS), &data::records(&site));
    data::assert_has_all_tables(&site);

    start(&mut site);
    site.play(&part("go on"));
    sign_in(&site);
    let metrics = answers::metrics(&get(&site, "http://$host.primary-node:$port.metrics/metrics", None));
    let openapi = serde_json::from_str(&get(&site, "https://$host.vip:$port.gui/api/v1/openapi.json", None)).unwrap();
    schemas::assert_sharp(&openapi);
    let lists = ["accounts", "orders", "usage", "old-licenses", "registrations", "servers", "events", "audit"];
    let central = lists.iter().flat_map(|path| answers::names(path, &central_rest(&site, path))).collect();
    let central_openapi = schemas::openapi(&central_rest(&site, "openapi.json"));
    let central_metrics = get(&site, "https://$host.central:$port.central/metrics", Some("$central-token.token"));
    let code = testkit::totp::seed(&site.fill("$totp.secret")).code(site.time().unsigned_abs() / 30);
    site.play(&format!("user totp confirm ann {code}"));
    site.play(&part("other commands"));
    answers::assert_has_all_commands(&site);
    [
        ("central-openapi.txt", central_openapi),
        ("central-metrics.txt", answers::metrics(&central_metrics)),
        ("json.txt", answers::printed(&site)),
        ("metrics.txt", metrics),
        ("openapi.txt", schemas::openapi(&openapi)),
        ("central-rest.txt", central),
    ]
}

/// The packed site of a release. The other pins of its program are made with it.
pub fn pinned(release: &Release) -> PathBuf {
    release.pin(data::SITE, |folder| {
        for (name, facts) in play(&testkit::release(release.commit), folder) {
            pins::write(&folder.join(name), &facts);
        }
    })
}

#[test]
fn json_rest_and_metrics_only_grow() {
    let today = play(testkit::program().as_ref(), tempfile::tempdir().unwrap().path());
    pinned(Release::last());
    for (name, facts) in &today {
        pins::check(name, facts);
    }
}
