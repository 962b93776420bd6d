//! The `convert-etcd` job, which replaces the etcd service with a static Pod that is the same member.
//!
//! The service is masked before the manifest is written, and unmasked only after the Pod has ended, so no boot starts
//! both. While [`SWAP`] exists, the manifest decides the direction: with it, the job verifies the Pod, and without it,
//! [`take_over`] starts the service again.

use std::collections::BTreeSet;
use std::io;

use muster_model::Cause;
use muster_model::configuration::ConfigurationChange;
use muster_model::configuration::config_map::Flag;
use muster_model::conversion::{EtcdLayout, EtcdPod};
use muster_model::etcd::MemberReport;
use muster_model::release::VersionNumbers;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::refusal;
use crate::clients::etcd::alarm;
use crate::host::content::{read_content, read_text};
use crate::host::static_pods::{API, ETCD, Pod};
use crate::host::{EntryKind, Host};
use crate::jobs::configuration::baseline::Baseline;
use crate::jobs::configuration::layout::{self, EtcdService, RECORDS, etcd_service_pid};
use crate::jobs::configuration::manifest::{self, parse};
use crate::jobs::configuration::render::{self, WORK};
use crate::jobs::configuration::sans::{Certificate, configured_sans, sans};
use crate::jobs::configuration::{BASELINE, Scope};
use crate::jobs::kubeadm::certificates::{LEAVES, Leaf, PKI};
use crate::jobs::kubeadm::existing_node::pins_of_pem;
use crate::jobs::kubeadm::units::{ETCD_UNIT, UNIT_DIR};
use crate::jobs::update::binaries::KUBEADM;
use crate::jobs::update::effects::{Goal, Observed};
use crate::jobs::update::restart::{self, systemctl};
use crate::jobs::update::{OUTAGE_TIMEOUT, READY_TIMEOUT, Upgrade};
use crate::jobs::{failed, map_failure_message, write_failure};
use crate::report::{JobResult, Observations};

/// The record of a swap that is neither committed nor rolled back.
const SWAP: &str = "/etc/kubernetes/muster/conversion/etcd.json";
/// The backup of the unit file that the mask replaces.
const UNIT_BACKUP: &str = "/etc/kubernetes/muster/conversion/etcd.service";
/// The target of a masked unit's symlink (systemd.unit(5)).
const MASK: &str = "/dev/null";
/// The file stem of etcd's CA, relative to [`PKI`].
const CA: &str = "etcd/ca";
const PEER_PORT: u16 = 2380;
/// The number of members with which etcd keeps its quorum while one of them stops.
const REDUNDANT_MEMBERS: usize = 3;

/// What must be the same before and after the swap.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Identity {
    id: String,
    name: String,
    peer_urls: Vec<String>,
    version: String,
}

/// The content of [`SWAP`].
#[derive(Serialize, Deserialize)]
struct Swap {
    member: Identity,
    /// Whether the Pod has failed, so that its manifest no longer counts.
    is_rolling_back: bool,
}

/// The static Pod that can replace the running service.
pub(super) struct Plan {
    service: EtcdService,
    /// The `ClusterConfiguration` after the conversion.
    cluster: Value,
    manifest: String,
    pub(super) images: Vec<String>,
}

impl Identity {
    /// Returns `None` if the member does not answer.
    fn of(member: &MemberReport) -> Option<Self> {
        let version = member.status.as_ref()?.version.clone();
        Some(Self { id: member.id.clone(), name: member.name.clone(), peer_urls: member.peer_urls.clone(), version })
    }

    fn describe(&self) -> String {
        format!("{} ({}) at {} with etcd {}", self.name, self.id, self.peer_urls.join(","), self.version)
    }
}

impl Swap {
    fn load(host: &dyn Host) -> io::Result<Option<Self>> {
        if host.exists(SWAP) { Ok(Some(serde_json::from_slice(&host.read(SWAP)?)?)) } else { Ok(None) }
    }

    fn save(&self, host: &dyn Host) -> io::Result<()> {
        host.write_atomic(SWAP, 0o600, &serde_json::to_vec(self)?)
    }
}

fn unit_path() -> String {
    format!("{UNIT_DIR}/{ETCD_UNIT}")
}

fn is_masked(host: &dyn Host) -> bool {
    host.link_target(&unit_path()).as_deref() == Some(MASK)
}

/// Returns the certificates that kubeadm issues from etcd's CA.
fn leaves() -> impl Iterator<Item = Leaf> {
    LEAVES.into_iter().filter(|leaf| leaf.ca == CA)
}

/// Terminates the processes of a static Pod.
async fn end_pod(host: &dyn Host, pod: Pod) -> Result<(), String> {
    let pids: Vec<i32> = host.pod_processes(&[pod.name]).iter().map(|process| process.pid).collect();
    restart::end(host, pod, &pids).await
}

/// Masks the service durably. `systemctl mask` refuses a unit whose file is in [`UNIT_DIR`], as Kubespray's is.
fn mask(host: &dyn Host) -> io::Result<()> {
    let unit = unit_path();
    if host.exists(&unit) {
        host.copy(&unit, UNIT_BACKUP, EntryKind::File)?;
    } else {
        host.remove(UNIT_BACKUP)?;
    }
    host.write_link(&unit, MASK)
}

fn unmask(host: &dyn Host) -> io::Result<()> {
    match (is_masked(host), host.exists(UNIT_BACKUP)) {
        (false, _) => Ok(()),
        (true, true) => host.copy(UNIT_BACKUP, &unit_path(), EntryKind::File),
        (true, false) => host.remove(&unit_path()),
    }
}

/// Starts the service again if a swap was interrupted before its manifest was written, or during its rollback.
pub(super) async fn take_over(host: &dyn Host) -> io::Result<()> {
    match Swap::load(host)? {
        Some(swap) if swap.is_rolling_back || !host.exists(&ETCD.manifest()) => roll_back(host, swap).await,
        _ => Ok(()),
    }
}

/// Ends the Pod, starts the service and closes the swap. Each step may be repeated.
async fn roll_back(host: &dyn Host, swap: Swap) -> io::Result<()> {
    // A full disk must not prevent the rollback. Without the manifest, the record has the same effect.
    drop(Swap { is_rolling_back: true, ..swap }.save(host));
    host.remove(&ETCD.manifest())?;
    // If the kubelet starts the container once more before it notices that, etcd's file locks keep it from the data.
    end_pod(host, ETCD).await.map_err(io::Error::other)?;
    if ETCD.process(host).is_some() {
        return Err(io::Error::other("the static Pod does not end: reboot the machine"));
    }
    unmask(host)?;
    systemctl(host, &["daemon-reload"]).await.map_err(io::Error::other)?;
    // The unit becomes active only once etcd has a quorum.
    systemctl(host, &["start", "--no-block", ETCD_UNIT]).await.map_err(io::Error::other)?;
    // `repair-control-plane` would otherwise write the manifest again.
    let mut baseline = Baseline::load(host);
    if baseline.rendered.remove(&ETCD.manifest()).is_some() {
        baseline.save(host)?;
    }
    // With these files, the node would count as one whose static Pod is missing.
    leaves().flat_map(|leaf| [Some(leaf.path()), leaf.key_path()]).flatten().try_for_each(|path| host.remove(&path))?;
    host.remove(SWAP)
}

/// Fails unless the static Pod `pod` has the version, the data, the peer URL and the settings of the `member`.
fn check_same_member(member: &EtcdLayout, wanted: &EtcdPod, pod: &str) -> Result<(), JobResult> {
    let (image, parsed) = (render::image(pod, ETCD).unwrap_or_default(), parse(pod));
    let version = VersionNumbers::of(&member.version);
    if version.is_none() || member.version != wanted.version || render::version(Some(image.clone())) != version {
        let runs = &member.version;
        return Err(refusal(format!("etcd runs {runs}, but the static Pod would run {image}: use an image of {runs}")));
    }
    let data = manifest::flag(&parsed, "data-dir").and_then(|path| manifest::path_on_host(&parsed, path));
    if data.as_deref().map(|path| path.trim_end_matches('/')) != Some(member.data_directory.as_str()) {
        let data = &member.data_directory;
        return Err(refusal(format!("the static Pod would not use etcd's data in {data}: correct etcd.local.dataDir")));
    }
    let identity = [("name", &member.name), ("initial-advertise-peer-urls", &member.peer_url)];
    let tuning = member.flags.iter().map(|Flag { name, value }| (name.as_str(), value));
    let mut settings = identity.into_iter().chain(tuning);
    match settings.find(|(name, value)| manifest::flag(&parsed, name) != Some(value.as_str())) {
        Some((name, _)) => Err(refusal(format!(
            "the static Pod would have another --{name} than etcd.service: correct etcd.local.extraArgs or the service"
        ))),
        None => Ok(()),
    }
}

impl Upgrade<'_> {
    /// Runs `convert-etcd`.
    pub(in crate::jobs::update) async fn convert_etcd(&self) -> Result<Observations, JobResult> {
        self.phase("plan");
        self.check_machine()?;
        let open = Swap::load(self.host).map_err(write_failure(SWAP))?;
        let has_pod = self.host.exists(&ETCD.manifest());
        let observed = match open {
            None if has_pod => {
                self.await_healthy().await?;
                Box::pin(self.observe(Goal::EtcdPod)).await?
            }
            None => Box::pin(self.swap_etcd()).await?,
            Some(swap) if has_pod && !swap.is_rolling_back => Box::pin(self.close_swap(swap, Ok(()))).await?,
            // `take_over` has failed to roll it back.
            Some(swap) => {
                let interrupted = Err(failed(Cause::Interrupted, "the conversion of etcd was interrupted"));
                Box::pin(self.close_swap(swap, interrupted)).await?
            }
        };
        Ok(observed.done("etcd runs as a static Pod".to_owned()))
    }

    /// Renders the static Pod, checks that it is the same member as the service, and pulls its image.
    pub(super) async fn plan_etcd_pod(&self, input: &ConfigurationChange) -> Result<Plan, JobResult> {
        let wanted = input.layout.as_ref().and_then(|layout| layout.etcd.as_ref());
        let wanted =
            wanted.ok_or_else(|| failed(Cause::PayloadUnreadable, "the server sent no static Pod for etcd"))?;
        let service = self.await_etcd_service().await?;
        if is_masked(self.host) {
            return Err(refusal(format!("{ETCD_UNIT} is masked, so a rollback could not start it: unmask it")));
        }
        let mut next = self.config_maps().await?;
        input.apply(&mut next.cluster, &mut next.kubelet);
        let mut next = next.at_running_versions(self.host);
        if next.cluster["etcd"]["local"]["imageTag"].as_str().is_none_or(str::is_empty) {
            json_patch::merge(&mut next.cluster, &json!({ "etcd": { "local": { "imageTag": wanted.tag } } }));
        }
        let patches = self.next_patches(Scope::ControlPlane, &input.node, &self.applied())?;
        let renderer = self.renderer(KUBEADM.name);
        let rendered =
            Box::pin(renderer.render_paths(Scope::ControlPlane, &next, &patches, &[ETCD.manifest()])).await?;
        let member = service.layout(self.host);
        let manifest = renderer.with_member_name(&String::from_iter(rendered.into_values()), &member.name);
        check_same_member(&member, wanted, &manifest)?;
        // Without data, etcd would start a new cluster.
        if !self.host.exists(&format!("{}/member/snap/db", member.data_directory)) {
            let data = &member.data_directory;
            return Err(refusal(format!("etcd's database is not in {data}: give its service the machine's own path")));
        }
        let images = manifest::images(&parse(&manifest));
        self.ensure_images(&images).await?;
        Ok(Plan { service, cluster: next.cluster, manifest, images })
    }

    /// Waits for the service, which a rollback after a reboot may have started only just now.
    async fn await_etcd_service(&self) -> Result<EtcdService, JobResult> {
        let started_at = Instant::now();
        loop {
            if let Some(service) = EtcdService::find(self.host).await {
                return Ok(service);
            }
            let problem = "etcd.service does not run on this control plane: see `systemctl status etcd`";
            self.pause(started_at, OUTAGE_TIMEOUT, Cause::EtcdUnhealthy, problem).await?;
        }
    }

    async fn swap_etcd(&self) -> Result<Observed, JobResult> {
        let host = self.host;
        // After a power cut, the agent starts long before the API server.
        self.await_healthy().await?;
        let plan = Box::pin(self.plan_etcd_pod(&self.configuration_change()?)).await?;
        self.save_layout().await?;
        // Until the conversion ends, kubeadm-config cannot render a node that has etcd's manifest.
        Box::pin(self.baseline(&self.config_maps().await?, !self.target.overwrite_drift)).await?;
        layout::record_etcd_keys(host, &plan.service).map_err(write_failure(RECORDS))?;
        self.phase("certificates");
        let issued = Box::pin(self.issue_etcd_certificates(&plan)).await;
        host.remove_all(WORK).map_err(write_failure(WORK))?;
        issued?;
        let member = Box::pin(self.await_all_members(plan.service.setting("name"))).await?;
        if VersionNumbers::of(&member.version) != render::version(render::image(&plan.manifest, ETCD)) {
            let runs = &member.version;
            return Err(refusal(format!("etcd runs {runs}, but its binary was replaced: restart etcd.service")));
        }
        self.deadline().check_before("stopping the etcd service")?;
        self.phase("restart");
        let swap = Swap { member, is_rolling_back: false };
        swap.save(host).map_err(write_failure(SWAP))?;
        let started = Box::pin(self.start_etcd_pod(&plan)).await;
        Box::pin(self.close_swap(swap, started)).await
    }

    /// Installs etcd's CA at kubeadm's path, and issues kubeadm's certificates from it. They keep the names of the
    /// service's certificate, by which other clients may reach the member.
    async fn issue_etcd_certificates(&self, plan: &Plan) -> Result<(), JobResult> {
        let (host, service) = (self.host, &plan.service);
        let (ca, key) =
            (self.payload_file(&format!("{PKI}/{CA}.crt"))?, self.payload_file(&format!("{PKI}/{CA}.key"))?);
        if pins_of_pem(&ca.content) != service.layout(host).ca_pins {
            let trusted = service.setting("trusted-ca-file");
            return Err(refusal(format!("Muster has another etcd CA than {trusted}: pass that file and its key")));
        }
        for file in [ca, key] {
            host.write_atomic(&file.path, file.mode, &file.content).map_err(write_failure(&file.path))?;
        }
        let served = read_content(host, service.setting("cert-file")).and_then(|pem| sans(&pem));
        let mut served: BTreeSet<String> = served.unwrap_or_default();
        // kubeadm rejects a name that is no DNS name, and Kubespray lists the names of its inventory.
        served.retain(|name| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-:*".contains(&byte)));
        let configured = configured_sans(&plan.cluster);
        for leaf in leaves() {
            let field: &'static [&'static str] = match leaf.file {
                "etcd/peer.crt" => &["etcd", "local", "peerCertSANs"],
                _ => &["etcd", "local", "serverCertSANs"],
            };
            let mut names = served.clone();
            names.extend(configured.get(leaf.file).cloned().unwrap_or_default());
            let certificate = Certificate { leaf, field, pod: ETCD };
            let (pem, key) = Box::pin(self.generate(certificate, &names, &plan.cluster)).await?;
            let path = leaf.path();
            host.write_atomic(&path.replace(".crt", ".key"), 0o600, &key).map_err(write_failure(&path))?;
            host.write_atomic(&path, 0o644, &pem).map_err(write_failure(&path))?;
        }
        Ok(())
    }

    /// Returns the member `name` if every member is a healthy voter, and otherwise the problem.
    async fn member_of_healthy_cluster(&self, name: &str) -> Result<Identity, String> {
        let report = self.host.etcd_report().await.map_err(|error| error.to_string())?;
        let mut unhealthy = self.host.silent_etcd_members().await.map_err(|error| error.to_string())?;
        let is_unhealthy = |member: &&MemberReport| member.learner || member.status.is_none();
        unhealthy.extend(report.members.iter().filter(is_unhealthy).map(|member| member.name.clone()));
        if let Some(other) = unhealthy.first() {
            return Err(format!("the etcd member {other:?} is not a healthy voter"));
        } else if let Some(alarm) = alarm(&report) {
            return Err(format!("etcd has the alarm {alarm}"));
        } else if !report.has_quorum {
            return Err("etcd has no quorum".to_owned());
        }
        let own = report.members.iter().find(|member| member.name == name).and_then(Identity::of);
        own.ok_or_else(|| format!("etcd has no member {name}"))
    }

    async fn await_all_members(&self, name: &str) -> Result<Identity, JobResult> {
        let started_at = Instant::now();
        loop {
            match self.member_of_healthy_cluster(name).await {
                Ok(member) => return Ok(member),
                Err(problem) => {
                    let problem = format!("{problem}, so this node's member was not stopped");
                    self.pause(started_at, OUTAGE_TIMEOUT, Cause::EtcdUnhealthy, &problem).await?;
                }
            }
        }
    }

    /// Stops the service and writes the manifest. The API server keeps running if it can use other members.
    async fn start_etcd_pod(&self, plan: &Plan) -> Result<(), JobResult> {
        let host = self.host;
        // Kubespray's election timeout is 5 s. If this fails, etcd transfers its leadership as it exits.
        if let Ok(Some(successor)) = Box::pin(host.move_etcd_leader()).await {
            self.reporter.line(format!("[restart] {successor} is etcd's leader"));
        }
        let api_server = parse(&read_text(host, &API.manifest()));
        if manifest::flag(&api_server, "etcd-servers").unwrap_or_default().split(',').count() >= REDUNDANT_MEMBERS {
            return self.replace_service(plan).await;
        }
        // An API server without etcd keeps its clients waiting, and the kubelet would wait before it starts the Pod.
        let replace = async {
            end_pod(host, API).await.map_err(|why| failed(Cause::ControlPlaneUnhealthy, why))?;
            self.replace_service(plan).await
        };
        Box::pin(self.restart(&[API], replace)).await.map(drop)
    }

    async fn replace_service(&self, plan: &Plan) -> Result<(), JobResult> {
        let (host, path) = (self.host, ETCD.manifest());
        let unhealthy = |why: String| failed(Cause::EtcdUnhealthy, why);
        self.reporter.line(format!("[restart] masking and stopping {ETCD_UNIT}"));
        mask(host).map_err(write_failure(&unit_path()))?;
        systemctl(host, &["daemon-reload"]).await.map_err(unhealthy)?;
        systemctl(host, &["stop", ETCD_UNIT]).await.map_err(unhealthy)?;
        if host.process_words(plan.service.pid, "cmdline").is_some() || host.port_in_use(PEER_PORT) {
            return Err(unhealthy(format!("etcd still runs, although {ETCD_UNIT} was stopped")));
        }
        host.write_atomic(&path, 0o600, plan.manifest.as_bytes()).map_err(write_failure(&path))
    }

    /// Commits `swap` if its Pod has `started` and becomes the same, healthy member. Otherwise rolls it back.
    async fn close_swap(&self, swap: Swap, started: Result<(), JobResult>) -> Result<Observed, JobResult> {
        let verified = async {
            started?;
            self.phase("wait");
            self.deadline().interrupt_wait("etcd's static Pod", Box::pin(self.await_healthy())).await?;
            Box::pin(self.observe(Goal::EtcdPod)).await
        };
        let failure = match Box::pin(verified).await {
            Ok(observed) => return self.commit_swap().map(|()| observed),
            // The next run verifies the Pod.
            Err(JobResult::Stopped) if self.host.exists(&ETCD.manifest()) => return Err(JobResult::Stopped),
            Err(failure) => failure,
        };
        let name = swap.member.name.clone();
        let state = match Box::pin(roll_back(self.host, swap)).await {
            Err(error) => format!("the rollback failed: {error}"),
            Ok(()) if Box::pin(self.await_member(&name)).await => format!("{ETCD_UNIT} runs again"),
            Ok(()) => format!("{ETCD_UNIT} was started again, but does not answer: see `journalctl -u etcd`"),
        };
        Err(map_failure_message(failure, |why| format!("{why}; {state}")))
    }

    fn commit_swap(&self) -> Result<(), JobResult> {
        let mut baseline = Baseline::load(self.host);
        if baseline.is_current(self.host) {
            baseline.accept(self.host, [ETCD.manifest()]);
            baseline.save(self.host).map_err(write_failure(BASELINE))?;
        }
        self.host.remove(SWAP).map_err(write_failure(SWAP))
    }

    /// Waits until the member `name` answers, and returns whether it does.
    async fn await_member(&self, name: &str) -> bool {
        let started_at = Instant::now();
        let answers = |member: &MemberReport| member.name == name && member.status.is_some();
        while !self.host.etcd_report().await.is_ok_and(|report| report.members.iter().any(answers)) {
            if self.pause(started_at, READY_TIMEOUT, Cause::EtcdUnhealthy, "").await.is_err() {
                return false;
            }
        }
        true
    }

    /// Describes how the running system differs from [`Goal::EtcdPod`].
    pub(in crate::jobs::update) async fn unconverted_etcd(&self) -> Option<String> {
        let host = self.host;
        if ETCD.process(host).is_none() {
            return Some("etcd's static Pod does not run".to_owned());
        } else if etcd_service_pid(host).await.is_some() {
            return Some(format!("{ETCD_UNIT} runs beside the static Pod: stop and mask it"));
        }
        // Without a swap, the node was converted earlier, or never had the service.
        let before = Swap::load(host).ok().flatten()?.member;
        let (members, report) = match (host.etcd_members(true).await, host.etcd_report().await) {
            (Ok(members), Ok(report)) => (members, report),
            (Err(error), _) | (_, Err(error)) => return Some(error.to_string()),
        };
        match report.members.iter().find(|member| member.id == members.self_id).and_then(Identity::of) {
            None => Some("the static Pod's member reports no status".to_owned()),
            Some(now) if now != before => {
                Some(format!("the static Pod is the member {}, not {}", now.describe(), before.describe()))
            }
            Some(_) => {
                (!is_masked(host)).then(|| format!("{ETCD_UNIT} is not masked, so the next boot would start it"))
            }
        }
    }
}
