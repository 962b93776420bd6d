//! kubeadm's arguments. They never contain a secret: secrets are in the files that they name.

use crate::instruction::JobKind;

/// The phases that a control plane skips while it prepares: all that need etcd or its own API
/// server.
const PREPARE_SKIPS: &[&str] = &["etcd-join", "kubelet-wait-bootstrap", "control-plane-join", "wait-control-plane"];

/// The phases that are already done when a control plane finishes its join.
const FINISH_SKIPS: &[&str] = &["preflight", "control-plane-prepare", "check-etcd", "kubelet-start", "etcd-join"];

/// The first minor version whose kubeadm has the phase `etcd-join`, hidden until 1.34.
const ETCD_JOIN_SINCE: u32 = 31;

/// The arguments for a step that makes a member; `None` for other kinds. `theirs` are the
/// configuration's own `skipPhases`. kubeadm ignores those if `--skip-phases` is given, so the flag
/// lists both sets.
pub fn join_arguments(kind: JobKind, config: &str, theirs: &[String]) -> Option<Vec<String>> {
    let (words, ours): (&[&str], &[&str]) = match kind {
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
    if !ours.is_empty() {
        let mut skips: Vec<&str> = ours.to_vec();
        skips.extend(theirs.iter().map(String::as_str).filter(|phase| !ours.contains(phase)));
        arguments.push(format!("--skip-phases={}", skips.join(",")));
    }
    Some(arguments)
}

/// Returns the arguments that finish a [`JobKind::JoinWhole`] whose etcd member already votes.
/// `minor` is the minor version of Kubernetes, if known.
pub(super) fn join_remainder(config: &str, theirs: &[String], minor: Option<u32>) -> Vec<String> {
    let arguments = join_arguments(JobKind::JoinFinish, config, theirs).unwrap_or_default().into_iter();
    // kubeadm rejects the name of a phase that it does not have.
    let lacks_phase = minor.is_some_and(|minor| minor < ETCD_JOIN_SINCE);
    arguments.map(|argument| if lacks_phase { argument.replace(",etcd-join", "") } else { argument }).collect()
}

/// The phases of `kubeadm init` after the control plane answers, one call each; every one may be
/// repeated. `theirs` are the phases that the configuration skips.
pub fn init_remainder(config: &str, theirs: &[String]) -> Vec<Vec<String>> {
    let phase = |words: &[&str]| -> Vec<String> {
        ["init", "phase"].iter().chain(words).chain(&["--config", config]).map(|word| (*word).to_owned()).collect()
    };
    let skipped = |name: &str| theirs.iter().any(|phase| phase == name);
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

    fn line(kind: JobKind, theirs: &[&str]) -> String {
        let theirs: Vec<String> = theirs.iter().map(|phase| (*phase).to_owned()).collect();
        join_arguments(kind, F, &theirs).unwrap().join(" ")
    }

    #[test]
    fn each_verb_has_the_call_that_was_seen_to_work() {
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
    fn phases_that_the_configuration_skips_are_repeated_when_the_flag_is_given() {
        let line = line(JobKind::JoinFinish, &["preflight", "control-plane-join/mark-control-plane"]);
        assert!(line.ends_with("etcd-join,control-plane-join/mark-control-plane"), "{line}");
        assert_eq!(line.matches("preflight").count(), 1);
    }

    #[test]
    fn without_phases_of_ours_the_flag_is_absent_so_that_the_configuration_counts() {
        assert!(!line(JobKind::JoinWorker, &["preflight"]).contains("--skip-phases"));
    }

    #[test]
    fn the_remainder_of_an_init_leaves_out_what_the_configuration_skips() {
        let all = init_remainder(F, &[]);
        assert_eq!(all.len(), 7);
        assert!(all.iter().all(|call| call.ends_with(&["--config".to_owned(), F.to_owned()])));
        let names = |theirs: &[&str]| -> Vec<String> {
            let theirs: Vec<String> = theirs.iter().map(|phase| (*phase).to_owned()).collect();
            init_remainder(F, &theirs).into_iter().map(|call| call[2..].join(" ")).collect()
        };
        assert!(!names(&["addon"]).iter().any(|call| call.starts_with("addon")));
        assert!(!names(&["addon/kube-proxy"]).iter().any(|call| call.contains("kube-proxy")));
    }
}
