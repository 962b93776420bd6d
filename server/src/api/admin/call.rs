//! Helpers shared by all admin RPCs: caller identity, role checks and idempotency keys.

use muster_state::{
    Digest, Request as StateRequest,
    record::{UserRole, UserScope},
};
use prost::Message;
use sha2::{Digest as _, Sha256};
use tonic::{Request, Status};
use zeroize::Zeroizing;

use crate::{
    api::caller,
    context::{NotAVoter, OperationError, Server},
};

/// The maximum length of a request id, in bytes. A UUID has 36 and a trace id has 32.
const REQUEST_ID_MAX: usize = 128;

/// The request body of a mutating RPC.
pub(crate) trait MutatingRequest: Message {
    /// The name of the request type, for logging.
    const CALL: &'static str;

    /// Returns the idempotency key, which the caller chooses and reuses for each retry.
    fn request_id(&self) -> &str;
}

macro_rules! impl_mutating_request {
    ($($body:ident),* $(,)?) => {
        $(impl MutatingRequest for muster_proto::admin::v1::$body {
            const CALL: &'static str = stringify!($body);

            fn request_id(&self) -> &str {
                &self.request_id
            }
        })*
    };
}

impl_mutating_request!(
    RotateCaRequest,
    FinishCaRotationRequest,
    FinishServerUpgradeRequest,
    CreateClusterRequest,
    ImportClusterRequest,
    SetClusterCredentialsRequest,
    ApplyClusterRequest,
    DeleteClusterRequest,
    RemoveEtcdMemberRequest,
    ReleaseLockRequest,
    SubmitJobRequest,
    OperationRequest,
    RenewCertificatesRequest,
    RotateClusterCaRequest,
    UpgradeClusterRequest,
    ConvertClusterRequest,
    RestoreClusterRequest,
    MaintenanceRequest,
    PinEtcdSnapshotRequest,
    DrillEtcdSnapshotRequest,
    OpenEtcdSnapshotRequest,
    MaintainNodesRequest,
    UpgradeAgentsRequest,
    ApproveNodeRequest,
    NodeRequest,
    WipeDiskRequest,
    BindBmcRequest,
    BmcRequest,
    PowerRequest,
    RemoveNodesRequest,
    RemovePendingNodesRequest,
    CreateTokenRequest,
    RevokeTokenRequest,
    RenewTokenRequest,
    CreateJoinCommandRequest,
    CreateServerTokenRequest,
    ApproveServerRequest,
    ServerRequest,
    RemoveServerRequest,
    TransferLeaderRequest,
    TakeBackupRequest,
    RunScheduledBackupRequest,
    TakeRaftSnapshotRequest,
    RotateDataKeyRequest,
    RenewUserRequest,
    SignOutRequest,
    ApplyIssuerRequest,
    DeleteIssuerRequest,
    AddUserRequest,
    RevokeUserRequest,
    AddArtifactRequest,
    DeleteArtifactRequest,
);

/// Returns the caller's role, or the least privileged role if the caller is unknown.
pub(crate) fn role<T>(server: &Server, request: &Request<T>) -> UserRole {
    let role = caller::user_peer(request).ok().and_then(|peer| {
        let key = Digest(*peer.spki_fingerprint.as_bytes());
        server.store.read(|state| state.role_of_user(peer.spiffe.id(), &key))
    });
    role.unwrap_or(UserRole::Viewer)
}

/// Returns `true` if the caller is not an administrator, and so may act only on worker nodes. Only
/// an administrator may approve or unlock a control-plane node.
pub(crate) fn workers_only<T>(server: &Server, request: &Request<T>) -> bool {
    role(server, request) < UserRole::Admin
}

/// Authenticates the caller of a read-only RPC and returns the request body.
pub(crate) fn read_request<T>(request: Request<T>) -> Result<T, Status> {
    caller::user(&request)?;
    Ok(request.into_inner())
}

/// Authenticates the caller of a mutating RPC, and returns the idempotency key and request body.
/// Fails if this server is not a Raft voter.
pub(crate) fn read_mutation<T: MutatingRequest>(
    server: &Server,
    request: Request<T>,
) -> Result<(StateRequest, T), Status> {
    let scope = super::confine::scope(server, &request)?;
    let identified = authenticate_mutation(request, scope)?;
    if !server.store.is_voter() {
        return Err(NotAVoter.into());
    }
    Ok(identified)
}

fn authenticate_mutation<T: MutatingRequest>(
    request: Request<T>,
    scope: UserScope,
) -> Result<(StateRequest, T), Status> {
    let caller = caller::user(&request)?.spiffe;
    let body = request.into_inner();
    let request = idempotency_key(caller, scope, &body)?;
    // Debug level is enough: the result is recorded as an event that names the user.
    tracing::debug!(user = request.caller, request = request.id, call = T::CALL, "received mutating request");
    Ok((request, body))
}

fn idempotency_key<T: MutatingRequest>(
    caller: String,
    scope: UserScope,
    body: &T,
) -> Result<StateRequest, OperationError> {
    let id = body.request_id();
    if id.is_empty() || id.len() > REQUEST_ID_MAX || id.contains(char::is_control) {
        let problem =
            format!("is required: any 1 to {REQUEST_ID_MAX} characters, unique per change and reused for its retries");
        return Err(OperationError::invalid("request_id", problem));
    }
    // Zeroized because the body may contain imported keys.
    let encoded = Zeroizing::new(body.encode_to_vec());
    Ok(StateRequest { caller, id: id.to_owned(), digest: Digest(Sha256::digest(encoded.as_slice()).into()), scope })
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_proto::admin::v1;

    fn mk_body(request_id: &str, reason: &str) -> v1::NodeRequest {
        v1::NodeRequest {
            request_id: request_id.into(),
            node: "n".into(),
            reason: reason.into(),
            ..v1::NodeRequest::default()
        }
    }

    #[test]
    fn invalid_request_id_is_rejected() {
        for bad in ["", "a\nb", &"x".repeat(REQUEST_ID_MAX + 1)] {
            let error = idempotency_key("o".into(), UserScope::Fleet, &mk_body(bad, "")).unwrap_err();
            assert!(error.to_string().starts_with("request_id: is required"), "{error}");
        }
    }

    #[test]
    fn request_digest_depends_only_on_body() {
        let digest = |id: &str, reason: &str| {
            idempotency_key("o".into(), UserScope::Fleet, &mk_body(id, reason)).unwrap().digest
        };
        assert_eq!(digest("r", "x"), digest("r", "x"));
        assert_ne!(digest("r", "x"), digest("r", "y"));
        assert_ne!(digest("r", "x"), digest("s", "x"));
    }

    #[test]
    fn caller_without_user_certificate_is_unauthenticated() {
        assert_eq!(read_request(Request::new(())).unwrap_err().code(), tonic::Code::Unauthenticated);
        let refused = authenticate_mutation(Request::new(mk_body("r", "")), UserScope::Fleet).unwrap_err();
        assert_eq!(refused.code(), tonic::Code::Unauthenticated);
    }
}
