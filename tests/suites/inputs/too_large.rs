//! A body that is far too large gets its error on every port, also with a client that reads only after it has sent
//! everything.

use crate::rest::said;
use std::process::Command;
use testkit::pins::Site;

/// Prints the status and the body of the response. `endless` prints how many MiB the server has taken.
const CLIENT: &str = r#"
import ssl, sys, urllib.error, urllib.request
url, token, size = sys.argv[1:]
sent = 0
def endless():
    global sent
    while sent < 1000:
        sent += 1
        yield b" " * 2**20
body = endless() if size == "endless" else b" " * int(size)
https = urllib.request.HTTPSHandler(context=ssl._create_unverified_context())
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), https)
try:
    opener.open(urllib.request.Request(url, body, {"Authorization": "Bearer " + token}))
except urllib.error.HTTPError as error:
    print(sent if size == "endless" else f"{error.read().decode()} {error.code}")
except OSError as error:
    print(sent if size == "endless" else error)
"#;

const SIZE: usize = 20_000_000;

fn python(url: &str, token: &str, size: &str) -> String {
    said(Command::new("python3").args(["-c", CLIENT, url, token, size])).trim().to_owned()
}

/// The site's clock is years behind, so no client accepts its certificates.
fn curl(site: &Site, url: &str, options: &[&str]) -> String {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--show-error", "--insecure", "--noproxy", "*", url]).args(options);
    let output = curl.current_dir(site.path("")).output().unwrap();
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}

#[test]
fn a_body_of_20_mb_gets_413_with_the_limit() {
    let mut site = Site::new(testkit::program().as_ref());
    site.play(
        "write password.txt correct horse battery staple
         central init --name Example-Vendor --root-key root-key.pem
         shop = central token create
         start central primary-node
         init --password-file password.txt
         client = api-client create --server --role system-administrator",
    );
    std::fs::write(site.path("body"), vec![b' '; SIZE]).unwrap();
    let node = site.fill("https://$host.primary-node:$port.gui");
    let products = site.fill("https://$host.primary-node:$port.product");
    let central = site.fill("https://$host.central:$port.central");
    let login = site.fill("grant_type=client_credentials&client_id=$client.id&client_secret=$client.secret");
    let mut access = serde_json::Value::Null;
    testkit::wait::until("an access token", || {
        access = curl(&site, &format!("{node}/oauth/token"), &["--data", &login]).parse().unwrap_or_default();
        access["access_token"].is_string()
    });
    let (access, shop) = (access["access_token"].as_str().unwrap(), &*site.fill("$shop.token"));

    let mut faults = Vec::new();
    for (url, token, limit) in [
        (format!("{node}/api/v1/accounts"), access, "65536 bytes"),
        (format!("{node}/api/v1/accounts/A/rules/apply"), access, "16777216 bytes"),
        (format!("{node}/oauth/token"), "", "4096 bytes"),
        (format!("{products}/SmartTransport"), "", "65536 bytes"),
        (format!("{central}/api/v1/import"), shop, "4194304 bytes"),
        (format!("{central}/api/v1/servers/S/revoke"), shop, "4194304 bytes"),
        (format!("{central}/v1/documents"), "", "4194304 bytes"),
    ] {
        let header = format!("Authorization: Bearer {token}");
        let upload = ["--header", &header, "--data-binary", "@body", "--write-out", " %{http_code}"];
        let [old, new] = ["--http1.1", "--http2"].map(|http| curl(&site, &url, &[&upload[..], &[http]].concat()));
        for (client, response) in [("urllib", python(&url, token, &SIZE.to_string())), ("curl", old), ("h2", new)] {
            if !response.ends_with(" 413") || !response.contains(limit) {
                faults.push(format!("{client} at {url}: {response}"));
            }
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
    for url in [format!("{node}/api/v1/accounts"), format!("{central}/v1/documents")] {
        let mebibytes: u32 = python(&url, "", "endless").parse().unwrap();
        assert!(mebibytes < 200, "{url} has read {mebibytes} MiB");
    }
}
