//! Generates a plain `kubeadm join` command for a machine without an agent. If the cluster is not
//! initialised yet, the generated command waits for it.

mod configured;
mod token;

use anyhow::anyhow;
use muster_kubeadm::{
    config,
    endpoint::DEFAULT_PORT,
    join_command::{DiscoveryMethod, Https, JoinCommand},
    pin::pins_of_pem,
};
use muster_secrets::pki::certificates_to_pem;
use muster_secrets::seal::SecretText;
use muster_state::{
    ClusterId, NodeName, Refusal, State, TokenId,
    command::ReleaseJoinCommand,
    record::{BootstrapToken as Record, Cluster, CsrApproval, Purpose, Role},
};

use super::payload::{open_certificate_key, open_token};
use crate::store::ProposeError;
use crate::{
    clusters::client_identity,
    context::{OperationError, Server, urls::DiscoveryLocation},
};

/// A request for a join command.
#[derive(Clone, Debug)]
pub struct JoinCommandParams {
    /// The role to join as. `None` selects the node's role in the cluster file, or worker if it is
    /// not listed.
    pub role: Option<Role>,
    /// Name of the node that the command is restricted to, if any.
    pub node_name: Option<NodeName>,
    /// How the machine discovers the cluster.
    pub discovery: Discovery,
    /// Requested token lifetime, in milliseconds.
    pub ttl_ms: u64,
    /// SPIFFE ID of the requesting user.
    pub caller: String,
}

/// The kubeadm discovery method of a machine without an agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Discovery {
    /// Token discovery through `cluster-info`, which must be publicly readable.
    Token,
    /// File discovery from this server over HTTPS, with the token passed separately.
    Https,
    /// File discovery over HTTPS, with the token embedded in the URL and in the file.
    HttpsEmbedded,
}

impl Discovery {
    /// Returns the [`Purpose`] to record on the bootstrap token of a join command that uses this
    /// discovery method.
    fn purpose(self, role: Role, name: Option<NodeName>) -> Purpose {
        match (self, name) {
            (Self::Token, Some(name)) => Purpose::NamedJoinCommand(role, name),
            (Self::Token, None) => Purpose::JoinCommand(role),
            (Self::Https | Self::HttpsEmbedded, name) => Purpose::FileJoinCommand(role, name),
        }
    }
}

/// A generated join command and details of its token.
pub struct PrintedJoinCommand {
    /// The command line. Contains the token's secret.
    pub text: SecretText,
    /// Expiry of the bootstrap token, in Unix milliseconds. `None` if the cluster is not
    /// initialised yet, because the token's lifetime starts only then.
    pub expires_ms: Option<u64>,
    /// Lifetime of the token, in milliseconds.
    pub ttl_ms: u64,
    /// The token's public ID.
    pub token: TokenId,
    /// Tokens of earlier join commands for the same node, which are no longer valid.
    pub replaced: Vec<TokenId>,
    /// Who will approve the machine's certificate signing request.
    pub approval: Approval,
    /// Whether the command embeds the fleet's root CA certificate.
    pub embeds_root_ca: bool,
}

/// The approver of the kubelet's certificate signing request (CSR) when a machine uses a join
/// command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum Approval {
    /// Muster approves the first kubelet CSR for the node that the join command names.
    Muster,
    /// An administrator approves the kubelet's CSR with kubectl, because the join command names no
    /// node.
    Manual,
    /// The cluster approves the kubelet's CSR automatically, for any node name.
    Cluster,
}

impl Approval {
    fn of(cluster: &Cluster, purpose: &Purpose) -> Self {
        match cluster.spec.csr_approval() {
            CsrApproval::Muster | CsrApproval::Strict if purpose.join_command_name().is_some() => Self::Muster,
            CsrApproval::Muster | CsrApproval::Strict => Self::Manual,
            CsrApproval::Auto => Self::Cluster,
        }
    }
}

/// Generates a join command for cluster `id`. If the cluster has no control plane yet, the command
/// waits for one.
///
/// # Errors
/// Fails if the node name is taken, the role or discovery method is not possible for this cluster,
/// or the token cannot be created in time.
pub async fn run(
    server: &Server,
    id: &ClusterId,
    params: JoinCommandParams,
) -> Result<PrintedJoinCommand, OperationError> {
    let cluster = server.cluster(id)?;
    let role = role(&cluster, &params)?;
    server.store.read(|state| refuse_taken(state, id, params.node_name.as_ref())).map_err(ProposeError::Refused)?;
    check(&cluster, role, &params)?;
    let embeds_root_ca = discovery_location(server, params.discovery)?.is_some_and(|location| location.uses_fleet_ca);
    let purpose = params.discovery.purpose(role, params.node_name);
    let before = token::tokens_for_same_node(server, id, &purpose);
    let lifetime = token::Lifetime::for_caller(server, &params.caller, params.ttl_ms);
    let token = if cluster.initialised {
        token::ensure_live_token(server, &cluster, purpose, lifetime).await?
    } else {
        token::ensure_pending_token(server, id, purpose, lifetime).await?
    };
    // Commit a record of the recipient before anything is unsealed. Without a quorum, no secret is
    // released.
    server.store.propose(ReleaseJoinCommand { token: token.clone(), role, caller: params.caller }).await?;
    // Read again: the certificate key may have been replaced while waiting for the token.
    let cluster = server.cluster(id)?;
    let record = server.store.read(|state| state.bootstrap_tokens.get(&token).cloned());
    let record = record
        .ok_or_else(|| OperationError::FailedPrecondition(format!("token {token} was revoked during the request")))?;
    let by_token = params.discovery == Discovery::Token;
    let text = if !cluster.initialised || (by_token && configured::is_needed(&cluster, &record)) {
        configured::render(server, &cluster, &record)?
    } else {
        render(server, &cluster, &record, params.discovery)?
    };
    Ok(PrintedJoinCommand {
        text,
        expires_ms: cluster.initialised.then_some(record.expires_ms),
        ttl_ms: record.ttl_ms,
        replaced: before.into_iter().filter(|before| *before != token).collect(),
        token,
        approval: Approval::of(&cluster, &record.purpose),
        embeds_root_ca,
    })
}

/// Rejects a node name that belongs to a machine with an agent. Such a machine gets its own token
/// and needs no join command.
fn refuse_taken(state: &State, cluster: &ClusterId, name: Option<&NodeName>) -> Result<(), Refusal> {
    match name.and_then(|name| Some((name, state.node_named(cluster, name)?))) {
        Some((name, holder)) => Err(Refusal::NameTaken { name: name.clone(), holder: holder.id.to_string() }),
        None => Ok(()),
    }
}

/// Returns the role (control plane or worker) for a join command. If none was requested, uses the
/// node's role in the cluster file, or else worker. Fails if the requested role contradicts the
/// file.
fn role(cluster: &Cluster, params: &JoinCommandParams) -> Result<Role, OperationError> {
    let named = params.node_name.as_ref().and_then(|name| cluster.spec.named_node(name));
    match (params.role, named) {
        (Some(role), Some((pool, node))) if role != pool.role => {
            let problem = format!("{} is listed in pool {:?}, whose role is {}", node.name, pool.name, pool.role);
            Err(OperationError::invalid("role", problem))
        }
        (role, named) => Ok(role.or(named.map(|(pool, _)| pool.role)).unwrap_or(Role::Worker)),
    }
}

/// Rejects a request for a join command whose role or discovery method cannot work in this cluster.
fn check(cluster: &Cluster, role: Role, params: &JoinCommandParams) -> Result<(), OperationError> {
    let name = &cluster.spec.name;
    let why = if !cluster.initialised {
        return configured::check(cluster, params);
    } else if params.discovery == Discovery::Token && is_closed(cluster) {
        format!(
            "cluster-info of cluster {name} is not public (clusterInfo: closed, or its binding was removed), but \
             kubeadm's token discovery reads it anonymously; use --discovery https or a machine with an agent"
        )
    } else if role == Role::ControlPlane && !cluster.keys.contains_key("sa.key") {
        format!(
            "Muster does not have the keys of cluster {name}, so kubeadm-certs can't be uploaded; import its whole \
             PKI"
        )
    } else if let Some(why) = cluster.unfinished_rotation().filter(|_| role == Role::ControlPlane) {
        why.to_string()
    } else if role == Role::ControlPlane && !cluster.workers_only.is_empty() {
        format!("no control plane can join cluster {name}: {}", cluster.workers_only)
    } else if role == Role::ControlPlane && cluster.configuration.is_changing_endpoint() {
        format!("the endpoint of cluster {name} is changing: add control planes when that rollout is complete")
    } else if role == Role::ControlPlane
        && let Some(why) = cluster.why_endpoint_is_needed()
    {
        format!("no control plane can join cluster {name}: {why}")
    } else {
        return Ok(());
    };
    Err(OperationError::FailedPrecondition(why))
}

/// Checks whether anonymous access to `cluster-info` is disabled. Uses the setting last observed in
/// the running cluster, and falls back to the cluster's spec.
fn is_closed(cluster: &Cluster) -> bool {
    match cluster.link.as_ref().and_then(|link| link.cluster_info_public) {
        Some(public) => !public,
        None => cluster.spec.has_closed_cluster_info(),
    }
}

/// Returns where this server serves discovery files, or `None` for token discovery.
fn discovery_location(server: &Server, discovery: Discovery) -> Result<Option<&DiscoveryLocation>, OperationError> {
    match (discovery, &server.url_settings.discovery) {
        (Discovery::Token, _) => Ok(None),
        (Discovery::Https | Discovery::HttpsEmbedded, Some(location)) => Ok(Some(location)),
        (Discovery::Https | Discovery::HttpsEmbedded, None) => Err(OperationError::FailedPrecondition(format!(
            "server {} serves no discovery files over HTTPS: set `port` under [discovery] in its settings and \
             restart it, or call a server that does",
            server.id
        ))),
    }
}

fn render(
    server: &Server,
    cluster: &Cluster,
    record: &Record,
    discovery: Discovery,
) -> Result<SecretText, OperationError> {
    let token = open_token(server, record)?;
    let ca = client_identity::ca(cluster).ok_or_else(|| anyhow!("the cluster's stored PKI has no ca.crt"))?;
    let pins = pins_of_pem(ca.as_bytes()).map_err(|err| anyhow!(err))?;
    let endpoint = cluster.endpoint().parse().map_err(|err| anyhow!("invalid cluster endpoint: {err}"))?;
    let key = match record.purpose.join_command_role() {
        Some(Role::ControlPlane) => Some(open_certificate_key(server, cluster)?),
        Some(Role::Worker) | None => None,
    };
    let location = discovery_location(server, discovery)?;
    let url = location.map(|location| location.file(&cluster.spec.name));
    let root = location
        .filter(|location| location.uses_fleet_ca)
        .map(|_| certificates_to_pem(std::slice::from_ref(server.anchors.get().root())));
    let by = match &url {
        Some(url) => DiscoveryMethod::Https(Https {
            url,
            root: root.as_deref(),
            embedded: discovery == Discovery::HttpsEmbedded,
        }),
        None => DiscoveryMethod::Token { endpoint: &endpoint, pins: &pins },
    };
    let line = JoinCommand {
        discovery: by,
        token: &token,
        control_plane: key.as_ref(),
        api_port: Some(config::api_port(&cluster.spec.kubeadm)).filter(|port| *port != DEFAULT_PORT),
        node_name: record.purpose.join_command_name().map(NodeName::as_str),
    };
    Ok(line.render().map_err(|err| anyhow!(err))?)
}

#[cfg(test)]
mod tests {
    use muster_state::testing::{CLUSTER, mk_state};

    use super::*;

    #[test]
    fn file_discovery_is_required_when_cluster_info_is_not_public() {
        let mut cluster = mk_state().clusters[&ClusterId::from(CLUSTER)].clone();
        cluster.initialised = true;
        let params =
            |discovery| JoinCommandParams { role: None, node_name: None, discovery, ttl_ms: 1, caller: "anna".into() };
        check(&cluster, Role::Worker, &params(Discovery::Token)).unwrap();
        cluster.spec.kubernetes.cluster_info = Some(muster_model::ClusterInfo::Closed);
        let refused = check(&cluster, Role::Worker, &params(Discovery::Token)).unwrap_err().to_string();
        assert!(refused.contains("--discovery https"), "{refused}");
        for discovery in [Discovery::Https, Discovery::HttpsEmbedded] {
            check(&cluster, Role::Worker, &params(discovery)).unwrap();
        }
    }

    #[test]
    fn join_command_uses_the_role_that_the_cluster_spec_assigns_to_the_node() {
        let mut cluster = mk_state().clusters[&ClusterId::from(CLUSTER)].clone();
        let pool = cluster.spec.pools.iter_mut().find(|pool| pool.role == Role::ControlPlane).unwrap();
        pool.nodes.push(muster_model::NamedNode::new(NodeName::parse("control-2").unwrap()));
        let role = |name: &str, role| {
            let node_name = Some(NodeName::parse(name).unwrap());
            let params =
                JoinCommandParams { role, node_name, discovery: Discovery::Token, ttl_ms: 1, caller: "anna".into() };
            super::role(&cluster, &params).map_err(|error| error.to_string())
        };
        assert_eq!(role("control-2", None), Ok(Role::ControlPlane));
        assert_eq!(role("w9", None), Ok(Role::Worker));
        assert!(role("control-2", Some(Role::Worker)).unwrap_err().contains("control-2 is listed in pool"));
    }
}
