//! Answers plain HTTP that arrives at an HTTPS port.

use crate::{PROBLEM_JSON, Problem};
use http::Uri;
use std::io;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// How much of a plain HTTP request is read to find its host.
const MAX_PLAIN_HEAD: usize = 4 * 1024;
/// How much of its body is read, so that the client reads the answer.
const MAX_PLAIN_BODY: u64 = 64 * 1024;

/// Answers in plain HTTP with the right URL.
pub(crate) async fn answer(mut stream: TcpStream) -> io::Result<()> {
    let mut head = Vec::with_capacity(512);
    while head.len() < MAX_PLAIN_HEAD && !head.windows(4).any(|w| w == b"\r\n\r\n") {
        if (&mut stream).take((MAX_PLAIN_HEAD - head.len()) as u64).read_buf(&mut head).await? == 0 {
            break;
        }
    }
    let (path, host) = path_and_host(&head);
    let host = host.unwrap_or_else(|| stream.local_addr().map_or_else(|_| "HOST:PORT".to_owned(), |a| a.to_string()));
    let url = format!("https://{host}{path}");
    // A browser tries HTTP for an address with a port. Programs get an error, so that somebody corrects their URL.
    let status = if is_from_browser(&head) && url.parse::<Uri>().is_ok() {
        format!("307 Temporary Redirect\r\nlocation: {url}")
    } else {
        "400 Bad Request".to_owned()
    };
    let detail = format!("this port speaks HTTPS only; use {url}");
    let body = Problem::new(("plain-http", 400, "Plain HTTP was sent to an HTTPS port"), detail).to_json();
    let head = format!(
        "HTTP/1.1 {status}\r\ncontent-type: {PROBLEM_JSON}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n",
        body.len()
    );
    stream.write_all(head.as_bytes()).await?;
    stream.write_all(body.as_bytes()).await?;
    stream.shutdown().await?;
    // Read the rest of the body. If unread data were left, closing would reset the connection before
    // the client reads the answer.
    tokio::io::copy(&mut stream.take(MAX_PLAIN_BODY), &mut tokio::io::sink()).await?;
    Ok(())
}

fn is_from_browser(head: &[u8]) -> bool {
    let text = String::from_utf8_lossy(head).to_ascii_lowercase();
    text.starts_with("get ") && text.lines().any(|line| line.starts_with("accept:") && line.contains("text/html"))
}

/// The path and the host in the head of a plain request, if it has them.
fn path_and_host(head: &[u8]) -> (String, Option<String>) {
    let text = String::from_utf8_lossy(head);
    let mut lines = text.lines();
    let target = lines.next().and_then(|line| line.split(' ').nth(1)).unwrap_or("/");
    let path = if target.starts_with('/') { target } else { "/" };
    let host = lines
        .take_while(|line| !line.is_empty())
        .find_map(|line| line.split_once(':').filter(|(name, _)| name.eq_ignore_ascii_case("host")))
        .map(|(_, value)| value.trim().to_owned());
    (path.to_owned(), host.filter(|h| !h.is_empty()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incomplete_plain_request_is_read_as_far_as_possible() {
        let full = b"POST /SmartTransport HTTP/1.1\r\nhost: vip.example:9443\r\n\r\n";
        assert_eq!(path_and_host(full), ("/SmartTransport".into(), Some("vip.example:9443".into())));
        assert_eq!(path_and_host(b"GET"), ("/".into(), None));
        assert_eq!(path_and_host(b"GET http://x/ HTTP/1.1\r\n\r\nhost: no"), ("/".into(), None));
    }
}
