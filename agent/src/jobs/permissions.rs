//! Sets the modes and owners that the CIS Kubernetes Benchmark requires and kubeadm does not. See
//! docs/reference/cis-benchmark.md.

use serde_json::Value;

use crate::clients::api::items;
use crate::host::Host;
use crate::host::commands::{mk_call, run_checked};
use crate::host::content::read_text;
use crate::host::static_pods::ETCD;
use crate::instruction::JobKind;
use crate::jobs::JobReporter;
use crate::jobs::configuration::manifest;
use crate::jobs::kubeadm::units::{KUBELET_UNITS, UNIT_DIR, VENDOR_UNIT_DIRS};

/// Checks whether a job of this kind can create or replace the files. An adoption changes none.
pub(crate) fn may_be_changed_by(kind: JobKind) -> bool {
    let is_update =
        matches!(kind, JobKind::UpdateControlPlane | JobKind::UpdateKubelet | JobKind::ConvertKubelet | JobKind::Patch);
    is_update || (kind.ends_join() && kind != JobKind::Adopt)
}

/// Restricts the kubelet's unit files (check 4.1.1), and sets the owner of etcd's data directory
/// (check 1.1.12). The node works without either, so a failure is only a line in the job's log.
pub(crate) async fn restrict(host: &dyn Host, reporter: &JobReporter) {
    let mut problems = restrict_kubelet_units(host);
    if let Some(directory) = directory_for_etcd_account(host) {
        // Another owner was chosen by a user, or by kubeadm's gate RootlessControlPlane.
        let chown = mk_call("chown", &["--from=0:0", "etcd:etcd", &directory]);
        problems.extend(run_checked(host, chown).await.err());
    }
    for problem in problems {
        reporter.line(format!("[permissions] warning: {problem}"));
    }
}

/// Makes the unit files private, and returns a message for each that stays readable.
fn restrict_kubelet_units(host: &dyn Host) -> Vec<String> {
    let mut problems = Vec::new();
    for directory in [UNIT_DIR].into_iter().chain(VENDOR_UNIT_DIRS) {
        for name in KUBELET_UNITS {
            let path = format!("{directory}/{name}");
            if let Err(error) = host.make_file_private(&path) {
                problems.push(format!("cannot set the mode of {path} to 0600: {error}"));
            }
        }
    }
    problems
}

/// Returns etcd's data directory if the machine has the account `etcd`, and etcd can use a
/// directory of that account.
///
/// kubeadm runs etcd as root, which needs `CAP_DAC_OVERRIDE` for that. Runtimes grant it by default,
/// but a container's own security context can drop it or set another user.
fn directory_for_etcd_account(host: &dyn Host) -> Option<String> {
    if !read_text(host, "/etc/passwd").lines().any(|line| line.starts_with("etcd:")) {
        return None;
    }
    let pod = manifest::parse(&read_text(host, &ETCD.manifest()));
    let has_own_context = |container: &Value| !container["securityContext"].is_null();
    if items(&pod["spec"]["containers"]).iter().any(has_own_context)
        || !pod["spec"]["securityContext"]["runAsUser"].is_null()
    {
        return None;
    }
    manifest::path_on_host(&pod, manifest::flag(&pod, "data-dir")?)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    use serde_json::json;

    use super::*;
    use crate::host::RealHost;

    #[test]
    fn kubelet_units_become_private_but_the_target_of_a_symlink_does_not() {
        let root = tempfile::tempdir().unwrap();
        let host = RealHost::new(root.path().to_owned(), "", String::new());
        let files = [
            ("/usr/lib/systemd/system/kubelet.service", 0o600),
            ("/etc/systemd/system/kubelet.service.d/10-kubeadm.conf", 0o600),
            ("/etc/systemd/system/containerd.service", 0o644),
            ("/dev/null", 0o644),
        ];
        for (path, _) in files {
            host.write_atomic(path, 0o644, b"").unwrap();
        }
        // As `systemctl mask` does.
        symlink(host.real_path("/dev/null"), host.real_path("/etc/systemd/system/kubelet.service")).unwrap();

        assert_eq!(restrict_kubelet_units(&host), [""; 0]);
        for (path, mode) in files {
            assert_eq!(fs::metadata(host.real_path(path)).unwrap().permissions().mode() & 0o777, mode, "{path}");
        }
    }

    #[test]
    fn etcd_account_gets_the_data_directory_only_if_etcd_keeps_its_access() {
        let root = tempfile::tempdir().unwrap();
        let host = RealHost::new(root.path().to_owned(), "", String::new());
        let directory = |accounts: &str, pod: &Value| {
            host.write_atomic("/etc/passwd", 0o644, accounts.as_bytes()).unwrap();
            host.write_atomic(&ETCD.manifest(), 0o600, pod.to_string().as_bytes()).unwrap();
            directory_for_etcd_account(&host)
        };
        let accounts = "root:x:0:0::/root:/bin/sh\netcd:x:990:990::/:/usr/sbin/nologin\n";
        let stock = json!({ "spec": {
            "securityContext": { "seccompProfile": { "type": "RuntimeDefault" } },
            "containers": [{
                "command": ["etcd", "--data-dir=/data"],
                "volumeMounts": [{ "name": "data", "mountPath": "/data" }],
            }],
            "volumes": [{ "name": "data", "hostPath": { "path": "/srv/etcd" } }],
        } });
        assert_eq!(directory(accounts, &stock).as_deref(), Some("/srv/etcd"));
        assert_eq!(directory("kubeadm-etcd:x:990:990::/:/bin/false\n", &stock), None);
        assert_eq!(directory(accounts, &Value::Null), None);

        let mut without_capabilities = stock.clone();
        without_capabilities["spec"]["containers"][0]["securityContext"] =
            json!({ "capabilities": { "drop": ["ALL"] } });
        assert_eq!(directory(accounts, &without_capabilities), None);
        let mut other_user = stock;
        other_user["spec"]["securityContext"]["runAsUser"] = json!(1000);
        assert_eq!(directory(accounts, &other_user), None);
    }
}
