//! Requests to an issuer, and the cache of its metadata and keys (OpenID Connect Discovery 1.0).
//!
//! Anyone can start a sign-in, so each server fetches an issuer's keys at most once per
//! [`FETCH_INTERVAL`], and every response has a size limit and a timeout.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use anyhow::{Context as _, anyhow, ensure};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::{Method, Request, StatusCode, header};
use http_body_util::{BodyExt as _, Limited};
use muster_dial::http::Transport;
use muster_state::{
    limits::{ISSUERS_MAX, clip},
    record::{Issuer, IssuerSpec},
};
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::{Instant, sleep_until, timeout};
use url::{Url, form_urlencoded};

/// How long keys are used after the issuer may have withdrawn them.
const CACHE_TTL: Duration = Duration::from_secs(5 * 60);
/// The minimum interval between fetches of one issuer's keys.
const FETCH_INTERVAL: Duration = Duration::from_secs(2);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);
const RESPONSE_BYTES_MAX: usize = 256 * 1024;
/// The maximum number of keys. A token without a key ID is tried against all of them.
const KEYS_MAX: usize = 100;

/// The fields of the discovery document that Muster uses.
#[derive(Deserialize)]
pub(super) struct Metadata {
    issuer: String,
    jwks_uri: String,
    pub(super) authorization_endpoint: Option<String>,
    pub(super) device_authorization_endpoint: Option<String>,
    pub(super) token_endpoint: Option<String>,
    pub(super) userinfo_endpoint: Option<String>,
}

/// An issuer's metadata and keys.
pub(super) struct Provider {
    transport: Transport,
    pub(super) metadata: Metadata,
    pub(super) keys: Vec<Value>,
    /// When the fetch started.
    pub(super) fetched: Instant,
}

/// Parses a URL that Muster may call or send a browser to.
pub(super) fn https_url(text: &str) -> anyhow::Result<Url> {
    let is_plain = |url: &Url| url.scheme() == "https" && url.username().is_empty() && url.password().is_none();
    Url::parse(text).ok().filter(is_plain).context("expected an https:// URL without credentials")
}

/// Checks that `pem` holds CA certificates, and no key, which would be stored unsealed.
pub(super) fn check_authority(pem: &str) -> anyhow::Result<()> {
    ensure!(!pem.contains("PRIVATE KEY"), "contains a private key; include only certificates");
    Transport::trusting(pem.as_bytes()).map(drop)
}

impl Provider {
    /// Fetches an issuer's discovery document and keys.
    pub(super) async fn discover(spec: &IssuerSpec) -> anyhow::Result<Self> {
        let fetched = Instant::now();
        let transport = match &spec.certificate_authority {
            Some(pem) => Transport::trusting(pem.as_bytes())?,
            None => Transport::tls(None)?,
        };
        let url = format!("{}/.well-known/openid-configuration", spec.url.trim_end_matches('/'));
        let metadata = serde_json::from_value::<Metadata>(get(&transport, &url, None).await?);
        let metadata = metadata.ok().with_context(|| format!("{url} is not an OpenID Connect discovery document"))?;
        ensure!(
            metadata.issuer == spec.url,
            "its identifier is {:?}; use exactly that as spec.url",
            clip(&metadata.issuer)
        );
        let set = get(&transport, &metadata.jwks_uri, None).await?;
        let keys = set["keys"].as_array().filter(|keys| (1..=KEYS_MAX).contains(&keys.len())).cloned();
        Ok(Self {
            transport,
            metadata,
            keys: keys.with_context(|| format!("its key set must have 1 to {KEYS_MAX} keys"))?,
            fetched,
        })
    }

    /// Fetches a person's claims from the UserInfo endpoint at `url`.
    pub(super) async fn user_info(&self, url: &str, access_token: &str) -> anyhow::Result<Value> {
        get(&self.transport, url, Some(format!("Bearer {access_token}"))).await
    }

    /// Posts a form as the OAuth client with this ID and secret (RFC 6749, section 2.3.1).
    pub(super) async fn post(
        &self,
        url: &str,
        (id, secret): (&str, Option<&str>),
        fields: &[(&str, &str)],
    ) -> anyhow::Result<(StatusCode, Value)> {
        let form = |extra: &[(&str, &str)]| {
            Some(form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).extend_pairs(extra).finish())
        };
        let Some(secret) = secret else { return send(&self.transport, url, None, form(&[("client_id", id)])).await };
        // Only the provider knows which method this client is registered for. The form comes first, because glewlwyd 2.7.5
        // does not decode Basic credentials: see findings/glewlwyd-does-not-decode-basic-credentials.sh.
        let (status, body) =
            send(&self.transport, url, None, form(&[("client_id", id), ("client_secret", secret)])).await?;
        if status != StatusCode::UNAUTHORIZED
            && !matches!(body["error"].as_str(), Some("invalid_client" | "unauthorized_client"))
        {
            return Ok((status, body));
        }
        let [id, secret] =
            [id, secret].map(|text| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>());
        send(&self.transport, url, Some(format!("Basic {}", STANDARD.encode(format!("{id}:{secret}")))), form(&[]))
            .await
    }
}

async fn get(transport: &Transport, url: &str, authorization: Option<String>) -> anyhow::Result<Value> {
    let (status, body) = send(transport, url, authorization, None).await?;
    ensure!(status.is_success(), "{} responded with {status}", clip(url));
    Ok(body)
}

/// Sends a GET request, or a POST request with `form`. A body that is not JSON is returned as null.
async fn send(
    transport: &Transport,
    url: &str,
    authorization: Option<String>,
    form: Option<String>,
) -> anyhow::Result<(StatusCode, Value)> {
    let exchange = Box::pin(async {
        let mut request = Request::get(https_url(url)?.as_str())
            .header(header::ACCEPT, "application/json")
            .header(header::USER_AGENT, concat!("muster/", env!("CARGO_PKG_VERSION")));
        if let Some(authorization) = authorization {
            request = request.header(header::AUTHORIZATION, authorization);
        }
        if form.is_some() {
            request = request.method(Method::POST).header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        }
        let mut request = request.body(form.unwrap_or_default())?;
        let mut connection = transport.dial(&mut request).await?;
        let (head, body) = connection.send_request(request).await?.into_parts();
        let body = Limited::new(body, RESPONSE_BYTES_MAX).collect().await.map_err(anyhow::Error::from_boxed)?;
        Ok((head.status, serde_json::from_slice(&body.to_bytes()).unwrap_or_default()))
    });
    let response = timeout(REQUEST_TIMEOUT, exchange).await;
    response.unwrap_or_else(|_| Err(anyhow!("no response within {REQUEST_TIMEOUT:?}"))).with_context(|| clip(url))
}

/// One server's cache of providers, by the revision of their issuer. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Providers(Arc<Mutex<BTreeMap<u64, Arc<Entry>>>>);

#[derive(Default)]
struct Entry {
    current: Mutex<Option<Arc<Provider>>>,
    /// Held during a fetch, so that concurrent sign-ins share it.
    last_attempt: tokio::sync::Mutex<Attempt>,
}

#[derive(Default)]
struct Attempt {
    started: Option<Instant>,
    /// When and why it failed.
    failure: Option<(Instant, String)>,
}

impl Providers {
    /// Returns an issuer's provider. With `since`, it must have been fetched after that time.
    pub(super) async fn get(&self, issuer: &Issuer, since: Option<Instant>) -> anyhow::Result<Arc<Provider>> {
        let (entry, asked) = (self.entry(issuer.revision), Instant::now());
        let cached =
            || entry.current.lock().clone().filter(|it| it.fetched.elapsed() < CACHE_TTL && Some(it.fetched) >= since);
        if let Some(provider) = cached() {
            return Ok(provider);
        }
        let mut attempt = entry.last_attempt.lock().await;
        if let Some(provider) = cached() {
            return Ok(provider);
        }
        if let Some((_, why)) = attempt.failure.as_ref().filter(|(at, _)| *at >= asked) {
            return Err(anyhow!("{why}"));
        }
        sleep_until(attempt.started.map_or(asked, |at| at + FETCH_INTERVAL)).await;
        attempt.started = Some(Instant::now());
        let fetched = Provider::discover(&issuer.spec).await;
        attempt.failure = fetched.as_ref().err().map(|error| (Instant::now(), format!("{error:#}")));
        let provider = Arc::new(fetched?);
        *entry.current.lock() = Some(provider.clone());
        Ok(provider)
    }

    fn entry(&self, revision: u64) -> Arc<Entry> {
        let mut entries = self.0.lock();
        // Most of these entries are obsolete, and the others are fetched again.
        if entries.len() > 2 * ISSUERS_MAX {
            entries.clear();
        }
        entries.entry(revision).or_default().clone()
    }
}
