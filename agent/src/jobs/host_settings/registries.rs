//! Gives containerd the mirrors, CAs and credentials of registries, and tests them through the CRI.
//!
//! containerd reads a registry's `hosts.toml` at each pull (its docs/hosts.md), so a new password or CA
//! needs no restart and interrupts no pull. That is why credentials are a header in that file.

use std::sync::Arc;
use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_dial::Egress;
use muster_model::Cause;
use muster_model::host::{HostConfiguration, Registry, certificates, split_url};
use muster_model::release::versions::Series;
use muster_trust::{Anchor, Pin, VerifyError};
use tokio::time::{Instant, timeout};

use super::services::proxy_variables;
use super::{Convergence, Direction, File, HEADER, cannot_apply};
use crate::instruction::JobKind;
use crate::jobs::configuration::host::{HostRecord, Subsystem};
use crate::jobs::configuration::registry_hosts::{CONFIG, HOSTS_DIR};
use crate::jobs::update::Upgrade;
use crate::jobs::update::runtime::{Runtime, SOCKET};
use crate::jobs::{failed, write_failure};
use crate::report::JobResult;

const CA_FILE: &str = "ca-muster.crt";
/// The registry name under which an endpoint is tested, so that no real pull uses untested settings.
/// RFC 6761 reserves the domain.
const PROBE_HOST: &str = "muster-probe.invalid";
/// The timeout for a probe. containerd gives a connection 30 seconds.
const PROBE_TIMEOUT: Duration = Duration::from_secs(75);
/// The timeout for pulling an image that the node has, before a change. A site may drop packets to the registry.
const WORKING_PULL_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a pull may keep failing after a change.
const PULL_RETRY_TIME: Duration = Duration::from_secs(3);
/// What containerd's error contains if an endpoint has answered with something else than a manifest.
const NOT_A_MANIFEST: &str = "unexpected media type";
const ISSUER_TIMEOUT: Duration = Duration::from_secs(5);
/// The first containerd that sends a registry's headers to its token service too.
const AUTHENTICATES_TOKENS: Series = Series(2, 1);

/// One URL from which containerd pulls.
#[derive(PartialEq, Eq)]
struct Endpoint {
    url: String,
    /// The URL's `HOST[:PORT]` as image names have it.
    name: String,
    /// The PEM text of its CAs. Empty if it has only the system's.
    ca: String,
    /// The base64 of `USER:PASSWORD`. Empty if it has no credentials.
    credentials: String,
}

/// Why a probe has failed.
#[derive(Debug, PartialEq, Eq)]
enum Refusal {
    /// containerd has not read the probe's `hosts.toml`.
    Ignored,
    Credentials,
    Certificate,
    Proxy,
    /// The URL answers with something else than a manifest, such as the start page of a registry's web interface.
    NotARegistry,
    Unreachable,
}

impl Endpoint {
    fn new(configuration: &HostConfiguration, name: &str, url: String) -> Self {
        let own = configuration.settings.registry(name);
        let ca = own.map(|it| certificates(configuration.content(&it.ca)).concat());
        let login = own
            .filter(|it| !it.username.is_empty())
            .map(|it| format!("{}:{}", it.username, configuration.content(&it.password_file)));
        Self {
            url,
            name: name.to_owned(),
            ca: ca.unwrap_or_default(),
            credentials: STANDARD.encode(login.unwrap_or_default()),
        }
    }

    /// Returns the registry's mirrors, and the registry itself.
    fn of(configuration: &HostConfiguration, registry: &Registry) -> (Vec<Self>, Self) {
        let mirror =
            |url: &String| Some(Self::new(configuration, split_url(url)?.1, url.trim_end_matches('/').to_owned()));
        let host = if registry.name == "docker.io" { "registry-1.docker.io" } else { &registry.name };
        (
            registry.mirrors.iter().filter_map(mirror).collect(),
            Self::new(configuration, &registry.name, format!("https://{host}")),
        )
    }

    /// Returns the endpoints that must work. A registry that only has mirrors may be out of reach.
    fn required(configuration: &HostConfiguration) -> Vec<Self> {
        let mut all = Vec::new();
        for (mirrors, own) in configuration.settings.registries.iter().map(|it| Self::of(configuration, it)) {
            let is_required = mirrors.is_empty() || !own.ca.is_empty() || !own.credentials.is_empty();
            for endpoint in mirrors.into_iter().chain(is_required.then_some(own)) {
                all.extend((!all.contains(&endpoint)).then_some(endpoint));
            }
        }
        all
    }

    /// Renders the keys of this endpoint in a `hosts.toml`. Its CAs are in the directory of `registry`.
    fn keys(&self, registry: &str) -> String {
        let has_api_root = split_url(&self.url).is_some_and(|(_, _, path)| path.starts_with("/v2/"));
        let lines = [
            (has_api_root, "override_path = true\n".to_owned()),
            (!self.ca.is_empty(), format!("ca = \"{HOSTS_DIR}/{registry}/{CA_FILE}\"\n")),
            (!self.credentials.is_empty(), format!("header.Authorization = \"Basic {}\"\n", self.credentials)),
        ];
        lines.into_iter().filter_map(|(applies, line)| applies.then_some(line)).collect()
    }
}

/// Returns the files in the directory of `registry`: its CAs, and its `hosts.toml`.
fn files(registry: &str, mirrors: &[Endpoint], own: &Endpoint) -> (Option<File>, File) {
    let table = |it: &Endpoint| {
        format!("\n[host.\"{}\"]\ncapabilities = [\"pull\", \"resolve\"]\n{}", it.url, it.keys(&it.name))
    };
    // containerd 1.7.24 ignores a file without a `host` table.
    let mirrors = if mirrors.is_empty() { "\n[host]\n".to_owned() } else { mirrors.iter().map(table).collect() };
    let text = format!("{HEADER}server = \"{}\"\n{}{mirrors}", own.url, own.keys(registry));
    let ca =
        (!own.ca.is_empty()).then(|| File::new(format!("{HOSTS_DIR}/{registry}/{CA_FILE}"), 0o644, own.ca.clone()));
    (ca, File::new(format!("{HOSTS_DIR}/{registry}/hosts.toml"), 0o600, text))
}

/// Judges the `error` of a pull of an image that does not exist. `is_login_sent` is `None` without
/// credentials, and otherwise tells whether containerd also sends them to a token service.
fn judge(error: &str, is_login_sent: Option<bool>) -> Result<(), Refusal> {
    let has = |words: &[&str]| words.iter().any(|it| error.contains(it));
    if has(&[&format!("//{PROBE_HOST}/")]) {
        Err(Refusal::Ignored)
    } else if has(&[NOT_A_MANIFEST]) {
        // containerd does not fall back to the next endpoint, and its error ends with "not found".
        Err(Refusal::NotARegistry)
    } else if has(&["x509:"]) {
        Err(Refusal::Certificate)
    } else if has(&[
        "proxyconnect",
        "\": Proxy Authentication Required",
        "\": Unauthorized",
        "\": Forbidden",
        "\": Filtered",
        "\": Access",
    ]) {
        Err(Refusal::Proxy)
    } else if has(&["no basic auth credentials"]) || (has(&["failed to fetch"]) && has(&[" 401 ", " 403 "])) {
        is_login_sent.map_or(Ok(()), |_| Err(Refusal::Credentials))
    } else if has(&["insufficient_scope", " 401 Unauthorized", " 403 Forbidden"]) {
        // A token was issued, but none is valid for a repository that does not exist.
        if is_login_sent == Some(false) { Err(Refusal::Credentials) } else { Ok(()) }
    } else if has(&[": not found", " 400 Bad Request"]) {
        Ok(())
    } else {
        Err(Refusal::Unreachable)
    }
}

/// Removes the start of a pull's `error`, which only repeats the image's name.
fn without_reference<'a>(error: &'a str, image: &str) -> &'a str {
    error.rsplit(&format!("{image}\": ")).next().unwrap_or_default()
}

fn not_a_registry(url: &str) -> String {
    match split_url(url).filter(|(_, _, path)| !path.is_empty() && !path.starts_with("/v2/")) {
        Some((scheme, authority, project)) => {
            format!("{url} is not a registry's API; that of a project is at {scheme}://{authority}/v2{project}")
        }
        None => format!("{url} is not a registry's API"),
    }
}

/// Returns the issuer of the certificate that the machine gets for `url`, which may be a proxy's.
async fn issuer(configuration: &HostConfiguration, url: &str) -> Option<String> {
    let (variables, (_, authority, _)) = (proxy_variables(configuration).unwrap_or_default(), split_url(url)?);
    let variable =
        |name: &str| variables.lines().find_map(|line| Some(line.strip_prefix(name)?.strip_prefix('=')?.to_owned()));
    let (host, port) = authority
        .rsplit_once(':')
        .and_then(|(host, port)| Some((host, port.parse().ok()?)))
        .unwrap_or((authority, 443));
    // No certificate has this pin, and the mismatch names the issuer.
    let mut config = muster_trust::client_config(Anchor::Pin(Pin::from_bytes([0; 32])), None, None).ok()?;
    config.alpn_protocols.clear();
    let error = Egress::from_env("HTTPS_PROXY", variable)
        .tls(host, port, &Arc::new(config).into(), ISSUER_TIMEOUT)
        .await
        .err()?;
    if let VerifyError::PinMismatch { issuer, .. } = VerifyError::find(&error)? { Some(issuer) } else { None }
}

impl Convergence<'_> {
    pub(super) async fn registries(&mut self) -> Result<(), JobResult> {
        let (job, desired) = (self.job, self.desired);
        if !desired.settings.registries.is_empty() {
            job.require_containerd("registries").await?;
        }
        let edited = Box::pin(self.runtime_config()).await;
        if self.direction == Direction::Forward {
            edited.clone()?;
        }
        let (has_new_route, mut endpoints) = (self.record.needs_runtime_restart, Endpoint::required(desired));
        let restarted = edited.and(self.restart_runtime().await);
        let mut unnamed_images = Vec::new();
        if self.direction == Direction::Forward {
            restarted.clone()?;
            let previous = &self.record.applied;
            let has_new_route = has_new_route || proxy_variables(previous) != proxy_variables(desired);
            let tested = if has_new_route { Vec::new() } else { Endpoint::required(previous) };
            endpoints.retain(|endpoint| !tested.contains(endpoint));
            job.probe_registries(desired, &endpoints).await?;
            if has_new_route && desired.settings.proxy.is_some() && endpoints.is_empty() {
                job.probe_proxy().await?;
            }
            unnamed_images = Box::pin(self.record_working_pulls()).await?;
        }
        let of_registry = |registry: &Registry| {
            let (mirrors, own) = Endpoint::of(desired, registry);
            files(&registry.name, &mirrors, &own)
        };
        // Every CA exists before a file names it.
        let (cas, hosts): (Vec<_>, Vec<_>) = desired.settings.registries.iter().map(of_registry).unzip();
        self.sync(Subsystem::Registries, &Vec::from_iter(cas.into_iter().flatten().chain(hosts))).and(restarted)?;
        for image in &unnamed_images {
            Box::pin(job.restore_name(image)).await?;
        }
        for image in self.record.working_pulls.values() {
            match self.direction {
                Direction::Forward => Box::pin(job.check_pull(image)).await?,
                Direction::Back | Direction::BackWithoutRestart => Box::pin(job.restore_name(image)).await?,
            }
        }
        Ok(())
    }

    /// Records, for each registry whose settings change, an image of this node that can be pulled before the change.
    /// Returns the images whose names the attempt has removed: see [`Upgrade::pull_within`].
    async fn record_working_pulls(&mut self) -> Result<Vec<String>, JobResult> {
        let (job, desired, previous) = (self.job, self.desired, &self.record.applied);
        let has_changed = |registry: &&Registry| {
            let before = previous.settings.registry(&registry.name).map(|it| Endpoint::of(previous, it));
            before != Some(Endpoint::of(desired, registry))
        };
        // After an interruption, the machine may already have the new settings.
        let is_recorded = |registry: &&Registry| self.record.working_pulls.contains_key(&registry.name);
        let changed =
            Vec::from_iter(desired.settings.registries.iter().filter(|it| has_changed(it) && !is_recorded(it)));
        let mut unnamed_images = Vec::new();
        if changed.is_empty() || job.job.kind != JobKind::UpdateHost {
            return Ok(unnamed_images);
        }
        // A pull by digest moves no tag, so it cannot change what a Pod runs.
        let images = job.host.image_digests(SOCKET).await.unwrap_or_default();
        for Registry { name, .. } in changed {
            // containerd lists its images in a random order.
            if let Some(image) = images.iter().filter(|image| image.starts_with(&format!("{name}/"))).min() {
                match job.pull_within(image, WORKING_PULL_TIMEOUT).await? {
                    Ok(()) => {
                        self.record.working_pulls.insert(name.clone(), image.clone());
                        continue;
                    }
                    Err(error) if error.contains(NOT_A_MANIFEST) => unnamed_images.push(image.clone()),
                    Err(_) => {}
                }
            }
            job.reporter.line(format!("[host] no pull from {name} is tested: none is known to work"));
        }
        self.save().map(|()| unnamed_images)
    }
}

impl Upgrade<'_> {
    /// Checks whether the machine uses containerd, or has no runtime yet.
    pub(super) async fn uses_containerd(&self) -> bool {
        let has_none = !self.host.has_program("containerd") && self.kubeadm.image_pulls().await.socket.is_empty();
        has_none || self.host.answers(SOCKET).await || self.runtime().await != Runtime::Other
    }

    /// Fails unless the machine's runtime would follow the host setting `field`.
    pub(super) async fn require_containerd(&self, field: &str) -> Result<(), JobResult> {
        if self.uses_containerd().await {
            return Ok(());
        }
        Err(cannot_apply(format!(
            "this machine's container runtime would ignore {field}, which configures only containerd"
        )))
    }

    /// Tests the registries that `prepare-host` could not, because the machine had no runtime yet.
    pub(in crate::jobs) async fn probe_recorded_registries(&self) -> Result<(), JobResult> {
        let applied = HostRecord::load(self.host).applied;
        self.probe_registries(&applied, &Endpoint::required(&applied)).await
    }

    /// Pulls an image as the kubelet would. The inner result has the runtime's error.
    ///
    /// containerd (1.7.24 and 2.1.9) stores an endpoint's answer under the pulled name before it finds that it is
    /// not a manifest. If that name is a digest, later pulls of the image's tags fail from every endpoint. So
    /// such a pull removes the name. The image keeps its ID and its tags.
    async fn pull_within(&self, image: &str, limit: Duration) -> Result<Result<(), String>, JobResult> {
        let pulled = self.job.stop.run_until_cancelled(timeout(limit, self.host.pull_image(SOCKET, image))).await;
        let outcome = match pulled.ok_or(JobResult::Stopped)? {
            Ok(outcome) => outcome.map_err(|error| error.to_string()),
            Err(_) => Err(format!("no answer within {} s", limit.as_secs())),
        };
        if outcome.as_ref().is_err_and(|error| error.contains(NOT_A_MANIFEST)) {
            match Box::pin(self.ctr(SOCKET, &["images", "remove", image])).await {
                Ok(_) => {}
                Err(JobResult::Failed(failure)) => self.reporter.line(format!(
                    "[host] warning: containerd keeps an unusable entry for {image}: {}",
                    failure.message
                )),
                Err(stopped) => return Err(stopped),
            }
        }
        Ok(outcome)
    }

    /// Pulls an image of the node by its digest, because [`Self::pull_within`] may have removed that name.
    /// A failure is only a warning, because the kubelet pulls a name that a Pod needs.
    async fn restore_name(&self, image: &str) -> Result<(), JobResult> {
        if let Err(error) = self.pull_within(image, WORKING_PULL_TIMEOUT).await? {
            let cause = self.scrubber.foreign_line(without_reference(&error, image));
            self.reporter.line(format!("[host] warning: containerd does not pull {image}: {cause}"));
        }
        Ok(())
    }

    /// Fails if `image`, which could be pulled with the previous settings, no longer can.
    async fn check_pull(&self, image: &str) -> Result<(), JobResult> {
        let started_at = Instant::now();
        while let Err(error) = self.pull_within(image, PROBE_TIMEOUT).await? {
            let cause = self.scrubber.foreign_line(without_reference(&error, image));
            let problem = format!("with the new settings, containerd no longer pulls {image}: {cause}");
            self.pause(started_at, PULL_RETRY_TIME, Cause::ImagePull, &problem).await?;
        }
        self.reporter.line(format!("[host] containerd pulls {image}"));
        Ok(())
    }

    /// Returns the runtime's error for a pull from [`PROBE_HOST`], which has these files during the pull.
    async fn pull_probe(&self, files: impl Iterator<Item = File>) -> Result<String, JobResult> {
        let directory = format!("{HOSTS_DIR}/{PROBE_HOST}");
        self.host.remove_all(&directory).map_err(write_failure(&directory))?;
        for File { path, mode, content } in files {
            self.host.write_atomic(&path, mode, content.as_bytes()).map_err(write_failure(&path))?;
        }
        let image = format!("{PROBE_HOST}/muster/probe:none");
        let pulled = self.pull_within(&image, PROBE_TIMEOUT).await;
        self.host.remove_all(&directory).map_err(write_failure(&directory))?;
        Ok(match pulled? {
            Ok(()) => ": not found".to_owned(),
            Err(error) => without_reference(&error, &image).to_owned(),
        })
    }

    /// Checks that the runtime reaches its proxy, and that the proxy accepts its credentials.
    async fn probe_proxy(&self) -> Result<(), JobResult> {
        let error =
            if self.host.answers(SOCKET).await { self.pull_probe(std::iter::empty()).await? } else { String::new() };
        if !["proxyconnect", "Proxy Authentication Required", "\": Unauthorized"].iter().any(|it| error.contains(it)) {
            return Ok(());
        }
        Err(failed(
            Cause::ImagePull,
            format!("containerd cannot use the proxy: {}", self.scrubber.foreign_line(&error)),
        ))
    }

    /// Makes a running containerd send an authenticated request to each endpoint.
    async fn probe_registries(
        &self,
        configuration: &HostConfiguration,
        endpoints: &[Endpoint],
    ) -> Result<(), JobResult> {
        if endpoints.is_empty() || (self.job.kind != JobKind::UpdateHost && !self.host.answers(SOCKET).await) {
            return Ok(());
        }
        let authenticates_tokens = self.containerd_version().await >= Some(AUTHENTICATES_TOKENS);
        for endpoint in endpoints {
            let ((ca, hosts), url) = (files(PROBE_HOST, &[], endpoint), &endpoint.url);
            let error = self.pull_probe(ca.into_iter().chain([hosts])).await?;
            let verdict = judge(&error, (!endpoint.credentials.is_empty()).then_some(authenticates_tokens));
            let (seen, fix) = match verdict {
                Ok(()) => {
                    self.reporter.line(format!("[host] containerd reaches {url}"));
                    continue;
                }
                Err(Refusal::Ignored) => {
                    let setting = format!("its registry config_path to \"{HOSTS_DIR}\"");
                    let fix = if configuration.settings.edit_runtime_config {
                        format!("a file other than {CONFIG} overrides the edit, so set {setting} there")
                    } else {
                        format!("set host.editRuntimeConfig: true, or {setting} in {CONFIG}")
                    };
                    return Err(cannot_apply(format!("containerd would ignore registries: {fix}")));
                }
                Err(Refusal::Credentials) if !authenticates_tokens && !error.contains("basic auth") => (
                    format!("{url} uses a token service, to which containerd sends no credentials before version 2.1"),
                    "Upgrade containerd, or use imagePullSecrets for this registry",
                ),
                Err(Refusal::Credentials) => {
                    (format!("{url} refuses the credentials"), "Correct username and passwordFile")
                }
                Err(Refusal::Certificate) => {
                    let by =
                        Box::pin(issuer(configuration, url)).await.map(|it| format!(", which was issued by {it:?}"));
                    let fix = "Correct the registry's ca, or add the CA of a proxy that inspects TLS to trustedCAs";
                    (format!("containerd does not trust the certificate of {url}{}", by.unwrap_or_default()), fix)
                }
                Err(Refusal::Proxy) => (
                    format!("the proxy does not connect to {url}"),
                    "Correct the proxy's settings or rules, or add the host to noProxy",
                ),
                Err(Refusal::NotARegistry) => (not_a_registry(url), "Correct the URL"),
                Err(Refusal::Unreachable) => {
                    (format!("containerd cannot reach {url}"), "Check its name, its firewall and the proxy")
                }
            };
            let message = format!("{seen} ({}). {fix}", self.scrubber.foreign_line(&error));
            // An outage of a registry must not keep a machine that has its images from joining.
            if self.job.kind == JobKind::UpdateHost || verdict != Err(Refusal::Unreachable) {
                return Err(failed(Cause::ImagePull, message));
            }
            self.reporter.line(format!("[host] warning: {message}"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn start_page_of_a_web_interface_is_not_taken_for_a_missing_image() {
        let error = "unexpected media type text/html for sha256:0f1e: not found";
        assert_eq!((judge(error, None), judge(": not found", None)), (Err(Refusal::NotARegistry), Ok(())));
        assert!(not_a_registry("https://m.org:8443/hub").ends_with(" at https://m.org:8443/v2/hub"));
        assert_eq!(not_a_registry("https://m.org"), "https://m.org is not a registry's API");
    }

    #[test]
    fn mirror_gets_the_ca_and_password_of_its_own_entry_and_the_registry_does_not() {
        let configuration: HostConfiguration = serde_json::from_value(json!({
            "settings": { "registries": [
                { "name": "docker.io", "mirrors": ["https://m.org/v2/hub/", "http://cache:5000"] },
                { "name": "m.org", "ca": "ca", "username": "ann", "passwordFile": "password" },
            ] },
            "contents": { "ca": "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----", "password": "p\"w\n" },
        }))
        .unwrap();
        let (mirrors, own) = Endpoint::of(&configuration, &configuration.settings.registries[0]);
        let (ca, hosts) = files("docker.io", &mirrors, &own);
        let expected = json!({ "server": "https://registry-1.docker.io", "host": {
            "https://m.org/v2/hub": {
                "capabilities": ["pull", "resolve"], "override_path": true,
                "ca": "/etc/containerd/certs.d/m.org/ca-muster.crt", "header": { "Authorization": "Basic YW5uOnAidw==" },
            },
            "http://cache:5000": { "capabilities": ["pull", "resolve"] },
        } });
        assert_eq!(
            (toml::from_str::<Value>(&hosts.content).unwrap(), hosts.mode, ca.is_some()),
            (expected, 0o600, false)
        );
        let required = Vec::from_iter(Endpoint::required(&configuration).into_iter().map(|it| it.url));
        assert_eq!(required, ["https://m.org/v2/hub", "http://cache:5000", "https://m.org"]);
    }
}
