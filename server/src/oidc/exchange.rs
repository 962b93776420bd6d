//! Starts sign-ins, and exchanges their credentials for users.

use std::{ops::RangeInclusive, sync::Arc};

use anyhow::{Context as _, anyhow};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use muster_secrets::pki::{CertificateRequest, IssuedCertificate};
use muster_state::{
    Digest,
    command::{AddUser, RefuseSignIn, SignIn},
    record::{Issuer, IssuerSpec, OIDC_USER_PREFIX, OidcIdentity, SignInRecord, UserRole, UserScope},
};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use tokio::time::Instant;

use super::{
    provider::{Provider, https_url},
    rules,
    token::{self, Expected, Rejection, SignedToken},
};
use crate::{
    context::{OperationError, Server, sealed_secret::Secret},
    store::ProposeError,
    users::certificate,
};

/// The allowed lifetimes of a user, in seconds.
const TTL_SECONDS: RangeInclusive<u32> = 5..=3600;
/// The claims from which the readable part of a user's name is taken, in order of preference.
const LABEL_CLAIMS: [&str; 5] = ["preferred_username", "email", "repository", "project_path", "sub"];
const LABEL_MAX: usize = 24;

/// The client's part of the authorisation code flow with PKCE (RFC 7636).
pub(crate) struct CodeFlow {
    /// The scheme, host and port of the redirect URI.
    pub(crate) origin: String,
    pub(crate) code_challenge: String,
    pub(crate) state: String,
}

/// Where a person approves a sign-in. The fields after `url` are those of RFC 8628, section 3.2.
#[derive(Default)]
pub(crate) struct Authorization {
    pub(crate) issuer: String,
    pub(crate) url: String,
    pub(crate) user_code: String,
    pub(crate) device_code: String,
    pub(crate) interval_seconds: u32,
    pub(crate) expires_in_seconds: u32,
}

/// The proof of an identity.
pub(crate) enum Credential {
    AuthorizationCode { code: String, verifier: String, origin: String },
    DeviceCode(String),
    IdentityToken(String),
}

/// A request to sign in.
pub(crate) struct Exchange {
    /// The issuer's name, or an empty string to find it.
    pub(crate) issuer: String,
    pub(crate) credential: Credential,
    /// A PKCS#10 request for the user's key.
    pub(crate) csr: Vec<u8>,
    /// The user's lifetime, or 0 for the maximum.
    pub(crate) ttl_seconds: u32,
}

/// A new user's certificate and access.
pub(crate) struct SignedIn {
    pub(crate) certificate: IssuedCertificate,
    pub(crate) role: UserRole,
    pub(crate) scope: UserScope,
}

/// The reason why a sign-in has not succeeded.
#[derive(Debug, thiserror::Error)]
pub(super) enum ExchangeError {
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// The issuer returned this OAuth error code.
    #[error("the issuer refused the sign-in ({0}); try again, or ask an administrator to check Muster's client there")]
    Denied(String),
    #[error("the request to the issuer failed: {0:#}. Earlier sign-ins and root on a server's host still have access")]
    Unavailable(#[from] anyhow::Error),
    #[error("too many sign-in requests; try again in a minute")]
    RateLimited,
    #[error("this server has sent too many requests to the issuer; try again in a minute")]
    IssuerRateLimited,
    #[error(transparent)]
    Failed(#[from] OperationError),
}

/// Returns the audience that an issuer's tokens must have.
pub(super) fn audience(server: &Server, spec: &IssuerSpec) -> String {
    spec.client_id.clone().unwrap_or_else(|| format!("muster:{}", server.fleet))
}

/// Returns the names of the issuers through which people sign in. Nobody is sent to a disabled one.
pub(crate) fn issuers_for_people(server: &Server) -> Vec<String> {
    server.store.read(|state| {
        let enabled = state.issuers.iter().filter(|(_, it)| it.disabled_rules.is_empty() || !it.spec.rules.is_empty());
        enabled.filter(|(_, it)| it.spec.client_id.is_some()).map(|(name, _)| name.clone()).collect()
    })
}

/// Starts the authorisation code flow, or without `flow` the device flow.
pub(super) async fn start(
    server: &Server,
    issuer: &str,
    flow: Option<CodeFlow>,
) -> Result<Authorization, ExchangeError> {
    let client = Client::for_people(server, issuer).await?;
    let (metadata, issuer) = (&client.provider.metadata, client.name.clone());
    let extra_scopes = client.issuer.spec.scopes.iter().map(String::as_str).filter(|scope| *scope != "openid");
    let scope = ["openid"].into_iter().chain(extra_scopes).collect::<Vec<_>>().join(" ");
    if let Some(CodeFlow { origin, code_challenge, state }) = flow {
        let mut url =
            https_url(metadata.authorization_endpoint.as_deref().context("it has no authorization endpoint")?)?;
        url.query_pairs_mut().extend_pairs([
            ("response_type", "code"),
            ("client_id", &audience(server, &client.issuer.spec)),
            ("redirect_uri", &client.redirect_uri(&origin)),
            ("scope", &scope),
            ("state", &state),
            ("nonce", &nonce(server, &code_challenge)),
            ("code_challenge", &code_challenge),
            ("code_challenge_method", "S256"),
        ]);
        return Ok(Authorization { issuer, url: url.into(), ..Authorization::default() });
    }
    client.check_device_flow()?;
    let unsupported =
        || OperationError::FailedPrecondition(format!("issuer {issuer} has no device flow; omit --device"));
    let endpoint = metadata.device_authorization_endpoint.as_deref().ok_or_else(unsupported)?;
    let response = client.post(endpoint, &[("scope", &scope)]).await?;
    let text =
        |name: &str| response[name].as_str().map(str::to_owned).with_context(|| format!("it returned no {name}"));
    let seconds = |name: &str| response[name].as_u64().and_then(|it| u32::try_from(it).ok());
    // Google names the field verification_url.
    let url =
        text("verification_uri_complete").or_else(|_| text("verification_url")).or_else(|_| text("verification_uri"));
    Ok(Authorization {
        issuer,
        url: https_url(&url?)?.into(),
        user_code: text("user_code")?,
        device_code: text("device_code")?,
        interval_seconds: seconds("interval").unwrap_or(5),
        expires_in_seconds: seconds("expires_in").unwrap_or(600),
    })
}

/// Verifies a credential and adds its user. Audits the refusal of a token with a valid signature.
pub(super) async fn sign_in(server: &Server, exchange: &Exchange) -> Result<SignedIn, ExchangeError> {
    // Check the request first, because the issuer redeems a code only once.
    let ttl_seconds = if exchange.ttl_seconds == 0 { *TTL_SECONDS.end() } else { exchange.ttl_seconds };
    if !TTL_SECONDS.contains(&ttl_seconds) {
        return Err(OperationError::invalid("ttl", "must be between 5 seconds and one hour").into());
    }
    let request =
        CertificateRequest::parse(&exchange.csr).map_err(|error| OperationError::invalid("csr_der", error))?;
    let key = UserKey {
        csr: &exchange.csr,
        digest: Digest(*request.pin().as_bytes()),
        ttl_ms: u64::from(ttl_seconds) * 1000,
    };
    let started = Instant::now();
    let client = match &exchange.credential {
        Credential::IdentityToken(token) => Client::for_pipeline(server, &exchange.issuer, token).await?,
        Credential::AuthorizationCode { .. } | Credential::DeviceCode(_) => {
            Client::for_people(server, &exchange.issuer).await?
        }
    };
    let tokens = client.redeem(&exchange.credential).await?;
    let token = match token::verify(&tokens.id, &client.provider.keys) {
        // The issuer may have rotated its keys.
        Err(Rejection::BadSignature) => {
            token::verify(&tokens.id, &server.providers.get(&client.issuer, Some(started)).await?.keys)?
        }
        verified => verified?,
    };
    let identity = OidcIdentity { issuer: client.name.clone(), subject: token.subject.clone() };
    let outcome = Box::pin(client.add_user(token, &tokens, key)).await;
    if let Err(ExchangeError::Rejected(rejection)) = &outcome {
        client.audit_refusal(identity, rejection).await;
    }
    outcome
}

/// Derives the nonce, which binds an ID token to this fleet and to the holder of the code verifier, even
/// if the issuer ignores PKCE.
fn nonce(server: &Server, code_challenge: &str) -> String {
    URL_SAFE_NO_PAD.encode(Sha256::digest(format!("muster/oidc-nonce/v1\0{}\0{code_challenge}", server.fleet)))
}

/// Returns `oidc.LABEL.IDENTITY.KEY`. People can often choose the label, so only the next part tells them apart.
pub(super) fn user_name(claims: &Value, key: &Digest) -> String {
    let label = LABEL_CLAIMS.iter().find_map(|name| {
        let text = claims[*name].as_str()?.split('@').next()?.chars().take(LABEL_MAX);
        let text: String =
            text.map(|it| if it.is_ascii_alphanumeric() { it.to_ascii_lowercase() } else { '-' }).collect();
        Some(text.trim_matches('-').to_owned()).filter(|label| !label.is_empty())
    });
    let identity = Sha256::digest(format!("{}{}", claims["iss"], claims["sub"]));
    let [identity, key] = [&identity[..8], &key.0[..4]].map(hex::encode);
    format!("{OIDC_USER_PREFIX}{}.{identity}.{key}", label.as_deref().unwrap_or("user"))
}

/// The key to certify.
#[derive(Clone, Copy)]
struct UserKey<'a> {
    csr: &'a [u8],
    digest: Digest,
    ttl_ms: u64,
}

/// The tokens that a credential stands for.
struct Tokens {
    id: String,
    access: Option<String>,
    /// The nonce that the ID token must have.
    nonce: Option<String>,
}

/// This fleet's relationship with one issuer.
struct Client<'a> {
    server: &'a Server,
    name: String,
    issuer: Issuer,
    provider: Arc<Provider>,
}

impl<'a> Client<'a> {
    async fn for_people(server: &'a Server, name: &str) -> Result<Self, ExchangeError> {
        let all = issuers_for_people(server);
        let why = match &all.iter().filter(|it| name.is_empty() || *it == name).collect::<Vec<_>>()[..] {
            [only] => return Self::open(server, |name, _| name == *only).await,
            _ if all.is_empty() => {
                "this fleet has no issuer for people; an administrator can add one with `muster fleet issuer apply`"
                    .to_owned()
            }
            _ => format!("select one of this fleet's issuers with --issuer: {}", all.join(", ")),
        };
        Err(OperationError::FailedPrecondition(why).into())
    }

    /// Finds the issuer that a token names. A person's ID token is never accepted from a caller.
    async fn for_pipeline(server: &'a Server, wanted: &str, token: &str) -> Result<Self, ExchangeError> {
        let [_, claims] = token::peek(token)?;
        Self::open(server, |name, spec| {
            spec.client_id.is_none() && claims["iss"] == spec.url && (wanted.is_empty() || wanted == name)
        })
        .await
    }

    async fn open(server: &'a Server, is_wanted: impl Fn(&str, &IssuerSpec) -> bool) -> Result<Self, ExchangeError> {
        let found = server.store.read(|state| {
            state
                .issuers
                .iter()
                .find(|(name, it)| is_wanted(name, &it.spec))
                .map(|(name, it)| (name.clone(), it.clone()))
        });
        let (name, issuer) = found.ok_or(Rejection::WrongIssuer)?;
        let provider = server.providers.get(&issuer, None).await?;
        Ok(Self { server, name, issuer, provider })
    }

    /// Returns the redirect URI. Each issuer has its own, which prevents mix-up attacks (RFC 9700, section 4.4).
    fn redirect_uri(&self, origin: &str) -> String {
        format!("{origin}/sign-in/{}/callback", self.name)
    }

    fn check_device_flow(&self) -> Result<(), OperationError> {
        if self.issuer.spec.device_flow {
            return Ok(());
        }
        Err(OperationError::FailedPrecondition(format!(
            "the device flow is off for issuer {}; omit --device, or ask an administrator to set spec.deviceFlow",
            self.name
        )))
    }

    async fn post(&self, url: &str, fields: &[(&str, &str)]) -> Result<Value, ExchangeError> {
        // Anyone can cause this request, and the issuer may block a client that sends too many.
        let budget = self.server.budgets.issuer_requests.take(&self.name, std::time::Instant::now());
        budget.map_err(|_| ExchangeError::IssuerRateLimited)?;
        let keys = self.server.keys().map_err(OperationError::from)?;
        let secret =
            self.issuer.client_secret.as_ref().map(|it| Secret::OidcClient(&self.name).open_text(&keys.sealer, it));
        let secret = secret.transpose().map_err(OperationError::from)?;
        let client = (self.issuer.spec.client_id.as_deref().unwrap_or_default(), secret.as_ref().map(|it| it.as_str()));
        let (status, body) = self.provider.post(url, client, fields).await?;
        // Only the code is used, because the description may quote the request.
        let is_code = |code: &&str| code.len() <= 40 && code.bytes().all(|it| it.is_ascii_lowercase() || it == b'_');
        match body["error"].as_str().filter(is_code) {
            _ if status.is_server_error() => Err(anyhow!("it responded with {status}").into()),
            Some(code) => Err(ExchangeError::Denied(code.to_owned())),
            None if status.is_success() => Ok(body),
            None => Err(ExchangeError::Denied(status.to_string())),
        }
    }

    async fn redeem(&self, credential: &Credential) -> Result<Tokens, ExchangeError> {
        let endpoint = || self.provider.metadata.token_endpoint.as_deref().context("it has no token endpoint");
        let (response, nonce) = match credential {
            Credential::IdentityToken(token) => return Ok(Tokens { id: token.clone(), access: None, nonce: None }),
            Credential::DeviceCode(code) => {
                self.check_device_flow()?;
                let fields = [("grant_type", "urn:ietf:params:oauth:grant-type:device_code"), ("device_code", code)];
                (self.post(endpoint()?, &fields).await?, None)
            }
            Credential::AuthorizationCode { code, verifier, origin } => {
                let uri = self.redirect_uri(origin);
                let fields = [
                    ("grant_type", "authorization_code"),
                    ("code", code),
                    ("code_verifier", verifier),
                    ("redirect_uri", &uri),
                ];
                let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(verifier));
                (self.post(endpoint()?, &fields).await?, Some(nonce(self.server, &challenge)))
            }
        };
        let [id, access] = ["id_token", "access_token"].map(|name| response[name].as_str().map(str::to_owned));
        Ok(Tokens {
            id: id.context("it returned no ID token; allow the scope openid for Muster's client")?,
            access,
            nonce,
        })
    }

    /// Adds the claims that the rules need, and that the issuer returns only from its UserInfo endpoint.
    async fn complete_claims(&self, claims: &mut Value, tokens: &Tokens) -> anyhow::Result<()> {
        let needed = self.issuer.spec.rules.iter().flat_map(|rule| rule.claims.keys());
        let missing: Vec<&str> =
            needed.map(String::as_str).filter(|name| rules::find_claim(claims, name).is_null()).collect();
        let request = self.provider.metadata.userinfo_endpoint.as_ref().zip(tokens.access.as_ref());
        let Some((url, access_token)) = request.filter(|_| !missing.is_empty()) else { return Ok(()) };
        let info = self.provider.user_info(url, access_token).await?;
        anyhow::ensure!(info["sub"] == claims["sub"], "its UserInfo response is not JSON for the same subject");
        for name in missing.into_iter().chain(LABEL_CLAIMS) {
            if claims[name].is_null() {
                claims[name] = rules::find_claim(&info, name).clone();
            }
        }
        Ok(())
    }

    async fn add_user(&self, token: SignedToken, tokens: &Tokens, key: UserKey<'_>) -> Result<SignedIn, ExchangeError> {
        let (server, spec) = (self.server, &self.issuer.spec);
        let (audience, now_ms) = (audience(server, spec), server.store.clock_ms());
        let token_expires_ms = token.check(&Expected {
            issuer: &spec.url,
            audience: &audience,
            nonce: tokens.nonce.as_deref(),
            now_ms,
        })?;
        let SignedToken { mut claims, subject, digest } = token;
        self.complete_claims(&mut claims, tokens).await?;
        let access = server.store.read(|state| rules::access(spec, &claims, |id| state.clusters.contains_key(id)));
        let rules::Access { role, scope, rule } =
            access.ok_or_else(|| Rejection::NoMatchingRule(rules::describe_claims(spec, &claims)))?;
        let identity = OidcIdentity { issuer: self.name.clone(), subject };
        let rule = spec.client_id.is_none().then_some(rule);
        let record = SignInRecord { identity, rule, token: digest, token_expires_ms };
        let budget = server.budgets.sign_ins.take(&record.limited_as(), std::time::Instant::now());
        budget.map_err(|_| ExchangeError::RateLimited)?;
        let name = user_name(&claims, &key.digest);
        // The certificate of a retry must not outlast the user.
        let expires_ms = server.store.read(|state| state.users.get(&name)?.expires_ms).unwrap_or(u64::MAX);
        let ttl_ms = key.ttl_ms.min(expires_ms.saturating_sub(server.store.clock_ms() + 1000));
        let (_, certificate) = certificate::sign(server, &name, Some(ttl_ms), key.csr)?;
        let expires_ms = Some(certificate.not_after_ms);
        let user = AddUser { scope: scope.clone(), expires_ms, ..AddUser::new(name, key.digest, role) };
        match server.store.propose(SignIn { user, record, issuer_revision: self.issuer.revision }).await {
            Ok(()) => Ok(SignedIn { certificate, role, scope }),
            Err(ProposeError::Refused(refusal)) if refusal == SignIn::token_reused() => {
                Err(Rejection::TokenReused.into())
            }
            Err(error) => Err(OperationError::from(error).into()),
        }
    }

    /// Audits a refusal, and revokes the users of a person who no longer matches any rule.
    async fn audit_refusal(&self, identity: OidcIdentity, rejection: &Rejection) {
        let Server { store, budgets, .. } = self.server;
        let revokes = matches!(rejection, Rejection::NoMatchingRule(_))
            && self.issuer.spec.client_id.is_some()
            && store.read(|state| state.sign_ins_of(&identity).any(|(_, user)| user.revoked_ms.is_none()));
        let reason = <&str>::from(rejection).to_owned();
        // A public CI system signs tokens for anyone, and their refusals must not hide a reused token.
        let is_due = revokes
            || budgets
                .sign_in_refusals
                .take(&format!("audit {} {reason}", self.name), std::time::Instant::now())
                .is_ok();
        if is_due && let Err(err) = store.propose(RefuseSignIn { identity, reason, revokes }).await {
            tracing::warn!(issuer = self.name, %err, "failed to audit a refused sign-in");
        }
    }
}
