//! Starts the etcd and the API server of a copy, and waits until they answer.

use std::time::Duration;

use muster_model::release::VersionNumbers;
use muster_model::restore::{DATABASE, FILES};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::containers::{self, Container, Runtime, Spec};
use super::credentials::Credentials;
use super::flags::{self, MEMBER, OWN_DIR};
use super::limits::Limits;
use super::{ApiServerSettings, CopyError, ROOT, SNAPSHOT, SnapshotCopy};
use crate::clients::api::items;
use crate::clients::connection;
use crate::clients::snapshot_copy::{CopyClient, call_etcd};
use crate::host::confinement::Network;
use crate::host::content::read_text;
use crate::host::static_pods::{API, ETCD, Pod};
use crate::host::{Host, ImageState, commands};
use crate::jobs::JobReporter;
use crate::jobs::configuration::{manifest, render};
use crate::jobs::etcd_backup::Downloaded;
use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::kubeadm::certificates::PKI;

/// How long the API server may take to become ready. kubeadm waits as long for one without limits.
const READY_TIMEOUT: Duration = Duration::from_secs(4 * 60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The checks of `/readyz` without those that fail if Secrets cannot be decrypted. A list then gives the cause.
const READY_PATH: &str = "/readyz?verbose&exclude=informer-sync&exclude=kms-providers";
/// The room for the API server's own writes in etcd's quota.
const QUOTA_SPARE: u64 = 1 << 30;
/// The live cluster's signing keys in a snapshot, relative to kubeadm's PKI directory. A copy needs none of them.
pub(super) const LIVE_KEYS: [&str; 4] = ["ca.key", "front-proxy-ca.key", "etcd/ca.key", "sa.key"];
/// The API server's certificates that no snapshot holds, and that the kubeconfig of a webhook may name.
const NODE_CERTIFICATES: [&str; 3] = ["apiserver", "apiserver-kubelet-client", "front-proxy-client"];

/// The API server of a copy.
pub(super) struct ApiServer {
    pub(super) client: CopyClient,
    pub(super) container: Container,
}

impl ApiServer {
    /// Waits until the API server has ended, and returns why.
    pub(super) async fn exited(&self) -> CopyError {
        self.container.exited().await
    }
}

fn unpacked_manifest(host: &dyn Host, pod: Pod) -> Value {
    manifest::parse(&read_text(host, &format!("{SNAPSHOT}/{FILES}{}", pod.manifest())))
}

fn image_of(pod: &Value, component: Pod) -> Option<String> {
    flags::container(pod, component)["image"].as_str().map(str::to_owned)
}

/// Restores the unpacked snapshot with etcdutl, as a restore would, and starts etcd on it.
pub(super) async fn etcd(
    kubeadm: &Kubeadm,
    runtime: &Runtime,
    reporter: &JobReporter,
    snapshot: &Downloaded,
    limits: Limits,
) -> Result<Container, CopyError> {
    let host = kubeadm.host.as_ref();
    LIVE_KEYS.iter().try_for_each(|key| host.remove(&format!("{SNAPSHOT}/{FILES}{PKI}/{key}")))?;
    let pod = unpacked_manifest(host, ETCD);
    let image = match image_of(&pod, ETCD) {
        Some(image) => image,
        None => Box::pin(default_etcd_image(host, snapshot)).await?,
    };
    Box::pin(pull(kubeadm, &image, reporter)).await?;
    let directory = format!("{ROOT}/etcd");
    let (database, data) = (format!("{directory}/{DATABASE}"), format!("{directory}/data"));
    host.make_private_dir(&directory)?;
    host.rename(&format!("{SNAPSHOT}/{DATABASE}"), &database)?;
    let (quota, (name, peer_url)) = (host.size(&database).saturating_add(QUOTA_SPARE), MEMBER);
    let mut command = ["etcdutl", "snapshot", "restore", database.as_str()].map(String::from).to_vec();
    command.extend([format!("--data-dir={data}"), format!("--name={name}")]);
    command
        .extend([format!("--initial-cluster={name}={peer_url}"), format!("--initial-advertise-peer-urls={peer_url}")]);
    let mounts = vec![(directory.clone(), directory)];
    let spec =
        Spec { name: containers::ETCDUTL, image: &image, command, mounts, memory_bytes: limits.etcd, network: None };
    Box::pin(runtime.start(&spec, reporter)).await?.wait().await?;
    host.remove(&database)?;
    let spec = Spec { name: containers::ETCD, command: flags::etcd(&pod, &data, quota), ..spec };
    let container = Box::pin(runtime.start(&spec, reporter)).await?;
    tokio::select! {
        error = container.exited() => return Err(error),
        () = Box::pin(await_etcd(container.pid)) => {}
    }
    Ok(container)
}

/// Returns kubeadm's etcd image, for a snapshot of an external etcd.
async fn default_etcd_image(host: &dyn Host, snapshot: &Downloaded) -> Result<String, CopyError> {
    let api_server = image_of(&unpacked_manifest(host, API), API).unwrap_or_default();
    let repository = render::name_and_tag(&api_server).0.rsplit_once('/').map_or("", |(repository, _)| repository);
    let version = snapshot.info.kubernetes_version.as_str();
    let arguments = ["config", "images", "list", "--image-repository", repository, "--kubernetes-version", version];
    let image = commands::output(host, "kubeadm", &arguments).await.into_iter().find(|it| it.contains("/etcd:"));
    let image = image.ok_or_else(|| CopyError::Skipped(format!("kubeadm names no etcd image for {version}")))?;
    let minor = |version: VersionNumbers| (version.major, version.minor);
    let wrote = &snapshot.etcd_version;
    if VersionNumbers::of(wrote).map(minor) > render::version(Some(image.clone())).map(minor) {
        return Err(CopyError::Skipped(format!("the database is from etcd {wrote}, which {image} cannot read")));
    }
    Ok(image)
}

/// Waits until the etcd with this process answers, and has no `NOSPACE` alarm. A restore also clears that alarm.
async fn await_etcd(pid: i32) {
    const ALARM: &str = "/v3/maintenance/alarm";
    let attempt = || async {
        let network = Network::of(pid).map_err(|error| error.to_string())?;
        let listed = call_etcd(&network, ALARM, &json!({ "action": "GET" })).await?;
        for alarm in items(&listed["alarms"]).iter().filter(|it| it["alarm"] == "NOSPACE") {
            let request = json!({ "action": "DEACTIVATE", "memberID": alarm["memberID"], "alarm": "NOSPACE" });
            call_etcd(&network, ALARM, &request).await?;
        }
        Ok::<(), String>(())
    };
    while Box::pin(attempt()).await.is_err() {
        sleep(POLL_INTERVAL).await;
    }
}

/// Ensures that the container runtime has `image`. The kubelet may have collected that of an old snapshot.
async fn pull(kubeadm: &Kubeadm, image: &str, reporter: &JobReporter) -> Result<(), CopyError> {
    let (host, pulls) = (kubeadm.host.as_ref(), kubeadm.image_pulls().await);
    let is_present = |state: std::io::Result<ImageState>| matches!(state, Ok(ImageState::Present));
    if !pulls.may_be_damaged() && is_present(host.image_state(&pulls.socket, image).await) {
        return Ok(());
    }
    pulls.begin(|other| other == image, reporter).await;
    let mut pulled = Ok(());
    if !is_present(host.image_state(&pulls.socket, image).await) {
        reporter.line(format!("[images] {image}"));
        pulled = host.pull_image(&pulls.socket, image).await;
    }
    // Other images that a power loss has damaged stay on record for the job that needs them.
    pulls.end(false).await;
    pulled.map_err(|error| CopyError::Skipped(format!("{image} cannot be pulled: {error}")))
}

/// Returns the bind mounts that give an API server its files. A volume that `settings` has no file for is left out.
fn mounts(host: &dyn Host, settings: &ApiServerSettings) -> Vec<(String, String)> {
    let targets = items(&flags::container(&settings.pod, API)["volumeMounts"]).iter();
    let mount = |target: &str| {
        let source =
            format!("{}{}", settings.files, manifest::path_on_host(&settings.pod, target.trim_end_matches('/'))?);
        // A manifest must not be able to name a path of the machine, or add options to the mount.
        let is_plain = |path: &str| !path.contains([',', ':', '"']) && path.split('/').all(|name| name != "..");
        (is_plain(&source) && is_plain(target) && host.exists(&source)).then(|| (source, target.to_owned()))
    };
    let mut mounts: Vec<_> = targets.filter_map(|it| mount(it["mountPath"].as_str()?)).collect();
    mounts.sort_by(|(_, one), (_, other)| one.cmp(other));
    mounts
}

impl SnapshotCopy<'_> {
    /// Returns the settings of the API server on the node that took the snapshot.
    pub(super) fn settings(&self) -> Result<ApiServerSettings, CopyError> {
        let pod = unpacked_manifest(self.kubeadm.host.as_ref(), API);
        if !pod.is_object() {
            return Err(CopyError::Failed(format!("the snapshot has no valid {}", API.manifest())));
        }
        Ok(ApiServerSettings { pod, files: format!("{SNAPSHOT}/{FILES}") })
    }

    /// Checks whether `settings` encrypt any resource through a KMS plugin, which a copy cannot reach.
    pub(super) fn uses_kms(&self, settings: &ApiServerSettings) -> bool {
        let path = manifest::flag(&settings.pod, "encryption-provider-config");
        let Some(path) = path.and_then(|path| manifest::path_on_host(&settings.pod, path)) else { return false };
        let config = manifest::parse(&read_text(self.kubeadm.host.as_ref(), &format!("{}{path}", settings.files)));
        items(&config["resources"]).iter().flat_map(|it| items(&it["providers"])).any(|it| it["kms"].is_object())
    }

    /// Starts an API server with `settings` in the place of any earlier one, and waits until it is ready.
    pub(super) async fn start_api_server(&self, settings: &ApiServerSettings) -> Result<ApiServer, CopyError> {
        self.phase("kube-apiserver");
        let image = image_of(&settings.pod, API);
        let image =
            image.ok_or_else(|| CopyError::Failed("the manifest of kube-apiserver names no image".to_owned()))?;
        Box::pin(self.runtime.remove(&[containers::API_SERVER])).await.map_err(CopyError::Skipped)?;
        Box::pin(pull(self.kubeadm, &image, self.reporter)).await?;
        let directory = format!("{ROOT}/kube-apiserver");
        let client = self.write_credentials(&directory, &settings.files)?;
        let mut mounts = mounts(self.kubeadm.host.as_ref(), settings);
        mounts.push((directory, OWN_DIR.to_owned()));
        let (command, memory_bytes) = (flags::api_server(&settings.pod), self.limits.api_server);
        let spec = Spec {
            name: containers::API_SERVER,
            image: &image,
            command,
            mounts,
            memory_bytes,
            network: Some(&self.etcd),
        };
        let api = ApiServer { client, container: Box::pin(self.runtime.start(&spec, self.reporter)).await? };
        let ready = tokio::select! {
            error = api.exited() => Err(error),
            ready = Box::pin(await_ready(&api)) => ready,
        };
        match ready {
            // Its own objects may be encrypted too.
            Err(CopyError::Failed(why)) if self.uses_kms(settings) && !why.contains("Error:") => {
                Err(CopyError::Skipped(format!("the API server does not start without its KMS plugin: {why}")))
            }
            other => other.map(|()| api),
        }
    }

    /// Writes new credentials for an API server to `directory`, and returns the client that it trusts.
    fn write_credentials(&self, directory: &str, files: &str) -> Result<CopyClient, CopyError> {
        let host = self.kubeadm.host.as_ref();
        let unusable = |why: String| CopyError::Skipped(format!("cannot create the keys of the copy: {why}"));
        let own = Credentials::generate().map_err(|error| unusable(error.to_string()))?;
        for (name, pem) in [
            ("ca.crt", own.ca.as_str()),
            ("front-proxy-ca.crt", own.front_proxy_ca.as_str()),
            ("server.crt", own.server.certificate.as_str()),
            ("server.key", own.server.key.as_str()),
            ("sa.pub", own.service_account_public_key.as_str()),
            ("sa.key", own.service_account_key.as_str()),
        ] {
            host.write_atomic(&format!("{directory}/{name}"), 0o600, pem.as_bytes())?;
        }
        for name in NODE_CERTIFICATES {
            host.write_atomic(&format!("{files}{PKI}/{name}.crt"), 0o600, own.server.certificate.as_bytes())?;
            host.write_atomic(&format!("{files}{PKI}/{name}.key"), 0o600, own.server.key.as_bytes())?;
        }
        let tls =
            connection::mutual_tls(own.ca.as_bytes(), own.client.certificate.as_bytes(), own.client.key.as_bytes());
        Ok(CopyClient::new(Network::of(self.etcd.pid)?, tls.map_err(unusable)?))
    }
}

async fn await_ready(api: &ApiServer) -> Result<(), CopyError> {
    let started_at = Instant::now();
    loop {
        let answer = api.client.read(READY_PATH, "*/*").await;
        let (seconds, is_late) = (READY_TIMEOUT.as_secs(), started_at.elapsed() >= READY_TIMEOUT);
        match answer {
            Ok(response) if response.status == 200 => return Ok(()),
            Ok(response) if is_late => {
                let body = String::from_utf8_lossy(&response.body);
                let failing = body.lines().filter_map(|line| line.strip_prefix("[-]")?.split(' ').next());
                let (failing, error) = (failing.collect::<Vec<_>>().join(", "), api.container.last_error());
                let why = format!("kube-apiserver is not ready after {seconds} s ({failing}): {error}");
                return Err(CopyError::Failed(why));
            }
            Err(why) if is_late => {
                return Err(CopyError::Skipped(format!("kube-apiserver does not answer after {seconds} s: {why}")));
            }
            Ok(_) | Err(_) => sleep(POLL_INTERVAL).await,
        }
    }
}
