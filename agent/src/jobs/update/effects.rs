//! Observes the effect of a job in the running system. A job whose kind declares an [`Effect`] can succeed only with
//! the [`Observed`] that [`Upgrade::observe`] returns. See docs/concepts/observed-effects.md.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use muster_model::Cause;
use muster_model::configuration::kubelet_overrides;
use muster_model::host::HostSettings;
use muster_model::job::Effect;
use muster_model::maintenance::patch::Package;
use muster_model::release::VersionNumbers;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{OUTAGE_TIMEOUT, Upgrade};
use crate::clients::api::{self, KubeletListener, Response};
use crate::host::content::read_text;
use crate::host::static_pods::PODS;
use crate::host::{Host, PodProcess};
use crate::jobs::configuration::manifest::parse;
use crate::jobs::configuration::{self, running};
use crate::jobs::kubeadm::change_detection::{KUBELET_CONFIG, KUBELET_FLAGS, flag_values};
use crate::jobs::kubeadm::kubelet_certificate;
use crate::jobs::os_updates::{self, Packages};
use crate::jobs::{done, failed};
use crate::report::{JobResult, Observations};

const KUBELET_PORT: u16 = 10_250;
/// The kubelet's flags whose repetitions add to each other.
const MERGED_FLAGS: [&str; 4] = ["--node-labels", "--feature-gates", "--cluster-dns", "--allowed-unsafe-sysctls"];
/// The fields that decide where and with which certificate the kubelet serves its API.
const LISTENER_FIELDS: [&str; 3] = ["/address", "/port", "/tlsCertFile"];

/// The content of the kubelet's files at one time.
#[derive(Clone, PartialEq, Eq)]
pub(in crate::jobs) struct KubeletFiles {
    pub(super) config: String,
    pub(super) flags: String,
}

/// What one job must have achieved.
#[derive(Clone, Copy)]
pub(in crate::jobs) enum Goal<'a> {
    /// The container runtime has these images.
    Images(&'a [String]),
    /// Each of kubeadm's static Pods runs with its manifest.
    StaticPods,
    /// The local etcd member runs at least this version.
    EtcdVersion(Option<VersionNumbers>),
    /// The local etcd member's database has little free space, and `NOSPACE` is gone if all members have room.
    EtcdDatabase,
    /// These processes, which have the old keys, have ended.
    ControlPlaneKeys(&'a [PodProcess]),
    /// The Node reports the job's version.
    KubeletVersion,
    /// The kubelet runs with each setting in which its files differ from these earlier ones.
    KubeletSettings(&'a KubeletFiles),
    /// The kubelet uses kubeadm's kubeconfig, and is not the process with this ID.
    Kubeconfig(Option<i32>),
    /// The kubelet is not the process with this ID.
    KubeletRestart(Option<i32>),
    /// etcd's static Pod is the member that the masked service was.
    EtcdPod,
    /// The kubelet reads kubeadm's files, and has kept its settings and its containers.
    KubeletUnit,
    HostSettings(&'a HostSettings),
    /// No package is older than in `versions`, except those in `downloaded`.
    Packages {
        versions: &'a [Package],
        downloaded: Option<&'a [Package]>,
    },
}

/// The proof that the running system has shown a [`Goal`].
#[must_use]
#[derive(Debug, PartialEq, Eq)]
pub(in crate::jobs) struct Observed(Effect);

/// How the running system differs from a goal.
pub(super) enum Deviation {
    /// It may end by itself, as when a component starts.
    Transient(String),
    Permanent(String),
}

impl Goal<'_> {
    const fn effect(self) -> (Effect, Cause) {
        match self {
            Self::Images(_) => (Effect::Images, Cause::ImagePull),
            Self::StaticPods => (Effect::StaticPods, Cause::ControlPlaneUnhealthy),
            Self::EtcdVersion(_) => (Effect::EtcdVersion, Cause::EtcdUnhealthy),
            Self::EtcdDatabase => (Effect::EtcdDatabase, Cause::EtcdUnhealthy),
            Self::ControlPlaneKeys(_) => (Effect::ControlPlaneKeys, Cause::ControlPlaneUnhealthy),
            Self::KubeletVersion => (Effect::Kubelet, Cause::NotReady),
            Self::KubeletSettings(_) => (Effect::Kubelet, Cause::LocalChanges),
            Self::Kubeconfig(_) => (Effect::Kubeconfig, Cause::KubeletUnhealthy),
            Self::KubeletRestart(_) => (Effect::KubeletRestart, Cause::KubeletUnhealthy),
            Self::EtcdPod => (Effect::EtcdPod, Cause::EtcdUnhealthy),
            Self::KubeletUnit => (Effect::KubeletUnit, Cause::KubeletUnhealthy),
            Self::HostSettings(_) => (Effect::HostSettings, Cause::InvalidConfiguration),
            Self::Packages { .. } => (Effect::Packages, Cause::PreflightFailed),
        }
    }
}

impl Observed {
    /// Returns the result of the job, with a one-line summary.
    pub(in crate::jobs) fn done(self, summary: String) -> Observations {
        Observations { effect: Some(self.0), ..done(summary) }
    }
}

impl KubeletFiles {
    pub(super) fn read(host: &dyn Host) -> Self {
        let [config, flags] = [KUBELET_CONFIG, KUBELET_FLAGS].map(|path| read_text(host, path).to_string());
        Self { config, flags }
    }
}

impl Upgrade<'_> {
    /// Waits until the running system shows `goal`. Fails with what it shows instead.
    pub(in crate::jobs) async fn observe(&self, goal: Goal<'_>) -> Result<Observed, JobResult> {
        let ((effect, cause), started_at) = (goal.effect(), Instant::now());
        loop {
            match Box::pin(self.deviation(goal)).await? {
                None => return Ok(Observed(effect)),
                Some(Deviation::Permanent(why)) => return Err(failed(cause, why)),
                Some(Deviation::Transient(why)) => self.pause(started_at, OUTAGE_TIMEOUT, cause, &why).await?,
            }
        }
    }

    async fn deviation(&self, goal: Goal<'_>) -> Result<Option<Deviation>, JobResult> {
        use Deviation::{Permanent, Transient};
        let host = self.host;
        Ok(match goal {
            Goal::Images(images) => self.absent_image(images).await?.map(Permanent),
            Goal::StaticPods => self.outdated_static_pod().map(Transient),
            Goal::EtcdVersion(version) => self.outdated_etcd(version).await.map(Transient),
            Goal::EtcdDatabase => Box::pin(self.fragmented_etcd()).await.map(Transient),
            Goal::ControlPlaneKeys(old) => {
                let left = host.pod_processes(&PODS.map(|pod| pod.name)).into_iter().find(|it| old.contains(it));
                left.map(|process| Permanent(format!("{} did not restart: reboot the node", process.program)))
            }
            Goal::KubeletVersion => self.outdated_kubelet().await.map(Transient),
            Goal::KubeletSettings(before) => Box::pin(self.ignored_kubelet_setting(before)).await?,
            Goal::Kubeconfig(old) => self.surviving_kubelet(old).or_else(|| self.other_kubeconfig()).map(Permanent),
            Goal::KubeletRestart(old) => self.surviving_kubelet(old).map(Permanent),
            Goal::EtcdPod => Box::pin(self.unconverted_etcd()).await.map(Transient),
            Goal::KubeletUnit => Box::pin(self.unconverted_kubelet()).await?,
            Goal::HostSettings(settings) => {
                let now = running::reduced_sysctl(host, settings).or_else(|| running::missing_proxy(host));
                let found = now.or_else(|| running::lost_at_boot(host, settings));
                found.map(|why| Permanent(format!("{why}; {}", running::HOST_FIX)))
            }
            Goal::Packages { versions, downloaded } => {
                self.outdated_packages(versions, downloaded).await?.map(Permanent)
            }
        })
    }

    async fn absent_image(&self, images: &[String]) -> Result<Option<String>, JobResult> {
        if images.is_empty() {
            return Ok(None);
        }
        let missing = self.missing(&self.kubeadm.image_pulls().await.socket, images).await?;
        let why = "the kubelet deletes unused images when the disk is nearly full";
        let absent = missing.into_iter().find(|image| !self.is_optional(image));
        Ok(absent.map(|image| format!("the container runtime lacks {image}, although it was fetched: {why}")))
    }

    fn outdated_static_pod(&self) -> Option<String> {
        PODS.into_iter().filter(|pod| self.host.exists(&pod.manifest())).find_map(|pod| match pod.process(self.host) {
            None => Some(format!("{} does not run", pod.name)),
            Some(_) => running::outdated_flag(self.host, pod).map(|why| format!("{why}: {}", running::STATIC_POD_FIX)),
        })
    }

    async fn outdated_etcd(&self, wanted: Option<VersionNumbers>) -> Option<String> {
        let (members, report) = match (self.host.etcd_members(false).await, self.host.etcd_report().await) {
            (Ok(members), Ok(report)) => (members, report),
            (Err(error), _) | (_, Err(error)) => return Some(error.to_string()),
        };
        let own = report.members.into_iter().find(|member| member.id == members.self_id).and_then(|it| it.status);
        match own {
            None => Some("the local etcd member reports no version".to_owned()),
            Some(status) if VersionNumbers::of(&status.version) >= wanted => None,
            Some(status) => Some(format!("etcd still runs {}: {}", status.version, running::STATIC_POD_FIX)),
        }
    }

    async fn outdated_kubelet(&self) -> Option<String> {
        match api::observe_node(self.host, &self.job.node_name).await {
            Err(failure) => Some(failure.message),
            Ok(node) if self.is_target(&node.kubelet_version) => None,
            Ok(node) => Some(format!("the Node reports kubelet version {}", node.kubelet_version)),
        }
    }

    fn surviving_kubelet(&self, old: Option<i32>) -> Option<String> {
        let pid = old.filter(|_| self.host.process_id("kubelet") == old)?;
        Some(format!(
            "the kubelet was not restarted, because kubelet.service does not run it: `systemctl status {pid}`"
        ))
    }

    fn other_kubeconfig(&self) -> Option<String> {
        let command = self.host.command_line("kubelet")?;
        let (_, path) = flag_values(&command).into_iter().rfind(|(flag, _)| *flag == "--kubeconfig")?;
        let is_same = read_text(self.host, path) == read_text(self.host, api::KUBELET);
        (!is_same)
            .then(|| format!("the kubelet has --kubeconfig={path}, so it ignores {}: remove that flag", api::KUBELET))
    }

    async fn ignored_kubelet_setting(&self, before: &KubeletFiles) -> Result<Option<Deviation>, JobResult> {
        let after = KubeletFiles::read(self.host);
        // The restart has also loaded any edit of the kubelet's unit.
        self.check_overrides(&before.config, &after.config, &after.flags)?;
        if let Some(flag) = self.ignored_kubelet_flag(before, &after) {
            let why = format!("the kubelet runs without its new {flag}: make its unit read {KUBELET_FLAGS}");
            return Ok(Some(Deviation::Permanent(why)));
        }
        let (old, new) = (parse(&before.config), parse(&after.config));
        if old == new {
            return Ok(None);
        }
        let running = match Box::pin(self.running_kubelet_configuration(&after)).await {
            Ok(running) => running,
            Err(Deviation::Permanent(why)) => {
                self.reporter.line(format!("[observe] only the kubelet's command line was checked, because {why}"));
                return Ok(None);
            }
            Err(transient) => return Ok(Some(transient)),
        };
        let missing = kubelet_overrides::missing_fields(&old, &new, &running).join(", ");
        if missing.is_empty() {
            self.reporter.line("[observe] the kubelet's /configz has the new settings".to_owned());
            return Ok(None);
        }
        Ok(Some(Deviation::Permanent(format!(
            "the kubelet's /configz lacks the new value of {missing}: check that its version has that setting, and \
             see `journalctl -u kubelet`"
        ))))
    }

    fn ignored_kubelet_flag(&self, before: &KubeletFiles, after: &KubeletFiles) -> Option<String> {
        let command = self.host.command_line("kubelet")?;
        let (old, running) = (flag_values(&before.flags), flag_values(&command));
        // The last value counts, except that the kubelet merges the entries of a flag that takes a map.
        let is_in_use = |flag: &(&str, &str)| match running.iter().rfind(|(name, _)| *name == flag.0) {
            Some(last) if !MERGED_FLAGS.contains(&flag.0) => last == flag,
            _ => running.contains(flag),
        };
        let new = flag_values(&after.flags);
        let is_last = |flag: &(&str, &str)| new.iter().rfind(|(name, _)| *name == flag.0) == Some(flag);
        let ignored = new.iter().copied().find(|flag| is_last(flag) && !old.contains(flag) && !is_in_use(flag));
        ignored.map(|(name, _)| name.to_owned())
    }

    /// Reads the kubelet's `/configz`. The error is permanent if this node can never read it.
    pub(super) async fn running_kubelet_configuration(&self, files: &KubeletFiles) -> Result<Value, Deviation> {
        let unreadable = |why: &str| Deviation::Permanent(why.to_owned());
        let mut overrides = configuration::kubelet_overrides::all(self.host, &files.flags);
        let mut config = parse(&files.config);
        // A conversion keeps the node's own address as a flag.
        let command = self.host.command_line("kubelet").unwrap_or_default();
        if let Some((_, address)) = flag_values(&command).into_iter().rfind(|(flag, _)| *flag == "--address") {
            overrides.remove("/address");
            json_patch::merge(&mut config, &json!({ "address": address }));
        }
        if LISTENER_FIELDS.iter().any(|field| overrides.contains_key(*field)) || config["enableServer"] == false {
            return Err(unreadable("its API is turned off, or configured outside its file"));
        } else if kubelet_certificate::time_without_serving_certificate(self.host).is_some() {
            return Err(unreadable("it has no serving certificate"));
        }
        let silent = |why: String| Deviation::Transient(format!("the kubelet's /configz cannot be read: {why}"));
        let Response { status, body } =
            self.host.kubelet_configuration(&self.kubelet_listener(&config)).await.map_err(silent)?;
        let mut body: Value = serde_json::from_slice(&body).unwrap_or_default();
        match status {
            200 if body["kubeletconfig"].is_object() => Ok(body["kubeletconfig"].take()),
            // Before 1.33, only nodes/proxy allows the request, and that would let a node run commands on all others.
            401 | 403 => Err(unreadable("a Node may not read its /configz in this cluster")),
            404 | 405 => Err(unreadable("its debugging handlers are turned off")),
            _ => Err(silent(format!("status {status}"))),
        }
    }

    fn kubelet_listener(&self, config: &Value) -> KubeletListener {
        let bound =
            config["address"].as_str().and_then(|it| it.parse().ok()).filter(|it: &IpAddr| !it.is_unspecified());
        let port = config["port"].as_u64().and_then(|it| u16::try_from(it).ok()).filter(|port| *port != 0);
        let mut certificates = kubelet_certificate::serving_paths(self.host);
        // A relative path starts at the directory of the kubelet's file.
        let own = config["tlsCertFile"].as_str().map(|it| std::path::Path::new(KUBELET_CONFIG).with_file_name(it));
        certificates.extend(own.map(|path| path.display().to_string()));
        let address = SocketAddr::new(bound.unwrap_or(Ipv4Addr::LOCALHOST.into()), port.unwrap_or(KUBELET_PORT));
        KubeletListener { address, certificates }
    }

    async fn outdated_packages(
        &self,
        versions: &[Package],
        downloaded: Option<&[Package]>,
    ) -> Result<Option<String>, JobResult> {
        if versions.is_empty() {
            return Ok(None);
        }
        let outdated = Box::pin(Packages::new(self.host, &self.job.stop, self.reporter)?.outdated(versions)).await?;
        let names = os_updates::list(outdated.iter().filter(|it| !downloaded.unwrap_or_default().contains(it)));
        Ok(names.map(|names| match downloaded {
            Some(_) => format!(
                "this machine cannot get the canary's {names}: they are no longer in its repositories, or need other \
                 packages. A new patch resolves new versions"
            ),
            None => format!("the package manager did not install {names}: its log on the machine shows why"),
        }))
    }
}
