//! Detects the container runtime that the kubelet will use, and checks that it serves the CRI.

use super::read;
use crate::host::Host;
use crate::host::commands::version_line;
use crate::jobs::kubeadm::logs;
use crate::jobs::kubeadm::runtime::{RUNTIMES, listening_sockets};
use crate::preflight::{Finding, Preflight, Requirements};

const CONTAINERD_CONFIG: &str = "/etc/containerd/config.toml";

/// Detects the container runtime and records it in `report`. Uses the socket from the cluster's
/// configuration if one is set, and otherwise the first socket that responds. Returns a finding if
/// the runtime does not serve the CRI.
pub(super) async fn inspect(host: &dyn Host, requirements: &Requirements, report: &mut Preflight) -> Option<Finding> {
    let socket = match requirements.cri_socket.as_str() {
        "" => *listening_sockets(host).await.first()?,
        named if host.answers(named).await => named,
        _ => return None,
    };
    report.cri_socket = socket.to_owned();
    let known = RUNTIMES.into_iter().find(|(_, program, _)| socket.ends_with(&format!("/{program}.sock")));
    report.container_runtime = match known {
        Some((name, program, _)) => format!("{name} {}", version(host, program).await).trim_end().to_owned(),
        None => "unknown".to_owned(),
    };
    if !host.is_cri_unimplemented(socket).await {
        return None;
    }
    let config = read(host, CONTAINERD_CONFIG);
    let list = config.lines().skip_while(|line| !line.trim_start().starts_with("disabled_plugins")).collect::<String>();
    let advice = if list.split(']').next().is_some_and(|list| list.contains("cri")) {
        format!("remove \"cri\" from disabled_plugins in {CONTAINERD_CONFIG}, and restart containerd")
    } else {
        let last_error = logs::last_runtime_error(host).await;
        format!(
            "remove \"cri\" from containerd's disabled_plugins if it is listed, and restart containerd. Otherwise \
             its CRI plugin has failed, or the runtime is too old (containerd before 1.6, CRI-O before 1.20){last_error}"
        )
    };
    let message = format!("{socket} responds, but does not serve the CRI that the kubelet needs: {advice}");
    Some(Finding { check: "ContainerRuntimeWithoutCri".to_owned(), message, fatal: true, ..Finding::default() })
}

async fn version(host: &dyn Host, program: &'static str) -> String {
    let line = version_line(host, program, &["--version"]).await;
    let mut words = line.split_whitespace().map(|word| word.trim_start_matches('v'));
    words
        .find(|word| word.starts_with(|c: char| c.is_ascii_digit()) && word.contains('.'))
        .unwrap_or_default()
        .to_owned()
}
