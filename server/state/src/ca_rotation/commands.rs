//! The state machine command that starts, continues or undoes a CA rotation.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::{JobArgument, ca_rotation::SigningKey};
use serde::{Deserialize, Serialize};

use super::record::{KeyPair, RotationOptions, RotationPass};
use crate::{
    ClusterId, NodeId, Reason, Refusal, State, TokenId,
    conflict::NewWork,
    maintenance::{
        commands::{advance_maintenance::require, start_rollout::begin_rollout},
        record::{Rollout, RolloutOptions},
    },
    message::{Message, msg},
    nodes::control_planes::why_unable,
    record::{Cluster, Job, JobInput, JobKind, Node, SealedSecret},
    state::Context,
};

/// Starts a rollout that applies passes of a CA rotation. If one is running, changes its options and
/// repeats its failed steps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RotateClusterCa {
    /// The cluster.
    pub cluster: ClusterId,
    /// The revision of the cluster's PKI that the user's plan was made for.
    pub revision: u64,
    /// The change to the rotation.
    pub action: RotationAction,
    /// What the rollout does. [`RotationPass::Replace`] as its last pass skips the overlap.
    pub options: RotationOptions,
    /// Whether the rollout also runs outside the cluster's maintenance windows.
    pub ignores_window: bool,
}

/// A change to a cluster's rotation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(deny_unknown_fields)]
#[strum(serialize_all = "lowercase")]
pub enum RotationAction {
    /// Begins a rotation. Only one without an overlap may replace an unfinished one.
    Begin {
        /// The new keys.
        keys: BTreeMap<SigningKey, KeyPair>,
        /// The new cluster CA, signed by the old one, as PEM. May be empty.
        cross_signed: String,
        /// The new kubeadm certificate key, sealed.
        certificate_key: SealedSecret,
    },
    /// Continues the unfinished rotation.
    Continue,
    /// Returns to the keys that the unfinished rotation began with.
    Undo,
}

impl State {
    /// Returns why a rotation cannot run up to the pass `until` now. `new_keys` is set if it begins.
    pub fn rotation_blockers(
        &self,
        cluster: &Cluster,
        new_keys: Option<&BTreeSet<SigningKey>>,
        until: RotationPass,
    ) -> Vec<Message> {
        let replaces = until == RotationPass::Replace;
        let stale = match new_keys.map(|new| new.is_superset(&cluster.rotatable_keys())) {
            Some(true) if replaces => None,
            // The new revision would hide every claim, and the other keys would stay.
            Some(false) => self.why_keys_may_be_stale(cluster),
            Some(true) | None => self.why_keys_are_stale(cluster),
        };
        let mut all = vec![
            NewWork::CaRotation.refusal(cluster, None),
            cluster.unfinished_conversion(),
            cluster.may_be_outdated().then(msg::rotation_needs_current_records),
            stale,
        ];
        let Some(keys) = new_keys else { return all.into_iter().flatten().collect() };
        let omitted = SigningKey::ALL.iter().find(|key| cluster.is_rotating(**key) && !keys.contains(key));
        let mut joined = self.control_planes(&cluster.id).filter(|node| node.has_joined() && node.locked.is_none());
        all.extend([
            keys.is_empty().then(msg::rotation_needs_keys),
            if replaces { omitted.map(|key| msg::rotation_omits_key(key)) } else { cluster.unfinished_rotation() },
            joined.next().is_none().then(|| msg::rotation_needs_control_plane(&cluster.spec.name)),
        ]);
        all.extend(keys.iter().map(|key| cluster.why_not_rotatable(*key)));
        let takes_part = |node: &&Node| !(node.steps.is_empty() || (replaces && node.locked.is_some()));
        all.extend(self.control_planes(&cluster.id).filter(takes_part).map(|node| {
            let why = why_unable(node, JobKind::UpdateControlPlanePki)
                .or_else(|| (!node.has_joined()).then(msg::not_joined_yet))
                .or_else(|| node.maintenance.removal.as_ref().map(|_| msg::node_is_being_removed()))
                .or_else(|| node.why_not_back())
                .or_else(|| self.why_release_needs_consent(node).and(self.why_secrets_are_withheld(node)))?;
            Some(msg::rotation_needs_node(&node.label(), &why, &cluster.spec.name))
        }));
        all.into_iter().flatten().collect()
    }

    /// Begins `pass` of the cluster's rotation.
    fn enter_rotation_pass(&mut self, id: &ClusterId, pass: RotationPass) {
        let Some(cluster) = self.clusters.get_mut(id) else { return };
        cluster.enter_rotation_pass(pass, self.now_ms);
        let Some(rotation) = &cluster.pki.rotation else { return };
        let text = msg::rotation_pass_started(&pass, &Message::list(rotation.keys.keys()));
        self.event(pass == RotationPass::Replace, Reason::RolloutAdvanced, text, Some(id.clone()), None);
        self.request_backup();
        self.touch_cluster(id);
    }

    /// Revokes the bootstrap tokens that a rotation which begins with `pass` makes useless or unsafe.
    pub(crate) fn revoke_tokens_for_rotation(&mut self, id: &ClusterId, pass: RotationPass) {
        // Join commands hold the old pin or certificate key. A running join keeps its token, unless that may be stolen.
        let ended =
            self.bootstrap_tokens_of(id).filter(|it| it.purpose.node().is_none() || pass == RotationPass::Replace);
        let ended: Vec<TokenId> = ended.map(|token| token.id.clone()).collect();
        ended.iter().for_each(|token| self.revoke_bootstrap_token(token));
    }

    /// Ends the rotation's current pass. Returns `true` if the rollout continues with the next one.
    pub(crate) fn end_rotation_pass(&mut self, id: &ClusterId) -> bool {
        let Some(cluster) = self.clusters.get_mut(id) else { return false };
        let until = cluster.rolling_rotation().map(|options| options.until);
        let Some((rotation, until)) = cluster.pki.rotation.as_mut().zip(until) else { return false };
        rotation.is_verified = true;
        let next = match rotation.pass {
            RotationPass::Trust => RotationPass::Reissue,
            RotationPass::Reissue => RotationPass::Distrust,
            RotationPass::Distrust | RotationPass::Replace => {
                cluster.pki.rotation = None;
                return false;
            }
        };
        if next <= until {
            self.enter_rotation_pass(id, next);
        }
        next <= until
    }

    /// Checks whether workers may load the keys of the running pass before all control planes have: no signer
    /// changes, and one control plane has completed the pass.
    pub fn may_workers_rotate_early(&self, cluster: &Cluster) -> bool {
        let rollout = cluster.maintenance.running().filter(|_| cluster.keeps_signers());
        let has_passed = |node: &Node| rollout.is_some_and(|it| node.has_done(it, JobKind::UpdateControlPlanePki));
        self.control_planes(&cluster.id).any(has_passed)
    }

    /// Gives a node a job of the rotation's running rollout.
    pub(crate) fn start_rotation_job(
        &mut self,
        cluster: &ClusterId,
        id: &NodeId,
        kind: JobKind,
    ) -> Result<(), Refusal> {
        let (cluster, node) = (self.cluster(cluster)?, self.node(id)?);
        let Some(rollout) = cluster.rolling_rotation().and(cluster.maintenance.running()) else {
            return require(false);
        };
        // A kubelet that restarts earlier could get tokens from an API server with the old key.
        let is_in_order = kind == JobKind::UpdateControlPlanePki
            || self.are_control_planes_updated(cluster)
            || (!node.is_control_plane() && self.may_workers_rotate_early(cluster));
        let is_idle = node.maintenance_job().is_none() && node.maintenance.failure.is_none();
        require(cluster.rotation_needs(rollout, node).contains(kind) && is_in_order && is_idle)?;
        let permit = self.permit(id, kind, rollout.overrides())?;
        let failures = node.failed_job(kind).map_or(0, |job| job.failures);
        self.add_job(permit, |job| Job { input: JobInput::Maintenance(JobArgument::None), failures, ..job });
        self.refresh_if_exclusive(kind, id);
        Ok(())
    }
}

impl RotateClusterCa {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if let Some(problem) = self.problem(state, state.cluster(&self.cluster)?) {
            return Err(Refusal::invalid("cluster", problem));
        }
        let Self { cluster: id, action, options, ignores_window, .. } = self;
        match action {
            RotationAction::Begin { keys, cross_signed, certificate_key } => {
                state.check_sealed(keys.values().map(|pair| &pair.private).chain([&certificate_key]))?;
                state.cluster_mut(&id)?.certificate_key = certificate_key;
                let pass = if options.until == RotationPass::Replace { options.until } else { RotationPass::Trust };
                begin(state, &id, keys, cross_signed, pass);
            }
            RotationAction::Continue => {}
            RotationAction::Undo => undo(state, &id),
        }
        let cluster = state.cluster(&id)?;
        let new = || Rollout::new(&cluster.spec.kubernetes.version, state.last_event + 1, context.now_ms);
        let rollout = cluster.maintenance.running().cloned().unwrap_or_else(new);
        let text = msg::rotation_request(&"apply", &cluster.spec.name, &options.until);
        let general = RolloutOptions { ignores_window, ..RolloutOptions::default() }.or(&rollout.options);
        state.event(false, Reason::RolloutStarted, text, Some(id.clone()), None);
        begin_rollout(state, &id, Rollout { rotation: Some(options), options: general, ..rollout });
        let failed = state.nodes_of(&id).filter(|node| node.has_failed_rotation()).map(|node| node.id.clone());
        failed.collect::<Vec<NodeId>>().iter().for_each(|node| state.retry_maintenance(node));
        Ok(())
    }

    /// Returns why the command would be rejected for `cluster`, if it would.
    pub fn problem(&self, state: &State, cluster: &Cluster) -> Option<Message> {
        use RotationPass::{Distrust, Reissue, Replace, Trust};
        let (until, mut new_keys) = (self.options.until, None);
        let allowed: &[RotationPass] = match (&self.action, &cluster.pki.rotation) {
            _ if self.revision != cluster.pki.revisions.control_plane => return Some(msg::rotation_changed()),
            (RotationAction::Begin { keys, .. }, _) => {
                new_keys = Some(keys.keys().copied().collect());
                &[Trust, Reissue, Distrust, Replace]
            }
            (_, None) => return Some(msg::rotation_not_begun()),
            (RotationAction::Undo, Some(it)) if it.pass.is_final() || it.is_undone => {
                return Some(msg::rotation_is_final());
            }
            (RotationAction::Undo, Some(it)) => {
                if it.pass == Trust {
                    &[Distrust]
                } else {
                    &[Reissue, Distrust]
                }
            }
            (RotationAction::Continue, Some(it)) => match it.pass {
                Trust => &[Trust, Reissue, Distrust],
                Reissue => &[Reissue, Distrust],
                Distrust | Replace => std::slice::from_ref(&it.pass),
            },
        };
        let blocker = state.rotation_blockers(cluster, new_keys.as_ref(), until).into_iter().next();
        blocker.or_else(|| (!allowed.contains(&until)).then(msg::rotation_changed))
    }

    /// Describes the request for the audit log.
    pub(crate) fn describe(&self, cluster: &dyn crate::message::ToMessage) -> Message {
        let request = msg::rotation_request(&<&str>::from(&self.action), cluster, &self.options.until);
        let RotationAction::Begin { keys, .. } = &self.action else { return request };
        msg::detail(&request, &Message::list(keys.keys()))
    }
}

impl Node {
    /// Checks whether a job of a rotation is what has stopped the node's maintenance.
    pub fn has_failed_rotation(&self) -> bool {
        let last = self.jobs.iter().rfind(|job| job.is_maintenance());
        self.maintenance.failure.is_some()
            && last.is_some_and(|job| job.kind.updates_pki() && self.failed_job(job.kind).is_some())
    }
}

fn begin(
    state: &mut State,
    id: &ClusterId,
    new: BTreeMap<SigningKey, KeyPair>,
    cross_signed: String,
    pass: RotationPass,
) {
    let wall_ms = state.wall_ms(state.now_ms);
    let Some(cluster) = state.clusters.get_mut(id) else { return };
    cluster.begin_rotation(new, cross_signed, pass, wall_ms);
    state.revoke_tokens_for_rotation(id, pass);
    state.enter_rotation_pass(id, pass);
}

/// Makes the original keys sign again, or distrusts the new ones if they have signed nothing.
fn undo(state: &mut State, id: &ClusterId) {
    let Some(rotation) = state.clusters.get_mut(id).and_then(|cluster| cluster.pki.rotation.as_mut()) else { return };
    rotation.is_undone = true;
    rotation.cross_signed.clear();
    let pass = if rotation.pass == RotationPass::Trust { RotationPass::Distrust } else { RotationPass::Reissue };
    state.enter_rotation_pass(id, pass);
}
