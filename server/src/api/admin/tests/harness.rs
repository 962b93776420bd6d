//! A test server with a Raft log on disk, and helpers that call it as a user.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use muster_consensus::{Consensus, NoPeers};
use muster_proto::admin::services::*;
use muster_proto::admin::v1::{ApplyClusterRequest, ApproveNodeRequest, ListNodesRequest, Node, NodeRequest};
use muster_secrets::pki::LeafParams;
use muster_state::testing::{mk_enrol, mk_hello, mk_spec};
use muster_state::{
    Digest, NodeId,
    command::AddUser,
    facts::Facts,
    record::{Attachment, ClusterSpec, UserRole, UserScope},
};
use muster_trust::Peer;
use tokio_stream::StreamExt as _;
use tonic::{Request, Status};

use crate::{
    api::{
        admin::{Admin, stream::ResponseStream},
        listener::Connection,
    },
    clock::now_ms,
    context::{
        Server,
        testing::TestServer,
        urls::{UrlSettings, Urls},
    },
    store::StateStore,
};

/// The timeout for results that should arrive immediately. Generous, to allow for a loaded machine.
const STREAM_TIMEOUT: Duration = Duration::from_secs(20);

/// A running server. Stop it at the end of a test.
pub(super) struct AdminHarness {
    pub(super) admin: Admin,
    test_server: TestServer,
    user: Peer,
}

impl AdminHarness {
    pub(super) async fn start() -> Self {
        let test_server = TestServer::start(UrlSettings {
            own: Urls { enrolment: vec!["https://192.0.2.5:9443".into()], ..Urls::default() },
            ..UrlSettings::default()
        });
        let test_server = test_server.await;
        let server = test_server.server.clone();
        let identity = server.keys().unwrap().pki.issue(&LeafParams::user("first"), now_ms()).unwrap();
        let user = Peer::of_certificate(&identity.certified.chain[0]).unwrap();
        let (key, role) = (Digest(*user.spki_fingerprint.as_bytes()), UserRole::Admin);
        server.store.propose(AddUser::new("first".into(), key, role)).await.unwrap();
        Self { admin: Admin { server }, test_server, user }
    }

    /// Creates a second, non-voting server that is not yet a member of the Raft group.
    pub(super) async fn learner(&self, temp_dir: &std::path::Path) -> (Admin, Consensus<muster_state::State>) {
        let consensus =
            muster_consensus::open(muster_consensus::Options::new(temp_dir, 2), Arc::new(NoPeers)).await.unwrap();
        let server = Server { store: StateStore::new(consensus.clone()), ..self.server().clone() };
        (Admin { server }, consensus)
    }

    pub(super) async fn stop(self) {
        self.test_server.stop().await;
    }

    /// Prunes the first `count` events from the state and keeps them in the on-disk history at
    /// `temp_dir`.
    pub(super) fn forget_events(&mut self, temp_dir: &std::path::Path, count: usize) {
        self.admin.server.history = self.test_server.forget_events(temp_dir, count);
    }

    pub(super) fn server(&self) -> &Server {
        &self.admin.server
    }

    /// Builds a request from the administrator.
    pub(super) fn request<T>(&self, body: T) -> Request<T> {
        let mut request = Request::new(body);
        let remote = SocketAddr::from(([192, 0, 2, 9], 40_000));
        request.extensions_mut().insert(Connection::new(remote, Some(self.user.clone())));
        request
    }

    /// Builds a request from a new user with the read-only `look` role.
    pub(super) async fn request_as_viewer<T>(&self, body: T) -> Request<T> {
        self.request_as(UserRole::Viewer, body).await
    }

    /// Builds a request from a new user `ann` with the given role.
    pub(super) async fn request_as<T>(&self, role: UserRole, body: T) -> Request<T> {
        self.request_within(role, UserScope::Fleet, body).await
    }

    /// Builds a request from a new user `ann` with the given role and scope.
    pub(super) async fn request_within<T>(&self, role: UserRole, scope: UserScope, body: T) -> Request<T> {
        let identity = self.server().keys().unwrap().pki.issue(&LeafParams::user("ann"), now_ms()).unwrap();
        let ann = Peer::of_certificate(&identity.certified.chain[0]).unwrap();
        let key = Digest(*ann.spki_fingerprint.as_bytes());
        self.server().store.propose(AddUser { scope, ..AddUser::new("ann".into(), key, role) }).await.unwrap();
        let mut request = Request::new(body);
        request.extensions_mut().insert(Connection::new(SocketAddr::from(([192, 0, 2, 9], 40_001)), Some(ann)));
        request
    }

    /// Enrols a machine without a token, which leaves it pending approval.
    pub(super) async fn enrol(&self, id: &str) -> NodeId {
        self.server().store.propose(mk_enrol(id, None)).await.unwrap().node
    }

    /// Approves a pending machine as a control-plane node of `prod`.
    pub(super) async fn approve(&self, id: &str, name: &str) {
        let body = ListNodesRequest { node: id.into(), ..ListNodesRequest::default() };
        let seen = self.admin.list_nodes(self.request(body)).await.unwrap().into_inner().items.remove(0);
        self.admin.approve_node(self.request(approval(&format!("approve {name}"), &seen, name))).await.unwrap();
    }

    /// Records that the node's agent connected to this server with the given stream number.
    pub(super) async fn attach(&self, id: &str, stream: u64) -> Attachment {
        let at = Attachment { server: 1, start: 1, stream };
        let hello = mk_hello(&id.into(), Facts { uuid: id.into(), ..Facts::default() }, Some(at));
        self.server().store.propose(hello).await.unwrap();
        at
    }
}

/// Returns the spec of cluster `prod`, with a key algorithm that generates keys quickly.
pub(super) fn spec() -> ClusterSpec {
    mk_spec()
}

pub(super) fn apply(request_id: &str, spec: ClusterSpec, dry_run: bool) -> ApplyClusterRequest {
    ApplyClusterRequest { request_id: request_id.into(), spec: Some((&spec).into()), dry_run, ..Default::default() }
}

pub(super) fn node_request(request_id: &str, node: &str) -> NodeRequest {
    NodeRequest { request_id: request_id.into(), node: node.into(), reason: "a test".into(), ..NodeRequest::default() }
}

/// Builds a request that approves the node `seen`, using the details from an earlier listing.
pub(super) fn approval(request_id: &str, seen: &Node, name: &str) -> ApproveNodeRequest {
    ApproveNodeRequest {
        request_id: request_id.into(),
        node: seen.id.clone(),
        key_fingerprint: seen.key_fingerprint.clone(),
        facts_revision: seen.facts_revision,
        pool: "cp".into(),
        name: name.into(),
        ..ApproveNodeRequest::default()
    }
}

/// Returns the next item of a stream, or `None` at its end. Panics on timeout.
pub(super) async fn next<T>(stream: &mut ResponseStream<T>) -> Option<Result<T, Status>> {
    tokio::time::timeout(STREAM_TIMEOUT, stream.next()).await.expect("timed out waiting for a stream item")
}

/// Returns the reason code from the metadata of an error status.
pub(super) fn reason_code(status: &Status) -> &str {
    let reason = status.metadata().get(crate::api::status::REASON);
    reason.and_then(|reason| reason.to_str().ok()).unwrap_or_default()
}
