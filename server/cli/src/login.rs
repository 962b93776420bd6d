//! `muster login` and `muster logout`: sign in through an OpenID Connect issuer, and end a sign-in.

pub mod code_flow;
pub(crate) mod issuer;
mod service;

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use muster_proto::admin::v1::SignOutRequest;
use muster_proto::enrolment::v1::{SignInRequest, SignedIn, StartSignInRequest, sign_in_request::Credential};
use muster_secrets::pki::certificates_to_pem;
use rcgen::KeyPair;
use rustls_pki_types::CertificateDer;
use serde_json::json;
use tokio::time::{Instant, sleep};
use zeroize::Zeroizing;

use crate::client::{Session, renewal, request_id};
use crate::common_args::{Globals, values};
use crate::console::{Console, plain, read_file};
use crate::context::{self, Context};
use crate::environment::Environment;
use crate::exit::{Exit, Failure};
use service::SignInService;

/// The maximum size of an identity token or a client secret, in bytes.
const SECRET_BYTES_MAX: u64 = 24 * 1024;
/// How long to wait until all reachable servers accept a new user.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(3);

/// Arguments of `muster login`.
#[derive(Debug, Args)]
pub struct LoginArgs {
    /// Enrolment address of a server, as HOST or HOST:PORT; required the first time
    #[arg(value_name = "ADDRESS", value_delimiter = ',')]
    pub addresses: Vec<String>,
    /// Pin of the fleet's root CA, from an administrator; required the first time
    #[arg(long, value_name = "PIN")]
    pub ca: Option<String>,
    /// Issuer to sign in through; required only if there is more than one
    #[arg(long, value_name = "NAME")]
    pub issuer: Option<String>,
    /// Approve the sign-in on another device, for a host without a browser
    #[arg(long, conflicts_with = "port")]
    pub device: bool,
    /// Exchange a pipeline's identity token from this file, or - for standard input
    #[arg(long, value_name = "FILE", conflicts_with_all = ["device", "port"])]
    pub token_file: Option<PathBuf>,
    /// Local port for the browser's redirect [default: any free port]
    #[arg(long)]
    pub port: Option<u16>,
    /// Lifetime of the sign-in, from 5s to 1h [default: 1h]
    #[arg(long, value_parser = values::duration, value_name = "DURATION")]
    pub ttl: Option<Duration>,
}

/// Generates a user's key, and a certificate request for it.
pub fn new_key() -> Result<(KeyPair, Vec<u8>), Failure> {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(Failure::invalid)?;
    let csr = renewal::csr_for_key(&key).map_err(Failure::invalid)?;
    Ok((key, csr))
}

fn read_secret(path: &std::path::Path, console: &mut Console) -> Result<String, Failure> {
    let bytes = Zeroizing::new(read_file(path, SECRET_BYTES_MAX, console)?);
    let text = std::str::from_utf8(&bytes).ok().map(str::trim).filter(|text| !text.is_empty());
    text.map(str::to_owned)
        .ok_or_else(|| Failure::new(Exit::Invalid, format!("{} is empty or not text", path.display())))
}

pub(crate) async fn run(
    args: &LoginArgs,
    globals: &Globals,
    environment: &Environment,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let path = context::own_file(globals, environment)?;
    let (name, old) = context::for_sign_in(&path, globals)?;
    let mut context = with_arguments(old.unwrap_or_default(), args, globals)?;
    let mut service = SignInService::new(&context, args.ca.is_none().then(|| context.user().ok()).flatten())?;
    let (key, csr_der) = new_key()?;
    let ttl_seconds = args.ttl.map_or(0, |ttl| u32::try_from(ttl.as_secs().max(1)).unwrap_or(u32::MAX));
    let mut request =
        SignInRequest { issuer: context.issuer.clone().unwrap_or_default(), csr_der, ttl_seconds, credential: None };
    let signed_in = if let Some(file) = &args.token_file {
        request.issuer = args.issuer.clone().unwrap_or_default();
        request.credential = Some(Credential::IdentityToken(read_secret(file, console)?));
        service.sign_in(&request).await?
    } else if args.device {
        device_flow(&mut service, request, console).await?
    } else {
        code_flow::run(&mut service, request, args.port.unwrap_or(0), console).await?
    };
    let SignedIn { chain_der, role, clusters, user_urls, enrolment_urls } = signed_in;
    context.sign_in_servers = service.known_urls(enrolment_urls);
    (context.learned, context.ca_hash) = (user_urls, service.pin().to_string());
    let chain = certificates_to_pem(&chain_der.into_iter().map(CertificateDer::from).collect::<Vec<_>>());
    let context = context::save_sign_in(&path, &name, context, (&chain, &Zeroizing::new(key.serialize_pem())))?;
    wait_until_known(&context).await;
    let user = context.user()?.spiffe.id().to_owned();
    let expires = renewal::certificate_expiry(&context).unwrap_or_default().to_string();
    let scope = if clusters.is_empty() { "the whole fleet".to_owned() } else { clusters.join(", ") };
    let message = plain(&format!("context/{name}: signed in as {user}, {role} of {scope}, until {expires}"));
    let result = json!({ "context": name, "user": user, "role": role, "clusters": clusters, "expires": expires });
    console.print_result("SignIn", &result, &user, &message)?;
    console.next(
        &globals.context.as_ref().map_or("muster status".to_owned(), |name| format!("muster status --context {name}")),
    );
    Ok(Exit::Done)
}

/// Overrides the settings of the previous sign-in with the arguments.
fn with_arguments(mut context: Context, args: &LoginArgs, globals: &Globals) -> Result<Context, Failure> {
    if let Some(pin) = args.ca.as_ref().filter(|pin| **pin != context.ca_hash) {
        if !context.ca_hash.is_empty() && globals.context.is_none() {
            let next = "add --context NAME, with a new name for another fleet, or the current one to replace its pin";
            return Err(Failure::new(Exit::Conflict, "the current context has another pin").with_next(next));
        }
        context =
            Context { ca_hash: pin.clone(), certificate: context.certificate, key: context.key, ..Context::default() };
    }
    for (saved, given) in [(&mut context.sign_in_servers, &args.addresses), (&mut context.servers, &globals.server)] {
        if !given.is_empty() {
            saved.clone_from(given);
        }
    }
    if context.ca_hash.is_empty() || context.sign_in_servers.is_empty() {
        let next = "muster login ADDRESS --ca PIN; an administrator gets this command from `muster get issuers`";
        return Err(
            Failure::new(Exit::Usage, "the first sign-in needs a server's address and the fleet's pin").with_next(next)
        );
    }
    Ok(Context { issuer: args.issuer.clone().or(context.issuer), ..context })
}

/// Waits until the server that the next command calls has applied the sign-in, which another may have committed.
async fn wait_until_known(context: &Context) {
    let Ok(session) = Session::from_context(context, None) else { return };
    let known = async {
        while session.status().await.is_err_and(|failure| failure.exit == Exit::NotAllowed) {
            sleep(Duration::from_millis(100)).await;
        }
    };
    // The next command reports any lasting problem.
    let _ = tokio::time::timeout(PROPAGATION_TIMEOUT, Box::pin(known)).await;
}

/// Signs in with the device flow (RFC 8628).
async fn device_flow(
    service: &mut SignInService,
    request: SignInRequest,
    console: &mut Console,
) -> Result<SignedIn, Failure> {
    let started = service.start(&StartSignInRequest { issuer: request.issuer, code_flow: None }).await?;
    let (url, code) = (plain(&started.url), plain(&started.user_code));
    console.warn(&format!("To sign in, open this link on any device and confirm the code {code}:\n{url}"));
    let credential = Some(Credential::DeviceCode(started.device_code));
    let request = SignInRequest { issuer: started.issuer, credential, ..request };
    let deadline = Instant::now() + Duration::from_secs(started.expires_in_seconds.into());
    let mut interval = Duration::from_secs(started.interval_seconds.max(1).into());
    while Instant::now() < deadline {
        sleep(interval).await;
        match service.sign_in(&request).await {
            Err(failure) if failure.reason.as_deref() == Some("AuthorizationPending") => {}
            Err(failure) if matches!(failure.reason.as_deref(), Some("SlowDown" | "RateLimited")) => {
                interval += Duration::from_secs(5)
            }
            Err(failure) if matches!(failure.exit, Exit::Unreachable | Exit::TimedOut) => {
                console.warn(&format!("warning: {}", failure.message));
                interval += Duration::from_secs(5);
            }
            outcome => return outcome,
        }
    }
    Err(Failure::new(Exit::TimedOut, "the code expired before it was confirmed").with_next("muster login --device"))
}

/// Revokes the context's sign-in. The context keeps its servers and pin for the next one.
pub(crate) async fn log_out(
    globals: &Globals,
    environment: &Environment,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let context = context::choose(globals, environment)?;
    if !context.is_signed_in() {
        let failure = Failure::new(Exit::Conflict, "this context was not created by `muster login`");
        return Err(failure.with_next("to end its access, have an administrator run: muster user revoke NAME"));
    }
    context::remove_cached_certificates(&context);
    if renewal::reject_expired(&context, console.now()).is_ok() {
        let (session, request) =
            (Session::from_context(&context, globals.timeout)?, SignOutRequest { request_id: request_id() });
        match session.call(async |client| client.users().sign_out(request.clone()).await).await {
            Err(failure) if failure.reason.as_deref() != Some("SignInEnded") => return Err(failure),
            Ok(_) | Err(_) => {}
        }
    }

    console.info("Signed out.");
    Ok(Exit::Done)
}
