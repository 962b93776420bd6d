//! Generates containerd's configuration, and checks an unmanaged one.

use muster_model::Cause;
use muster_model::release::minor;
use muster_model::release::versions::Series;
use serde_json::Value;

use super::{CNI_DIR, Runtime, RuntimeChange, SOCKET, STAGED_CONTAINERD};
use crate::host::content::read_text;
use crate::host::{Host, ImageState};
use crate::jobs::configuration::registry_hosts::{CONFIG, HOSTS_DIR};
use crate::jobs::update::Upgrade;
use crate::jobs::update::binaries::KUBEADM;
use crate::jobs::update::installed::{checksum, generated_body, with_header};
use crate::jobs::{failed, write_failure};
use crate::report::JobResult;

/// The directory of the drop-ins that a generated configuration imports. NVIDIA's toolkit writes there.
const DROP_INS: &str = "/etc/containerd/conf.d";
/// The names of the CRI plugin in the configuration formats 3, 2 and 1.
const CRI_PLUGINS: [&str; 3] = ["io.containerd.cri.v1.runtime", "io.containerd.grpc.v1.cri", "cri"];
/// The plugin that holds the CRI's image settings from format 3 on.
const IMAGES_PLUGIN: &str = "io.containerd.cri.v1.images";
/// The first minor version whose kubelet asks containerd 2 for its cgroup driver by default.
const ASKS_FOR_CGROUP_DRIVER: u32 = 31;
/// The bit of `CAP_SYS_RESOURCE` in a capability set (linux/capability.h).
const CAP_SYS_RESOURCE: u64 = 1 << 24;

/// The layout of a configuration file.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Format {
    /// Version 2, the only one that containerd 1.6 and 1.7 read.
    Version2,
    /// Version 3 with `bin_dir`, for containerd 2.0.
    Version3,
    /// Version 3 with `bin_dirs`, which replaces that key from containerd 2.1 on.
    Version3WithBinDirs,
}

/// The variable parts of a generated configuration.
struct Generated {
    sandbox_image: String,
    systemd_cgroups: bool,
    restricts_oom_score: bool,
}

impl Generated {
    /// Reads what [`Self::render`] wrote.
    fn parse(body: &str) -> Option<Self> {
        Some(Self {
            sandbox_image: sandbox_image_of(&toml::from_str(body).ok()?)?.to_owned(),
            systemd_cgroups: body.contains("SystemdCgroup = true"),
            restricts_oom_score: body.contains("restrict_oom_score_adj = true"),
        })
    }

    /// Renders the file. It names the CNI plugins' directory, because distributions change the default.
    fn render(&self, format: Format) -> String {
        let Self { sandbox_image, systemd_cgroups, restricts_oom_score } = self;
        let image = Value::from(sandbox_image.as_str());
        let (version, runtime, images, sandbox) = match format {
            Format::Version2 => (2, CRI_PLUGINS[1], CRI_PLUGINS[1], format!("  sandbox_image = {image}")),
            _ => (
                3,
                CRI_PLUGINS[0],
                IMAGES_PLUGIN,
                format!("\n[plugins.\"{IMAGES_PLUGIN}\".pinned_images]\n  sandbox = {image}"),
            ),
        };
        let cni = if format == Format::Version3WithBinDirs {
            format!("bin_dirs = [\"{CNI_DIR}\"]")
        } else {
            format!("bin_dir = \"{CNI_DIR}\"")
        };
        format!(
            r#"version = {version}
imports = ["{DROP_INS}/*.toml"]

[plugins."{runtime}"]
  restrict_oom_score_adj = {restricts_oom_score}
{sandbox}

[plugins."{runtime}".cni]
  {cni}

[plugins."{runtime}".containerd.runtimes.runc]
  runtime_type = "io.containerd.runc.v2"

[plugins."{runtime}".containerd.runtimes.runc.options]
  SystemdCgroup = {systemd_cgroups}

[plugins."{images}".registry]
  config_path = "{HOSTS_DIR}"
"#
        )
    }
}

/// Checks whether services lack the capability to lower an OOM score, as in some system containers.
/// No Pod starts there unless containerd refrains from it.
fn cannot_lower_oom_score(host: &dyn Host) -> bool {
    let status = read_text(host, "/proc/1/status");
    let bounding_set =
        status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("CapBnd:")?.trim(), 16).ok());
    bounding_set.is_some_and(|set| set & CAP_SYS_RESOURCE == 0)
}

/// Returns why the kubelet of Kubernetes `version` cannot work with containerd's `settings`, and the fix.
fn problem(settings: &Value, systemd_cgroups: bool, version: &str) -> Option<String> {
    let mut disabled = settings["disabled_plugins"].as_array().into_iter().flatten().filter_map(Value::as_str);
    if let Some(name) = disabled.find(|name| CRI_PLUGINS.contains(name) || *name == IMAGES_PLUGIN) {
        return Some(format!("disables the CRI plugin ({name}): remove it from disabled_plugins"));
    }
    if settings["version"].as_u64() >= Some(3) && minor(version) >= Some(ASKS_FOR_CGROUP_DRIVER) {
        return None;
    }
    let cri = CRI_PLUGINS.iter().find_map(|name| settings["plugins"][name].get("containerd")).unwrap_or(&Value::Null);
    let runtime = cri["default_runtime_name"].as_str().unwrap_or("runc");
    let has_systemd = cri["runtimes"][runtime]["options"]["SystemdCgroup"] == true;
    (has_systemd != systemd_cgroups).then(|| {
        format!("has another cgroup driver than the kubelet: set SystemdCgroup = {systemd_cgroups} in runc's options")
    })
}

fn sandbox_image_of(settings: &Value) -> Option<&str> {
    let plugins = &settings["plugins"];
    let of_format_3 = plugins[IMAGES_PLUGIN]["pinned_images"]["sandbox"].as_str();
    of_format_3.or_else(|| CRI_PLUGINS.iter().find_map(|name| plugins[name]["sandbox_image"].as_str()))
}

impl Upgrade<'_> {
    /// Adds the new configuration to `change`, if the agent may write one and it differs. Fails if
    /// the existing configuration must be kept and cannot work.
    pub(super) async fn plan_config(&self, repository: &str, change: &mut RuntimeChange) -> Result<(), JobResult> {
        let current = read_text(self.host, CONFIG);
        let own = generated_body(&current);
        let is_replaceable = self.is_install() && (self.target.replace_runtime_config || !self.host.exists(CONFIG));
        if own.is_none() && !is_replaceable {
            return self.check_kept_config(change).await;
        }
        let image = self.sandbox_image(repository).await?;
        // The cluster's requirements are known only before the join.
        let generated = match own.filter(|_| !self.is_install()).and_then(Generated::parse) {
            Some(kept) => Generated { sandbox_image: image.clone(), ..kept },
            None => Generated {
                sandbox_image: image.clone(),
                systemd_cgroups: self.has_systemd_cgroups(),
                restricts_oom_score: cannot_lower_oom_score(self.host),
            },
        };
        let body = generated.render(self.config_format().await);
        if own != Some(&body) {
            (change.config, change.sandbox_image) = (Some(with_header(&body)), Some(image));
        }
        Ok(())
    }

    /// Returns the format for the installed containerd. It follows the drop-ins, because containerd 2.1.9
    /// discards the CRI settings of files whose versions differ.
    async fn config_format(&self) -> Format {
        let mut drop_ins = self.host.files(DROP_INS).unwrap_or_default().into_iter().filter(|it| it.ends_with(".toml"));
        let has_version_2 = drop_ins.any(|name| {
            toml::from_str(&read_text(self.host, &format!("{DROP_INS}/{name}")))
                .is_ok_and(|it: Value| it["version"] == 2)
        });
        match self.containerd_version().await.filter(|_| !has_version_2) {
            Some(Series(2, 0)) => Format::Version3,
            Some(Series(2.., _)) => Format::Version3WithBinDirs,
            Some(_) | None => Format::Version2,
        }
    }

    /// Renders a generated configuration again, for the containerd that has just been installed.
    pub(super) async fn update_config_format(&self) -> Result<(), JobResult> {
        let Some(generated) = generated_body(&read_text(self.host, CONFIG)).and_then(Generated::parse) else {
            return Ok(());
        };
        self.write_generated(CONFIG, &generated.render(self.config_format().await))
    }

    /// Checks whether containerd has a configuration or a unit that may prevent its update.
    pub(in crate::jobs::update) async fn has_customised_runtime(&self) -> bool {
        if generated_body(&read_text(self.host, CONFIG)).is_some() {
            return self.check_kill_mode().await.is_err();
        }
        matches!(self.runtime().await, super::Runtime::Managed(_))
    }

    fn has_systemd_cgroups(&self) -> bool {
        !self.kubeadm.requirements().is_some_and(|requirements| requirements.cgroupfs)
    }

    /// Returns the sandbox image that the target version's kubeadm lists.
    async fn sandbox_image(&self, repository: &str) -> Result<String, JobResult> {
        let flag = format!("--image-repository={repository}");
        let mut arguments = vec!["config", "images", "list", "--kubernetes-version", &self.target.version];
        arguments.extend((!repository.is_empty()).then_some(flag.as_str()));
        let images = self.run(self.target_binary(KUBEADM).await, &arguments).await?;
        let found = images.into_iter().find(|image| image.contains("/pause:"));
        found.ok_or_else(|| failed(Cause::Unknown, "`kubeadm config images list` names no sandbox image"))
    }

    async fn check_kept_config(&self, change: &RuntimeChange) -> Result<(), JobResult> {
        // The configuration of a running node works, unless a new containerd cannot read it.
        if !self.host.exists(CONFIG) || !(self.is_install() || change.has_containerd()) {
            return Ok(());
        }
        let containerd = if change.has_containerd() { STAGED_CONTAINERD } else { "containerd" };
        let found = match self.runtime_settings(containerd).await {
            Err(JobResult::Failed(failure)) => Some(format!("is invalid ({}): correct it", failure.message)),
            Err(stopped) => return Err(stopped),
            Ok(_) if !self.is_install() => None,
            Ok(settings) => problem(&settings, self.has_systemd_cgroups(), &self.target.version),
        };
        let Some(found) = found else {
            self.reporter.line(format!("[runtime] keeping {CONFIG}, which Muster did not write or which was edited"));
            return Ok(());
        };
        let other_fix = " and restart containerd, or set install.replaceRuntimeConfig in the pool to replace the file";
        let message = format!("{CONFIG} {found}{}", if self.is_install() { other_fix } else { "" });
        Err(failed(Cause::ContainerRuntime, message))
    }

    /// Returns the settings as the binary `containerd` reads them, with imports and defaults. Reads
    /// only the file itself if containerd is not installed yet.
    async fn runtime_settings(&self, containerd: &'static str) -> Result<Value, JobResult> {
        let text = if containerd == STAGED_CONTAINERD || self.host.has_program(containerd) {
            self.run(containerd, &["config", "dump"]).await?.join("\n").into()
        } else {
            read_text(self.host, CONFIG)
        };
        // The parser's full error quotes the line, which may hold a registry password.
        toml::from_str(&text).map_err(|error: toml::de::Error| failed(Cause::ContainerRuntime, error.message()))
    }

    /// Returns the sandbox image that the installed containerd is configured with.
    pub(in super::super) async fn configured_sandbox_image(&self) -> Result<Option<String>, JobResult> {
        Ok(sandbox_image_of(&self.runtime_settings("containerd").await?).map(str::to_owned))
    }

    /// Checks that containerd has or can get the sandbox image of a configuration that is kept, because
    /// a machine that uses a bundle may have no registry. Does nothing while containerd is not running.
    pub(in crate::jobs) async fn check_sandbox_image(&self, change: &RuntimeChange) -> Result<(), JobResult> {
        if !self.uses_bundle() || change.config.is_some() || self.runtime().await == Runtime::Other {
            return Ok(());
        }
        let Some(image) = self.configured_sandbox_image().await? else { return Ok(()) };
        let is_absent = self.host.image_state(SOCKET, &image).await.is_ok_and(|state| state == ImageState::Absent);
        if !is_absent || self.is_in_staged_archive(&image).await {
            return Ok(());
        }
        match self.pull(SOCKET, &image).await {
            Err(JobResult::Failed(failure)) if failure.cause != Cause::TimedOut => {
                self.reporter.line(format!("[runtime] {}", failure.message));
                let own = self.sandbox_image(&self.target.image_repository).await?;
                let message = format!(
                    "{CONFIG} selects the sandbox image {image}, which is not in the bundle and cannot be pulled: \
                     change it to {own} and restart containerd, or set install.replaceRuntimeConfig in the pool to \
                     replace the file"
                );
                Err(failed(Cause::ImagePull, message))
            }
            outcome => outcome,
        }
    }

    /// Copies a configuration that the agent did not write, before it changes that.
    pub(in crate::jobs) fn save_copy_of_runtime_config(&self) -> Result<(), JobResult> {
        let copy = format!("{CONFIG}.{}.bak", checksum(&read_text(self.host, CONFIG)));
        let saved = self.host.read(CONFIG).and_then(|content| self.host.write_atomic(&copy, 0o600, &content));
        saved.map_err(write_failure(&copy))?;
        self.reporter.line(format!("[runtime] replacing {CONFIG}; the previous file is {copy}"));
        Ok(())
    }

    /// Writes the configuration of `change`, after saving a file that the agent did not write.
    pub(super) fn write_runtime_config(&self, change: &RuntimeChange) -> Result<(), JobResult> {
        let current = read_text(self.host, CONFIG);
        let Some(text) = change.config.as_ref().filter(|text| **text != *current) else { return Ok(()) };
        if self.host.exists(CONFIG) && generated_body(&current).is_none() {
            self.save_copy_of_runtime_config()?;
        }
        self.reporter.line(format!("[install] {CONFIG}"));
        self.host.write_atomic(CONFIG, 0o644, text.as_bytes()).map_err(write_failure(CONFIG))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_generated(systemd_cgroups: bool) -> Generated {
        Generated { sandbox_image: "a/pause:1".to_owned(), systemd_cgroups, restricts_oom_score: !systemd_cgroups }
    }

    #[test]
    fn upgrade_of_containerd_changes_the_format_and_keeps_the_settings() {
        for systemd in [true, false] {
            let old = Generated::parse(&mk_generated(systemd).render(Format::Version2)).unwrap();
            let text = old.render(Format::Version3WithBinDirs);
            assert_eq!(
                Generated::parse(&text).unwrap().render(Format::Version2),
                mk_generated(systemd).render(Format::Version2)
            );
            let new: Value = toml::from_str(&text).unwrap();
            assert_eq!(new["plugins"][CRI_PLUGINS[0]]["cni"], serde_json::json!({ "bin_dirs": [CNI_DIR] }));
            assert!(new["version"] == 3 && problem(&new, systemd, "v1.30.3").is_none(), "{text}");
        }
    }

    #[test]
    fn cgroup_driver_must_match_unless_the_kubelet_asks_containerd_for_it() {
        let generated = |systemd| toml::from_str::<Value>(&mk_generated(systemd).render(Format::Version2)).unwrap();
        for (has, wanted) in [(true, true), (false, false), (true, false), (false, true)] {
            assert_eq!(problem(&generated(has), wanted, "v1.34.3").is_none(), has == wanted);
        }
        let format_3 = serde_json::json!({ "version": 3 });
        assert!(problem(&format_3, true, "v1.31.0").is_none() && problem(&format_3, true, "v1.30.3").is_some());
    }
}
