//! Tests that common log errors produce the right hint, despite harmless errors in the same log.

use super::failures::{fail, failing};

const KUBELET: &str = "/var/log/kubelet.log";
const RUNTIME: &str = "/var/log/containerd.log";
const API: &str = "/var/log/pods/kube-system_kube-apiserver-n1_1/kube-apiserver/0.log";
const ETCD: &str = "/var/log/pods/kube-system_etcd-n1_2/etcd/0.log";

const KUBELET_EXIT_PREFIX: &str = "E1223 10:00:00.1 1 run.go:72] \"command failed\" err=";
const SANDBOX: &str = "level=error msg=\"RunPodSandbox failed\" error=";
const WARNING_PREFIX: &str = "{\"level\":\"warn\",\"msg\":";

/// Test cases: log path, line prefix, error text and a substring of the expected hint.
#[rustfmt::skip]
const LINES: &[(&str, &str, &str, &str)] = &[
    (KUBELET, KUBELET_EXIT_PREFIX, "Failed to enforce System Reserved Cgroup Limits on system.slice", "enforceNodeAllocatable"),
    (KUBELET, KUBELET_EXIT_PREFIX, "invalid Node Allocatable configuration", "kubeReserved"),
    (KUBELET, KUBELET_EXIT_PREFIX, "failed to get rootfs info: could not find device with major: 0", "/var/lib/kubelet"),
    (KUBELET, KUBELET_EXIT_PREFIX, "failed to initialize top level QOS containers", "cgroup.controllers"),
    (KUBELET, KUBELET_EXIT_PREFIX, "open /proc/sys/vm/overcommit_memory: read-only file system", "KubeletInUserNamespace"),
    (KUBELET, KUBELET_EXIT_PREFIX, "unknown reserved Kubernetes labels specified with --node-labels", "`labels`"),
    (KUBELET, KUBELET_EXIT_PREFIX, "unknown service runtime.v1.RuntimeService", "disabled_plugins"),
    (KUBELET, "kubelet.service: ", "Failed at step EXEC spawning /usr/bin/kubelet", "ExecStart"),
    (RUNTIME, SANDBOX, "error jailing process inside rootfs: pivot_root .: invalid argument", "switch_root"),
    (RUNTIME, SANDBOX, "failed to create sandbox: error adding seccomp filter rule", "libseccomp"),
    (RUNTIME, SANDBOX, "failed to get sandbox image: no match for platform in manifest", "architectures"),
    (API, "", "This program can only be run on AMD64 processors with v2 microarchitecture support.", "`host`"),
    (API, KUBELET_EXIT_PREFIX, "error while parsing encryption provider configuration file", "base64"),
    (API, "W1223 10:00:00.1 1 a.go:1] ", "unable to transform key /registry/secrets/a", "same encryption"),
    (API, "F1223 10:00:00.1 1 a.go:1] ", "Error creating leases: context deadline exceeded", "reach etcd"),
    (ETCD, WARNING_PREFIX, "remote error: tls: bad certificate", "etcd/ca.crt"),
    (ETCD, WARNING_PREFIX, "slow fdatasync", "SSD"),
    (ETCD, "{\"level\":\"fatal\",\"error\":", "member count is unequal", "member remove"),
];

#[tokio::test]
async fn common_log_errors_produce_matching_hints() {
    let harmless = "level=warning msg=\"failed to load plugin devmapper\" error=\"devmapper not configured\"";
    for (log, start, expected, fix) in LINES {
        let host = failing();
        let stream = if log.contains("/pods/") { "T stderr F " } else { "" };
        host.write(RUNTIME, harmless);
        host.write(log, &format!("{stream}{start}{expected}\n{stream}{harmless}\n"));
        let message = fail(&host).await.0.message;
        let (seen, to_do) = message.split_once(". Fix: ").unwrap();
        assert!(seen.contains(expected) && !seen.contains("devmapper") && to_do.contains(fix), "{message}");
    }
}
