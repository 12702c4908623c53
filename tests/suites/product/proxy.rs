//! `licraft agent` behind an HTTP proxy (CONNECT, RFC 9110, 9.3.6).

use super::server::{BASE, Node, Site, TOKEN};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use std::path::Path;
use std::process::Output;
use testkit::proxy::Proxy;
use tokio::net::TcpListener;

/// A name that cannot be resolved (RFC 6761, 6.4). Only the proxy knows the address.
const HOST: &str = "licenses.invalid";

/// Runs `licraft agent` as a script on a product would.
pub async fn agent(args: &[&str]) -> Output {
    agent_with(&[], args).await
}

/// The same with these environment variables.
pub async fn agent_with(variables: &[(&str, &str)], args: &[&str]) -> Output {
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_licraft"));
    command.arg("agent").args(args);
    // A proxy in the environment must not help.
    for name in ["http_proxy", "https_proxy", "HTTP_PROXY", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"] {
        command.env_remove(name);
    }
    command.envs(variables.iter().copied());
    tokio::task::spawn_blocking(move || command.output().unwrap()).await.unwrap()
}

/// Registers at `HOST` through `proxy`.
async fn register(site: &Site, dir: &Path, proxy: Option<&str>, seconds: &str) -> Output {
    let (ca, root, state) = (dir.join("ca.pem"), dir.join("root.pem"), dir.join("state"));
    std::fs::write(&ca, site.ca_pem()).unwrap();
    std::fs::write(&root, pki::ca::certificates_pem([&site.root_der[..]])).unwrap();
    let url = format!("https://{HOST}/SmartTransport");
    let [ca, root, state] = [&ca, &root, &state].map(|p| p.to_str().unwrap());
    let mut args = vec!["register", "--dir", state, "--url", &url, "--ca", ca, "--root", root, "--token", TOKEN];
    args.extend(["--pid", "ROUTER", "--sn", "SN1", "--timeout", seconds]);
    args.extend(proxy.into_iter().flat_map(|p| ["--proxy", p]));
    agent(&args).await
}

async fn serve_as_host(site: &Site) -> Node {
    let node = site.serve().await;
    node.tls.renew(&site.identity(HOST), &[b"http/1.1"]).unwrap();
    node
}

pub fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[tokio::test]
async fn the_agent_goes_through_a_proxy_and_remembers_it() {
    let site = Site::new();
    let node = serve_as_host(&site).await;
    let proxy = Proxy::start("200 Connection established", node.port).await;
    let dir = tempfile::tempdir().unwrap();
    let registered = register(&site, dir.path(), Some(&proxy.url()), "30").await;
    assert!(registered.status.success(), "{}", stderr(&registered));
    let state = dir.path().join("state");
    let license = format!("{BASE}=1");
    let requested = agent(&["request", "--dir", state.to_str().unwrap(), "--license", &license]).await;
    assert!(requested.status.success(), "{}", stderr(&requested));
    assert_eq!((site.instances(), site.in_use(BASE)), (1, 1));
    let seen = proxy.seen.lock().unwrap().clone();
    assert!(seen.len() >= 2, "both commands used the proxy");
    for (line, sent) in seen {
        assert_eq!(line, format!("CONNECT {HOST}:443 HTTP/1.1"));
        assert_eq!(sent[0], 22, "a TLS handshake record (RFC 8446, 5.1)");
        assert!(!sent.windows(TOKEN.len()).any(|w| w == TOKEN.as_bytes()), "the proxy can read the token");
    }
    proxy.task.abort();
    node.stop().await;
}

#[tokio::test]
async fn the_error_names_a_proxy_that_refuses_and_says_what_to_do() {
    let site = Site::new();
    let node = serve_as_host(&site).await;
    for (status, says) in [
        ("403 Forbidden", "did not open a connection"),
        ("502 Bad Gateway", "did not open a connection"),
        ("407 Proxy Authentication Required", "needs a name and a password"),
    ] {
        let proxy = Proxy::start(status, node.port).await;
        let dir = tempfile::tempdir().unwrap();
        let refused = register(&site, dir.path(), Some(&proxy.url()), "1").await;
        let error = stderr(&refused);
        assert!(!refused.status.success(), "{status}");
        for part in [says, HOST, &format!("the proxy 127.0.0.1:{}", proxy.port)] {
            assert!(error.contains(part), "{part:?} is not in {error}");
        }
        assert!(!proxy.seen.lock().unwrap().is_empty());
        proxy.task.abort();
    }
    assert_eq!(site.instances(), 0);
    node.stop().await;
}

#[tokio::test]
async fn the_error_names_a_dead_proxy_but_not_its_password() {
    let site = Site::new();
    let port = {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        listener.local_addr().unwrap().port()
    };
    let dir = tempfile::tempdir().unwrap();
    let proxy = format!("http://user:secret@127.0.0.1:{port}");
    let failed = register(&site, dir.path(), Some(&proxy), "1").await;
    let error = stderr(&failed);
    assert!(!failed.status.success());
    assert!(error.contains(&format!("the proxy 127.0.0.1:{port}")), "{error}");
    assert!(error.contains("Connection refused") && !error.contains("CONNECT") && !error.contains("secret"), "{error}");
}

#[tokio::test]
async fn a_login_can_name_a_windows_domain() {
    let site = Site::new();
    let node = serve_as_host(&site).await;
    let proxy = Proxy::for_login(&format!("Basic {}", STANDARD.encode(r"CORP\ann:secret")), node.port).await;
    let dir = tempfile::tempdir().unwrap();
    let url = format!(r"http://CORP\ann:secret@127.0.0.1:{}", proxy.port);
    let registered = register(&site, dir.path(), Some(&url), "30").await;
    assert!(registered.status.success(), "{}", stderr(&registered));

    let [ca, state] = ["ca.pem", "second"].map(|name| dir.path().join(name).display().to_string());
    let server = format!("https://{HOST}/SmartTransport");
    let args = ["register", "--dir", &state, "--url", &server, "--ca", &ca, "--token", TOKEN, "--sn", "SN2"];
    let registered = agent_with(&[("LICRAFT_PROXY", &url)], &args).await;
    assert!(registered.status.success(), "{}", stderr(&registered));
    assert_eq!(site.instances(), 2);
    proxy.task.abort();
    node.stop().await;
}

#[tokio::test]
async fn a_wrong_password_is_the_only_thing_that_the_error_blames() {
    const BASIC: &str = "407 Proxy Authentication Required\r\nProxy-Authenticate: Basic realm=\"corp\"";
    const NTLM_AND_BASIC: &str =
        "407 Proxy Authentication Required\r\nProxy-Authenticate: NTLM\r\nProxy-Authenticate: Basic realm=\"corp\"";
    // HTTPS_PROXY comes after the direct way. No name server is asked for a label that is too long.
    let server = format!("https://{}.invalid/SmartTransport", "x".repeat(64));
    let ca = format!("sha256:{}", "ab".repeat(32));
    for response in [BASIC, NTLM_AND_BASIC] {
        let proxy = Proxy::start(response, 0).await;
        let url = format!(r"http://CORP\ann:hunter2@127.0.0.1:{}", proxy.port);
        for way in ["--proxy", "LICRAFT_PROXY", "HTTPS_PROXY"] {
            let dir = tempfile::tempdir().unwrap();
            let product = ["register", "--dir", dir.path().to_str().unwrap()];
            let job = ["run", "--license", "BASE=1"];
            for (verb, command) in [(&product[..], &[][..]), (&job[..], &["--", "true"][..])] {
                let mut args = verb.to_vec();
                args.extend(["--url", &server, "--ca", &ca, "--token", TOKEN, "--timeout", "1"]);
                let mut variables = vec![("no_proxy", ""), ("NO_PROXY", "")];
                if way == "--proxy" {
                    args.extend([way, &url]);
                } else {
                    variables.push((way, &url));
                }
                args.extend_from_slice(command);
                let failed = agent_with(&variables, &args).await;
                let error = stderr(&failed);
                assert!(!failed.status.success(), "{way}");
                assert!(error.contains("the password for the proxy is wrong"), "{way}: {error}");
                for other in ["NTLM", "connection string", "--ca", " CA", "hunter2"] {
                    assert!(!error.contains(other), "{way}: {other:?} is in {error}");
                }
            }
        }
        proxy.task.abort();
    }
}
