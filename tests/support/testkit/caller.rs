//! Calls the pages and the REST API without a browser.

use super::demo::{Lab, PRIMARY};
use http::header::{AUTHORIZATION, COOKIE, ORIGIN, SET_COOKIE};
use http::{HeaderMap, Method, StatusCode};
use pki::tls;
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use serde_json::{Value, json};
use std::net::Ipv4Addr;
use tokio::runtime::Runtime;

pub struct Caller<'a> {
    pub lab: &'a Lab,
    pub runtime: Runtime,
    pub http: reqwest::Client,
}

pub struct Answer {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub text: String,
}

impl Answer {
    pub fn header(&self, name: http::HeaderName) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().unwrap())
    }

    pub fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_else(|e| panic!("{e}: {} {}", self.status, self.text))
    }

    /// The session cookie from the answer.
    pub fn cookie(&self) -> &str {
        assert_eq!(self.status, StatusCode::SEE_OTHER, "{}", self.text);
        self.header(SET_COOKIE).split(';').next().unwrap()
    }
}

impl<'a> Caller<'a> {
    /// Calls from `source`, an address of the loopback. Failed attempts count for their source.
    pub fn new(lab: &'a Lab, source: u8) -> Self {
        let authorities: Vec<_> = CertificateDer::pem_file_iter(lab.ca()).unwrap().map(Result::unwrap).collect();
        let http = reqwest::Client::builder()
            .tls_backend_preconfigured(tls::client_config(authorities.iter().map(|ca| &**ca)).unwrap())
            .redirect(reqwest::redirect::Policy::none())
            .local_address(std::net::IpAddr::V4(Ipv4Addr::new(127, 0, 9, source)))
            .no_proxy()
            .build()
            .unwrap();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        Self { lab, runtime, http }
    }

    pub fn send(&self, request: reqwest::RequestBuilder) -> Answer {
        self.runtime.block_on(async {
            let answer = request.send().await.unwrap();
            let (status, headers) = (answer.status(), answer.headers().clone());
            Answer { status, headers, text: answer.text().await.unwrap() }
        })
    }

    pub fn request(&self, method: Method, path: &str) -> reqwest::RequestBuilder {
        self.http.request(method, self.lab.vip(path))
    }

    pub fn get(&self, path: &str, cookie: &str) -> Answer {
        self.send(self.request(Method::GET, path).header(COOKIE, cookie))
    }

    /// Posts a form as a browser does.
    pub fn post(&self, path: &str, cookie: &str, fields: &[(&str, &str)]) -> Answer {
        self.send(self.form(path, cookie, &self.lab.vip(""), fields))
    }

    pub fn form(&self, path: &str, cookie: &str, origin: &str, fields: &[(&str, &str)]) -> reqwest::RequestBuilder {
        let body = url::form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        self.request(Method::POST, path).header(COOKIE, cookie).header(ORIGIN, origin).body(body)
    }

    pub fn sign_in(&self, name: &str, password: &str) -> Answer {
        self.post("/sign-in", "", &[("name", name), ("password", password)])
    }

    /// A call of the REST API.
    pub fn call(&self, method: Method, path: &str, token: &str, body: &Value) -> reqwest::RequestBuilder {
        let request = self.request(method, path).header(AUTHORIZATION, format!("Bearer {token}"));
        if body.is_null() { request } else { request.json(body) }
    }

    /// An access token of a new API client.
    pub fn token(&self, place: &[&str]) -> String {
        let made = self.lab.json(PRIMARY, &[&["api-client", "create"][..], place].concat());
        let made = made.get(0).unwrap_or(&made).clone();
        let asked = json!({
            "grant_type": "client_credentials", "client_id": made["id"], "client_secret": made["secret"],
        });
        let answer = self.send(self.request(Method::POST, "/oauth/token").json(&asked));
        answer.json()["access_token"].as_str().unwrap().to_owned()
    }
}
