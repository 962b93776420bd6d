//! The sign-in service, whose callers have no certificate. The dashboard calls the same functions.

pub(crate) mod issuers;

use std::{
    net::{IpAddr, Ipv4Addr},
    time::Instant,
};

use muster_proto::enrolment::v1::{self as wire, sign_in_request, sign_in_service_server::SignInService};
use muster_state::limits::network;
use tonic::{Code, Request, Response, Status};

use super::exchange::{self, Authorization, CodeFlow, Credential, Exchange, ExchangeError, SignedIn};
use crate::{
    api::{admin::RpcResult, caller, status::with_reason},
    context::{OperationError, Server},
    telemetry::metrics::{self, AuthenticationFailure},
};

/// The implementation of the `SignInService` gRPC service.
pub(crate) struct SignInApi(pub(crate) Server);

muster_proto::impl_service!(
    /// Calls from people and pipelines without a certificate.
    impl SignInService for SignInApi {
        async fn start_sign_in(&self, request: Request<wire::StartSignInRequest>) -> RpcResult<wire::Authorization> {
            let (from, request) = (address(&request), request.into_inner());
            let flow = request.code_flow.map(|wire::CodeFlow { origin, code_challenge, state }| CodeFlow {
                origin,
                code_challenge,
                state,
            });
            let Authorization { issuer, url, user_code, device_code, interval_seconds, expires_in_seconds } =
                start(&self.0, from, &request.issuer, flow).await?;
            Ok(Response::new(wire::Authorization {
                issuer,
                url,
                user_code,
                device_code,
                interval_seconds,
                expires_in_seconds,
            }))
        }

        async fn sign_in(&self, request: Request<wire::SignInRequest>) -> RpcResult<wire::SignedIn> {
            let (from, exchange) = (address(&request), parse_exchange(request.into_inner())?);
            let SignedIn { certificate, role, scope } = sign_in(&self.0, from, &exchange).await?;
            let urls = self.0.urls();
            Ok(Response::new(wire::SignedIn {
                chain_der: certificate.chain.iter().map(|der| der.to_vec()).collect(),
                role: role.to_string(),
                clusters: self.0.store.read(|state| scope.names(state)),
                user_urls: urls.users,
                enrolment_urls: urls.enrolment,
            }))
        }
    }
);

fn address<T>(request: &Request<T>) -> IpAddr {
    caller::address(request).unwrap_or(Ipv4Addr::UNSPECIFIED.into())
}

fn parse_exchange(request: wire::SignInRequest) -> Result<Exchange, OperationError> {
    let credential = match request.credential.ok_or_else(|| OperationError::invalid("credential", "is required"))? {
        sign_in_request::Credential::AuthorizationCode(wire::AuthorizationCode { code, code_verifier, origin }) => {
            Credential::AuthorizationCode { code, verifier: code_verifier, origin }
        }
        sign_in_request::Credential::DeviceCode(code) => Credential::DeviceCode(code),
        sign_in_request::Credential::IdentityToken(token) => Credential::IdentityToken(token),
    };
    Ok(Exchange { issuer: request.issuer, credential, csr: request.csr_der, ttl_seconds: request.ttl_seconds })
}

/// Starts a person's sign-in for the caller at `from`.
pub(crate) async fn start(
    server: &Server,
    from: IpAddr,
    issuer: &str,
    flow: Option<CodeFlow>,
) -> Result<Authorization, Status> {
    admit(server, from)?;
    Box::pin(exchange::start(server, issuer, flow)).await.map_err(|error| report(server, from, error))
}

/// Exchanges the credential of the caller at `from` for a user.
pub(crate) async fn sign_in(server: &Server, from: IpAddr, exchange: &Exchange) -> Result<SignedIn, Status> {
    admit(server, from)?;
    Box::pin(exchange::sign_in(server, exchange)).await.map_err(|error| report(server, from, error))
}

fn admit(server: &Server, from: IpAddr) -> Result<(), Status> {
    server.require_voter()?;
    let budget = server.budgets.sign_in_calls.take(&network(from).to_string(), Instant::now());
    budget.map_err(|_| report(server, from, ExchangeError::RateLimited))
}

/// Converts an error to a status. Counts each refusal, and logs it at a limited rate.
fn report(server: &Server, from: IpAddr, error: ExchangeError) -> Status {
    let waiting = |reason| with_reason(Code::FailedPrecondition, "the sign-in is not approved yet".to_owned(), reason);
    let message = error.to_string();
    let (code, reason) = match error {
        ExchangeError::Failed(error) => return error.into(),
        ExchangeError::Denied(code) if code == "authorization_pending" => return waiting("AuthorizationPending"),
        ExchangeError::Denied(code) if code == "slow_down" => return waiting("SlowDown"),
        ExchangeError::Denied(_) => (Code::PermissionDenied, "IssuerRefused"),
        ExchangeError::Rejected(rejection) => (Code::PermissionDenied, rejection.into()),
        ExchangeError::Unavailable(_) => (Code::Unavailable, "IssuerUnavailable"),
        ExchangeError::RateLimited | ExchangeError::IssuerRateLimited => (Code::ResourceExhausted, "RateLimited"),
    };
    metrics::authentication_failed(AuthenticationFailure::Oidc);
    if server.budgets.sign_in_refusals.take(reason, Instant::now()).is_ok() {
        tracing::warn!(%from, reason, err = message, "a sign-in was refused");
    }
    with_reason(code, message, reason)
}
