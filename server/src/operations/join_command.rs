//! Prints a plain `kubeadm join` line, which works now or waits for its cluster. Otherwise says why
//! there can be none.

mod configured;
mod token;

use anyhow::anyhow;
use muster_kubeadm::{
    config,
    endpoint::DEFAULT_PORT,
    join_command::{By, Https, JoinCommand, Trust},
    pin::pins_of_pem,
};
use muster_secrets::pki::certificates_to_pem;
use muster_secrets::seal::SecretText;
use muster_state::{
    ClusterId, NodeName, Refusal, State, TokenId,
    command::ReleaseJoinCommand,
    record::{BootstrapToken as Record, Cluster, CsrApproval, Purpose, Role},
};

use super::{
    OperationError, Server,
    payload::{open_certificate_key, open_token},
    urls::DiscoveryPlace,
};
use crate::ledger::ProposeError;

/// What line is wanted.
#[derive(Clone, Debug)]
pub struct JoinCommandOrder {
    /// What the machine joins as; `None`: as the cluster file says of that node, otherwise as a
    /// worker.
    pub role: Option<Role>,
    /// The one node that the line is for.
    pub node_name: Option<NodeName>,
    /// How the machine finds the cluster.
    pub discovery: Discovery,
    /// How long it is to work.
    pub ttl_ms: u64,
    /// SPIFFE id of the operator.
    pub caller: String,
}

/// How a machine without an agent finds its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Discovery {
    /// By token: in `cluster-info`, which everybody must be allowed to read.
    Token,
    /// In a file that this server serves, with the token beside it.
    Https,
    /// The same with the token in the URL and in the file.
    HttpsEmbedded,
}

impl Discovery {
    /// What the token of such a line is for.
    fn purpose(self, role: Role, name: Option<NodeName>) -> Purpose {
        match (self, name) {
            (Self::Token, Some(name)) => Purpose::NamedJoinCommand(role, name),
            (Self::Token, None) => Purpose::JoinCommand(role),
            (Self::Https | Self::HttpsEmbedded, name) => Purpose::FileJoinCommand(role, name),
        }
    }
}

/// A line, and how long it works.
pub struct PrintedJoinCommand {
    /// The line.
    pub text: SecretText,
    /// When the token expires, in milliseconds since the Unix epoch. `None` if its lifetime starts
    /// only with the cluster's first control plane.
    pub expires_ms: Option<u64>,
    /// How long the token lives, milliseconds.
    pub ttl_ms: u64,
    /// Public part of its token.
    pub token: TokenId,
    /// Tokens of earlier lines for the same node, which work no more.
    pub replaced: Vec<TokenId>,
    /// Who approves the certificate request of the machine.
    pub approval: Approval,
    /// The line holds the fleet's root certificate.
    pub brings_root: bool,
}

/// Who approves the certificate request of a machine that joins with a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum Approval {
    /// Muster, the first one for the name that the line is for.
    Muster,
    /// A person with kubectl, because the line names no node.
    Person,
    /// The cluster itself, for any name.
    Cluster,
}

impl Approval {
    fn of(cluster: &Cluster, purpose: &Purpose) -> Self {
        match cluster.spec.csr_approval() {
            CsrApproval::Muster | CsrApproval::Strict if purpose.line_name().is_some() => Self::Muster,
            CsrApproval::Muster | CsrApproval::Strict => Self::Person,
            CsrApproval::Auto => Self::Cluster,
        }
    }
}

/// A line that works now, or, before the cluster's first control plane is up, one that waits for
/// it.
///
/// # Errors
/// If no such line can be had, and why.
pub async fn run(
    server: &Server,
    id: &ClusterId,
    order: JoinCommandOrder,
) -> Result<PrintedJoinCommand, OperationError> {
    let cluster = cluster(server, id)?;
    let role = role(&cluster, &order)?;
    server.ledger.read(|state| refuse_taken(state, id, order.node_name.as_ref())).map_err(ProposeError::Refused)?;
    check(&cluster, role, &order)?;
    let brings_root = place(server, order.discovery)?.is_some_and(|place| place.of_fleet);
    let purpose = order.discovery.purpose(role, order.node_name);
    let before = token::lines_for(server, id, &purpose);
    let token = if cluster.initialised {
        token::known_token(server, &cluster, purpose, order.ttl_ms).await?
    } else {
        token::coming_token(server, id, purpose, order.ttl_ms).await?
    };
    // Commit a record of the recipient before anything is unsealed. Without a quorum, no secret is
    // released.
    server.ledger.propose(ReleaseJoinCommand { token: token.clone(), role, caller: order.caller }).await?;
    // Read again: the certificate key may have been replaced while the token was waited for.
    let cluster = self::cluster(server, id)?;
    let record = server.ledger.read(|state| state.bootstrap_tokens.get(&token).cloned());
    let record = record.ok_or_else(|| OperationError::NotNow(format!("token {token} was revoked meanwhile")))?;
    let by_token = order.discovery == Discovery::Token;
    let text = if !cluster.initialised || (by_token && configured::is_needed(&cluster, &record)) {
        configured::render(server, &cluster, &record)?
    } else {
        render(server, &cluster, &record, order.discovery)?
    };
    Ok(PrintedJoinCommand {
        text,
        expires_ms: cluster.initialised.then_some(record.expires_ms),
        ttl_ms: record.ttl_ms,
        replaced: before.into_iter().filter(|before| *before != token).collect(),
        token,
        approval: Approval::of(&cluster, &record.purpose),
        brings_root,
    })
}

/// Refuses a name that belongs to a machine with an agent, which joins with its own token.
fn refuse_taken(state: &State, cluster: &ClusterId, name: Option<&NodeName>) -> Result<(), Refusal> {
    match name.and_then(|name| Some((name, state.node_named(cluster, name)?))) {
        Some((name, holder)) => Err(Refusal::NameTaken { name: name.clone(), holder: holder.id.to_string() }),
        None => Ok(()),
    }
}

/// The requested role, which must agree with the cluster file. Defaults to the node's role in the
/// file, or else to worker.
fn role(cluster: &Cluster, order: &JoinCommandOrder) -> Result<Role, OperationError> {
    let named = order.node_name.as_ref().and_then(|name| cluster.spec.named_node(name));
    match (order.role, named) {
        (Some(role), Some((pool, node))) if role != pool.role => {
            let problem = format!("{} is listed in pool {:?}, whose role is {}", node.name, pool.name, pool.role);
            Err(OperationError::invalid("role", problem))
        }
        (role, named) => Ok(role.or(named.map(|(pool, _)| pool.role)).unwrap_or(Role::Worker)),
    }
}

fn cluster(server: &Server, id: &ClusterId) -> Result<Cluster, OperationError> {
    Ok(server.ledger.read(|state| state.cluster(id).cloned()).map_err(crate::ledger::ProposeError::Refused)?)
}

/// Refuses a line that could not work with any token.
fn check(cluster: &Cluster, role: Role, order: &JoinCommandOrder) -> Result<(), OperationError> {
    let name = &cluster.spec.name;
    let why = if !cluster.initialised {
        return configured::check(cluster, order);
    } else if order.discovery == Discovery::Token && is_closed(cluster) {
        format!(
            "cluster-info of cluster {name} is not public (clusterInfo: closed, or its binding was removed), and kubeadm reads it \
             without credentials when it discovers by token; --discovery https does without it, and so does a machine with an agent"
        )
    } else if role == Role::ControlPlane && !cluster.keys.contains_key("sa.key") {
        format!("the keys of cluster {name} are not here, so kubeadm-certs can't be uploaded; import its whole PKI")
    } else {
        return Ok(());
    };
    Err(OperationError::NotNow(why))
}

/// Whether `cluster-info` is not public. Until that is observed, the spec decides.
fn is_closed(cluster: &Cluster) -> bool {
    match cluster.link.as_ref().and_then(|link| link.cluster_info_public) {
        Some(public) => !public,
        None => cluster.spec.has_closed_cluster_info(),
    }
}

/// Where this server serves the file, for a line that needs one.
fn place(server: &Server, discovery: Discovery) -> Result<Option<&DiscoveryPlace>, OperationError> {
    match (discovery, &server.places.discovery) {
        (Discovery::Token, _) => Ok(None),
        (Discovery::Https | Discovery::HttpsEmbedded, Some(place)) => Ok(Some(place)),
        (Discovery::Https | Discovery::HttpsEmbedded, None) => Err(OperationError::NotNow(format!(
            "server {} serves no discovery files over HTTPS: set `port` under [discovery] in its settings and start it again, or \
             call a server that does",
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
    let ca = cluster.certificates.iter().find(|ca| ca.name == "ca.crt").ok_or_else(|| anyhow!("no ca.crt"))?;
    let pins = pins_of_pem(ca.pem.as_bytes()).map_err(|err| anyhow!(err))?;
    let endpoint = cluster.spec.kubernetes.endpoint.parse().map_err(|err| anyhow!("stored endpoint: {err}"))?;
    let key = match record.purpose.line_role() {
        Some(Role::ControlPlane) => Some(open_certificate_key(server, &cluster.id, cluster)?),
        Some(Role::Worker) | None => None,
    };
    let place = place(server, discovery)?;
    let url = place.map(|place| place.file(&cluster.spec.name));
    let root = place
        .filter(|place| place.of_fleet)
        .map(|_| certificates_to_pem(std::slice::from_ref(server.anchors.get().root())));
    let by = match &url {
        Some(url) => By::Https(Https { url, root: root.as_deref(), embedded: discovery == Discovery::HttpsEmbedded }),
        None => By::Token { endpoint: &endpoint, trust: Trust::Pins(&pins) },
    };
    let line = JoinCommand {
        discovery: by,
        token: &token,
        control_plane: key.as_ref(),
        api_port: Some(config::api_port(&cluster.spec.kubeadm)).filter(|port| *port != DEFAULT_PORT),
        node_name: record.purpose.line_name().map(NodeName::as_str),
    };
    Ok(line.render().map_err(|err| anyhow!(err))?)
}

#[cfg(test)]
mod tests {
    use muster_state::fixture::{CLUSTER, mk_state};

    use super::*;

    #[test]
    fn a_detached_cluster_whose_file_closes_cluster_info_gets_lines_by_file_alone() {
        let mut cluster = mk_state().clusters[&ClusterId::from(CLUSTER)].clone();
        cluster.initialised = true;
        let order =
            |discovery| JoinCommandOrder { role: None, node_name: None, discovery, ttl_ms: 1, caller: "anna".into() };
        check(&cluster, Role::Worker, &order(Discovery::Token)).unwrap();
        cluster.spec.kubernetes.cluster_info = Some(muster_cluster::ClusterInfo::Closed);
        let refused = check(&cluster, Role::Worker, &order(Discovery::Token)).unwrap_err().to_string();
        assert!(refused.contains("--discovery https"), "{refused}");
        for discovery in [Discovery::Https, Discovery::HttpsEmbedded] {
            check(&cluster, Role::Worker, &order(discovery)).unwrap();
        }
    }

    #[test]
    fn a_named_line_is_for_what_the_cluster_file_says_of_that_node() {
        let mut cluster = mk_state().clusters[&ClusterId::from(CLUSTER)].clone();
        let pool = cluster.spec.pools.iter_mut().find(|pool| pool.role == Role::ControlPlane).unwrap();
        pool.nodes.push(muster_cluster::NamedNode::new(NodeName::parse("control-2").unwrap()));
        let role = |name: &str, role| {
            let node_name = Some(NodeName::parse(name).unwrap());
            let order =
                JoinCommandOrder { role, node_name, discovery: Discovery::Token, ttl_ms: 1, caller: "anna".into() };
            super::role(&cluster, &order).map_err(|error| error.to_string())
        };
        assert_eq!(role("control-2", None), Ok(Role::ControlPlane));
        assert_eq!(role("w9", None), Ok(Role::Worker));
        assert!(role("control-2", Some(Role::Worker)).unwrap_err().contains("control-2 is listed in pool"));
    }
}
