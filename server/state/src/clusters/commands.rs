//! State machine commands for clusters.

pub(crate) mod create_cluster;
pub(crate) mod pause;
pub(crate) mod update_cluster;

use muster_model::condition::ConditionStatus;
use serde::{Deserialize, Serialize};

use super::conditions::NOT_OBSERVED;
use crate::{
    Change, ClusterId, NodeId, Reason, Refusal, State,
    command::sweep,
    enrolment::commands::enrol::correct_queue,
    limits,
    message::{Message, msg},
    record::{CaCertificate, ClusterHealth, Condition, Credentials, JobState, LinkCondition, LinkStatus, Node, Origin},
    state::Context,
};

/// Deletes a cluster's record with its nodes, locks, agent tasks, bootstrap tokens, API connection
/// status and CA keys, and revokes its enrolment tokens. The name becomes available, and the
/// machines can enrol again. The machines and the running cluster are not changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeleteCluster {
    /// The cluster.
    pub id: ClusterId,
    /// Whether to delete the cluster even while agents of its nodes are connected.
    pub force: bool,
    /// The reason, which is recorded in an event.
    pub reason: String,
}

impl DeleteCluster {
    /// Checks whether the command would be accepted now, without changing the state.
    pub fn check(&self, state: &State) -> Result<(), Refusal> {
        let name = state.cluster(&self.id)?.spec.name.clone();
        let attached: Vec<&Node> = state.nodes_of(&self.id).filter(|node| node.attached.is_some()).collect();
        match attached.first().filter(|_| !self.force) {
            Some(first) => Err(Refusal::ClusterInUse { name, node: first.label(), attached: attached.len() as u64 }),
            None => Ok(()),
        }
    }

    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        self.check(state)?;
        let Self { id, reason, .. } = self;
        let name = state.cluster(&id)?.spec.name.clone();
        let nodes: Vec<NodeId> = state.nodes_of(&id).map(|node| node.id.clone()).collect();
        let reason = Message::user_reason_or(&reason, msg::by_user());
        let text = msg::cluster_deleted(&name, &nodes.len(), &reason);
        state.event(true, Reason::ClusterDeleted, text, Some(id.clone()), None);
        state.clusters.remove(&id);
        state.operations.remove(&id);
        state.update_followed_clusters();
        sweep::forget_tokens(&mut state.bootstrap_tokens, &mut state.changes, |token| token.cluster == id);
        state.index.bootstrap_tokens.prune(&state.bootstrap_tokens);
        // Revoke instead of deleting, so that a machine with such a token gets a specific error.
        let tokens = state.enrolment_tokens.values_mut().filter(|token| token.cluster == id);
        tokens.for_each(|token| token.revoked_ms = token.revoked_ms.or(Some(context.now_ms)));
        for node in nodes {
            state.take_node(&node);
            state.changes.push(Change::Node(node));
        }
        correct_queue(state);
        state.request_backup();
        state.changes.push(Change::Cluster(id));
        Ok(())
    }
}

/// Records the condition of the Raft leader's connection to a cluster's Kubernetes API. Reporting
/// the same condition again has no effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordApiAccess {
    /// The cluster.
    pub cluster: ClusterId,
    /// The condition of the leader's connection to the cluster's API.
    pub condition: LinkCondition,
    /// How the leader reaches the cluster's API if it is connected, or else the connection error.
    pub message: String,
    /// Whether `kube-public/cluster-info` is readable without authentication. `None` if that was
    /// not checked.
    pub cluster_info_public: Option<bool>,
}

impl RecordApiAccess {
    /// Checks whether the command would change the state. If not, it need not be written to the
    /// Raft log.
    pub fn changes_state(&self, state: &State) -> bool {
        state.clusters.get(&self.cluster).and_then(|cluster| cluster.link.as_ref()).is_none_or(|link| {
            link.condition != self.condition
                || self.new_route().is_some_and(|route| route != link.message)
                || self.cluster_info_public.is_some_and(|public| link.cluster_info_public != Some(public))
        })
    }

    /// Returns the description of how the leader reaches the cluster's API, or `None` if it is not
    /// connected.
    fn new_route(&self) -> Option<String> {
        (self.condition == LinkCondition::Connected && !self.message.is_empty()).then(|| limits::clip(&self.message))
    }

    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let cluster = state.cluster_mut(&self.cluster)?;
        let known = cluster.link.as_ref();
        let public = self.cluster_info_public.or(known.and_then(|link| link.cluster_info_public));
        if let Some(link) = cluster.link.as_mut().filter(|link| link.condition == self.condition) {
            link.cluster_info_public = public;
            self.new_route().into_iter().for_each(|route| link.message = route);
            state.changes.push(Change::Cluster(self.cluster));
            return Ok(());
        }
        let message = limits::clip(&self.message);
        let text = msg::detail(&self.condition, &message);
        let (condition, since_ms) = (self.condition, context.now_ms);
        cluster.link = Some(LinkStatus { condition, message, since_ms, cluster_info_public: public });
        let (warning, reason) = match self.condition {
            LinkCondition::Connected => (false, Reason::ApiAvailable),
            LinkCondition::Unreachable
            | LinkCondition::Untrusted
            | LinkCondition::Unauthorized
            | LinkCondition::Forbidden
            | LinkCondition::Throttled
            | LinkCondition::Failing
            | LinkCondition::NoKey => (!state.is_outage_planned(&self.cluster, &[]), Reason::ApiUnavailable),
        };
        state.event(warning, reason, text, Some(self.cluster.clone()), None);
        // The messages of waiting nodes and the conditions of joined ones depend on the link.
        state.refresh_cluster(&self.cluster);
        let nodes: Vec<_> = state.nodes_of(&self.cluster).map(|node| Change::Node(node.id.clone())).collect();
        state.changes.extend(nodes);
        Ok(())
    }
}

/// Records that a Muster server has applied Kubernetes objects to a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordApplied {
    /// The cluster.
    pub cluster: ClusterId,
    /// The set of objects that was applied.
    pub applied: Applied,
}

/// A set of Kubernetes objects that Muster applies to a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Applied {
    /// The RBAC objects for the leader and for joining nodes.
    Rbac,
    /// The role bindings of Muster's users, with the digest of those users.
    UserBindings(crate::Digest),
}

impl RecordApplied {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let id = self.cluster;
        let cluster = state.clusters.get_mut(&id).ok_or_else(|| Refusal::not_found("cluster", &id))?;
        state.changes.push(Change::Cluster(id.clone()));
        match self.applied {
            Applied::Rbac => {
                let again = std::mem::replace(&mut cluster.rbac_installed, true).then(msg::again);
                let text = msg::rbac_applied(&again);
                state.event(false, Reason::RbacInstalled, text, Some(id), None);
            }
            Applied::UserBindings(digest) => cluster.user_bindings = Some(digest),
        }
        Ok(())
    }
}

/// Records changes in a cluster's health conditions and in the versions of its API servers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordHealth {
    /// The cluster.
    pub cluster: ClusterId,
    /// The observed health. Conditions that are absent are left unchanged, and timestamps are
    /// ignored.
    pub health: ClusterHealth,
}

impl RecordHealth {
    /// Checks whether the observed health differs from the recorded health. If not, the command
    /// need not be written to the Raft log.
    pub fn changes_state(&self, state: &State) -> bool {
        let health = bounded(&self.health);
        state.clusters.get(&self.cluster).map(|cluster| &cluster.health).is_some_and(|known| {
            let is_known = |(kind, new)| known.conditions.get(kind).is_some_and(|old| old.is_equivalent(new));
            known.api_server_versions != health.api_server_versions
                || known.outdated_unmanaged_node != health.outdated_unmanaged_node
                || !health.conditions.iter().all(is_known)
        })
    }

    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let (id, health) = (self.cluster, bounded(&self.health));
        let cluster = state.cluster_mut(&id)?;
        let has_new_versions = cluster.health.api_server_versions != health.api_server_versions;
        cluster.health.api_server_versions = health.api_server_versions;
        cluster.health.outdated_unmanaged_node = health.outdated_unmanaged_node;
        let (mut events, lacked_space) = (Vec::new(), cluster.why_learner_lacks_space());
        for (kind, mut new) in health.conditions {
            let old = cluster.health.conditions.get(&kind);
            if old.is_some_and(|old| old.is_equivalent(&new)) {
                continue;
            }
            // The wait for a first observation does not continue the outage before it, as of a restore.
            let continues = |old: &&Condition| old.status == new.status && new.reason != NOT_OBSERVED;
            new.since_ms = old.filter(continues).map_or(context.now_ms, |old| old.since_ms);
            // One outage makes most conditions Unknown, so only its cause gets an event.
            let was_false = old.is_some_and(|old| old.status == ConditionStatus::False);
            let is_false = new.status == ConditionStatus::False;
            if if was_false { new.status.is_healthy() } else { is_false } {
                let text = msg::condition_changed(&kind, &new.status, &new.message);
                events.push((kind, is_false.then(|| Vec::from_iter(new.nodes.clone())), text));
            }
            cluster.health.conditions.insert(kind, new);
        }
        if cluster.why_learner_lacks_space() != lacked_space {
            state.refresh_cluster(&id);
        }
        for (kind, failing_nodes, text) in events {
            let is_planned = |nodes: &[String]| kind.affects_control_plane() && state.is_outage_planned(&id, nodes);
            let is_warning = failing_nodes.is_some_and(|nodes| !is_planned(&nodes));
            state.event(is_warning, Reason::ConditionChanged, text, Some(id.clone()), None);
        }
        if has_new_versions {
            state.refresh_installs();
        }
        // The conditions of control planes follow from those of their cluster.
        let planes: Vec<_> = state.control_planes(&id).map(|node| Change::Node(node.id.clone())).collect();
        state.changes.extend(planes.into_iter().chain([Change::Cluster(id)]));
        Ok(())
    }
}

/// Truncates the strings and lists in a cluster health report to the state's size limits. Rejecting
/// an oversized report would leave stale conditions in place.
fn bounded(health: &ClusterHealth) -> ClusterHealth {
    let clip = |text: &str| limits::clip_to(text, limits::CLAIM_MAX);
    let condition = |it: &Condition| Condition::new(it.status, &it.reason, &it.message).on_nodes(&it.nodes);
    let versions = health.api_server_versions.iter().take(limits::ETCD_MEMBERS_MAX);
    ClusterHealth {
        conditions: health.conditions.iter().map(|(kind, it)| (*kind, condition(it))).collect(),
        api_server_versions: versions.map(|(name, version)| (clip(name), clip(version))).collect(),
        outdated_unmanaged_node: health.outdated_unmanaged_node.as_ref().map(|(name, it)| (clip(name), clip(it))),
    }
}

/// Replaces a cluster's CA certificates with new ones for the same keys, before any machine has
/// received them. This is needed if the certificates were issued while the clock was wrong, or have
/// been unused for years.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RenewCaCertificates {
    /// The cluster.
    pub cluster: ClusterId,
    /// The new certificates for all of the cluster's CAs.
    pub certificates: Vec<CaCertificate>,
}

impl RenewCaCertificates {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let Self { cluster: id, certificates } = self;
        let runs = state.nodes_of(&id).any(|node| node.steps.iter().any(|step| step.state == JobState::Running));
        let cluster = state.cluster_mut(&id)?;
        if cluster.initialised || runs {
            return Err(Refusal::invalid("cluster", msg::cas_already_distributed()));
        }
        let keys = |of: &[CaCertificate]| of.iter().map(|one| (one.name.clone(), one.pins.clone())).collect::<Vec<_>>();
        if keys(&certificates) != keys(&cluster.certificates) {
            return Err(Refusal::invalid("certificates", msg::ca_keys_mismatch()));
        }
        cluster.certificates = certificates;
        let message = msg::cluster_cas_renewed(&cluster.spec.name);
        state.event(false, Reason::CaCertificatesRenewed, message, Some(id.clone()), None);
        state.touch_cluster(&id);
        Ok(())
    }
}

/// Sets or replaces the API credentials of an imported cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetCredentials {
    /// The cluster.
    pub cluster: ClusterId,
    /// The new API credentials. The revision of `credentials.secret` must be one higher than that
    /// of the cluster's current credentials.
    pub credentials: Credentials,
}

impl SetCredentials {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        if cluster.origin != Origin::Imported {
            let problem = msg::kubeconfig_not_needed();
            return Err(Refusal::invalid("kubeconfig", problem));
        }
        if let Some(problem) = cluster.unfinished_rotation().filter(|_| cluster.active_credentials().is_none()) {
            return Err(Refusal::invalid("kubeconfig", problem));
        }
        let now = cluster.credentials.as_ref().map_or(0, |credentials| credentials.secret.revision);
        if self.credentials.secret.revision != now + 1 {
            let name = cluster.spec.name.clone();
            return Err(Refusal::Changed { kind: msg::kind_credentials(), name, now });
        }
        state.check_sealed([&self.credentials.secret])?;
        check_bounds(&self.credentials)?;
        state.cluster_mut(&self.cluster)?.credentials = Some(self.credentials);
        let text = msg::credentials_replaced();
        state.event(false, Reason::CredentialsReplaced, text, Some(self.cluster.clone()), None);
        state.touch_cluster(&self.cluster);
        Ok(())
    }
}

/// Checks the size of the credentials, which are untrusted input.
pub(super) fn check_bounds(credentials: &Credentials) -> Result<(), Refusal> {
    let texts = [&credentials.server, &credentials.user];
    if texts.iter().any(|text| text.len() > limits::CLAIM_MAX)
        || credentials.secret.sealed.bytes.0.len() > limits::CREDENTIALS_MAX
    {
        return Err(Refusal::invalid("kubeconfig", msg::kubeconfig_too_large()));
    }
    Ok(())
}
