//! Keeps the cookies of several web UIs on one host apart, as with SSH tunnels to `localhost`.
//!
//! A browser shares cookies between all ports of a host, so their names end with the port. Handlers see plain names.

use crate::shield::host;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use http::header::{COOKIE, SET_COOKIE};
use http::uri::Authority;
use http::{HeaderMap, HeaderValue};

/// Cookies of this port keep their plain names, which older releases in a cluster also read.
const DEFAULT_PORT: u16 = 8443;

pub(crate) async fn separate(mut request: Request, next: Next) -> Response {
    let authority = host(request.headers(), request.uri()).and_then(|host| host.parse::<Authority>().ok());
    let port = authority.and_then(|authority| authority.port_u16()).filter(|port| *port != DEFAULT_PORT);
    let Some(port) = port else { return next.run(request).await };
    let suffix = format!("-{port}");
    prefer_own(request.headers_mut(), &suffix);
    let mut response = next.run(request).await;
    add_suffix(response.headers_mut(), &suffix);
    response
}

/// Puts this port's cookies first, under their plain names. The others stay, so that a session outlasts an upgrade.
fn prefer_own(headers: &mut HeaderMap, suffix: &str) {
    let all: Vec<HeaderValue> = headers.get_all(COOKIE).iter().cloned().collect();
    let pairs = all.iter().filter_map(|line| line.to_str().ok()).flat_map(|line| line.split(';'));
    let own = pairs.filter_map(|pair| {
        let (name, value) = pair.trim().split_once('=')?;
        HeaderValue::try_from(format!("{}={value}", name.strip_suffix(suffix)?)).ok()
    });
    headers.remove(COOKIE);
    for cookie in own.chain(all.iter().cloned()) {
        headers.append(COOKIE, cookie);
    }
}

fn add_suffix(headers: &mut HeaderMap, suffix: &str) {
    for (_, cookie) in headers.iter_mut().filter(|(name, _)| *name == SET_COOKIE) {
        let renamed = String::from_utf8_lossy(cookie.as_bytes()).replacen('=', &format!("{suffix}="), 1);
        if let Ok(renamed) = HeaderValue::try_from(renamed) {
            *cookie = renamed;
        }
    }
}
