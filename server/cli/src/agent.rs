//! `muster fleet agent upgrade`: uploads a signed agent, and has the machines install it.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use muster_model::agent_release::{self, BINARY, SelfUpdate, Statement};
use muster_model::artifact::ArtifactKind;
use muster_proto::admin::v1::{
    Cluster, ListNodesRequest, Node, UpgradeAgentsRequest, cluster_restore::Stage, maintain_nodes_request::Action,
};

use crate::artifact::{self, ArtifactFiles, Local};
use crate::client::{Session, request_id};
use crate::console::{Console, Items, plain};
use crate::exit::{Exit, Failure};
use crate::maintenance::output::node_names;
use crate::{maintenance, operation, show};

/// Subcommands of `muster fleet agent`.
#[derive(Debug, Subcommand)]
pub enum AgentCommand {
    /// Upgrade agents to a signed release, without a drain
    ///
    /// In each cluster, a canary goes first. Workers follow as their pools allow, and control planes one at
    /// a time. A machine keeps its agent if the new one cannot connect, and the operation then stops.
    Upgrade(AgentUpgradeArgs),
}

/// Arguments of `muster fleet agent upgrade`.
#[derive(Debug, Args)]
pub struct AgentUpgradeArgs {
    /// Directory with the release's muster-agent-VERSION-ARCH files and their .minisig files
    #[arg(value_name = "DIR")]
    pub directory: PathBuf,
    /// Node names, IDs, or ID prefixes [default: all nodes of the fleet, or of --cluster]
    #[arg(value_name = "NODE")]
    pub nodes: Vec<String>,
    /// Return immediately; the operations continue on the servers
    #[arg(long)]
    pub no_wait: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
    /// Print which agents would be upgraded and which cannot be, without changing anything
    #[arg(long)]
    pub dry_run: bool,
}

/// One version of the agent.
struct Release {
    version: String,
    /// The artifacts, by architecture.
    agents: BTreeMap<String, Local>,
}

impl Release {
    fn read(directory: &Path) -> Result<Self, Failure> {
        let invalid =
            |path: &Path, why: &str| Failure::new(Exit::Invalid, plain(&format!("{}: {why}", path.display())));
        let (mut version, mut agents) = (None, BTreeMap::new());
        for entry in fs::read_dir(directory).map_err(|error| invalid(directory, &error.to_string()))?.flatten() {
            let (signature, name) = (entry.path(), entry.file_name());
            let binary =
                name.to_str().and_then(|name| name.strip_suffix(".minisig")).filter(|it| it.starts_with(BINARY));
            let Some(binary) = binary.map(|name| directory.join(name)) else { continue };
            let text = fs::read_to_string(&signature).map_err(|error| error.to_string());
            let stated = text.and_then(|text| Statement::unverified(&text)).map_err(|why| invalid(&signature, &why))?;
            let is_other = *version.get_or_insert_with(|| stated.version.clone()) != stated.version;
            if is_other || agents.contains_key(&stated.architecture) {
                return Err(invalid(directory, "has several releases; keep each in its own directory"));
            }
            let path = |name: &str| if name == BINARY { binary.clone() } else { signature.clone() };
            let files = ArtifactFiles::read(ArtifactKind::Agent, path)?;
            agents.insert(stated.architecture.clone(), files.named(stated.version, stated.architecture)?);
        }
        let unsigned =
            || invalid(directory, "has no signed agent; it needs muster-agent-VERSION-ARCH and its .minisig file");
        Ok(Self { version: version.ok_or_else(unsigned)?, agents })
    }

    /// Returns why this release cannot be installed on `node`.
    fn obstacle(&self, node: &Node, clusters: &[Cluster]) -> Option<&'static str> {
        let facts = node.facts.clone().unwrap_or_default();
        let is_newer = agent_release::compare(&node.agent_version, &self.version) == Some(Ordering::Greater);
        let is_leaving = node.maintenance.as_ref().is_some_and(|it| !it.removal_stage.is_empty());
        let cluster = clusters.iter().find(|it| it.spec.as_ref().is_some_and(|spec| spec.name == node.cluster));
        let restore = cluster.and_then(|it| it.restore.as_ref());
        let obstacles = [
            (is_newer, "the agent is newer, and is never downgraded"),
            (!self.agents.contains_key(&facts.architecture), "the directory has no agent for this architecture"),
            (
                restore.is_some_and(|it| it.stage() < Stage::Rejoin),
                "the cluster is being restored; repeat the command later",
            ),
            (
                is_leaving || !maintenance::node::applies_to(Action::RestartKubelet, node),
                "not a working member of a cluster",
            ),
            (!node.connected, "the agent is disconnected; repeat the command later"),
        ];
        SelfUpdate::of(&facts)
            .refusal()
            .or_else(|| obstacles.into_iter().find_map(|(applies, why)| applies.then_some(why)))
    }
}

pub(crate) async fn run(
    AgentCommand::Upgrade(args): AgentCommand,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let release = Release::read(&args.directory)?;
    let mut nodes = session.nodes_to_change(&args.nodes, cluster).await?;
    if args.nodes.is_empty() {
        let cluster = if cluster.is_some() { session.chosen_cluster(cluster).await?.id } else { String::new() };
        nodes = session.nodes(&ListNodesRequest { cluster, ..ListNodesRequest::default() }).await?;
        nodes.retain(|node| !node.agent_version.is_empty());
    }
    let (version, mut groups) = (&release.version, BTreeMap::<_, Vec<&Node>>::new());
    nodes.retain(|node| agent_release::compare(&node.agent_version, version) != Some(Ordering::Equal));
    nodes.sort_by(|one, other| one.name.cmp(&other.name));
    let clusters = session.clusters("").await?;
    nodes.iter().for_each(|node| groups.entry(release.obstacle(node, &clusters)).or_default().push(node));
    let targets = groups.remove(&None).unwrap_or_default();
    for (why, left) in &groups {
        console.warn(&plain(&format!(
            "not upgrading {}: {}",
            node_names(left.iter().copied()),
            why.unwrap_or_default()
        )));
    }
    if nodes.is_empty() {
        console.info(&format!("no selected agent differs from {version}"));
        return Ok(Exit::Done);
    } else if targets.is_empty() || (!args.nodes.is_empty() && !groups.is_empty()) {
        return Err(Failure::new(Exit::Conflict, "no agent was upgraded").with_next("muster get nodes -o wide"));
    }
    let what = format!("Install agent {version} on {}", node_names(targets.iter().copied()));
    if args.dry_run {
        let names: Vec<String> = targets.iter().map(|node| plain(&show::node_name(node))).collect();
        let list = Items { items: targets.as_slice() };
        return console.print_dry_run("NodeList", &list, &names.join("\n"), &plain(&what)).map(|()| Exit::Done);
    }
    console.confirm(&format!("{what}?"), args.yes)?;
    for agent in release.agents.values() {
        // The earlier upload of this version may be one that the agents have refused.
        artifact::store(agent, true, session, console).await?;
    }
    let nodes = targets.iter().map(|node| node.id.clone()).collect();
    let request = UpgradeAgentsRequest { request_id: request_id(), nodes, version: version.clone() };
    let started = session.call(async |client| client.nodes().upgrade_agents(request.clone()).await).await?;
    if started.items.len() > 1 && !args.no_wait {
        // The command ends at the first operation that stops, while the others continue.
        let ids: Vec<&str> = started.items.iter().map(|it| it.id.as_str()).collect();
        console.info(&plain(&format!("waiting for operations {}", ids.join(", "))));
    }
    for (at, it) in started.items.iter().enumerate() {
        console.info(&plain(&format!("cluster {} ({} of {}): {}", it.cluster, at + 1, started.items.len(), it.id)));
        operation::finish(std::slice::from_ref(it), args.no_wait, session, console).await?;
    }
    Ok(Exit::Done)
}
