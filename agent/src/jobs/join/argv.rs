//! Builds kubeadm command lines. Arguments never contain secrets, only paths of files that do.

use crate::instruction::JobKind;

/// The kubeadm phases that [`JobKind::JoinPrepare`], the first step of a control-plane join, skips
/// because they need etcd or the local API server.
const PREPARE_SKIPS: &[&str] = &["etcd-join", "kubelet-wait-bootstrap", "control-plane-join", "wait-control-plane"];

/// The kubeadm phases that [`JobKind::JoinFinish`], the last step of a control-plane join, skips
/// because earlier steps ran them.
const FINISH_SKIPS: &[&str] = &["preflight", "control-plane-prepare", "check-etcd", "kubelet-start", "etcd-join"];

/// The first Kubernetes minor version whose `kubeadm join` has the phase `etcd-join`. The phase is
/// hidden from the help output until 1.34.
const ETCD_JOIN_SINCE: u32 = 31;

/// Returns the kubeadm arguments for an init or join job, or `None` for any other `kind`.
///
/// `user_skips` is the `skipPhases` field of the kubeadm configuration. Its phases are added to
/// `--skip-phases`, because that flag overrides the field.
pub(super) fn join_arguments(kind: JobKind, config: &str, user_skips: &[String]) -> Option<Vec<String>> {
    let (words, own_skips): (&[&str], &[&str]) = match kind {
        JobKind::Init => (&["init"], &[]),
        JobKind::JoinPrepare => (&["join"], PREPARE_SKIPS),
        JobKind::JoinEtcd => (&["join", "phase", "etcd-join"], &[]),
        JobKind::JoinFinish => (&["join"], FINISH_SKIPS),
        JobKind::JoinWhole | JobKind::JoinWorker => (&["join"], &[]),
        _ => return None,
    };
    let mut arguments: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
    arguments.extend(["--config".to_owned(), config.to_owned()]);
    if kind == JobKind::Init {
        arguments.extend(["--upload-certs", "--skip-token-print", "--skip-certificate-key-print"].map(str::to_owned));
    }
    if !own_skips.is_empty() {
        let mut skips: Vec<&str> = own_skips.to_vec();
        skips.extend(user_skips.iter().map(String::as_str).filter(|phase| !own_skips.contains(phase)));
        arguments.push(format!("--skip-phases={}", skips.join(",")));
    }
    Some(arguments)
}

/// Returns the kubeadm arguments that finish an interrupted control-plane join
/// ([`JobKind::JoinWhole`]) whose etcd member is already a voter. `minor` is the Kubernetes minor
/// version, if known.
pub(super) fn join_remainder(config: &str, user_skips: &[String], minor: Option<u32>) -> Vec<String> {
    let arguments = join_arguments(JobKind::JoinFinish, config, user_skips).unwrap_or_default().into_iter();
    // kubeadm rejects unknown phase names.
    let lacks_phase = minor.is_some_and(|minor| minor < ETCD_JOIN_SINCE);
    arguments.map(|argument| if lacks_phase { argument.replace(",etcd-join", "") } else { argument }).collect()
}

/// Returns one kubeadm command line for each phase that is needed to finish an interrupted `kubeadm
/// init`. The control plane must already be running. Phases in `user_skips` are omitted.
pub(super) fn init_remainder(config: &str, user_skips: &[String]) -> Vec<Vec<String>> {
    let phase = |words: &[&str]| -> Vec<String> {
        ["init", "phase"].iter().chain(words).chain(&["--config", config]).map(|word| (*word).to_owned()).collect()
    };
    let skipped = |name: &str| user_skips.iter().any(|phase| phase == name);
    let mut calls = Vec::new();
    let rows: [(&str, &[&str]); 7] = [
        ("upload-config", &["upload-config", "all"]),
        ("upload-certs", &["upload-certs", "--upload-certs", "--skip-certificate-key-print"]),
        ("mark-control-plane", &["mark-control-plane"]),
        ("bootstrap-token", &["bootstrap-token", "--skip-token-print"]),
        ("kubelet-finalize", &["kubelet-finalize", "all"]),
        ("addon/coredns", &["addon", "coredns"]),
        ("addon/kube-proxy", &["addon", "kube-proxy"]),
    ];
    for (name, words) in rows {
        let parent = name.split('/').next().unwrap_or(name);
        if !skipped(name) && !skipped(parent) {
            calls.push(phase(words));
        }
    }
    calls
}

#[cfg(test)]
mod tests {
    use super::*;

    const F: &str = "/etc/muster/kubeadm.yaml";

    fn line(kind: JobKind, user_skips: &[&str]) -> String {
        let user_skips: Vec<String> = user_skips.iter().map(|phase| (*phase).to_owned()).collect();
        join_arguments(kind, F, &user_skips).unwrap().join(" ")
    }

    #[test]
    fn each_init_or_join_job_kind_produces_the_expected_kubeadm_arguments() {
        let table = [
            (JobKind::Init, "init --config F --upload-certs --skip-token-print --skip-certificate-key-print"),
            (
                JobKind::JoinPrepare,
                "join --config F --skip-phases=etcd-join,kubelet-wait-bootstrap,control-plane-join,wait-control-plane",
            ),
            (JobKind::JoinEtcd, "join phase etcd-join --config F"),
            (
                JobKind::JoinFinish,
                "join --config F --skip-phases=preflight,control-plane-prepare,check-etcd,kubelet-start,etcd-join",
            ),
            (JobKind::JoinWhole, "join --config F"),
            (JobKind::JoinWorker, "join --config F"),
        ];
        for (kind, expected) in table {
            assert_eq!(line(kind, &[]), expected.replace('F', F), "{kind:?}");
        }
        for kind in JobKind::ALL.iter().copied() {
            assert_eq!(join_arguments(kind, F, &[]).is_some(), kind.is_join_call(), "{kind:?}");
        }
    }

    #[test]
    fn phases_skipped_in_the_kubeadm_config_are_added_to_the_skip_phases_flag() {
        let line = line(JobKind::JoinFinish, &["preflight", "control-plane-join/mark-control-plane"]);
        assert!(line.ends_with("etcd-join,control-plane-join/mark-control-plane"), "{line}");
        assert_eq!(line.matches("preflight").count(), 1);
    }

    #[test]
    fn worker_join_does_not_pass_the_skip_phases_flag_to_kubeadm() {
        assert!(!line(JobKind::JoinWorker, &["preflight"]).contains("--skip-phases"));
    }

    #[test]
    fn resumed_init_does_not_run_phases_that_the_configuration_skips() {
        let all = init_remainder(F, &[]);
        assert_eq!(all.len(), 7);
        assert!(all.iter().all(|call| call.ends_with(&["--config".to_owned(), F.to_owned()])));
        let names = |user_skips: &[&str]| -> Vec<String> {
            let user_skips: Vec<String> = user_skips.iter().map(|phase| (*phase).to_owned()).collect();
            init_remainder(F, &user_skips).into_iter().map(|call| call[2..].join(" ")).collect()
        };
        assert!(!names(&["addon"]).iter().any(|call| call.starts_with("addon")));
        assert!(!names(&["addon/kube-proxy"]).iter().any(|call| call.contains("kube-proxy")));
    }
}
