//! Signs browsers in through an issuer, with the same calls as `muster login`.

use futures_util::future::BoxFuture;
use http::Extensions;
use muster_dashboard::{CodeVerifier, SingleSignOn};
use muster_trust::Peer;

use super::{DashboardSessions, remote_address};
use crate::oidc::{
    api,
    exchange::{self, CodeFlow, Credential, Exchange},
};

impl SingleSignOn for DashboardSessions {
    fn issuers(&self) -> Vec<String> {
        exchange::issuers_for_people(&self.0.server)
    }

    fn start(
        &self,
        issuer: String,
        verifier: &CodeVerifier,
        request: &Extensions,
    ) -> BoxFuture<'_, Result<String, String>> {
        let (origin, from) = (self.0.sign_in.origin().to_owned(), remote_address(request));
        let flow = CodeFlow { origin, code_challenge: verifier.challenge(), state: verifier.state() };
        Box::pin(async move {
            let started = api::start(&self.0.server, from, &issuer, Some(flow)).await;
            started.map(|it| it.url).map_err(|status| status.message().to_owned())
        })
    }

    fn finish(
        &self,
        issuer: String,
        (code, CodeVerifier(verifier)): (String, CodeVerifier),
        csr: Vec<u8>,
        request: &Extensions,
    ) -> BoxFuture<'_, Result<String, String>> {
        let credential = Credential::AuthorizationCode { code, verifier, origin: self.0.sign_in.origin().to_owned() };
        let (exchange, from) = (Exchange { issuer, credential, csr, ttl_seconds: 0 }, remote_address(request));
        Box::pin(async move {
            let signed_in =
                api::sign_in(&self.0.server, from, &exchange).await.map_err(|it| it.message().to_owned())?;
            let user = Peer::from_certificates(&signed_in.certificate.chain).map_err(|error| error.to_string())?;
            self.create_session(user).map_err(|error| error.to_string())
        })
    }
}
