//! The `upgrade-control-plane` and `upgrade-etcd` jobs.
//!
//! The agent first replaces all static Pod manifests at once, and then runs `kubeadm upgrade`.
//! kubeadm replaces a manifest again only if it differs from the one that kubeadm would generate.

use muster_cluster::certificates::RenewalSettings;
use muster_cluster::drift::{APPROVES_RENEWALS, APPROVES_TOKENS, Addon, OPENS_CLUSTER_INFO};
use muster_cluster::release::VersionNumbers;
use serde_json::json;
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::binaries::KUBEADM;
use super::checkpoint::{self, OLD_MANIFESTS};
use super::render::{self, CONFIG, Manifest};
use super::{OUTAGE_TIMEOUT, READY_TIMEOUT, Upgrade, done, failed, map_failure_message, write_failure};
use crate::api::{self, Request, items};
use crate::kubeadm::Cause;
use crate::kubeadm::control_plane::{API, ETCD, PODS, Pod};
use crate::report::{JobResult, Observations};

/// How long a restarted component must keep running before the agent assumes that its new flags are
/// valid, in milliseconds.
const SETTLED_MS: u64 = 3_000;
const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";
/// The RBAC bindings that `kubeadm upgrade apply` recreates. Each entry is a resource path relative
/// to [`RBAC`], and the binding's name.
const BINDINGS: [(&str, &str); 3] = [
    ("clusterrolebindings", APPROVES_TOKENS),
    ("clusterrolebindings", APPROVES_RENEWALS),
    ("namespaces/kube-public/rolebindings", OPENS_CLUSTER_INFO),
];
/// A copy of the upgraded etcd manifest. If the old etcd version fails to start after a rollback,
/// the agent reinstalls this manifest.
const NEW_ETCD: &str = "/var/lib/muster-upgrade/etcd.yaml";
/// The name of the checkpoint file that lists which of the RBAC [`BINDINGS`] were absent before the
/// upgrade. `kubeadm upgrade` recreates these bindings, so the agent deletes them afterwards.
const ABSENT: &str = "absent";

impl Upgrade<'_> {
    /// Upgrades etcd to a newer patch release by changing only the image tag in its static Pod
    /// manifest.
    pub(super) async fn upgrade_etcd(&self) -> Result<Observations, JobResult> {
        self.complete_or_roll_back().await?;
        let (Some(now), Some(next)) = (render::current_image(self.host, ETCD), self.image_of_etcd_step()) else {
            return Err(failed(
                Cause::InvalidConfiguration,
                "this machine has no kubeadm-managed etcd, or no etcd tag was given",
            ));
        };
        let (from, to) = (render::version(Some(now.clone())), VersionNumbers::of(&self.target.etcd_tag));
        if from >= to {
            self.await_healthy().await?;
            return Ok(done(format!("etcd already runs {now}")));
        }
        let minor = |version: Option<VersionNumbers>| version.map(|it| (it.major, it.minor));
        if minor(from) != minor(to) {
            let message = format!(
                "{now} and {next} have different minor versions: upgrade etcd to that minor version manually first"
            );
            return Err(failed(Cause::UnsupportedVersion, message));
        }
        self.ensure_images(std::slice::from_ref(&next)).await?;
        let manifest = Zeroizing::new(checkpoint::read(self.host, &ETCD.manifest()).replace(&now, &next));
        self.replace_manifests(&[(ETCD, manifest)]).await?;
        Ok(done(format!("etcd runs {next}")))
    }

    pub(super) async fn upgrade_control_plane(&self) -> Result<Observations, JobResult> {
        let version = &self.target.version;
        self.complete_or_roll_back().await?;
        self.check_machine()?;
        let staged = self.stage_binaries(&[KUBEADM]).await?;
        let (cluster, excluded) = (self.cluster_configuration().await?, self.unused_addons().await?);
        self.ensure_images(&self.target_images(&cluster, &excluded).await?).await?;
        self.install(&staged).await?;
        if !self.target.first && cluster["kubernetesVersion"] != version.as_str() {
            let message =
                format!("kubeadm-config is not at {version} yet: the first control plane must finish upgrading first");
            return Err(failed(Cause::UnsupportedVersion, message));
        }
        let rendered = self.render(&cluster).await?;
        if render::version(render::current_image(self.host, API)) != VersionNumbers::of(version) {
            if self.target.first {
                self.check_cluster(&excluded).await?;
            }
            // kubeadm renews certificates only for manifests that it replaces itself.
            self.phase("certificates");
            Box::pin(self.kubeadm.renew_leaves(RenewalSettings::default(), self.job, self.reporter)).await?;
        }
        match &rendered {
            Some(manifests) => self.replace_manifests(manifests).await?,
            None => self.await_other_members().await?,
        }
        self.await_mirror_pods().await?;
        self.finish_with_kubeadm(rendered.is_none(), &excluded).await?;
        self.await_healthy().await?;
        Ok(done(format!("the control plane runs {version}")))
    }

    /// Returns the preflight checks that `kubeadm upgrade` should ignore. These include
    /// `ImagePull`, because the images are already fetched.
    fn ignored_checks(&self, excluded: &[Addon]) -> Vec<&str> {
        let mut checks: Vec<&str> = self.target.ignored_checks.iter().map(String::as_str).collect();
        // kubeadm rejects other names combined with `all`.
        if checks.iter().any(|check| check.eq_ignore_ascii_case("all")) {
            return vec!["all"];
        }
        checks.push("ImagePull");
        if excluded.contains(&Addon::Dns) {
            checks.extend(["CoreDNSUnsupportedPlugins", "CoreDNSMigration"]);
        }
        checks
    }

    /// Runs kubeadm's cluster health and version skew checks before the upgrade changes anything.
    ///
    /// Retries if kubeadm's `CreateJob` check fails. That check can time out after an etcd restart,
    /// while the controller manager reacquires its leader lease.
    async fn check_cluster(&self, excluded: &[Addon]) -> Result<(), JobResult> {
        let started_at = Instant::now();
        loop {
            match self.check_cluster_once(excluded).await {
                Err(JobResult::Failed(it)) if it.message.contains("CreateJob") => {
                    self.pause(started_at, OUTAGE_TIMEOUT, it.cause, &it.message).await?;
                }
                outcome => return outcome,
            }
        }
    }

    async fn check_cluster_once(&self, excluded: &[Addon]) -> Result<(), JobResult> {
        let (version, ignored) = (&self.target.version, self.ignored_checks(excluded));
        self.phase("preflight");
        self.reporter.line("[preflight] kubeadm checks the cluster".to_owned());
        let checked = if self.phases("apply").await.iter().any(|phase| phase == "preflight") {
            let apply =
                json!({ "kubernetesVersion": version, "ignorePreflightErrors": ignored, "imagePullPolicy": "Never" });
            let config =
                json!({ "apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "UpgradeConfiguration", "apply": apply });
            self.write_documents(&config.to_string())?;
            self.run("kubeadm", &["upgrade", "apply", "phase", "preflight", "--yes", "--config", CONFIG]).await
        } else {
            let ignored = format!("--ignore-preflight-errors={}", ignored.join(","));
            self.run("kubeadm", &["upgrade", "apply", version, "--yes", "--dry-run", &ignored]).await
        };
        checked
            .map(drop)
            .map_err(|outcome| map_failure_message(outcome, |why| format!("kubeadm refuses the upgrade: {why}")))
    }

    /// Installs the static Pod `manifests` and restarts their Pods together. Rolls back if the Pods
    /// do not become healthy.
    async fn replace_manifests(&self, manifests: &[Manifest]) -> Result<(), JobResult> {
        let pods: Vec<Pod> = manifests.iter().map(|(pod, _)| *pod).collect();
        if pods.is_empty() {
            return Ok(());
        }
        self.await_other_members().await?;
        for (_, text) in manifests.iter().filter(|(pod, _)| *pod == ETCD) {
            self.host.write_atomic(NEW_ETCD, 0o600, text.as_bytes()).map_err(write_failure(NEW_ETCD))?;
        }
        checkpoint::save(self.host, OLD_MANIFESTS, pods.iter().map(|pod| pod.manifest()))
            .map_err(write_failure(OLD_MANIFESTS))?;
        self.write_and_restart(manifests).await?;
        self.complete_or_roll_back().await
    }

    async fn write_and_restart(&self, manifests: &[Manifest]) -> Result<(), JobResult> {
        let pods: Vec<Pod> = manifests.iter().map(|(pod, _)| *pod).collect();
        let write = |(pod, text): &Manifest| {
            self.host.write_atomic(&pod.manifest(), 0o600, text.as_bytes()).map_err(write_failure(&pod.manifest()))
        };
        self.restart(&pods, async { manifests.iter().try_for_each(write) }).await
    }

    /// Waits for the static Pods to become healthy after their manifests were replaced, and
    /// restores the old manifests if they do not. Does nothing if no replacement is in progress.
    ///
    /// etcd is rolled back only if its new version does not respond, because that version may
    /// already have migrated the data. If the old version fails too, the new etcd manifest is
    /// reinstalled.
    async fn complete_or_roll_back(&self) -> Result<(), JobResult> {
        if !self.host.exists(OLD_MANIFESTS) {
            return Ok(());
        }
        let forget = || self.host.remove(OLD_MANIFESTS).map_err(write_failure(OLD_MANIFESTS));
        let failure = match self.await_healthy().await {
            Ok(()) => return forget(),
            Err(JobResult::Stopped) => return Err(JobResult::Stopped),
            Err(failure) => failure,
        };
        let mut old = checkpoint::load(self.host, OLD_MANIFESTS).map_err(write_failure("the old manifests"))?;
        let mut keeps_etcd = self.host.etcd_members(false).await.is_ok() && old.remove(&ETCD.manifest()).is_some();
        let old: Vec<Manifest> = PODS.into_iter().filter_map(|pod| Some((pod, old.remove(&pod.manifest())?))).collect();
        self.write_and_restart(&old).await?;
        let mut healthy = self.await_healthy().await;
        if matches!(healthy, Err(JobResult::Failed(_)))
            && old.iter().any(|(pod, _)| *pod == ETCD)
            && self.host.exists(NEW_ETCD)
            && self.host.etcd_members(false).await.is_err()
        {
            self.write_and_restart(&[(ETCD, checkpoint::read(self.host, NEW_ETCD))]).await?;
            (healthy, keeps_etcd) = (self.await_healthy().await, true);
        }
        let state = match healthy {
            Ok(()) => "healthy again",
            Err(JobResult::Stopped) => return Err(JobResult::Stopped),
            Err(_) => "still not healthy",
        };
        forget()?;
        let but = if keeps_etcd { " except etcd's" } else { "" };
        Err(map_failure_message(failure, |why| {
            format!("the old manifests were restored{but}, and the control plane is {state}; {why}")
        }))
    }

    /// Returns the reason why this node's control plane is unhealthy, if any. Probes the components
    /// themselves, because their Pods' Ready condition lags by 10 to 20 s.
    async fn unhealthy_reason(&self) -> Option<String> {
        for pod in PODS.into_iter().filter(|pod| self.host.exists(&pod.manifest())) {
            if pod.process(self.host).is_none_or(|process| process.started_ms + SETTLED_MS > self.host.unix_ms()) {
                return Some(format!("{} does not stay up", pod.name));
            }
        }
        if self.host.exists(&ETCD.manifest())
            && let Err(error) = self.host.etcd_members(true).await
        {
            return Some(error.to_string());
        }
        (!api::own_api_ready(self.host).await).then(|| "the API server is not ready".to_owned())
    }

    pub(super) async fn await_healthy(&self) -> Result<(), JobResult> {
        let started_at = Instant::now();
        while let Some(problem) = self.unhealthy_reason().await {
            if let Err(outcome) = self.pause(started_at, READY_TIMEOUT, Cause::ControlPlaneUnhealthy, &problem).await {
                return Err(self.with_log_excerpts(outcome).await);
            }
        }
        Ok(())
    }

    /// Waits until this node's mirror Pods show the new images. kubeadm upgrades the add-ons only
    /// once the mirror Pods of all API servers show the new image.
    async fn await_mirror_pods(&self) -> Result<(), JobResult> {
        let images: Vec<String> = PODS.into_iter().filter_map(|pod| render::current_image(self.host, pod)).collect();
        let started_at = Instant::now();
        loop {
            let pods = self.request_existing(&Request::list_static_pods()).await?;
            let own = items(&pods["items"]).iter().filter(|pod| pod["spec"]["nodeName"] == self.job.node_name);
            let shown: Vec<String> =
                own.flat_map(|pod| items(&pod["spec"]["containers"])).map(|it| api::text(&it["image"])).collect();
            // An admission webhook may have changed the mirror Pod's registry.
            let last = |image: &str| image.rsplit('/').next().unwrap_or_default().to_owned();
            let Some(image) = images.iter().find(|image| !shown.iter().any(|it| last(it) == last(image))) else {
                return Ok(());
            };
            let problem = format!("the kubelet has not published a mirror Pod with {image}");
            self.pause(started_at, OUTAGE_TIMEOUT * 2, Cause::KubeletUnhealthy, &problem).await?;
        }
    }

    /// Runs `kubeadm upgrade` to update the cluster configuration, RBAC and the kubelet
    /// configuration. On the last control-plane node to be upgraded, kubeadm also upgrades the
    /// add-ons that are not in `excluded`. If `with_etcd` is set, kubeadm also upgrades etcd.
    async fn finish_with_kubeadm(&self, with_etcd: bool, excluded: &[Addon]) -> Result<(), JobResult> {
        let mut words = if self.target.first { vec!["apply", &self.target.version, "--yes"] } else { vec!["node"] };
        let phases = self.phases(words[0]).await;
        let has = |name: &str| phases.iter().any(|phase| phase == name);
        let mut skipped: Vec<String> = has("preflight").then(|| "preflight".to_owned()).into_iter().collect();
        // A kubeadm without this phase skips add-ons that are not installed.
        if has("addon") {
            skipped.extend(excluded.iter().map(|addon| format!("addon/{}", addon.name())));
        }
        let mut ignored = self.ignored_checks(excluded);
        // A new controller manager may take longer to start the check's Job than kubeadm waits.
        ignored.extend((ignored != ["all"]).then_some("CreateJob"));
        let ignored = format!("--ignore-preflight-errors={}", ignored.join(","));
        let etcd = format!("--etcd-upgrade={with_etcd}");
        words.extend(["--certificate-renewal=false", &etcd, &ignored]);
        if !self.target.first {
            return self.kubeadm_upgrade(&words, &skipped).await;
        }
        self.note_absent_bindings().await?;
        let upgraded = self.kubeadm_upgrade(&words, &skipped).await;
        upgraded.and(self.delete_recreated_bindings().await)
    }

    async fn note_absent_bindings(&self) -> Result<(), JobResult> {
        let mut absent = Vec::new();
        for (collection, name) in BINDINGS {
            let binding = format!("{collection}/{name}");
            if self.request(&Request::get(format!("{RBAC}/{binding}"))).await?.is_none() {
                absent.push(binding);
            }
        }
        self.write_checkpoint(ABSENT, &absent)
    }

    async fn delete_recreated_bindings(&self) -> Result<(), JobResult> {
        for binding in self.read_checkpoint(ABSENT).unwrap_or_default() {
            self.request(&Request::delete(format!("{RBAC}/{binding}"))).await?;
        }
        self.delete_checkpoint(ABSENT)
    }
}
