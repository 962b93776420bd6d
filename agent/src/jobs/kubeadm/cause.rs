//! Maps kubeadm's error messages to causes.

use muster_model::Cause;

/// A kubeadm failure, as parsed from its output.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Diagnosis {
    /// The classified cause of the failure.
    pub cause: Cause,
    /// kubeadm's last error message, without the prefix and stack trace.
    pub message: String,
    /// The phase that failed, if kubeadm reported it.
    pub phase: Option<String>,
}

impl Diagnosis {
    /// Returns whether kubeadm failed before modifying the machine: during preflight or before its
    /// first phase.
    pub fn left_untouched(&self) -> bool {
        self.phase.as_deref().is_none_or(|phase| phase == "preflight")
    }
}

/// Maps the name of a failed kubeadm preflight check (`[ERROR Name]: …`) to a failure cause. More
/// specific names come first.
const CHECKS: &[(&str, Cause)] = &[
    ("FileAvailable--etc-kubernetes-kubelet.conf", Cause::AlreadyJoined),
    ("FileAvailable-", Cause::Leftovers),
    ("DirAvailable-", Cause::Leftovers),
    ("Port-", Cause::PortInUse),
    ("ImagePull", Cause::ImagePull),
    ("CRI", Cause::ContainerRuntime),
    ("ContainerRuntimeVersion", Cause::ContainerRuntime),
    ("Swap", Cause::Swap),
    ("SystemVerification", Cause::SystemVerification),
    ("KubeletVersion", Cause::KubeletTooNew),
    ("KubernetesVersion", Cause::UnsupportedVersion),
];

/// Maps a substring of kubeadm's error message to a failure cause. The first match wins, so more
/// specific patterns come first.
const ERROR_PATTERNS: &[(&str, Cause)] = &[
    ("no space left on device", Cause::DiskFull),
    ("failed to create new CRI runtime service", Cause::ContainerRuntime),
    ("none of the public keys", Cause::PinMismatch),
    ("failed to verify JWS signature", Cause::TokenRejected),
    ("could not find a JWS signature", Cause::TokenExpired),
    ("invalid discovery token CA certificate hash", Cause::MalformedPin),
    ("certificate key decoding error", Cause::MalformedCertificateKey),
    ("invalid certificate key size", Cause::MalformedCertificateKey),
    ("the bootstrap token is invalid", Cause::MalformedToken),
    ("Secret \"kubeadm-certs\" was not found", Cause::CertificateKeyGone),
    ("message authentication failed", Cause::CertificateKeyMismatch),
    ("doesn't have a stable controlPlaneEndpoint", Cause::NoStableEndpoint),
    ("conditions for hosting a new control plane instance", Cause::CertificatesMissing),
    ("failed while waiting for TLS bootstrap", Cause::CsrNotApproved),
    ("failed while waiting for the kubelet", Cause::KubeletUnhealthy),
    ("kubelet is not healthy", Cause::KubeletUnhealthy),
    ("already exists in the cluster", Cause::NameTaken),
    ("in sync with leader", Cause::LearnerNotInSync),
    ("too many learner members", Cause::TooManyLearners),
    ("etcdserver: unhealthy cluster", Cause::EtcdUnhealthy),
    ("etcd cluster is not healthy", Cause::EtcdUnhealthy),
    ("error execution phase check-etcd", Cause::EtcdUnhealthy),
    ("failed to pull image", Cause::ImagePull),
    ("upload-certs with an external CA", Cause::ExternalCa),
    ("this version of kubeadm only supports", Cause::UnsupportedVersion),
    ("uses an old API spec", Cause::InvalidConfiguration),
    ("could not find authentication credentials", Cause::InvalidConfiguration),
    ("can not mix", Cause::InvalidConfiguration),
    ("Invalid value:", Cause::InvalidConfiguration),
    ("strict decoding error", Cause::InvalidConfiguration),
    ("error unmarshaling configuration", Cause::InvalidConfiguration),
    ("invalid configuration", Cause::InvalidConfiguration),
    ("invalid phase name", Cause::InvalidConfiguration),
    ("Unauthorized", Cause::TokenRejected),
    ("orbidden", Cause::Forbidden),
    ("x509:", Cause::ApiServerUntrusted),
    ("error execution phase wait-control-plane", Cause::ControlPlaneUnhealthy),
    ("connection refused", Cause::ApiServerUnreachable),
    ("no route to host", Cause::ApiServerUnreachable),
    ("network is unreachable", Cause::ApiServerUnreachable),
    ("no such host", Cause::ApiServerUnreachable),
    ("i/o timeout", Cause::ApiServerUnreachable),
    ("Client.Timeout", Cause::ApiServerUnreachable),
    ("was refused - did you specify the right host", Cause::ApiServerUnreachable),
    ("Unable to connect to the server", Cause::ApiServerUnreachable),
    ("context deadline exceeded", Cause::ApiServerUnreachable),
];

/// The endings of the error message that Go's HTTP client produces when a proxy refuses a `CONNECT`
/// request: the quoted URL, then only the HTTP status text. Errors from an API server end in a full
/// sentence instead.
const PROXY_ERROR_SUFFIXES: [&str; 5] = [
    "\": Forbidden",
    "\": Proxy Authentication Required",
    "\": Bad Gateway",
    "\": Service Unavailable",
    "\": Gateway Timeout",
];

/// The hint appended to an error that came from an HTTP proxy.
const PROXY_HINT: &str = "; the request went through the HTTP proxy of the agent's environment: add the cluster's endpoint to NO_PROXY there, and restart the agent";

/// Diagnoses a failure from kubeadm's `output` (stdout and stderr lines, in order). Returns `None`
/// if the output contains no error.
pub fn diagnose<'a>(output: impl IntoIterator<Item = &'a str>) -> Option<Diagnosis> {
    let lines: Vec<&str> = output.into_iter().collect();
    let mut error = last_error(&lines)?;
    let checks: Vec<&str> = lines.iter().filter_map(|line| line.trim_start().strip_prefix("[ERROR ")).collect();
    // Since 1.34, a preflight error that belongs to no check is printed before the last line.
    let list = lines.iter().position(|line| line.starts_with("[preflight] Some fatal errors occurred"));
    if let Some(line) = list.and_then(|at| lines.get(at + 1)).filter(|_| checks.is_empty()) {
        error = format!("{error}: {line}");
    }
    error.truncate(error.find("[preflight] If you know").unwrap_or(error.len()));
    let phase = error.split("error execution phase ").nth(1).and_then(|rest| rest.split(':').next());
    let failed_checks = error.contains("preflight") && !checks.is_empty();
    let mut cause = if failed_checks { cause_from_checks(&checks) } else { cause_from_message(&error) };
    // `[ERROR Name]: text` is reported as `Name: text`.
    let summary = || checks.iter().map(|check| check.replacen("]: ", ": ", 1)).collect::<Vec<_>>().join("; ");
    let mut message = if failed_checks { summary() } else { error.clone() };
    let is_of_proxy = error.contains("proxyconnect tcp") || PROXY_ERROR_SUFFIXES.iter().any(|end| error.ends_with(end));
    // Images are pulled by the container runtime, which has its own proxy settings.
    if is_of_proxy && !failed_checks && cause != Cause::ImagePull {
        // The proxy's 403 is no decision of RBAC.
        (cause, message) = (Cause::ApiServerUnreachable, message + PROXY_HINT);
    }
    Some(Diagnosis {
        cause,
        message: message.trim_start_matches("error: ").trim().to_owned(),
        phase: phase.map(|phase| phase.trim().to_owned()),
    })
}

fn cause_from_checks(checks: &[&str]) -> Cause {
    let known = CHECKS.iter().find(|(name, _)| checks.iter().any(|check| check.starts_with(name)));
    known.map_or(Cause::PreflightFailed, |(_, cause)| *cause)
}

pub(super) fn cause_from_message(error: &str) -> Cause {
    ERROR_PATTERNS.iter().find(|(words, _)| error.contains(words)).map_or(Cause::Unknown, |(_, cause)| *cause)
}

/// Returns the last kubeadm or kubectl error in `lines`, without the stack trace or the hint on how
/// to get one.
fn last_error(lines: &[&str]) -> Option<String> {
    let start = lines.iter().rposition(|line| begins_error(line))?;
    let block = lines[start..].iter().enumerate().take_while(|(at, line)| *at == 0 || !ends_error(line));
    Some(block.map(|(_, line)| line.trim_end()).filter(|line| !line.is_empty()).collect::<Vec<_>>().join("\n"))
}

fn begins_error(line: &str) -> bool {
    [
        "error: ",
        "error execution phase ",
        "Error from server",
        "Unable to connect to the server",
        "The connection to the server",
    ]
    .iter()
    .any(|start| line.starts_with(start))
}

fn ends_error(line: &str) -> bool {
    line.starts_with("To see the stack trace") || line.starts_with("k8s.io/") || line.starts_with("real\t")
}

#[cfg(test)]
mod tests;
