//! What a team might build instead of licraft: an HTTPS service that checks a signature, runs one statement on
//! PostgreSQL, and signs the response. It speaks enough of the product protocol for `licraft agent simulate`.

#[cfg_attr(not(feature = "driver"), path = "no_database.rs")]
mod database;
mod keys;
mod service;

use agent::message::{JOSE_JSON, MAX_BODY};
use anyhow::{Context, Result, bail};
use database::Database;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use keys::Keys;
use service::Service;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

const HOST: &str = "127.0.0.1";

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Writes its CA certificate to `CA_FILE`, and prints its URL when it is ready.
#[tokio::main]
async fn main() -> Result<()> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let [ca_file, database_url, connections, statement, pools] = &args[..] else {
        bail!("usage: signed-postgres CA_FILE DATABASE_URL CONNECTIONS STATEMENT POOLS");
    };
    let connections = connections.parse().context("reading CONNECTIONS")?;
    let database = Database::connect(database_url, connections, statement).await?;
    let keys = Keys::generate()?;
    std::fs::write(ca_file, keys.root_pem()).with_context(|| format!("writing {ca_file}"))?;
    let tls = pki::tls::server_config(&keys.tls_identity(HOST)?, &[b"http/1.1"])?;
    let service = Service::new(keys, database, pools.parse().context("reading POOLS")?);
    let listener = TcpListener::bind((HOST, 0)).await?;
    println!("https://{}/", listener.local_addr()?);
    // On a worker thread, a new connection needs no hop between threads.
    tokio::spawn(accept(listener, tls.into(), service.into())).await?
}

async fn accept(listener: TcpListener, tls: TlsAcceptor, service: Arc<Service>) -> Result<()> {
    loop {
        let (stream, _) = listener.accept().await?;
        // The load generator counts each connection that fails during a request.
        tokio::spawn(serve(stream, tls.clone(), service.clone()));
    }
}

async fn serve(stream: TcpStream, tls: TlsAcceptor, service: Arc<Service>) -> Result<()> {
    stream.set_nodelay(true)?;
    let stream = TokioIo::new(tls.accept(stream).await?);
    Ok(http1::Builder::new().serve_connection(stream, service_fn(|request| respond(&service, request))).await?)
}

async fn respond(service: &Service, request: Request<Incoming>) -> Result<Response<Full<Bytes>>> {
    let body = Limited::new(request.into_body(), MAX_BODY).collect().await.map_err(anyhow::Error::from_boxed)?;
    let signed =
        service.respond(&body.to_bytes()).await.inspect_err(|error| eprintln!("signed-postgres: {error:#}"))?;
    Ok(Response::builder().header(CONTENT_TYPE, HeaderValue::from_static(JOSE_JSON)).body(signed.into())?)
}
