//! Rotates a cluster's CAs and its service account key (docs/clusters/rotate-ca.md).
//!
//! Each pass changes the cluster's stored bundles and signers, and gives them a new revision. One run of
//! the rollout then updates the nodes that report an older revision. A node that has missed its run gets
//! the same job as a task.

pub(crate) mod commands;
pub(crate) mod messages;
mod policy;
pub mod record;

use std::collections::{BTreeMap, BTreeSet};

use muster_model::{JobKinds, ca_rotation::SigningKey};

use crate::{
    conflict::NewWork,
    maintenance::record::{Cycle, Rollout},
    message::{Message, msg},
    nodes::control_planes::why_unable,
    record::{CaCertificate, Cluster, Job, JobKind, JobState, Node},
};
use record::{KeyPair, Rotation, RotationOptions, RotationPass, Slots};

/// The jobs of a rotation, in the order in which a node needs them.
const JOBS: [JobKind; 2] = [JobKind::UpdateControlPlanePki, JobKind::UpdateKubeletPki];
/// The number of retired pins that are kept, enough for 32 rotations. Older snapshots cannot be restored.
const RETIRED_MAX: usize = 96;
/// The attempts at a kubelet's update before the rollout stops. One fails if its server stops while signing.
const KUBELET_ATTEMPTS: u32 = 3;

impl Cluster {
    /// Returns the current pass of the unfinished rotation, if there is one.
    pub fn rotation_pass(&self) -> Option<RotationPass> {
        self.pki.rotation.as_ref().map(|rotation| rotation.pass)
    }

    /// Returns the options of the running rollout, if it applies a rotation.
    pub fn rolling_rotation(&self) -> Option<&RotationOptions> {
        self.maintenance.running()?.rotation.as_ref()
    }

    /// Checks whether the running pass changes only which keys are trusted, and is not part of an undo. Kubelets then
    /// need not wait for every control plane.
    pub fn keeps_signers(&self) -> bool {
        let keeps = |it: &Rotation| matches!(it.pass, RotationPass::Trust | RotationPass::Distrust) && !it.is_undone;
        self.rolling_rotation().is_some() && self.pki.rotation.as_ref().is_some_and(keeps)
    }

    /// Checks whether the unfinished rotation includes `key`.
    pub fn is_rotating(&self, key: SigningKey) -> bool {
        self.pki.rotation.as_ref().is_some_and(|rotation| rotation.keys.contains_key(&key))
    }

    /// Returns the advice to complete the cluster's rotation, if one is unfinished.
    pub fn unfinished_rotation(&self) -> Option<Message> {
        self.pki.rotation.as_ref().map(|_| msg::rotation_unfinished(&self.spec.name))
    }

    /// Returns the certificates or public keys that the cluster trusts for `key`, with the signer first.
    pub fn trusted(&self, key: SigningKey) -> Option<CaCertificate> {
        let (name, pem) = (key.public_file().to_owned(), self.service_account_public.clone());
        if key == SigningKey::ServiceAccount {
            return (!pem.is_empty()).then_some(CaCertificate { name, pem, pins: Vec::new(), not_after_ms: 0 });
        }
        self.certificates.iter().find(|ca| ca.name == name).cloned()
    }

    /// Returns why Muster cannot rotate `key`, if there is a reason.
    pub fn why_not_rotatable(&self, key: SigningKey) -> Option<Message> {
        let needs_token = self.credentials.as_ref().is_some_and(|it| it.user.is_empty()) && !self.issues_certificates();
        if key == SigningKey::Etcd && self.spec.has_external_etcd() {
            Some(msg::rotation_of_external_etcd())
        } else if !self.keys.contains_key(key.private_file()) || self.trusted(key).is_none() {
            Some(msg::rotation_lacks_key(&key, &key.private_file()))
        } else {
            (key == SigningKey::ServiceAccount && needs_token).then(msg::rotation_ends_credentials)
        }
    }

    /// Changes the stored bundles and signers to those of `pass`. The leader also calls this on copies of
    /// the record, to connect with one version of the keys.
    pub fn arrange_keys(&mut self, pass: RotationPass) {
        for (key, slots) in self.pki.rotation.iter_mut().flat_map(|rotation| &mut rotation.keys) {
            let swaps = matches!(pass, RotationPass::Reissue | RotationPass::Replace);
            if let Some(private) = self.keys.get_mut(key.private_file()).filter(|_| swaps) {
                std::mem::swap(private, &mut slots.standby.private);
                std::mem::swap(&mut slots.active, &mut slots.standby.public);
            }
            let mut bundle = slots.active.clone();
            if !pass.is_final() {
                bundle.pem = [bundle.pem.trim_end(), &slots.standby.public.pem].join("\n");
                bundle.pins.extend_from_slice(&slots.standby.public.pins);
            }
            if *key == SigningKey::ServiceAccount {
                self.service_account_public = bundle.pem;
            } else if let Some(stored) = self.certificates.iter_mut().find(|ca| ca.name == key.public_file()) {
                *stored = bundle;
            }
        }
    }

    /// Returns the keys that Muster can rotate.
    pub fn rotatable_keys(&self) -> BTreeSet<SigningKey> {
        SigningKey::ALL.iter().copied().filter(|key| self.why_not_rotatable(*key).is_none()).collect()
    }

    /// Records a rotation to the keys `new`, before its first `pass`. `wall_ms` is in Unix milliseconds.
    pub(crate) fn begin_rotation(
        &mut self,
        new: BTreeMap<SigningKey, KeyPair>,
        cross_signed: String,
        pass: RotationPass,
        wall_ms: u64,
    ) {
        self.pki.rotated.extend(new.keys());
        let keys =
            new.into_iter().filter_map(|(key, standby)| Some((key, Slots { active: self.trusted(key)?, standby })));
        self.pki.rotation =
            Some(Rotation { pass, is_verified: false, is_undone: false, keys: keys.collect(), cross_signed });
        // The imported kubeconfig would stop working, so the leader changes to certificates of its own.
        let ends_kubeconfig = self.is_rotating(SigningKey::Cluster) || self.is_rotating(SigningKey::ServiceAccount);
        if ends_kubeconfig && self.issues_certificates() && self.credentials.take().is_some() {
            self.rbac_installed = false;
        }
        if self.is_rotating(SigningKey::Cluster) {
            self.pki.tokens_from_ms = wall_ms;
        }
    }

    /// Gives the record the keys of `pass`, under a revision of at least `now_ms`.
    pub(crate) fn enter_rotation_pass(&mut self, pass: RotationPass, now_ms: u64) {
        self.arrange_keys(pass);
        // A kubelet that restarts requests new tokens for its Pods.
        let signs_tokens = matches!(pass, RotationPass::Reissue | RotationPass::Replace);
        let restarts_kubelets =
            self.is_rotating(SigningKey::Cluster) || (signs_tokens && self.is_rotating(SigningKey::ServiceAccount));
        let is_replaced = |key: &SigningKey| self.is_rotating(*key) || self.why_not_rotatable(*key).is_some();
        let replaces_all = pass == RotationPass::Replace && SigningKey::ALL.iter().all(is_replaced);
        self.end_certificate_upload();
        let pki = &mut self.pki;
        let Some(rotation) = &mut pki.rotation else { return };
        (rotation.pass, rotation.is_verified) = (pass, false);
        pki.revisions.control_plane = now_ms.max(pki.revisions.control_plane.max(self.created_ms) + 1);
        if restarts_kubelets {
            pki.revisions.kubelet = pki.revisions.control_plane;
        }
        if pass == RotationPass::Replace {
            pki.compromised = pki.revisions.control_plane;
            pki.exposed_by.take_if(|_| replaces_all);
        }
        if pass.is_final() {
            pki.retired.extend(rotation.keys.values().flat_map(|slots| slots.standby.public.pins.clone()));
            pki.retired.drain(..pki.retired.len().saturating_sub(RETIRED_MAX));
        }
    }

    /// Has the leader delete `kubeadm-certs`, if it has uploaded that Secret.
    pub(crate) fn end_certificate_upload(&mut self) {
        self.certificates_ending |= std::mem::take(&mut self.certificates_uploaded_ms) != 0;
    }

    /// Checks whether a joined node has yet to load the keys that the job `kind` delivers.
    pub fn lacks_keys(&self, node: &Node, kind: JobKind) -> bool {
        let (wanted, Some(report)) = (self.pki.revisions, &node.preflight) else { return false };
        let is_outdated = match kind == JobKind::UpdateControlPlanePki {
            true => node.is_control_plane() && report.control_plane_pki < wanted.control_plane,
            false => report.kubelet_pki < wanted.kubelet,
        };
        is_outdated && node.has_joined()
    }

    /// Returns the jobs that `node` still needs in the rollout of the current pass. It waits for every
    /// control plane, but not for a worker that is away.
    pub fn rotation_needs(&self, rollout: &Rollout, node: &Node) -> JobKinds {
        let own = &node.maintenance;
        let is_skipped = rollout.number == own.skipped_in;
        let is_excluded = !NewWork::NodeUpdate.may_start(self, Some(node));
        // Without an overlap, its removal needs the quorum that only the others' updates restore.
        let is_leaving = is_excluded && self.rotation_pass() == Some(RotationPass::Replace);
        let is_away =
            |kind| why_unable(node, kind).is_some() || is_excluded || own.cycle.as_ref().is_some_and(Cycle::is_at_work);
        let needs = |kind: &JobKind| {
            // The agent reports its new revision before the result of its job.
            node.maintenance_job().is_some_and(|job| job.kind == *kind)
                || (self.lacks_keys(node, *kind) && ((node.is_control_plane() && !is_leaving) || !is_away(*kind)))
        };
        JOBS.into_iter().filter(needs).filter(|_| node.locked.is_none() && !is_skipped).collect()
    }
}

impl Node {
    /// Returns the node's last job of this kind, if that has failed.
    pub(crate) fn failed_job(&self, kind: JobKind) -> Option<&Job> {
        self.jobs.iter().rfind(|job| job.kind == kind).filter(|job| job.state == JobState::Failed)
    }
}

impl Job {
    /// Checks whether the rollout repeats this failed job instead of stopping.
    pub(crate) fn has_attempts_left(&self) -> bool {
        self.kind == JobKind::UpdateKubeletPki && self.failures < KUBELET_ATTEMPTS
    }
}
