//! Combines a machine's own findings with those that need the records of other machines.

use std::collections::BTreeSet;

use muster_model::{
    claim,
    configuration::kubelet_overrides,
    facts::{FOREIGN_CA, Finding, KUBELET_CERTIFICATE, WAS_RESET},
    release::minor,
};
use serde_json::Value;

use crate::{
    Phase, State,
    conflict::NewWork,
    conflict::OpenWork,
    record::{Cluster, JobKind, JobState, Node},
};

impl Cluster {
    /// Returns the cluster file's `ignorePreflightErrors` for `node`.
    pub fn ignored_checks(&self, node: &Node) -> BTreeSet<&str> {
        let fields = &self.spec.kubeadm;
        let sections = node.is_control_plane().then_some(&fields.init).into_iter().chain([&fields.join]);
        let ignored = sections.filter_map(|it| it["nodeRegistration"]["ignorePreflightErrors"].as_array()).flatten();
        ignored.filter_map(|check| check.as_str()).collect()
    }

    /// Returns a finding if another CA than the cluster's is why the Node of `node` is not Ready.
    fn foreign_ca_finding(&self, node: &Node) -> Option<Finding> {
        if self.has_foreign_kubelet_certificate(node) {
            let seen = "its kubelet's certificate is from another CA";
            return Some(Finding::warning(KUBELET_CERTIFICATE, seen, "wait until Muster has replaced it"));
        } else if !(node.is_observed_not_ready() && self.is_distrusted_by(node)) {
            return None;
        }
        let fix = if node.has_later_keys(self) {
            "see the cluster's condition CertificatesValid, because the node claims later keys than Muster has"
        } else if self.lacks_keys(node, JobKind::UpdateKubeletPki) {
            "wait until Muster has updated its keys. If the cluster is paused, resume it"
        } else {
            "restore the CA in /etc/kubernetes/kubelet.conf, or remove the node and join it again"
        };
        Some(Finding::warning(FOREIGN_CA, "its kubelet trusts only other CAs than the cluster's", fix))
    }
}

impl State {
    /// Returns every check that the node fails now. This is the only source of findings for the API,
    /// the fleet's status and the plans of operations.
    pub fn findings(&self, node: &Node) -> Vec<Finding> {
        let Some(report) = &node.preflight else { return Vec::new() };
        let mut all = report.findings.clone();
        let cluster = node.placement().and_then(|it| self.clusters.get(&it.cluster));
        let is_restored = node.steps.iter().any(|step| step.kind == JobKind::Restore && step.state != JobState::Done)
            || (node.phase != Phase::Preflight
                && cluster.is_some_and(|it| NewWork::Join.is_held_by(OpenWork::Restore, it)));
        if !report.joined && is_restored {
            // The checks would advise deleting the data that the restore has staged or moved aside.
            all.clear();
        } else if node.phase == Phase::Installing || (node.has_joined() && !report.joined) {
            // The report describes the machine before its installation or its join.
            all.retain(|finding| finding.check == WAS_RESET);
        }
        if report.joined && report.finding(KUBELET_CERTIFICATE).is_none() {
            all.extend(cluster.and_then(|cluster| cluster.foreign_ca_finding(node)));
        }
        for finding in all.iter_mut().filter(|finding| finding.check == KUBELET_CERTIFICATE) {
            if let Some(status) = self.kubelet_repair_status(node) {
                finding.message = format!("its kubelet has no valid certificate; {status}");
                finding.fix.clear();
            }
        }
        let shared = self.shared_machine_id(node);
        all.extend(shared.map(|it| Finding {
            check: "MachineIdShared".into(),
            message: it.to_string(),
            fatal: false,
            ..Finding::default()
        }));
        if let Some(cluster) = cluster.filter(|_| report.joined) {
            all.extend(self.version_skew(cluster, &report.kubelet_version));
            all.extend(Self::overridden_setting(cluster, node));
            let fix = "fix the cause; Muster retries the import by itself";
            all.extend(self.failed_import(node).map(|why| Finding::warning("ImageImport", &why.to_string(), fix)));
            let ignored = cluster.ignored_checks(node);
            all.retain(|it| it.fatal || !ignored.iter().any(|name| name.eq_ignore_ascii_case(&it.check)));
        }
        all
    }

    /// Returns a finding if something on `node` overrides a kubelet setting that the cluster file declares.
    fn overridden_setting(cluster: &Cluster, node: &Node) -> Option<Finding> {
        let overrides = Some(&node.preflight.as_ref()?.kubelet_overrides).filter(|it| !it.is_empty())?;
        let settings = &cluster.configuration.published.settings;
        let mut declared = settings.pools.get(&node.placement()?.pool).into_iter().chain([&settings.kubelet]);
        let seen = declared.find_map(|fields| kubelet_overrides::conflicts(overrides, &Value::Null, fields))?;
        let fix = match node.preflight.as_ref()?.layout.kubelet {
            Some(_) if cluster.configuration.conversion.is_some() => return None,
            Some(_) => format!("run `muster cluster convert {}` (docs/provisioning/kubespray.md)", cluster.spec.name),
            None => kubelet_overrides::FIX.to_owned(),
        };
        Some(Finding::warning("KubeletOverridden", &seen, &fix))
    }

    /// Returns a finding if a kubelet is newer than every API server, which Kubernetes' version skew
    /// policy forbids.
    fn version_skew(&self, cluster: &Cluster, kubelet: &str) -> Option<Finding> {
        let reports = self.joined_control_planes(&cluster.id).filter_map(|node| node.preflight.as_ref());
        let newest = reports.map(|it| it.api_server_version.as_str()).max_by_key(|it| minor(it))?;
        (minor(kubelet)? > minor(newest)?).then(|| {
            let (kubelet, newest) = (claim::word(kubelet), claim::word(newest));
            let seen = format!("its kubelet {kubelet} is newer than the API server {newest}");
            let fix = format!("install the kubelet {newest} and hold its package, or upgrade the cluster");
            Finding::warning("KubeletTooNew", &seen, &fix)
        })
    }
}
