//! The safety checks of a removal. They run when a user requests it, and again before each step
//! that cannot be undone.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
};

use muster_model::{
    claim,
    condition::{ClusterCondition::EndpointReady, ConditionStatus},
};

use crate::{
    NodeId, State,
    etcd::{addresses, check_removal, quorum},
    message::{Message, msg},
    nodes::control_planes::why_unable,
    record::{Cluster, JobKind, Node, Removal, WatchedMember},
};

pub(super) fn has_etcd_key(cluster: &Cluster) -> bool {
    cluster.keys.contains_key("etcd/ca.key")
}

/// Checks that the node's agent can run the jobs of a removal.
pub(super) fn check_agent(node: &Node) -> Result<(), Message> {
    if node.locked.is_some() {
        return Err(msg::removal_of_locked_node(&node.label()));
    } else if node.attached.is_none() && node.is_upgrading_agent() {
        return Err(msg::removal_during_agent_upgrade(&node.label()));
    } else if node.attached.is_none() {
        return Err(msg::removal_of_unreachable_node(&node.label()));
    }
    why_unable(node, JobKind::Decommission).map_or(Ok(()), Err)
}

/// Describes etcd's voters, healthy voters and quorum, before and after member `id` is removed.
pub(super) fn arithmetic(members: &[WatchedMember], id: &str) -> Message {
    let count = |without: Option<&str>| {
        let all = members.iter().filter(|watched| Some(watched.member.id.as_str()) != without);
        let voters = all.clone().filter(|watched| watched.is_voter()).count();
        msg::etcd_voters(&voters, &all.filter(|watched| watched.counts_towards_quorum()).count(), &quorum(voters))
    };
    msg::quorum_before_and_after(&count(None), &count(Some(id)))
}

impl State {
    /// Returns the node's etcd member, or `None` if it is known to have none. Fails if etcd does not
    /// answer.
    pub(crate) fn own_member<'a>(
        &'a self,
        cluster: &'a Cluster,
        node: &Node,
    ) -> Result<Option<&'a WatchedMember>, Message> {
        if !node.is_control_plane() || cluster.spec.has_external_etcd() {
            return Ok(None);
        }
        match cluster.etcd.as_ref().map(|view| (view.is_current(), &view.problem)) {
            Some((true, _)) => Ok(self.member_of(node)),
            Some((false, Some(problem))) => Err(msg::removal_needs_member_list(&problem.message)),
            Some((false, None)) | None => Err(msg::etcd_not_listed_yet()),
        }
    }

    /// Checks that nothing contradicts a user's confirmation that the node's machine is powered off.
    pub(super) fn check_powered_off(&self, cluster: &Cluster, node: &Node) -> Result<(), Message> {
        let sign = node.placement().and_then(|place| self.sign_of_life(cluster, &place.name));
        sign.map_or(Ok(()), |sign| Err(msg::machine_is_not_off(&sign)))
    }

    /// Checks that a running node may be drained and stopped now.
    pub(super) fn check_may_stop(&self, cluster: &Cluster, node: &Node, removal: &Removal) -> Result<(), Message> {
        check_agent(node)?;
        if !node.is_control_plane() {
            return Ok(());
        }
        self.check_api_remains(cluster, node, &BTreeSet::new(), &[])?;
        if !removal.is_final && !self.can_move_virtual_ip(cluster, node) {
            return Err(msg::no_other_virtual_ip_holder());
        }
        if let Some((own, view)) = self.own_member(cluster, node)?.zip(cluster.etcd.as_ref()) {
            let id = &own.member.id;
            check_removal(&view.members, id).map_err(|why| {
                let why = msg::detail(&arithmetic(&view.members, id), &why);
                if removal.is_final { why } else { msg::wait_or_cancel_removal(&why, &node.label()) }
            })?;
        }
        let Some(replacement) = removal.replacement.as_ref().filter(|_| !removal.is_final) else { return Ok(()) };
        let Some(machine) = self.nodes.get(&replacement.node) else { return Err(msg::replacement_gone(&node.label())) };
        if let Some(why) = self.why_control_planes_wait(cluster) {
            return Err(msg::replacement_not_ready(&machine.label(), &why));
        }
        let is_ready = match replacement.approval {
            Some(_) => machine.pending_from().is_some(),
            None => machine.may_begin() && machine.attached.is_some() && !machine.has_name_conflict(),
        };
        if is_ready { Ok(()) } else { Err(msg::replacement_not_ready(&machine.label(), &machine.message)) }
    }

    /// Checks that clients can still reach an API server without the control-plane `node`. `also`
    /// lists nodes that are about to be removed as well. `resolved` holds the addresses of the
    /// endpoint's DNS name, if they are known.
    pub(super) fn check_api_remains(
        &self,
        cluster: &Cluster,
        node: &Node,
        also: &BTreeSet<NodeId>,
        resolved: &[IpAddr],
    ) -> Result<(), Message> {
        let stays = |it: &&Node| it.id != node.id && it.maintenance.removal.is_none() && !also.contains(&it.id);
        let (staying, leaving): (Vec<&Node>, Vec<&Node>) =
            self.control_planes(&cluster.id).filter(|it| it.has_joined() || it.id == node.id).partition(stays);
        if staying.is_empty() {
            return Err(msg::no_control_plane_would_remain(&cluster.spec.name));
        }
        let has = |it: &Node, address: &IpAddr| {
            let declared = addresses(cluster, it);
            declared.iter().chain(&it.facts.addresses).any(|own| own.parse() == Ok(*address))
        };
        let host = cluster.endpoint_host().trim_matches(['[', ']']);
        let literal = host.parse::<IpAddr>().ok().map(|address| vec![address]);
        let targets = literal.as_deref().unwrap_or(resolved);
        // A floating address belongs to no node, although its holder reports it.
        let is_lost = |address: &IpAddr| {
            cluster.spec.virtual_ip() != Some(*address)
                && leaving.iter().any(|it| has(it, address))
                && !staying.iter().any(|it| has(it, address))
        };
        let is_address = targets.iter().all(is_lost) && targets.iter().any(|address| has(node, address));
        // A rollout may be switching the cluster to this node's address.
        let desired = cluster.spec.endpoint_host().parse().ok();
        let is_address = is_address || desired.is_some_and(|address| is_lost(&address) && has(node, &address));
        let is_name = targets.is_empty() && [node.label().as_str(), &node.facts.hostname].contains(&host);
        // An endpoint that works while the machine is down has moved, whatever the machine last reported.
        let is_down = cluster.is_connected() && self.check_powered_off(cluster, node).is_ok() && !node.simulated;
        let has_moved = is_down && cluster.condition(EndpointReady).status == ConditionStatus::True;
        if (is_address || is_name) && !has_moved {
            return Err(msg::node_is_endpoint(&cluster.endpoint()));
        }
        // A node that an endpoint change skipped keeps the former endpoint.
        let is_served =
            |it: &&String| it.parse::<SocketAddr>().is_ok_and(|it| is_lost(&it.ip()) && has(node, &it.ip()));
        let mut others =
            self.nodes_of(&cluster.id).filter(stays).filter(|it| it.attached.is_some() && node.attached.is_some());
        match others.find_map(|other| Some((other, other.api_endpoints().iter().find(is_served)?))) {
            Some((other, endpoint)) => Err(msg::node_uses_former_endpoint(&other.label(), &claim::word(endpoint))),
            None => Ok(()),
        }
    }
}
