//! The client of the sign-in service, which verifies the fleet's pin and fails over between servers.

use std::sync::Arc;
use std::time::Duration;

use http::Uri;
use muster_proto::enrolment::v1::{
    Authorization, SignInRequest, SignedIn, StartSignInRequest, sign_in_service_client::SignInServiceClient,
};
use muster_trust::{Peer, Pin};
use tonic::{Code, Response, Status, transport::Channel};

use crate::client::address::parse_with_default_port;
use crate::client::connect::{Tls, connect, tls_for_sign_in};
use crate::context::Context;
use crate::exit::{Exit, Failure};

const ENROLMENT_PORT: u16 = 9443;
/// The timeout of a call, during which the server may send several requests to the issuer.
const CALL_TIMEOUT: Duration = Duration::from_secs(45);

pub(super) struct SignInService {
    /// The servers, starting with the one that last responded.
    servers: Vec<Uri>,
    tls: Arc<Tls>,
}

impl SignInService {
    /// Creates a client for the servers of `context`. They must belong to the fleet of the `previous` user.
    pub(super) fn new(context: &Context, previous: Option<Peer>) -> Result<Self, Failure> {
        let parse = |text: &String| {
            let invalid = |why| Failure::new(Exit::Invalid, format!("invalid server address {text:?}: {why}"));
            parse_with_default_port(text, ENROLMENT_PORT).map_err(invalid)
        };
        let servers = context.sign_in_servers.iter().map(parse).collect::<Result<_, _>>()?;
        Ok(Self { servers, tls: tls_for_sign_in(context, previous.as_ref().map(|user| user.spiffe.fleet()))? })
    }

    /// Returns the pin of the fleet's current root CA.
    pub(super) fn pin(&self) -> Pin {
        self.tls.pin()
    }

    /// Returns the URL of the server that responded, followed by the others in `advertised`.
    pub(super) fn known_urls(&self, advertised: Vec<String>) -> Vec<String> {
        let first = self.servers.first().map(|server| server.to_string().trim_end_matches('/').to_owned());
        first.clone().into_iter().chain(advertised.into_iter().filter(|url| Some(url) != first.as_ref())).collect()
    }

    pub(super) async fn start(&mut self, request: &StartSignInRequest) -> Result<Authorization, Failure> {
        Box::pin(self.call(async |mut client| client.start_sign_in(request.clone()).await)).await
    }

    pub(super) async fn sign_in(&mut self, request: &SignInRequest) -> Result<SignedIn, Failure> {
        Box::pin(self.call(async |mut client| client.sign_in(request.clone()).await)).await
    }

    async fn call<T>(
        &mut self,
        call: impl AsyncFn(SignInServiceClient<Channel>) -> Result<Response<T>, Status>,
    ) -> Result<T, Failure> {
        let mut failures: Vec<Failure> = Vec::new();
        for server in self.servers.clone() {
            let attempt = async {
                let channel = connect(&server, self.tls.clone(), CALL_TIMEOUT).await?;
                Ok(call(SignInServiceClient::new(channel)).await.map_err(|status| Failure::from_status(&status)))
            };
            match tokio::time::timeout(CALL_TIMEOUT, attempt).await {
                Ok(Ok(Err(failure))) if failure.exit == Exit::Unreachable => {
                    failures.insert(0, Failure { next: None, ..failure })
                }
                Ok(Ok(Err(failure))) if failure.code == Some(Code::PermissionDenied) => {
                    // A server that failed may have spent the code, so its failure is the cause.
                    let is_spent = failure.reason.as_deref() == Some("IssuerRefused");
                    let cause = failures.into_iter().find(|earlier| is_spent && earlier.reason.is_some());
                    return Err(cause.unwrap_or(Failure { exit: Exit::NotAllowed, ..failure }));
                }
                Ok(Ok(response)) => return response.map(Response::into_inner),
                Ok(Err(failure)) => failures.push(failure),
                Err(_) => failures.push(Failure::new(Exit::TimedOut, format!("{server} did not respond in time"))),
            }
            self.servers.rotate_left(1);
        }
        Err(failures.into_iter().next().unwrap_or_else(|| Failure::new(Exit::Invalid, "the context lists no servers")))
    }
}
