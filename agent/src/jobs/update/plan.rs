//! Computes the changes that an update would make to a node, and rejects an update that is known to
//! fail or would discard manual edits. The `prepare-update` job stops after this planning step. The
//! other update jobs repeat it before they write any file.

use muster_model::Cause;
use muster_model::configuration::config_map::{self, flags};
use muster_model::configuration::difference::{Component, Difference};
use muster_model::configuration::encryption::FLAG;
use muster_model::configuration::kubelet_overrides;
use muster_model::configuration::{CHANGE_PATH, ConfigurationChange, DEFAULT_PATCHES, NodeConfiguration, Part};
use serde_json::{Value, json};

use super::binaries::{KUBEADM, KUBELET};
use super::change::Change;
use super::encryption::{self, Removable};
use super::{Upgrade, etcd, kubelet_flags};
use crate::host::content::{read_content, read_text};
use crate::host::static_pods::{ETCD, PODS};
use crate::instruction::{JobKind, PayloadFile};
use crate::jobs::configuration::baseline::{Baseline, DeliveredFile};
use crate::jobs::configuration::layout::ForeignKubelet;
use crate::jobs::configuration::manifest::{self, document, is_within, parse};
use crate::jobs::configuration::render::{self, ConfigMaps, Patches, Rendered, Renderer, write_documents};
use crate::jobs::configuration::{self, Scope, managed_files};
use crate::jobs::kubeadm::change_detection::{KUBELET_CONFIG, KUBELET_FLAGS};
use crate::jobs::{failed, map_failure_message};
use crate::report::JobResult;

/// The maximum number of local changes that a failure message lists. The job's output has them all.
const LISTED_MAX: usize = 10;
/// The types of hostPath volumes that must exist before their Pod can start.
const MUST_EXIST: [&str; 5] = ["File", "Directory", "Socket", "CharDevice", "BlockDevice"];

impl Upgrade<'_> {
    /// Returns the configuration that Muster last applied to this node. If there is none, returns
    /// an empty configuration with only the kubeadm patches that the job specifies.
    pub(super) fn applied(&self) -> NodeConfiguration {
        let part = Part { patches: self.target.patches.clone(), ..Part::default() };
        let fallback = NodeConfiguration { control_plane: part.clone(), kubelet: part, ..NodeConfiguration::default() };
        configuration::applied(self.host).unwrap_or(fallback)
    }

    /// Returns the expected content of the node's files, rendering it first if it is missing or
    /// outdated. Without it, manual edits cannot be detected, so a rendering failure is an error if
    /// `is_required` is set.
    pub(super) async fn baseline(&self, maps: &ConfigMaps, is_required: bool) -> Result<Baseline, JobResult> {
        let mut baseline = Baseline::load(self.host);
        if baseline.is_current(self.host) {
            return Ok(baseline);
        }
        let outcome = Box::pin(baseline.render(&self.renderer(KUBEADM.name), maps, &self.applied())).await;
        match outcome {
            Ok(()) => Ok(baseline),
            Err(JobResult::Failed(_)) if !is_required => Ok(baseline.without_rendered()),
            Err(outcome) => Err(map_failure_message(outcome, |why| {
                format!("cannot check for local changes: {why}; correct this, or use --overwrite-drift")
            })),
        }
    }

    /// Plans the upgrade of `scope` to the target version. Returns `None` if kubeadm cannot render
    /// its files, in which case `kubeadm upgrade` must replace them.
    pub(super) async fn plan_upgrade(&self, scope: Scope, maps: &ConfigMaps) -> Result<Option<Change>, JobResult> {
        let (next, patches) = (maps.at_version(&self.target.version), Patches::read(self.host, &self.target.patches)?);
        let renderer = self.renderer(self.target_binary(KUBEADM).await);
        let mut rendered = match Box::pin(renderer.render(scope, &next, &patches)).await {
            Err(JobResult::Failed(failure)) => {
                self.reporter.line(format!("[render] `kubeadm upgrade` will replace the files: {}", failure.message));
                return Box::pin(self.check_unrendered(scope, maps)).await.map(|()| None);
            }
            outcome => outcome?,
        };
        // Never downgrade etcd; kubeadm does not either.
        let etcd = render::version(render::current_image(self.host, ETCD));
        rendered.retain(|path, next| *path != ETCD.manifest() || render::version(render::image(next, ETCD)) >= etcd);
        etcd::check_data_locations(self.host, &rendered)?;
        let mut change = Change::new(scope, self.baseline(maps, !self.target.overwrite_drift).await?);
        let dropped = self.add_rendered(&mut change, scope, rendered);
        self.check_local_changes(&dropped)?;
        encryption::check(self.host, &change, Removable::Cleared(&[]))?;
        self.check_volumes(&change)?;
        Ok(Some(change))
    }

    /// Checks that an upgrade is safe when its new files cannot be rendered in advance. Assumes
    /// that it would discard every manual edit.
    async fn check_unrendered(&self, scope: Scope, maps: &ConfigMaps) -> Result<(), JobResult> {
        let baseline = self.baseline(maps, false).await?;
        self.check_local_changes(&baseline.document_drift(self.host, scope))?;
        let configured = flags(&maps.cluster["apiServer"]["extraArgs"]).into_iter().rfind(|flag| flag.name == FLAG);
        encryption::check_flag_kept(self.host, &baseline, configured.as_ref().map(|flag| flag.value.as_str()))
    }

    /// Plans how to apply the new configuration in the job's payload to `scope` (the control plane
    /// or the kubelet), and pulls the images that it needs.
    pub(super) async fn plan_configuration(&self, scope: Scope) -> Result<Change, JobResult> {
        let input = self.configuration_change()?;
        let (applied, stored) = (self.applied(), Baseline::load(self.host));
        let has_drift = || !stored.is_current(self.host) || !stored.drift(self.host, scope, &applied).is_empty();
        let is_affected = scope.part(&applied).digest != scope.part(&input.node).digest
            || input.layout.is_some()
            || (self.target.overwrite_drift && has_drift());
        let mut change = if is_affected {
            Box::pin(self.plan_affected(scope, &input, &applied)).await?
        } else {
            Change::new(scope, if stored.is_current(self.host) { stored } else { stored.without_rendered() })
        };
        let mut node = NodeConfiguration { node_name: self.job.node_name.clone(), ..applied };
        *scope.part_mut(&mut node) = scope.part(&input.node).clone();
        change.applied = Some(node);
        Ok(change)
    }

    async fn plan_affected(
        &self,
        scope: Scope,
        input: &ConfigurationChange,
        applied: &NodeConfiguration,
    ) -> Result<Change, JobResult> {
        let live = self.config_maps().await?;
        let mut next = live.clone();
        input.apply(&mut next.cluster, &mut next.kubelet);
        // The server's record of ConfigMap edits can be 20 s old.
        let edits = match scope {
            Scope::ControlPlane => config_map::drift(Component::KubeadmConfig, &next.cluster, &input.cluster.desired),
            Scope::Kubelet => config_map::drift(Component::KubeletConfig, &next.kubelet, &input.kubelet.desired),
        };
        self.check_drift("apply manual ConfigMap edits to the node", &edits)?;
        let (next, patches) = (next.at_running_versions(self.host), self.next_patches(scope, &input.node, applied)?);
        let rendered =
            Box::pin(self.renderer(KUBEADM.name).render(scope, &next, &patches)).await.map_err(|outcome| {
                map_failure_message(outcome, |why| format!("kubeadm cannot render the new configuration: {why}"))
            })?;
        etcd::check_data_locations(self.host, &self.keeping_etcd(&rendered, input.layout.as_ref()))?;
        etcd::check_patch_upgrade(self.host, &rendered)?;
        let baseline = self.baseline(&live, !self.target.overwrite_drift).await?;
        let mut change = Change::new(scope, baseline.clone());
        let mut dropped = self.add_managed_files(&mut change, scope, &input.node, applied)?;
        self.add_restarts_for_files(&mut change, scope, &rendered, &patches);
        dropped.extend(self.add_rendered(&mut change, scope, rendered));
        if let Some(layout) = &input.layout {
            dropped.retain(|difference| !layout.replaces(difference));
            self.add_own_api_server(&mut change)?;
        }
        self.check_local_changes(&dropped)?;
        let removable = match self.job.kind {
            JobKind::PrepareUpdate => Removable::Delivered(&baseline),
            _ => Removable::Cleared(&self.target.cleared_keys),
        };
        encryption::check(self.host, &change, removable)?;
        self.check_volumes(&change)?;
        let converts_kubelet = scope == Scope::Kubelet && input.layout.is_some();
        if let Some(kubelet) = converts_kubelet.then(|| ForeignKubelet::find(self.host)).flatten() {
            Box::pin(self.add_kubelet_unit(&mut change, &kubelet, &input.node.kubelet)).await?;
        } else if scope == Scope::Kubelet {
            self.add_kubelet_flags(&mut change, &applied.kubelet, &input.node.kubelet).await?;
            let next = |path| String::from_utf8_lossy(&change.read(self.host, path).unwrap_or_default()).into_owned();
            self.check_overrides(&read_text(self.host, KUBELET_CONFIG), &next(KUBELET_CONFIG), &next(KUBELET_FLAGS))?;
        } else {
            Box::pin(self.plan_certificates(&mut change, &live, &next)).await?;
            Box::pin(self.ensure_new_images(&change)).await?;
        }
        Ok(change)
    }

    /// Parses the configuration change in the job's payload.
    pub(super) fn configuration_change(&self) -> Result<ConfigurationChange, JobResult> {
        serde_json::from_slice(&self.payload_file(CHANGE_PATH)?.content)
            .map_err(|_| failed(Cause::PayloadUnreadable, "the server sent an invalid configuration change"))
    }

    pub(super) fn payload_file(&self, path: &str) -> Result<&PayloadFile, JobResult> {
        let file = self.job.payload.files.iter().find(|file| file.path == path);
        file.ok_or_else(|| failed(Cause::PayloadUnreadable, format!("the server did not send {path}")))
    }

    /// Returns the kubeadm patches that will apply to `scope` (the control plane or the kubelet)
    /// under the configuration `next`.
    pub(super) fn next_patches(
        &self,
        scope: Scope,
        next: &NodeConfiguration,
        applied: &NodeConfiguration,
    ) -> Result<Patches, JobResult> {
        let (directory, delivered) = (&scope.part(next).patches, managed_files(next));
        let mut patches = Patches::read(self.host, directory)?;
        if !delivered.iter().any(|path| patches.covers(path)) && directory != DEFAULT_PATCHES {
            self.check_patches_exist(directory)?;
        }
        managed_files(applied).iter().for_each(|path| patches.set(path, None));
        for path in &delivered {
            patches.set(path, Some(self.payload_file(path)?.content.clone()));
        }
        Ok(patches)
    }

    /// Adds to `change` the files that Muster delivers for `scope`, and the deletion of those that
    /// the configuration `next` no longer lists. Returns the manual edits that this would
    /// overwrite, including files that Muster did not deliver.
    fn add_managed_files(
        &self,
        change: &mut Change,
        scope: Scope,
        next: &NodeConfiguration,
        applied: &NodeConfiguration,
    ) -> Result<Vec<Difference>, JobResult> {
        let (mut edited, baseline) = (Vec::new(), change.baseline.clone());
        let is_edited = |path: &str| match baseline.files.get(path) {
            Some(_) => !baseline.is_unchanged(self.host, path),
            None => self.host.exists(path) && !managed_files(applied).iter().any(|it| it == path),
        };
        for path in &scope.part(next).files {
            let file = self.payload_file(path)?;
            let (record, differs) =
                (DeliveredFile::of(file), read_content(self.host, path).as_ref() != Some(&file.content));
            if differs || baseline.files.get(path) != Some(&record) {
                change.write(path, file.mode, &file.content);
            }
            edited.extend((differs && is_edited(path)).then(|| Difference::of_file(path)));
            change.baseline.files.insert(path.clone(), record);
        }
        let kept = managed_files(next);
        for path in managed_files(applied) {
            if scope.part(applied).files.contains(&path) && !kept.contains(&path) {
                change.baseline.files.remove(&path);
                if self.host.exists(&path) {
                    edited.extend(is_edited(&path).then(|| Difference::of_file(&path)));
                    change.files.insert(path, None);
                }
            }
        }
        Ok(edited)
    }

    /// Adds to `change` a restart of each component that uses a file that `change` modifies.
    fn add_restarts_for_files(&self, change: &mut Change, scope: Scope, rendered: &Rendered, patches: &Patches) {
        let mut changed: Vec<String> = change.files.keys().cloned().collect();
        changed.retain(|path| !patches.covers(path) && change.read(self.host, path) != read_content(self.host, path));
        // A deleted patch may be in a directory that is no longer configured.
        let is_patch =
            |path: &String| path.rsplit('/').next().is_some_and(|name| name.starts_with("kubeletconfiguration"));
        change.restarts_kubelet = scope == Scope::Kubelet && !changed.iter().all(is_patch);
        for pod in PODS {
            let Some(manifest) = rendered.get(&pod.manifest()).map(|text| parse(text)) else { continue };
            if manifest::host_paths(&manifest).iter().any(|(volume, _)| changed.iter().any(|it| is_within(it, volume)))
            {
                change.restart(pod);
            }
        }
    }

    /// Adds to `change` each `rendered` file that differs from the one on disk, and a restart of
    /// its component. Returns the manual edits that this would discard.
    fn add_rendered(&self, change: &mut Change, scope: Scope, mut rendered: Rendered) -> Vec<Difference> {
        let mut dropped = Vec::new();
        for (component, path) in scope.documents() {
            let Some(text) = rendered.remove(&path) else { continue };
            let live_text = read_text(self.host, &path);
            let (live, next) = (document(component, &live_text), document(component, &text));
            if let Some(expected) = change.baseline.rendered.get(&path) {
                dropped.extend(live.dropped_by(&document(component, expected), &next));
            }
            // `kubeadm upgrade` would restart a Pod again if even the order of its flags differed.
            if live != next || (self.is_upgrade() && parse(&live_text) != parse(&text)) {
                change.write(&path, 0o600, text.as_bytes());
                change.restarts_kubelet |= path == KUBELET_CONFIG;
                PODS.into_iter().filter(|pod| pod.manifest() == path).for_each(|pod| change.restart(pod));
            }
            change.baseline.rendered.insert(path, text);
        }
        dropped
    }

    async fn add_kubelet_flags(&self, change: &mut Change, old: &Part, new: &Part) -> Result<(), JobResult> {
        let edited = kubelet_flags::edit(&read_text(self.host, KUBELET_FLAGS), &old.flags, &new.flags);
        let Some(text) = edited.map_err(|why| failed(Cause::InvalidConfiguration, why))? else { return Ok(()) };
        for flag in new.flags.iter().filter(|flag| !old.flags.contains(flag)) {
            if !self.has_flag(KUBELET.name, &format!("--{}", flag.name)).await? {
                let message = format!("the kubelet does not support --{}: remove it from kubeletExtraArgs", flag.name);
                return Err(failed(Cause::InvalidConfiguration, message));
            }
        }
        change.write(KUBELET_FLAGS, 0o600, text.as_bytes());
        change.restarts_kubelet = true;
        Ok(())
    }

    /// Fails if a flag or another file keeps the kubelet from running with the change of its configuration from
    /// `before` to `after`. `flags` is the content of `kubeadm-flags.env` after that change.
    pub(super) fn check_overrides(&self, before: &str, after: &str, flags: &str) -> Result<(), JobResult> {
        let overrides = configuration::kubelet_overrides::all(self.host, flags);
        let Some(conflicts) = kubelet_overrides::conflicts(&overrides, &parse(before), &parse(after)) else {
            return Ok(());
        };
        let message = format!("the kubelet would ignore its new settings: {conflicts}: {}", kubelet_overrides::FIX);
        Err(failed(Cause::LocalChanges, message))
    }

    /// Fails if the update would discard manual edits (`dropped`), unless `--overwrite-drift` was
    /// given. The error message lists the edits.
    fn check_local_changes(&self, dropped: &[Difference]) -> Result<(), JobResult> {
        self.check_drift("discard local changes", dropped)
    }

    /// Fails if there is any `drift` that the user has not allowed to overwrite. `effect` completes
    /// the sentence "the update would …".
    fn check_drift(&self, effect: &str, drift: &[Difference]) -> Result<(), JobResult> {
        let lines: Vec<String> = drift.iter().map(|it| self.scrubber.line(&it.to_string())).collect();
        lines.iter().for_each(|line| self.reporter.line(format!("[drift] {line}")));
        if lines.is_empty() || self.target.overwrite_drift {
            return Ok(());
        }
        let more =
            if lines.len() > LISTED_MAX { format!("; and {} more", lines.len() - LISTED_MAX) } else { String::new() };
        let message = format!(
            "the update would {effect}; add them to the cluster file, or use --overwrite-drift: {}{more}",
            lines[..lines.len().min(LISTED_MAX)].join("; ")
        );
        Err(failed(Cause::LocalChanges, message))
    }

    /// Fails if a restarted static Pod would lack a hostPath volume, or if one of its flags names a
    /// managed file that it does not mount.
    fn check_volumes(&self, change: &Change) -> Result<(), JobResult> {
        let exists = |path: &str| match change.files.get(path) {
            Some(file) => file.is_some(),
            None => {
                self.host.exists(path) || change.files.iter().any(|(it, file)| file.is_some() && is_within(it, path))
            }
        };
        for pod in &change.pods {
            let manifest =
                parse(&String::from_utf8_lossy(&change.read(self.host, &pod.manifest()).unwrap_or_default()));
            let is_missing = |(path, kind): &(&str, &str)| MUST_EXIST.contains(kind) && !exists(path);
            let is_unmounted = |(_, path): &(&str, &str)| {
                change.baseline.files.contains_key(*path) && manifest::path_on_host(&manifest, path).is_none()
            };
            let problem = if let Some((path, _)) = manifest::host_paths(&manifest).into_iter().find(is_missing) {
                format!("mounts {path}, which does not exist on this node: create it, or add it to `files`")
            } else if let Some((name, path)) = manifest::flags(&manifest).into_iter().find(is_unmounted) {
                format!("has --{name}={path}, but does not mount that file: add it to extraVolumes")
            } else {
                continue;
            };
            return Err(failed(Cause::InvalidConfiguration, format!("{} {problem}", pod.name)));
        }
        Ok(())
    }

    /// Pulls the images that `change` adds to the static Pods.
    async fn ensure_new_images(&self, change: &Change) -> Result<(), JobResult> {
        let images = self.new_images(change);
        if images.is_empty() { Ok(()) } else { self.ensure_images(&images).await }
    }

    /// Returns the images that `change` adds to the static Pods.
    pub(super) fn new_images(&self, change: &Change) -> Vec<String> {
        let mut images = Vec::new();
        for pod in &change.pods {
            let path = pod.manifest();
            let live = manifest::images(&parse(&read_text(self.host, &path)));
            let next = parse(&String::from_utf8_lossy(&change.read(self.host, &path).unwrap_or_default()));
            images.extend(manifest::images(&next).into_iter().filter(|image| !live.contains(image)));
        }
        images
    }

    /// Returns a renderer that runs the binary `kubeadm`.
    pub(super) fn renderer(&self, kubeadm: &'static str) -> Renderer<'_> {
        Renderer {
            host: self.host,
            kubeadm,
            node_name: &self.job.node_name,
            stop: &self.job.stop,
            scrubber: &self.scrubber,
        }
    }

    /// Fetches the ConfigMaps `kubeadm-config` and `kubelet-config`.
    pub(super) async fn config_maps(&self) -> Result<ConfigMaps, JobResult> {
        let [cluster, kubelet] = ConfigMaps::requests();
        let cluster = self.request_existing(&cluster).await?;
        ConfigMaps::parse(&cluster, &self.request_existing(&kubelet).await?)
    }

    /// Writes `CONFIG` with this node's settings and the cluster's configuration at the target
    /// version.
    pub(super) fn write_config(&self, cluster: &Value) -> Result<(), JobResult> {
        let mut cluster = cluster.clone();
        json_patch::merge(&mut cluster, &json!({ "kubernetesVersion": self.target.version }));
        write_documents(self.host, &[&self.renderer("kubeadm").init_configuration(&cluster), &cluster])
    }
}
