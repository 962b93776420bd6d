//! Node approval. A request names the key fingerprint and the revision of the hardware details that
//! the user reviewed, so only that exact machine is approved.

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use muster_proto::admin::v1::{
    ApproveNodeRequest, ApproveNodesRequest, ApproveNodesResponse, Node, approve_nodes_response::Approval,
};
use muster_state::{State, command::ApproveNode};
use tonic::{Code, Request, Response};

use super::render_node;
use crate::api::admin::{
    RpcResult,
    call::{read_mutation, workers_only},
    confine::confine,
    resolve,
};
use crate::{
    api::limiter,
    clusters::wire::parse_node_name,
    context::{OperationError, Server},
    nodes::wire::parse_fingerprint,
};

/// The number of approvals of one call that are proposed at the same time.
const APPROVALS_IN_FLIGHT: usize = 128;
/// The status codes with which one approval is refused.
const REFUSALS: [Code; 7] = [
    Code::InvalidArgument,
    Code::NotFound,
    Code::AlreadyExists,
    Code::FailedPrecondition,
    Code::Aborted,
    Code::PermissionDenied,
    Code::ResourceExhausted,
];

pub(crate) async fn approve(server: &Server, request: Request<ApproveNodeRequest>) -> RpcResult<Node> {
    let workers_only = workers_only(server, &request);
    let (request, body) = read_mutation(server, confine(server, request)?)?;
    let command = server.store.read(|state| parse(state, body))?;
    let (id, key) = (command.node.clone(), command.key);
    server.store.propose_for(request, ApproveNode { workers_only, ..command }).await?;
    // A machine that is known from a restored backup keeps its previous id.
    let id = server.store.read(|state| state.node_of_key(&key).map(|node| node.id.clone())).unwrap_or(id);
    Ok(Response::new(render_node(server, &id, None, workers_only)))
}

/// Applies each approval as [`approve`] does. They are proposed concurrently, so that they share Raft
/// log entries.
pub(crate) async fn approve_all(
    server: &Server,
    request: Request<ApproveNodesRequest>,
) -> RpcResult<ApproveNodesResponse> {
    let (metadata, extensions, body) = request.into_parts();
    if body.approvals.len() > muster_proto::APPROVALS_MAX {
        let problem = format!("exceeds the limit of {} in one request; send several", muster_proto::APPROVALS_MAX);
        return Err(OperationError::invalid("approvals", problem).into());
    }
    let approve_one = |(index, approval)| {
        let request = Request::from_parts(metadata.clone(), extensions.clone(), approval);
        async move {
            // The call itself has counted as one change.
            let charged = if index == 0 { Ok(()) } else { limiter::charge_change() };
            let approved = match charged {
                Ok(()) => approve(server, request).await,
                Err(refusal) => Err(refusal),
            };
            match approved {
                Ok(node) => Ok(Approval { node: Some(node.into_inner()), refusal: String::new() }),
                Err(status) if REFUSALS.contains(&status.code()) => {
                    Ok(Approval { node: None, refusal: status.message().to_owned() })
                }
                // The outcome is unknown, so the client must retry.
                Err(status) => Err(status),
            }
        }
    };
    let approvals =
        stream::iter(body.approvals).enumerate().map(approve_one).buffered(APPROVALS_IN_FLIGHT).try_collect().await?;
    Ok(Response::new(ApproveNodesResponse { approvals }))
}

pub(super) fn parse(state: &State, body: ApproveNodeRequest) -> Result<ApproveNode, OperationError> {
    let ApproveNodeRequest {
        request_id: _,
        node,
        key_fingerprint,
        facts_revision,
        cluster,
        pool,
        name,
        replace,
        alongside,
        force,
    } = body;
    if key_fingerprint.is_empty() {
        let problem =
            "is required: check the fingerprint in `muster describe node` against the machine's console, then send it";
        return Err(OperationError::invalid("key_fingerprint", problem));
    }
    if facts_revision == 0 {
        let problem = "is required: send the facts revision from `muster describe node`, so that the approval is rejected if \
             the facts have changed since";
        return Err(OperationError::invalid("facts_revision", problem));
    }
    let node_name = || parse_node_name("name", &name);
    Ok(ApproveNode {
        node: resolve::node_id(state, "node", &node)?,
        key: parse_fingerprint("key_fingerprint", &key_fingerprint)?,
        facts_revision,
        cluster: resolve::optional_cluster_id(state, &cluster)?,
        name: (!name.is_empty()).then(node_name).transpose()?,
        pool: (!pool.is_empty()).then_some(pool),
        replace,
        alongside,
        force,
        workers_only: true,
        ignores_other_clusters: false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_body() -> ApproveNodeRequest {
        ApproveNodeRequest {
            node: "6e0f3a51-0000-4000-8000-000000000001".into(),
            key_fingerprint: format!("sha256:{}", "ab".repeat(32)),
            facts_revision: 1,
            ..ApproveNodeRequest::default()
        }
    }

    fn refusal(body: ApproveNodeRequest) -> String {
        parse(&State::default(), body).unwrap_err().to_string()
    }

    #[test]
    fn approval_request_without_a_key_fingerprint_or_facts_revision_is_rejected() {
        let message = refusal(ApproveNodeRequest { key_fingerprint: String::new(), ..mk_body() });
        assert!(message.starts_with("key_fingerprint: ") && message.contains("console"), "{message}");
        let message = refusal(ApproveNodeRequest { facts_revision: 0, ..mk_body() });
        assert!(message.starts_with("facts_revision: ") && message.contains("describe node"), "{message}");
    }

    #[test]
    fn truncated_or_malformed_fingerprint_is_rejected() {
        for bad in ["sha256:abab", &"ab".repeat(32), &format!("sha256:{}", "zz".repeat(32)), "sha1:abab"] {
            let message = refusal(ApproveNodeRequest { key_fingerprint: bad.into(), ..mk_body() });
            assert!(message.starts_with("key_fingerprint: is not a fingerprint"), "{bad}: {message}");
        }
        let upper = ApproveNodeRequest { key_fingerprint: format!("sha256:{}", "AB".repeat(32)), ..mk_body() };
        assert_eq!(parse(&State::default(), upper).unwrap().key, muster_state::Digest([0xab; 32]));
    }

    #[test]
    fn approval_request_with_an_invalid_node_name_or_unknown_cluster_is_rejected() {
        let command = parse(&State::default(), mk_body()).unwrap();
        assert_eq!((command.cluster, command.pool, command.name, command.replace), (None, None, None, false));
        assert!(refusal(ApproveNodeRequest { name: "N1".into(), ..mk_body() }).starts_with("name: "));
        let long = format!("{}.example", "n".repeat(60));
        assert!(refusal(ApproveNodeRequest { name: long, ..mk_body() }).contains("allows 63"));
        assert!(refusal(ApproveNodeRequest { cluster: "prod".into(), ..mk_body() }).contains("no cluster \"prod\""));
    }
}
