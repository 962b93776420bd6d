//! Upgrades the control plane in the `update-control-plane` job.
//!
//! The agent first replaces all static Pod manifests at once, and then runs `kubeadm upgrade`.
//! kubeadm replaces a manifest again only if it differs from the one that kubeadm would generate.

use muster_model::Cause;
use muster_model::certificates::RenewalSettings;
use muster_model::drift::{APPROVES_RENEWALS, APPROVES_TOKENS, Addon, OPENS_CLUSTER_INFO};
use muster_model::release::VersionNumbers;
use serde_json::json;
use tokio::time::Instant;

use super::binaries::KUBEADM;
use super::effects::Goal;
use super::{OUTAGE_TIMEOUT, Upgrade};
use crate::clients::api::{self, Request, items};
use crate::host::static_pods::{API, PODS};
use crate::jobs::configuration::Scope;
use crate::jobs::configuration::render::{self, CONFIG};
use crate::jobs::{failed, map_failure_message};
use crate::report::{JobResult, Observations};

const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";
/// The RBAC bindings that `kubeadm upgrade apply` recreates. Each entry is a resource path relative
/// to [`RBAC`], and the binding's name.
const BINDINGS: [(&str, &str); 3] = [
    ("clusterrolebindings", APPROVES_TOKENS),
    ("clusterrolebindings", APPROVES_RENEWALS),
    ("namespaces/kube-public/rolebindings", OPENS_CLUSTER_INFO),
];
/// The name of the checkpoint file that lists which of the RBAC [`BINDINGS`] were absent before the
/// upgrade. `kubeadm upgrade` recreates these bindings, so the agent deletes them afterwards.
const ABSENT: &str = "absent";

impl Upgrade<'_> {
    pub(super) async fn upgrade_control_plane(&self) -> Result<Observations, JobResult> {
        let version = &self.target.version;
        self.check_machine()?;
        if render::version(render::current_image(self.host, API)) > VersionNumbers::of(version) {
            let message = format!("the API server is newer than {version}, and Kubernetes cannot be downgraded");
            return Err(failed(Cause::UnsupportedVersion, message));
        }
        let staged = self.stage_binaries(&[KUBEADM]).await?;
        let (maps, excluded) = (self.config_maps().await?, self.unused_addons().await?);
        self.ensure_images(&self.target_images(&maps.cluster, &excluded).await?).await?;
        if !self.target.first && maps.cluster["kubernetesVersion"] != version.as_str() {
            let message =
                format!("kubeadm-config is not at {version} yet: the first control plane must finish upgrading first");
            return Err(failed(Cause::UnsupportedVersion, message));
        }
        // Plan first, because an outdated baseline must be rendered by the old kubeadm.
        let change = Box::pin(self.plan_upgrade(Scope::ControlPlane, &maps)).await?;
        // `kubeadm upgrade` also overwrites the kubelet's configuration.
        Box::pin(self.plan_upgrade(Scope::Kubelet, &maps)).await?;
        self.install(&staged).await?;
        if render::version(render::current_image(self.host, API)) != VersionNumbers::of(version) {
            if self.target.first {
                self.check_cluster(&excluded).await?;
            }
            // kubeadm renews certificates only for manifests that it replaces itself.
            self.phase("certificates");
            let renewed =
                self.kubeadm.renew_leaves(RenewalSettings::default(), |_| Vec::new(), self.job, self.reporter);
            Box::pin(renewed).await?;
        }
        let is_left_to_kubeadm = change.is_none();
        if let Some(change) = change {
            Box::pin(self.apply(change)).await?;
        } else {
            self.await_other_members().await?;
            self.deadline().check_before("running `kubeadm upgrade`")?;
            self.keep_previous(&PODS.map(|pod| pod.manifest()))?;
        }
        self.await_mirror_pods().await?;
        Box::pin(self.finish_with_kubeadm(is_left_to_kubeadm, &excluded)).await?;
        self.await_healthy().await?;
        Ok(Box::pin(self.observe(Goal::StaticPods)).await?.done(format!("the control plane runs {version}")))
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
                    let problem = format!(
                        "kubeadm's test Job in kube-system does not complete, most likely because an admission \
                         webhook rejects it or is unavailable; {}",
                        it.message
                    );
                    self.pause(started_at, OUTAGE_TIMEOUT, it.cause, &problem).await?;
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
            render::write_documents(self.host, &[&config])?;
            self.run("kubeadm", &["upgrade", "apply", "phase", "preflight", "--yes", "--config", CONFIG]).await
        } else {
            let ignored = format!("--ignore-preflight-errors={}", ignored.join(","));
            self.run("kubeadm", &["upgrade", "apply", version, "--yes", "--dry-run", &ignored]).await
        };
        checked
            .map(drop)
            .map_err(|outcome| map_failure_message(outcome, |why| format!("kubeadm refuses the upgrade: {why}")))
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
