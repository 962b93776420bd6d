//! Handles a server's request to join the fleet. The stream stays open until a user approves or
//! removes the server.

use muster_proto::enrolment::v1::{
    EnrolRequest, JoinServerResponse, Refused, ServerPending, join_server_response::Message as ResponseMessage,
};
use muster_state::{Change, Refusal, record::ServerStatus};
use tokio::{sync::mpsc, time::Instant};
use tonic::{Status, Streaming};

use super::{EnrolError, PENDING_TIMEOUT, UnapprovedLimits, handshake, wait_for_change};
use crate::{context::Server, peers::backend::SignError};
use crate::{enrolment, servers::admit};

type JoinServerSender = mpsc::Sender<Result<JoinServerResponse, Status>>;

/// Handles another server's request to join the fleet, and returns the final response.
pub(super) async fn run_join(
    server: &Server,
    unapproved_limits: &UnapprovedLimits,
    from: &str,
    requests: Streaming<EnrolRequest>,
    responses: &JoinServerSender,
) -> Result<JoinServerResponse, EnrolError> {
    let challenged = |challenge| answer(ResponseMessage::Challenge(challenge));
    let (nonce, proof) = handshake(server, requests, responses, challenged).await?;
    let claims = enrolment::wire::parse_server(&proof.statement).map_err(SignError::Statement)?;
    unapproved_limits.count(from, &proof)?;
    let requested = admit::request(server, &nonce, claims, enrolment::wire::proof(proof, from)).await?;
    let (id, closing) = (requested.server, Instant::now() + PENDING_TIMEOUT);
    let _stream =
        unapproved_limits.reserve_stream(server.store.read(|state| state.server(id).map(|record| record.key))?)?;
    let mut watch = server.store.watch(move |change| *change == Change::Server(id));
    while let Some(key_fingerprint) = pending_fingerprint(server, id)? {
        let pending = ServerPending { server_id: id, key_fingerprint };
        responses.send(Ok(answer(ResponseMessage::Pending(pending)))).await.map_err(|_| EnrolError::Disconnected)?;
        wait_for_change(server, responses, closing, watch.changed()).await?;
    }
    let certificate = admit::certificate(server, id).await?;
    server.store.read(|state| {
        let fleet = state
            .fleet
            .as_ref()
            .ok_or_else(|| EnrolError::Failed(Status::internal("the fleet has not been created")))?;
        Ok(answer(ResponseMessage::Admitted(enrolment::wire::admitted(state, fleet, id, certificate))))
    })
}

/// Returns the key fingerprint of server `id` while it awaits approval, or `None` once it is
/// approved. Fails if the server was removed.
fn pending_fingerprint(server: &Server, id: u64) -> Result<Option<String>, EnrolError> {
    let record = server.store.read(|state| state.server(id).cloned())?;
    match record.approval_status {
        ServerStatus::Pending => Ok(Some(record.key.to_string())),
        ServerStatus::Learner | ServerStatus::Voter => Ok(None),
        ServerStatus::Removed { .. } => Err(Refusal::ServerRemoved(id).into()),
    }
}

/// Builds the final response for a rejected server.
pub(super) fn refusal(refused: Refused) -> JoinServerResponse {
    answer(ResponseMessage::Refused(refused))
}

fn answer(message: ResponseMessage) -> JoinServerResponse {
    JoinServerResponse { message: Some(message) }
}
