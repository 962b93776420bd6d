//! Makes the commands of each job with an effect succeed without that effect. The job must then fail.

use muster_model::ca_rotation::{PkiUpdate, UPDATE_PATH};
use muster_model::enums::OsUpdates;
use muster_model::etcd::MemberStatus;
use muster_model::host::{HOST_PATH, HostConfiguration};
use muster_model::maintenance::patch::Patch;
use serde_json::json;
use zeroize::Zeroizing;

use super::configuration_changes::{Generation, mk_adopted};
use super::conversions::convert;
use super::kubeconfigs::{FORMER, mk_node, switch};
use super::kubespray::mk_kubespray;
use super::scripted::Deaf;
use super::*;
use crate::instruction::PayloadFile;

pub(super) fn payload(path: &str, content: &Value) -> Payload {
    let content = Zeroizing::new(content.to_string().into_bytes());
    Payload {
        files: vec![PayloadFile { path: path.to_owned(), mode: 0o600, content, transient: true }],
        ..Payload::default()
    }
}

/// Returns the fault that makes a job of this kind ineffective, and a part of the expected error. Returns `None` if
/// the executor does not run the job.
fn case(kind: JobKind) -> Option<(Deaf, &'static str)> {
    Some(match kind {
        JobKind::PrepareUpdate | JobKind::PrepareImages => (Deaf::Runtime, "the container runtime lacks r/"),
        JobKind::UpdateControlPlane => (Deaf::Manifests, "kube-apiserver runs with another --profiling"),
        JobKind::UpgradeEtcd => (Deaf::Manifests, "etcd still runs 3.5.21"),
        JobKind::UpdateControlPlanePki => (Deaf::Signals, "did not restart"),
        JobKind::UpdateKubelet => (Deaf::Kubelet, "/configz lacks the new value of maxPods"),
        JobKind::UpdateKubeconfigs | JobKind::UpdateKubeletPki | JobKind::RestartKubelet => {
            (Deaf::Systemd, "the kubelet was not restarted")
        }
        JobKind::PrepareHost | JobKind::UpdateHost => (Deaf::Kernel, "reduced the sysctl vm.nr_hugepages from 64 to 0"),
        JobKind::PreparePatch => (Deaf::Apt, "cannot get the canary's fix 2"),
        JobKind::Patch => (Deaf::Apt, "did not install fix 2"),
        JobKind::DefragmentEtcd => (Deaf::Etcd, "90 of the 100 MiB of etcd's database are still free"),
        JobKind::ConvertEtcd => (Deaf::Manifests, "the static Pod is the member"),
        JobKind::ConvertKubelet => (Deaf::Kubelet, "/configz has another maxPods than before"),
        JobKind::UpgradeAgent => return None,
        // It changes nothing, and its result is the answer of a real API server.
        JobKind::RunSnapshotCopy => return None,
        _ => panic!("{kind} declares an effect, so it needs a case"),
    })
}

async fn run(kind: JobKind, deaf: Option<Deaf>) -> Result<(), Failure> {
    let (host, target) = match kind {
        JobKind::UpdateKubeconfigs => (mk_node(&[("kubelet", FORMER)]), Target::default()),
        JobKind::ConvertEtcd | JobKind::ConvertKubelet => (mk_kubespray(3), Target::default()),
        _ => mk_adopted(),
    };
    host.world().deaf = deaf;
    match kind {
        JobKind::UpdateControlPlane => Generation::with_flag(1, "profiling", "false").run(&host, kind).await,
        JobKind::UpdateKubelet => {
            Generation { number: 1, pool: json!({ "maxPods": 200 }), ..Generation::default() }.run(&host, kind).await
        }
        JobKind::UpdateKubeconfigs => switch(&host, kind, FORMER).await,
        JobKind::DefragmentEtcd => {
            let database = MemberStatus { db_bytes: 100 << 20, used_bytes: 10 << 20, ..MemberStatus::default() };
            host.world().etcd_databases = vec![database];
            execute_argument(&Kubeadm::new(host), kind, JobArgument::None, Payload::default()).await
        }
        JobKind::ConvertEtcd | JobKind::ConvertKubelet => convert(&host, kind).await,
        JobKind::RestartKubelet => {
            execute_argument(&Kubeadm::new(host), kind, JobArgument::None, Payload::default()).await
        }
        JobKind::UpdateControlPlanePki | JobKind::UpdateKubeletPki => {
            execute_with(&host, kind, &target, payload(UPDATE_PATH, &json!(PkiUpdate::default()))).await
        }
        JobKind::PrepareHost | JobKind::UpdateHost => {
            host.world().write("/proc/sys/vm/nr_hugepages", "0");
            let settings = serde_json::from_value(json!({ "sysctls": { "vm.nr_hugepages": 64 } })).unwrap();
            let desired = json!(HostConfiguration { settings, digest: "1".to_owned(), ..Default::default() });
            execute_with(&host, kind, &Target { generation: 1, ..target }, payload(HOST_PATH, &desired)).await
        }
        JobKind::PreparePatch | JobKind::Patch => {
            let patch = Patch { updates: OsUpdates::All, packages: vec!["fix:all=2".to_owned()], ..Patch::default() };
            let target = Target { patch: Some(patch), ..target };
            host.world().write("/etc/debian_version", "13");
            if kind == JobKind::Patch {
                host.world().write("/var/lib/muster-patch/prepared.json", &json!(target).to_string());
            }
            execute(&host, kind, &target).await
        }
        _ => execute(&host, kind, &target).await,
    }
}

#[tokio::test(start_paused = true)]
async fn no_job_succeeds_without_its_effect() {
    for kind in JobKind::ALL.iter().copied().filter(|kind| kind.effect().is_some()) {
        let Some((deaf, expected)) = case(kind) else { continue };
        assert_eq!(Box::pin(run(kind, None)).await, Ok(()), "{kind}");
        let message = Box::pin(run(kind, Some(deaf))).await.err().map(|it| it.message).unwrap_or_default();
        assert!(message.contains(expected), "{kind}: {message}");
    }
}

#[tokio::test(start_paused = true)]
async fn setting_without_an_effect_is_rolled_back() {
    for (kind, deaf, path) in [
        (UpdateKubelet, Deaf::Kubelet, SETTINGS),
        (UpdateControlPlane, Deaf::Manifests, "/etc/kubernetes/manifests/kube-apiserver.yaml"),
    ] {
        let (host, _) = mk_adopted();
        host.world().deaf = Some(deaf);
        let before = host.world().file(path);
        let generation =
            Generation { pool: json!({ "maxPods": 200 }), ..Generation::with_flag(1, "profiling", "false") };
        let message = generation.run(&host, kind).await.unwrap_err().message;
        assert!(message.contains("the previous files were restored"), "{message}");
        assert_eq!(host.world().file(path), before);
    }
}

#[tokio::test(start_paused = true)]
async fn key_update_accepts_only_a_renewal_between_the_restart_and_now() {
    for (offset_ms, is_accepted) in [(0, true), (-1, false), (1, false)] {
        let (host, target) = mk_adopted();
        host.world().renewal_offset_ms = Some(offset_ms);
        let keys = payload(UPDATE_PATH, &json!(PkiUpdate::default()));
        match execute_with(&host, JobKind::UpdateKubeletPki, &target, keys).await {
            Ok(()) => assert!(is_accepted, "{offset_ms}"),
            Err(failure) => {
                assert!(!is_accepted && failure.message.contains("does not renew its Lease"), "{failure:?}")
            }
        }
    }
}
