//! What machines say about their own progress: their join attempt, key revision and generation.
//!
//! A claim that is ahead of the records shows that those come from an old backup or disk snapshot. Machines are
//! untrusted, so the claim of a worker or a pending machine never blocks a restore, and a lock withdraws any claim.

use std::collections::BTreeSet;

use crate::{
    NodeId, State,
    conflict::{NewWork, OpenWork},
    message::{Message, msg},
    record::{Cluster, Node},
};

/// The maximum number of machines that one message names, each with its ID.
const NAMED_MAX: usize = 10;
/// The number of CAs that a node trusts during a rotation.
const BUNDLE_MAX: usize = 2;

/// What one machine says about a joined node.
#[derive(Clone, Copy)]
struct Claim<'a> {
    node: &'a Node,
    /// The node itself, or a pending machine that says that it was this node.
    machine: &'a Node,
}

impl<'a> Claim<'a> {
    fn own(node: &'a Node) -> Self {
        Self { node, machine: node }
    }

    fn has_later_keys(self, cluster: &Cluster) -> bool {
        let reported = self.machine.preflight.as_ref().map_or(0, |it| it.control_plane_pki.max(it.kubelet_pki));
        // Revisions from before an import do not count.
        reported.max(self.machine.facts.key_revision) > cluster.pki.revisions.control_plane.max(cluster.created_ms)
    }

    fn generation(self) -> u64 {
        self.machine.reported_generation().max(self.machine.facts.generation)
    }

    fn describe(self) -> Message {
        if self.machine.id == self.node.id {
            msg::claimant(&self.node.label())
        } else {
            msg::pending_claimant(&self.node.label())
        }
    }
}

fn may_claim(node: &Node) -> bool {
    node.has_joined() && node.locked.is_none()
}

fn list_names(mut names: impl ExactSizeIterator<Item = Message>) -> Message {
    let list = Message::list(names.by_ref().take(NAMED_MAX));
    msg::concat(&list, &(names.len() > 0).then(|| msg::and_more(&names.len())))
}

/// Names the machines of `claims`, and the command that withdraws their claims. Returns `None` if there are none.
fn describe_key_claims(claims: &[Claim<'_>]) -> Option<(Message, Message)> {
    let ids = claims.iter().take(NAMED_MAX).map(|claim| msg::claimant(&claim.machine.id));
    let ids = ids.reduce(|first, next| msg::command_arguments(&first, &next))?;
    Some((msg::later_keys_claimed(&list_names(claims.iter().map(|it| it.describe()))), msg::advice_to_lock(&ids)))
}

impl Node {
    /// Checks whether the node claims the keys of a later CA rotation than its cluster's record has.
    pub(super) fn has_later_keys(&self, cluster: &Cluster) -> bool {
        Claim::own(self).has_later_keys(cluster)
    }
}

/// What gives a cluster with later keys than Muster's records new ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// A restore is running, which may replace them.
    AwaitRestore,
    /// A rotation without an overlap.
    ReplaceKeys,
    /// A restore, because a control plane is missing.
    RestoreCluster,
}

impl State {
    fn claims<'a>(&'a self, cluster: &'a Cluster) -> Vec<Claim<'a>> {
        let mut all: Vec<Claim<'a>> = self.nodes_of(&cluster.id).filter(|it| may_claim(it)).map(Claim::own).collect();
        // Anyone can enrol, so a pending machine speaks only for a node that waits for its machine's approval.
        if all.iter().all(|claim| claim.node.has_verified_key()) {
            return all;
        }
        for machine in self.pending_machines().filter(|it| it.locked.is_none()) {
            let node = self.nodes.get(&NodeId::from(machine.facts.was_node.as_str()));
            let node = node.filter(|it| may_claim(it) && !it.has_verified_key());
            let node = node.filter(|it| it.placement().is_some_and(|place| place.cluster == cluster.id));
            all.extend(node.map(|node| Claim { node, machine }));
        }
        all
    }

    fn key_claims<'a>(&'a self, cluster: &'a Cluster) -> Vec<Claim<'a>> {
        self.claims(cluster).into_iter().filter(|claim| claim.has_later_keys(cluster)).collect()
    }

    fn control_planes_with_later_keys<'a>(&'a self, cluster: &'a Cluster) -> impl Iterator<Item = &'a Node> {
        self.control_planes(&cluster.id).filter(move |node| may_claim(node) && node.has_later_keys(cluster))
    }

    /// Checks whether any machine claims the keys of a later CA rotation than the cluster's record has.
    pub fn may_keys_be_stale(&self, cluster: &Cluster) -> bool {
        !self.key_claims(cluster).is_empty()
    }

    /// Names the machines that claim the keys of a later CA rotation, if any, and the way out.
    pub fn why_keys_may_be_stale(&self, cluster: &Cluster) -> Option<Message> {
        let (claimed, lock) = describe_key_claims(&self.key_claims(cluster))?;
        Some(msg::keys_older_than_cluster(&claimed, &self.advice_for_stale_keys(cluster), &lock))
    }

    /// Returns [`Self::why_keys_may_be_stale`] only if a control plane has later keys. It is trusted with
    /// the keys themselves, so its claim may block work.
    pub fn why_keys_are_stale(&self, cluster: &Cluster) -> Option<Message> {
        self.control_planes_with_later_keys(cluster).next()?;
        self.why_keys_may_be_stale(cluster)
    }

    /// Names the machines that claim the keys of a later CA rotation, if any.
    pub fn describe_key_claims(&self, cluster: &Cluster) -> Option<Message> {
        describe_key_claims(&self.key_claims(cluster)).map(|(claimed, _)| claimed)
    }

    /// Returns the IDs of the first machines that claim the keys of a later CA rotation.
    pub fn key_claimants(&self, cluster: &Cluster) -> Vec<String> {
        self.key_claims(cluster).iter().take(NAMED_MAX).map(|claim| claim.machine.id.to_string()).collect()
    }

    /// Returns how the cluster can get keys that Muster has, other than from a newer backup of the fleet.
    pub fn remedy_for_stale_keys(&self, cluster: &Cluster) -> Remedy {
        let planes = || self.control_planes(&cluster.id).filter(|node| may_claim(node));
        if NewWork::CaRotation.is_held_by(OpenWork::Restore, cluster) {
            Remedy::AwaitRestore
        } else if planes().next().is_some() && planes().all(|node| node.attached.is_some()) {
            Remedy::ReplaceKeys
        } else {
            Remedy::RestoreCluster
        }
    }

    fn advice_for_stale_keys(&self, cluster: &Cluster) -> Message {
        let name = &cluster.spec.name;
        let resume = cluster.may_be_outdated().then(|| msg::advice_to_resume_first(name));
        let rotate = msg::advice_to_replace_keys(&resume, name);
        match self.remedy_for_stale_keys(cluster) {
            Remedy::AwaitRestore => msg::advice_after_restore(&rotate),
            Remedy::ReplaceKeys => rotate,
            Remedy::RestoreCluster => msg::advice_without_control_planes(name),
        }
    }

    /// Returns the pins of the CAs that control planes have from a rotation that the records lack.
    pub fn lost_ca_pins(&self, cluster: &Cluster) -> Vec<String> {
        let reports = self.control_planes_with_later_keys(cluster).filter_map(|node| node.preflight.as_ref());
        let reported = reports.flat_map(|report| report.ca_pins.iter().take(BUNDLE_MAX));
        // A control plane that a restore has stopped no longer reports them.
        let known = cluster.pending_restore_keys().into_iter().flat_map(|keys| &keys.lost_pins);
        BTreeSet::from_iter(reported.chain(known).cloned()).into_iter().collect()
    }

    /// Returns what the plan of a restore must say about the claims of the cluster's machines.
    pub fn claim_warnings(&self, cluster: &Cluster) -> Vec<Message> {
        let claims = self.claims(cluster);
        let of_keys = describe_key_claims(&self.key_claims(cluster));
        let of_keys = of_keys.map(|(claimed, lock)| msg::restore_with_stale_keys(&claimed, &lock));

        let newest = cluster.configuration.desired().number;
        let ahead: Vec<Message> = claims.iter().filter(|it| it.generation() > newest).map(|it| it.describe()).collect();
        let of_generation = (!ahead.is_empty()).then(|| msg::later_generation_claimed(&list_names(ahead.into_iter())));

        let returned = claims.iter().filter(|it| it.machine.id != it.node.id).map(|it| &it.node.id);
        let returned = BTreeSet::from_iter(returned);
        let is_silent =
            |node: &Node| !(node.is_control_plane() || node.has_verified_key() || returned.contains(&node.id));
        let silent: Vec<Message> = claims.iter().filter(|it| is_silent(it.node)).map(|it| it.describe()).collect();
        let is_unknown = of_keys.is_none() && !silent.is_empty();
        let of_silence = is_unknown.then(|| msg::keys_not_reported(&list_names(silent.into_iter())));

        [of_keys, of_generation, of_silence].into_iter().flatten().collect()
    }
}
