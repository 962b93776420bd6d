//! Derives the keepalived configuration of each control plane from the agents' reports, and the
//! health of a cluster's virtual IP. A report never gives another node an address.
//!
//! A node takes part in 3 steps: it reports its address in the virtual IP's subnet, all other
//! control planes add that address to their peers, and only then may it start keepalived.

pub(crate) mod commands;
pub(crate) mod messages;

use std::{collections::BTreeSet, net::IpAddr};

use muster_model::{
    claim,
    condition::ConditionStatus::{False, True, Unknown},
    virtual_ip::{FIELD, Instance, PRIORITY_MAX, Requirement, Status},
};

use crate::{
    ClusterId, Refusal, State,
    message::msg,
    record::{Cluster, ClusterSpec, Condition, JobKind, JobState, Node, RestoreStage},
};

/// The difference between the priorities of 2 control planes. A step of 25 makes their timeouts
/// differ by 100 ms, so that they do not both take the address of a failed holder.
const PRIORITY_STEP: u8 = 25;

fn statuses(node: &Node) -> impl Iterator<Item = &Status> {
    node.preflight.iter().flat_map(|report| &report.virtual_ips)
}

fn status(node: &Node, address: IpAddr) -> Option<&Status> {
    statuses(node).find(|status| status.address == address)
}

/// Checks whether a control plane node takes part in the election of the holder.
fn is_candidate(cluster: &Cluster, node: &Node) -> bool {
    let runs = |kind| node.current_step().is_some_and(|step| step.kind == kind && step.state != JobState::Failed);
    match cluster.restore.as_ref().map(|restore| (restore.stage, restore.node == node.id)) {
        Some((RestoreStage::Stop, _) | (RestoreStage::Start, false)) => false,
        // These steps reach the API server through the endpoint.
        _ => (node.has_joined() && !node.has_left()) || runs(JobKind::Init) || runs(JobKind::Restore),
    }
}

/// Returns the configuration of `node`, which is one of `candidates`, for `address`.
fn instance(candidates: &[&Node], node: &Node, address: IpAddr) -> Instance {
    let others = || candidates.iter().filter(|other| other.id != node.id).map(|other| status(other, address));
    let peers: BTreeSet<IpAddr> = others().filter_map(|other| other?.source).collect();
    let own = status(node, address).and_then(|own| own.source);
    let lists_node = |other: &Status| other.source.is_some() && own.is_some_and(|own| other.peers.contains(&own));
    let earlier = candidates.iter().take_while(|other| other.id != node.id);
    Instance {
        address,
        peers: peers.into_iter().collect(),
        stopped_peers: Vec::new(),
        priority: earlier.fold(PRIORITY_MAX, |priority, _| priority.saturating_sub(PRIORITY_STEP)).max(1),
        may_start: others().all(|other| other.is_some_and(lists_node)),
    }
}

/// Checks whether `node` reports that it runs its desired configuration for `address`.
fn has_applied(candidates: &[&Node], node: &Node, address: IpAddr) -> bool {
    let peers = instance(candidates, node, address).peers;
    status(node, address).is_some_and(|own| own.running && own.problem.is_empty() && own.peers == peers)
}

/// Returns the names of the nodes that hold `address`. The report of a disconnected agent does not
/// count, because its machine may be off.
fn holders<'a>(nodes: impl Iterator<Item = &'a Node>, address: IpAddr) -> Vec<String> {
    let holds = |node: &&Node| node.attached.is_some() && status(node, address).is_some_and(|own| own.held);
    nodes.filter(holds).map(Node::label).collect()
}

impl State {
    fn virtual_ip_candidates<'a>(&'a self, cluster: &'a Cluster) -> Vec<&'a Node> {
        self.control_planes(&cluster.id).filter(|node| is_candidate(cluster, node)).collect()
    }

    /// Returns the addresses that the cluster's control planes must hold: those of its spec and of
    /// an unfinished rollout, and any former one to which its endpoint still resolves.
    fn active_virtual_ips(&self, cluster: &Cluster) -> BTreeSet<IpAddr> {
        let former = self.reported_virtual_ips(cluster).filter(|address| cluster.former_virtual_ips.contains(address));
        former.chain(cluster.virtual_ips()).collect()
    }

    /// Returns the addresses to keep as the cluster's former virtual IPs when its spec changes.
    pub(crate) fn virtual_ips_to_remember(&self, cluster: &Cluster) -> BTreeSet<IpAddr> {
        let reported = self.control_planes(&cluster.id).flat_map(statuses).map(|status| status.address);
        reported.filter(|address| cluster.former_virtual_ips.contains(address)).chain(cluster.virtual_ips()).collect()
    }

    /// Returns the addresses that the cluster's control planes report to be in use, except those that
    /// another cluster is configured with. The reports are untrusted.
    fn reported_virtual_ips(&self, cluster: &Cluster) -> impl Iterator<Item = IpAddr> + use<> {
        let connected = self.control_planes(&cluster.id).filter(|node| node.attached.is_some());
        // A node that a rollout has skipped still connects to the former address.
        let is_named = |address: IpAddr| {
            let mut endpoints = self.nodes_of(&cluster.id).flat_map(Node::api_endpoints);
            endpoints.any(|it| it.parse::<std::net::SocketAddr>().is_ok_and(|it| it.ip() == address))
        };
        let in_use = connected.flat_map(statuses).filter(|status| status.is_endpoint || is_named(status.address));
        // One node must not keep an address that the others have given up.
        let is_known = |address: &IpAddr| {
            let mut reporting = self.control_planes(&cluster.id).filter(|node| statuses(node).next().is_some());
            reporting.all(|node| node.attached.is_none() || status(node, *address).is_some())
        };
        let own = cluster.virtual_ips();
        let is_free = |address: &IpAddr| self.clusters.values().all(|other| !other.virtual_ips().contains(address));
        let addresses: BTreeSet<IpAddr> = in_use.map(|status| status.address).filter(|it| !own.contains(it)).collect();
        addresses.into_iter().filter(is_known).filter(is_free).collect::<Vec<_>>().into_iter()
    }

    /// Returns the keepalived configuration of `node`: one instance per virtual IP. It is empty for
    /// a node that must hold no virtual IP.
    pub fn virtual_ip_instances(&self, cluster: &Cluster, node: &Node) -> Vec<Instance> {
        if !(node.is_control_plane() && is_candidate(cluster, node)) {
            return Vec::new();
        }
        let candidates = self.virtual_ip_candidates(cluster);
        // A machine that is only confirmed to be off still has its keepalived configuration.
        let has_stopped =
            |it: &&Node| it.has_left() && it.maintenance.removal.as_ref().is_some_and(|it| !it.powered_off);
        let stopped = self.control_planes(&cluster.id).filter(has_stopped).flat_map(|it| &it.facts.addresses);
        let stopped: Vec<IpAddr> = stopped.filter_map(|address| address.parse().ok()).collect();
        let for_address = |address| Instance { stopped_peers: stopped.clone(), ..instance(&candidates, node, address) };
        let mut addresses = self.active_virtual_ips(cluster);
        // A fleet that was restored from a backup has no record of a newer address. A node keeps such an
        // address, but no other node is given it.
        addresses.extend(self.reported_virtual_ips(cluster).filter(|address| status(node, *address).is_some()));
        addresses.into_iter().map(for_address).collect()
    }

    /// Returns what a control plane of `cluster` must verify before it may hold `address`.
    /// `endpoint` is a `HOST:PORT` that must resolve to the address, or empty.
    pub fn virtual_ip_requirement(&self, cluster: &ClusterId, address: IpAddr, endpoint: &str) -> Requirement {
        // A machine that has the address as its own is a conflict, not a holder.
        let text = address.to_string();
        let planes = self.control_planes(cluster).filter(|node| !node.facts.addresses.contains(&text));
        let macs = planes.flat_map(|node| node.facts.macs.iter().chain(statuses(node).map(|status| &status.mac)));
        let macs: BTreeSet<&String> = macs.filter(|mac| !mac.is_empty()).collect();
        Requirement { address, macs: macs.into_iter().cloned().collect(), endpoint: endpoint.to_owned() }
    }

    /// Checks whether every joined control plane runs the desired keepalived configuration for the
    /// spec's virtual IP, and exactly one holds the address. Returns `true` if the spec has none.
    pub fn is_virtual_ip_applied(&self, cluster: &Cluster) -> bool {
        let Some(address) = cluster.spec.virtual_ip() else { return true };
        let candidates = self.virtual_ip_candidates(cluster);
        candidates.iter().all(|node| has_applied(&candidates, node, address))
            && holders(candidates.iter().copied(), address).len() == 1
    }

    /// Checks whether a control plane that is not being removed, other than `node`, runs keepalived
    /// for the cluster's virtual IP. Returns `true` if the cluster has none.
    pub(crate) fn can_move_virtual_ip(&self, cluster: &Cluster, node: &Node) -> bool {
        let Some(address) = cluster.spec.virtual_ip() else { return true };
        let stays = |it: &&Node| it.id != node.id && it.attached.is_some() && it.maintenance.removal.is_none();
        let others = self.virtual_ip_candidates(cluster).into_iter().filter(stays);
        others.filter_map(|other| status(other, address)).any(|own| own.running && own.problem.is_empty())
    }

    /// Returns the cluster's `VirtualIPReady` condition, or `None` if it has no virtual IP.
    pub fn virtual_ip_condition(&self, cluster: &Cluster) -> Option<Condition> {
        let all = self.active_virtual_ips(cluster).into_iter().map(|address| self.address_condition(cluster, address));
        let (healthy, unhealthy): (Vec<_>, Vec<_>) = all.partition(|condition| condition.status == True);
        let messages: Vec<&str> = healthy.iter().map(|condition| condition.message.as_str()).collect();
        let held = (!messages.is_empty()).then(|| Condition::new(True, "Held", messages.join("; ")));
        unhealthy.into_iter().next().or(held)
    }

    fn address_condition(&self, cluster: &Cluster, address: IpAddr) -> Condition {
        let candidates = self.virtual_ip_candidates(cluster);
        let (connected, disconnected): (Vec<&Node>, Vec<&Node>) =
            candidates.iter().partition(|node| node.attached.is_some());
        let holders = holders(self.control_planes(&cluster.id), address);
        let names = holders.join(", ");
        let failure = |node: &&Node| {
            let problem = &status(node, address).filter(|own| !own.problem.is_empty())?.problem;
            let message = claim::quote(&format!("{} cannot hold {address}", node.label()), problem);
            Some(Condition::new(False, "NotConfigured", message).on_nodes([node.label()]))
        };
        let pending = connected.iter().filter(|node| !has_applied(&candidates, node, address));
        let pending: Vec<String> = pending.map(|node| node.label()).collect();
        let resolves = |node: &&Node| node.simulated || status(node, address).is_some_and(|own| own.is_endpoint);
        let is_endpoint = connected.iter().any(resolves);
        if holders.len() > 1 {
            Condition::new(False, "MultipleHolders", format!("{address} is held by {names}")).on_nodes(holders)
        } else if let Some(condition) = connected.iter().find_map(failure) {
            condition
        } else if holders.is_empty() && !disconnected.is_empty() {
            let message = format!("no control plane with a connected agent holds {address}");
            Condition::new(Unknown, "AgentDisconnected", message).on_nodes(disconnected.iter().map(|it| it.label()))
        } else if !pending.is_empty() {
            let message = format!("keepalived does not run its configuration for {address} on {}", pending.join(", "));
            Condition::new(False, "Pending", message).on_nodes(pending)
        } else if holders.is_empty() {
            Condition::new(False, "NoHolder", format!("no control plane holds {address}"))
        } else if cluster.spec.virtual_ip() != Some(address) {
            Condition::new(True, "Held", format!("{address} is held by {names} until the endpoint no longer uses it"))
        } else if is_endpoint || cluster.endpoint() != cluster.spec.kubernetes.endpoint || is_ip(cluster) {
            Condition::new(True, "Held", format!("{address} is held by {names}"))
        } else {
            let message = format!("{address} is held by {names}, but {} does not resolve to it", cluster.endpoint());
            Condition::new(False, "NotTheEndpoint", message)
        }
    }

    /// Fails if the virtual IP of `spec` is new, and belongs to a node or to another cluster.
    pub(crate) fn check_virtual_ip_is_free(&self, spec: &ClusterSpec) -> Result<(), Refusal> {
        let Some(address) = spec.virtual_ip() else { return Ok(()) };
        // Otherwise a report from another cluster could block every change of this one.
        if self.cluster_named(&spec.name).is_some_and(|own| own.spec.virtual_ip() == Some(address)) {
            return Ok(());
        }
        // The machine may be off, so that the control planes' ARP check does not find it.
        let has_address = |node: &&Node| node.facts.addresses.iter().any(|own| own.parse() == Ok(address));
        if let Some(node) = self.nodes.values().filter(|node| node.placement().is_some()).find(has_address) {
            return Err(Refusal::invalid(FIELD, msg::virtual_ip_of_node(&node.label())));
        }
        let mut others = self.clusters.values().filter(|other| other.spec.name != spec.name);
        match others.find(|other| self.active_virtual_ips(other).contains(&address)) {
            Some(other) => Err(Refusal::invalid(FIELD, msg::virtual_ip_in_use(&other.spec.name))),
            None => Ok(()),
        }
    }
}

/// Checks whether the host of the spec's endpoint is an IP address. Validation then ensures that it
/// is the virtual IP.
fn is_ip(cluster: &Cluster) -> bool {
    cluster.spec.endpoint_host().parse::<IpAddr>().is_ok()
}
