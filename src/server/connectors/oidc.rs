//! OpenID Connect: the authorization code flow with PKCE, and later checks of the same person.

use super::{Person, Trust};
use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::jwk::{AlgorithmParameters, Jwk};
use jsonwebtoken::{DecodingKey, Validation};
use reqwest::{RequestBuilder, StatusCode};
use serde::Deserialize;
use serde_json::{Map, Value};
use url::{Url, form_urlencoded};
use zeroize::Zeroizing;

/// The largest answer of a provider.
const MAX_ANSWER: usize = 1 << 20;

/// The errors with which providers refuse a person. All others say nothing about the person.
const REFUSALS: [&str; 5] =
    ["invalid_grant", "access_denied", "interaction_required", "login_required", "consent_required"];

type Claims = Map<String, Value>;

/// This server as a client of a provider.
pub struct Client {
    pub issuer: String,
    pub id: String,
    pub secret: Zeroizing<String>,
    pub scopes: String,
    pub name_claim: String,
    pub groups_claim: String,
}

/// One sign-in. Its secret stays in a cookie of the browser, so that any node can finish it.
pub struct Attempt<'a> {
    pub secret: &'a str,
    pub redirect: &'a str,
}

impl Attempt<'_> {
    #[must_use]
    pub fn state(&self) -> String {
        self.derived("state")
    }

    fn derived(&self, what: &str) -> String {
        URL_SAFE_NO_PAD.encode(pki::hmac_sha256(self.secret.as_bytes(), what.as_bytes()))
    }
}

#[derive(Deserialize)]
struct Endpoints {
    issuer: String,
    authorization_endpoint: Url,
    token_endpoint: Url,
    jwks_uri: Url,
    userinfo_endpoint: Option<Url>,
}

#[derive(Deserialize)]
struct Tokens {
    access_token: String,
    id_token: Option<String>,
    refresh_token: Option<String>,
}

pub struct Provider {
    client: Client,
    http: reqwest::Client,
    endpoints: Endpoints,
}

/// A person, and the token for the next check.
pub type Checked = (Person, Zeroizing<String>);

impl Provider {
    /// # Errors
    /// When the provider does not describe itself.
    pub async fn discover(client: Client, trust: Trust<'_>) -> Result<Self> {
        let (http, issuer) = (trust.http()?, client.issuer.trim_end_matches('/'));
        let (status, found) = json(http.get(format!("{issuer}/.well-known/openid-configuration"))).await?;
        let endpoints: Endpoints =
            serde_json::from_value(found).with_context(|| format!("this is not an OpenID provider ({status})"))?;
        ensure!(
            endpoints.issuer.trim_end_matches('/') == issuer,
            "the provider says that its issuer is {}",
            endpoints.issuer
        );
        ensure!(
            endpoints.authorization_endpoint.scheme() == "https",
            "the sign-in page of the provider does not use HTTPS"
        );
        Ok(Self { client, http, endpoints })
    }

    /// The page of the provider to which the browser goes.
    #[must_use]
    pub fn sign_in_page(&self, attempt: &Attempt<'_>) -> String {
        let mut url = self.endpoints.authorization_endpoint.clone();
        url.query_pairs_mut().extend_pairs([
            ("response_type", "code"),
            ("client_id", &self.client.id),
            ("redirect_uri", attempt.redirect),
            ("scope", &self.client.scopes),
            ("state", &attempt.state()),
            ("nonce", &attempt.derived("nonce")),
            ("code_challenge", &URL_SAFE_NO_PAD.encode(pki::sha256(attempt.derived("verifier").as_bytes()))),
            ("code_challenge_method", "S256"),
        ]);
        url.into()
    }

    /// Exchanges the code with which the browser came back. `None` if the provider refuses it.
    ///
    /// # Errors
    /// When the provider does not answer, or its answer is not valid.
    pub async fn finish(&self, attempt: &Attempt<'_>, code: &str) -> Result<Option<Checked>> {
        let grant = [
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", attempt.redirect),
            ("code_verifier", &attempt.derived("verifier")),
        ];
        let Some(tokens) = self.tokens(&grant).await? else { return Ok(None) };
        let claims = self.verify(tokens.id_token.as_deref().context("the provider sent no ID token")?).await?;
        ensure!(
            claims.get("nonce").is_some_and(|nonce| *nonce == attempt.derived("nonce")),
            "the ID token belongs to another sign-in"
        );
        self.person(claims, tokens).await
    }

    /// Asks again, with the token of the last check. `None` if the provider no longer confirms the person.
    ///
    /// # Errors
    /// As [`Self::finish`].
    pub async fn check(&self, kept: &str) -> Result<Option<Checked>> {
        let tokens = match kept.split_once(' ') {
            Some(("refresh", old)) => {
                let Some(new) = self.tokens(&[("grant_type", "refresh_token"), ("refresh_token", old)]).await? else {
                    return Ok(None);
                };
                Tokens { refresh_token: new.refresh_token.or(Some(old.to_owned())), ..new }
            }
            Some((_, token)) => Tokens { access_token: token.to_owned(), id_token: None, refresh_token: None },
            None => return Ok(None),
        };
        let claims = match &tokens.id_token {
            Some(token) => self.verify(token).await?,
            None => Claims::new(),
        };
        self.person(claims, tokens).await
    }

    async fn tokens(&self, grant: &[(&str, &str)]) -> Result<Option<Tokens>> {
        let [id, secret] = [&self.client.id, &*self.client.secret]
            .map(|text| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>());
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(grant).finish();
        let request = self.http.post(self.endpoints.token_endpoint.clone()).basic_auth(id, Some(secret));
        let (status, answer) =
            json(request.header("content-type", "application/x-www-form-urlencoded").body(body)).await?;
        if REFUSALS.iter().any(|refusal| answer["error"] == *refusal) {
            return Ok(None);
        }
        ensure!(status.is_success(), "the provider answered {status}: {}", answer["error"]);
        Ok(Some(serde_json::from_value(answer)?))
    }

    async fn verify(&self, token: &str) -> Result<Claims> {
        let header = jsonwebtoken::decode_header(token).context("the ID token is not valid")?;
        let (_, set) = json(self.http.get(self.endpoints.jwks_uri.clone())).await?;
        let mut keys = set["keys"].as_array().into_iter().flatten().filter_map(|key| Jwk::deserialize(key).ok());
        let key = keys.find(|key| {
            (header.kid.is_none() || key.common.key_id == header.kid)
                && !matches!(key.algorithm, AlgorithmParameters::OctetKey(_))
        });
        let key = DecodingKey::from_jwk(&key.context("the provider has no public key for the ID token")?)?;
        let mut rules = Validation::new(header.alg);
        rules.set_issuer(&[&self.endpoints.issuer]);
        rules.set_audience(&[&self.client.id]);
        rules.set_required_spec_claims(&["exp", "iss", "aud", "sub"]);
        let claims: Claims = jsonwebtoken::decode(token, &key, &rules).context("the ID token is not valid")?.claims;
        ensure!(claims.get("azp").is_none_or(|party| *party == self.client.id), "the ID token is for another client");
        Ok(claims)
    }

    /// Providers put name and groups into the ID token or into the user info.
    async fn person(&self, mut claims: Claims, tokens: Tokens) -> Result<Option<Checked>> {
        let Client { name_claim, groups_claim, .. } = &self.client;
        if let Some(url) = &self.endpoints.userinfo_endpoint
            && !(claims.contains_key(name_claim) && claims.contains_key(groups_claim))
        {
            let (status, info) = json(self.http.get(url.clone()).bearer_auth(&tokens.access_token)).await?;
            if matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) {
                return Ok(None);
            }
            ensure!(status.is_success(), "the provider answered {status} for the user info");
            ensure!(
                claims.get("sub").is_none_or(|subject| *subject == info["sub"]),
                "the user info is about another person"
            );
            claims.extend(Claims::deserialize(info)?);
        }
        let text = |claim: &str| claims.get(claim).and_then(Value::as_str);
        let Some(subject) = text("sub") else { return Ok(None) };
        let listed = claims.get(groups_claim).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
        let person = Person {
            name: text(name_claim).unwrap_or(subject).to_lowercase(),
            subject: format!("{} {subject}", self.endpoints.issuer),
            groups: listed.chain(text(groups_claim)).map(str::to_owned).collect(),
        };
        let kept =
            tokens.refresh_token.map_or(format!("access {}", tokens.access_token), |token| format!("refresh {token}"));
        Ok(Some((person, kept.into())))
    }
}

/// The status and the body. A body that is not JSON is null.
async fn json(request: RequestBuilder) -> Result<(StatusCode, Value)> {
    let (mut response, mut body) = (request.send().await?, Vec::new());
    while let Some(chunk) = response.chunk().await? {
        body.extend_from_slice(&chunk);
        ensure!(body.len() <= MAX_ANSWER, "the answer of the provider is too long");
    }
    Ok((response.status(), serde_json::from_slice(&body).unwrap_or_default()))
}
