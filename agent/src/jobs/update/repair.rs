//! The `repair-control-plane` job, which returns the components that are down to the files in the
//! baseline. It needs neither the API nor kubeadm, and leaves healthy components alone.

use muster_model::Cause;

use super::change::Change;
use super::health::Awaited;
use super::{Upgrade, encryption, etcd};
use crate::host::content::read_text;
use crate::host::static_pods::{API, ETCD, PODS, Pod};
use crate::jobs::configuration::baseline::{Baseline, DeliveredFile};
use crate::jobs::configuration::manifest::{self, is_within, parse};
use crate::jobs::configuration::{Scope, delivered_files, render};
use crate::jobs::kubeadm::change_detection::KUBELET_CONFIG;
use crate::jobs::{done, failed};
use crate::report::{JobResult, Observations};

impl Upgrade<'_> {
    pub(super) async fn repair(&self) -> Result<Observations, JobResult> {
        self.phase("plan");
        self.check_machine()?;
        // An interrupted update is the likely cause, and has its own backups.
        Box::pin(self.resume_transaction()).await?;
        let (host, baseline) = (self.host, Baseline::load(self.host));
        if !baseline.is_current(host) {
            let message = "the node was upgraded or its patches were edited since Muster last applied its files, \
                           so Muster cannot return to them: correct the files on the machine";
            return Err(failed(Cause::LocalChanges, message));
        }
        let unready = Box::pin(self.kubeadm.unready_pods()).await;
        let is_down = |pod: &Pod| pod.process(host).is_none() || unready.iter().any(|name| name == pod.name);
        let mut down: Vec<Pod> = PODS.into_iter().filter(is_down).collect();
        let keeps_etcd = down.contains(&ETCD) && !Box::pin(self.may_stop_etcd()).await;
        down.retain(|pod| *pod != ETCD || !keeps_etcd);

        let mut change = Change::new(Scope::ControlPlane, baseline.clone());
        down.iter().try_for_each(|pod| self.restore_pod(&mut change, *pod))?;
        if let Some(text) = baseline.rendered.get(KUBELET_CONFIG).filter(|_| !baseline.matches(host, KUBELET_CONFIG))
            && self.run("systemctl", &["is-active", "kubelet"]).await.is_err()
        {
            change.write(KUBELET_CONFIG, 0o600, text.as_bytes());
            change.restarts_kubelet = true;
        }
        if change.files.is_empty() && keeps_etcd && !baseline.matches(host, &ETCD.manifest()) {
            let message = "etcd runs with local changes, and would have no quorum without this member: to restart \
                           it regardless, repeat the command with --allow-quorum-loss";
            return Err(failed(Cause::EtcdUnhealthy, message));
        } else if change.files.is_empty() {
            return Ok(done("no component that is down has local changes".to_owned()));
        }
        encryption::check_repair(host, &change)?;
        let restarted = Box::pin(self.apply_without_rollback(&change)).await?;
        self.phase("wait");
        Box::pin(self.poll_static_pods(restarted.logs, Awaited::Running(&change.pods))).await?;
        Ok(done(format!("restored the files of: {}", change.describe_restarts())))
    }

    /// Checks whether the local etcd member is stopped, or a majority of the voters is healthy without
    /// it, or the user has accepted the loss of quorum.
    async fn may_stop_etcd(&self) -> bool {
        if self.target.force || ETCD.process(self.host).is_none() {
            return true;
        }
        let Ok(report) = self.host.etcd_report().await else { return false };
        let Ok(local) = self.host.etcd_members(false).await else { return false };
        let voters = || report.members.iter().filter(|member| !member.learner);
        let others = voters().filter(|it| it.id != local.self_id && it.status.as_ref().is_some_and(|it| it.has_leader));
        others.count() * 2 > voters().count()
    }

    /// Adds to `change` the manifest of `pod` and the managed files that it mounts, if they differ from
    /// the baseline.
    fn restore_pod(&self, change: &mut Change, pod: Pod) -> Result<(), JobResult> {
        let (host, path, baseline) = (self.host, pod.manifest(), change.baseline.clone());
        let Some(text) = baseline.rendered.get(&path) else { return Ok(()) };
        if !baseline.matches(host, &path) {
            check_etcd_data(pod, &read_text(host, &path), text)?;
            change.write(&path, 0o600, text.as_bytes());
            change.restart(pod);
        }
        let manifest = parse(text);
        let is_mounted =
            |file: &String| manifest::host_paths(&manifest).iter().any(|(volume, _)| is_within(file, volume));
        for path in delivered_files(host).into_iter().filter(is_mounted) {
            let Some(record) = baseline.files.get(&path).filter(|_| !baseline.is_unchanged(host, &path)) else {
                continue;
            };
            let file = self.job.payload.files.iter().find(|it| it.path == path && DeliveredFile::of(it) == *record);
            let Some(file) = file else {
                let message = format!(
                    "Muster no longer has the content that it delivered as {path}: restore that file on the machine"
                );
                return Err(failed(Cause::LocalChanges, message));
            };
            change.write(&path, file.mode, &file.content);
            change.restart(pod);
        }
        Ok(())
    }
}

/// Fails if replacing the `live` manifest of `pod` with `restored` would use other etcd data, or an etcd
/// that cannot read the current data.
fn check_etcd_data(pod: Pod, live: &str, restored: &str) -> Result<(), JobResult> {
    let (now, next) = (parse(live), parse(restored));
    let (now, next) = (etcd::data_locations(&now), etcd::data_locations(&next));
    let [from, to] = [live, restored].map(|text| render::version(render::image(text, ETCD)));
    let problem = if [ETCD, API].contains(&pod) && now.iter().any(|location| !next.contains(location)) {
        format!("it names {} instead of {}", now.join(", "), next.join(", "))
    } else if pod == ETCD && from > to && !render::is_same_minor(from, to) {
        "it runs a later minor version, whose data the earlier one cannot read".to_owned()
    } else {
        return Ok(());
    };
    let message = format!("{} was not restored, because {problem}: correct the file on the machine", pod.manifest());
    Err(failed(Cause::InvalidConfiguration, message))
}
