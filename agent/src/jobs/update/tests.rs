//! Tests for step order, rollback and interruption on a simulated machine.
//! tests/lab/features/upgrades/upgrade.sh covers the real binaries.

mod configuration_changes;
mod conversions;
mod credentials;
mod defragment;
mod downloads;
mod effects;
mod host_settings;
mod kubeconfigs;
mod kubespray;
mod node_software;
mod package_managers;
mod probe;
mod repairs;
mod rollbacks;
mod scripted;
mod stock_machine;
mod timeouts;

use std::sync::{Arc, Mutex};

use muster_model::JobArgument;
use muster_model::drift::{APPROVES_RENEWALS, APPROVES_TOKENS, Addon, OPENS_CLUSTER_INFO};
use muster_model::maintenance::upgrade::NamedFile;
use sha2::{Digest as _, Sha256};
use tokio_util::sync::CancellationToken;

use super::{binaries, *};
use crate::host::static_pods::{ETCD, PODS};
use crate::instruction::JobKind::{PrepareUpdate, UpdateControlPlane, UpdateKubelet, UpgradeEtcd};
use crate::instruction::{Key, Mode, Payload};
use crate::jobs::configuration::render;
use crate::report::Failure;
use scripted::{NEW, OLD, SETTINGS, Scripted, TMP, World, mk_manifest};

const BINDINGS: [&str; 3] = [APPROVES_TOKENS, APPROVES_RENEWALS, OPENS_CLUSTER_INFO];
const ALL_JOBS: [JobKind; 4] = [PrepareUpdate, UpgradeEtcd, UpdateControlPlane, UpdateKubelet];

/// Creates a machine with held packages, patches, a backup from a manual upgrade, and only one of
/// kubeadm's RBAC bindings.
fn mk_machine(control_plane: bool) -> (Arc<Scripted>, Target) {
    let mut world = World { cluster_version: OLD.to_owned(), has_socket: true, has_proxy: true, ..World::default() };
    for name in ["kubeadm", "kubelet", "kubectl"] {
        world.write(&format!("/usr/bin/{name}"), OLD);
        world.held.insert(name.to_owned());
    }
    world.write(SETTINGS, "{}");
    for path in ["/etc/kubernetes/kubelet.conf", "/patches", &format!("{TMP}/kubeadm-backup-etcd-1/db")] {
        world.write(path, "before");
    }
    PODS.iter().filter(|_| control_plane).for_each(|pod| world.write(&pod.manifest(), &mk_manifest(pod.name, OLD)));
    world.write("/var/log/pods/kube-system_kube-proxy-a_1/0.log", "");
    world.bindings.insert(OPENS_CLUSTER_INFO.to_owned());
    world.start_kubelet();
    let target = Target {
        version: NEW.to_owned(),
        etcd_tag: "3.5.26-0".to_owned(),
        control_plane,
        first: control_plane,
        patches: "/patches".to_owned(),
        excluded: vec![Addon::Dns],
        ..Target::default()
    };
    (Arc::new(Scripted(Mutex::new(world))), target)
}

/// Creates a file entry. The simulated curl downloads the URL's last segment as the content.
fn mk_file(name: &str, content: &str) -> NamedFile {
    let (url, sha256) = (format!("http://files/{content}"), hex::encode(Sha256::digest(content)));
    NamedFile { name: name.to_owned(), url, sha256, ..NamedFile::default() }
}

async fn execute(host: &Arc<Scripted>, kind: JobKind, target: &Target) -> Result<(), Failure> {
    execute_with(host, kind, target, Payload::default()).await
}

async fn execute_with(host: &Arc<Scripted>, kind: JobKind, target: &Target, payload: Payload) -> Result<(), Failure> {
    host.world().jobs += 1;
    execute_on(&Kubeadm::new(host.clone()), kind, target, payload).await
}

async fn execute_on(kubeadm: &Kubeadm, kind: JobKind, target: &Target, payload: Payload) -> Result<(), Failure> {
    execute_argument(kubeadm, kind, JobArgument::Update(Box::new(target.clone())), payload).await
}

fn mk_job(kind: JobKind, argument: JobArgument, payload: Payload) -> Job {
    Job {
        key: Key { attempt: 1, step: "step".to_owned() },
        kind,
        mode: Mode::Fresh,
        node_name: "n1".to_owned(),
        kubernetes_version: String::new(),
        payload,
        argument,
        config_path: None,
        limit: None,
        state_dir: "/nowhere".into(),
        stop: CancellationToken::new(),
    }
}

async fn execute_argument(
    kubeadm: &Kubeadm,
    kind: JobKind,
    argument: JobArgument,
    payload: Payload,
) -> Result<(), Failure> {
    let job = mk_job(kind, argument, payload);
    let reporter = JobReporter::new(job.key.clone(), tokio::sync::mpsc::channel(1).0)
        .with_signer(Some(Arc::new(credentials::Signer)));
    match Box::pin(kubeadm.execute(job, &reporter)).await {
        JobResult::Succeeded(_) => Ok(()),
        JobResult::Failed(failure) => Err(failure),
        JobResult::Stopped => panic!("the job stopped without being cancelled"),
    }
}

/// Returns the recorded commands that contain any of `parts`.
fn calls(host: &Scripted, parts: &[&str]) -> Vec<String> {
    host.world().calls.iter().filter(|call| parts.iter().any(|part| call.contains(part))).cloned().collect()
}

fn running(host: &Scripted) -> String {
    host.world().running.values().map(|image| render::name_and_tag(image).1).collect::<Vec<_>>().join(" ")
}

#[tokio::test(start_paused = true)]
async fn preparing_an_upgrade_pulls_only_the_required_images_and_installs_nothing() {
    let of_worker = vec!["r/kube-proxy:1", "r/pause:3"];
    for (is_control_plane, images) in
        [(false, of_worker.clone()), (true, [vec!["r/etcd:3.5.26-0", "r/etcd:3.6.5-0"], of_worker].concat())]
    {
        let (host, target) = mk_machine(is_control_plane);
        let before = host.world().files.clone();
        execute(&host, PrepareUpdate, &target).await.unwrap();
        assert!(before.iter().all(|(path, content)| host.world().file(path) == *content));
        assert_eq!(Vec::from_iter(host.world().images.clone()), images);
        assert!(calls(&host, &["systemctl", "TERM"]).is_empty());
        host.world().calls.clear();
        execute(&host, PrepareUpdate, &target).await.unwrap();
        assert!(calls(&host, &["apt-get", "PULL"]).is_empty(), "the second run downloads nothing");
    }
}

#[tokio::test(start_paused = true)]
async fn file_with_wrong_digest_is_never_run_or_imported() {
    let (host, mut target) = mk_machine(false);
    let other = NamedFile { architecture: "other".to_owned(), ..mk_file("kubelet", "other") };
    target.files = vec![other, mk_file("kubeadm", NEW), mk_file("kubelet", NEW), mk_file("a.tar", "pause:3")];
    for (at, never) in [(1, "kubeadm config"), (3, "ctr ")] {
        let mut wrong = target.clone();
        wrong.files[at].url += "x";
        let failure = execute(&host, PrepareUpdate, &wrong).await.unwrap_err();
        assert!(failure.message.contains("has the SHA-256") && calls(&host, &[never]).is_empty(), "{failure:?}");
        assert!(!host.world().files.values().any(|content| content.ends_with('x')));
    }
    execute(&host, PrepareUpdate, &target).await.unwrap();
    assert_eq!(calls(&host, &["PULL"]), ["PULL r/kube-proxy:1"]);
    host.world().write(binaries::KUBELET.staged, "v1.34.3+changed");
    execute(&host, UpdateKubelet, &target).await.unwrap();
    assert_eq!(host.world().kubelet.as_deref(), Some(NEW));
    assert!(calls(&host, &["apt"]).is_empty());
}

#[tokio::test(start_paused = true)]
async fn preparing_an_upgrade_reports_problems_that_would_block_it() {
    type InjectFault = fn(&mut World, &mut Target);
    let cases: [(InjectFault, &str); 7] = [
        (|_, target| target.version = "v1.35.0".to_owned(), "add the v1.35 repository on this machine"),
        (|_, target| target.version = "v1.34.3 --force".to_owned(), "expected a version such as"),
        (|_, target| target.patches = "/gone".to_owned(), "patches directory /gone is missing"),
        (|_, target| target.files = vec![mk_file("../a.tar", "")], "needs a plain name"),
        (|_, target| target.files = vec![mk_file("kubeadm", NEW)], "have no kubelet"),
        (|_, target| target.files = vec![mk_file("kubeadm", OLD), mk_file("kubelet", NEW)], "reports v1.33.4"),
        (
            |world, _| {
                world.write("/etc/default/kubelet", "# --gone\nKUBELET_EXTRA_ARGS=\"--v 2 --gone=1\"");
                world.refusal = Some(("--gone", "failed to parse kubelet flag: unknown flag: --gone"));
            },
            "does not support --gone: remove it from /etc/default/kubelet",
        ),
    ];
    for (inject_fault, words) in cases {
        let (host, mut target) = mk_machine(false);
        inject_fault(&mut host.world(), &mut target);
        let failure = execute(&host, PrepareUpdate, &target).await.unwrap_err();
        assert!(failure.message.contains(words), "{words}: {failure:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn control_plane_upgrade_restarts_the_static_pods_before_it_runs_kubeadm_upgrade_apply() {
    let (host, target) = mk_machine(true);
    execute(&host, UpdateControlPlane, &target).await.unwrap();
    let expected = [
        "kubeadm upgrade apply phase preflight --yes --config /run/muster/upgrade.yaml",
        "TERM kube-scheduler",
        "TERM kube-controller-manager",
        "TERM kube-apiserver",
        "KILL kube-apiserver",
        "TERM etcd",
        "systemctl start kubelet",
        "kubeadm upgrade apply v1.34.3 --yes --certificate-renewal=false --etcd-upgrade=false --ignore-preflight-errors=\
         ImagePull,CoreDNSUnsupportedPlugins,CoreDNSMigration,CreateJob --skip-phases=preflight,addon/coredns --patches=/patches",
    ];
    assert_eq!(calls(&host, &["--yes --c", "TERM", "KILL", "systemctl start"]), expected);
    assert_eq!(host.world().kubelet.as_deref(), Some(OLD));
    execute(&host, UpdateControlPlane, &target).await.unwrap();
    assert_eq!(calls(&host, &["TERM etcd"]).len(), 1, "the second time nothing is restarted");
}

#[tokio::test(start_paused = true)]
async fn skip_phases_flag_lists_only_phases_that_the_installed_kubeadm_has() {
    let (host, target) = mk_machine(true);
    host.world().is_before_1_32 = true;
    execute(&host, UpdateControlPlane, &target).await.unwrap();
    let applied = calls(&host, &["apply v1"]);
    assert!(applied[0].contains("--dry-run") && !applied[1].contains("--skip-phases"), "{applied:?}");
    execute(&host, UpdateKubelet, &target).await.unwrap();
    assert_eq!(
        calls(&host, &["node --skip"]),
        ["kubeadm upgrade node --skip-phases=preflight,control-plane --patches=/patches"]
    );
}

#[tokio::test(start_paused = true)]
async fn upgrade_restarts_nothing_if_a_precondition_fails() {
    type InjectFault = fn(&mut World, &mut Target);
    let silent: InjectFault = |world, _| world.silent_members = vec!["n3".to_owned()];
    let cases: [(JobKind, InjectFault, &str); 5] = [
        (UpgradeEtcd, silent, "etcd on n3 does not answer"),
        (UpdateControlPlane, silent, "etcd on n3 does not answer"),
        (UpdateKubelet, silent, "etcd on n3 does not answer"),
        (UpdateControlPlane, |world, _| world.refusal = Some(("phase preflight", "error: skew")), "kubeadm refuses"),
        (UpdateControlPlane, |_, target| target.first = false, "the first control plane must finish upgrading first"),
    ];
    for (kind, inject_fault, words) in cases {
        let (host, mut target) = mk_machine(true);
        inject_fault(&mut host.world(), &mut target);
        let failure = execute(&host, kind, &target).await.unwrap_err();
        assert!(failure.message.contains(words) && calls(&host, &["systemctl"]).is_empty(), "{kind:?}: {failure:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn kubeadm_upgrades_the_static_pods_if_the_agent_cannot_render_their_manifests() {
    let (host, target) = mk_machine(true);
    host.world().refusal = Some(("init phase", "error: no"));
    execute(&host, UpdateControlPlane, &target).await.unwrap();
    assert_eq!((calls(&host, &["TERM"]).len(), calls(&host, &["--etcd-upgrade=true"]).len()), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn upgrade_refuses_to_change_etcd_data_directory() {
    let (host, target) = mk_machine(true);
    let moved = mk_manifest("etcd", OLD).replace(r#""name":"#, r#""command":["--data-dir=/restored"],"name":"#);
    host.world().write(&ETCD.manifest(), &moved);
    for kind in [PrepareUpdate, UpdateControlPlane] {
        assert!(execute(&host, kind, &target).await.unwrap_err().message.contains("from /restored to"));
    }
    assert_eq!(host.world().file(&ETCD.manifest()), moved);
}

#[tokio::test(start_paused = true)]
async fn upgrade_does_not_install_an_addon_that_the_cluster_lacks_or_has_replaced() {
    for installer in [None, Some("helm")] {
        let (host, target) = mk_machine(true);
        host.world().has_proxy = installer.is_some();
        host.world().proxy_installer = installer;
        execute(&host, UpdateControlPlane, &Target { excluded: Vec::new(), ..target }).await.unwrap();
        assert_eq!(calls(&host, &["=preflight,addon/kube-proxy,addon/coredns ", "PULL r/kube-proxy"]).len(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn etcd_is_never_downgraded() {
    let (host, target) = mk_machine(true);
    let newer = mk_manifest("etcd", NEW).replace("3.6.5", "3.6.10");
    host.world().write(&ETCD.manifest(), &newer);
    host.world().running.insert(ETCD.name, "r/etcd:3.6.10-0".to_owned());
    for kind in [UpgradeEtcd, UpdateControlPlane] {
        execute(&host, kind, &target).await.unwrap();
    }
    assert!(host.world().file(&ETCD.manifest()) == newer && calls(&host, &["TERM etcd"]).is_empty());
}

#[tokio::test(start_paused = true)]
async fn failed_control_plane_upgrade_rolls_back_etcd_only_if_etcd_itself_is_broken() {
    for (broken, etcd) in [("r/etcd:3.6.5-0", "3.5.21-0"), ("r/kube-apiserver:v1.34.3", "3.6.5-0")] {
        let (host, target) = mk_machine(true);
        broken.clone_into(&mut host.world().broken);
        let failure = execute(&host, UpdateControlPlane, &target).await.unwrap_err();
        assert!(
            failure.message.contains("healthy again") && failure.message.contains("does not stay up"),
            "{failure:?}"
        );
        assert_eq!(running(&host), format!("{etcd} {OLD} {OLD} {OLD}"));
        assert_eq!(host.world().cluster_version, OLD);
    }
}

#[tokio::test(start_paused = true)]
async fn etcd_is_rolled_back_to_its_old_minor_version_only_if_another_member_still_runs_that_version() {
    for (versions, etcd) in [(["3.5.21", "3.5.21", "3.6.5"], "3.5.21-0"), (["3.5.21", "3.6.5", "3.6.5"], "3.6.5-0")] {
        let (host, target) = mk_machine(true);
        host.world().etcd_versions = versions.to_vec();
        host.world().broken = format!("r/kube-apiserver:{NEW}");
        let failure = execute(&host, UpdateControlPlane, &target).await.unwrap_err();
        assert_eq!(failure.message.contains("except etcd's"), etcd == "3.6.5-0", "{failure:?}");
        assert_eq!(running(&host), format!("{etcd} {OLD} {OLD} {OLD}"));
    }
}

#[tokio::test(start_paused = true)]
async fn kubelet_upgrade_is_rolled_back_if_the_new_kubelet_is_broken() {
    for broken in [NEW.to_owned(), format!("{NEW} true")] {
        let (host, target) = mk_machine(true);
        execute(&host, UpdateControlPlane, &target).await.unwrap();
        host.world().broken = broken;
        let failure = execute(&host, UpdateKubelet, &target).await.unwrap_err();
        assert!(failure.message.ends_with("the previous kubelet is running again"), "{failure:?}");
        assert_eq!(host.world().kubelet.as_deref(), Some(OLD));
        assert_eq!(host.world().running.len(), 4);
        host.world().broken.clear();
        execute(&host, UpdateKubelet, &target).await.unwrap();
    }
}

/// Simulates an agent crash during a job, at the first point where `is_so` holds.
async fn crash_when(kind: JobKind, broken: &str, is_so: fn(&World) -> bool) -> (Arc<Scripted>, Target) {
    for changes_until_crash in 0..200 {
        let (host, target) = mk_machine(true);
        broken.clone_into(&mut host.world().broken);
        host.world().changes_until_crash = Some(changes_until_crash);
        drop(execute(&host, kind, &target).await);
        host.world().changes_until_crash = None;
        if is_so(&host.world()) {
            return (host, target);
        }
    }
    panic!("no crash point satisfies the condition");
}

#[tokio::test(start_paused = true)]
async fn single_control_plane_node_recovers_if_the_agent_crashes_during_a_failing_kubelet_upgrade() {
    let (host, target) = crash_when(UpdateKubelet, NEW, |world| world.running.is_empty()).await;
    execute(&host, UpdateKubelet, &target).await.unwrap_err();
    assert_eq!(host.world().running.len(), 4);
}

#[tokio::test(start_paused = true)]
async fn restarted_agent_does_not_restart_static_pods_until_the_upgrade_is_retried() {
    let has_new_file = |world: &World| world.file(&ETCD.manifest()).contains("3.5.26");
    let (host, target) = crash_when(UpgradeEtcd, "", has_new_file).await;
    host.world().start_kubelet();
    take_over(host.as_ref()).await;
    execute(&host, PrepareUpdate, &target).await.unwrap();
    assert!(calls(&host, &["TERM"]).is_empty());
    execute(&host, UpgradeEtcd, &target).await.unwrap();
    assert!(running(&host).starts_with("3.5.26-0"));
}

/// Runs an upgrade in which the agent crashes after `changes_until_crash` changes in the job `dies_in`. Returns
/// `false` if the job made fewer changes.
async fn upgrade_with_crash(dies_in: JobKind, changes_until_crash: usize, power_cut: bool) -> bool {
    let (host, target) = mk_machine(true);
    let mut has_died = false;
    for kind in ALL_JOBS.into_iter().filter(|kind| *kind == dies_in || ALL_JOBS[2..].contains(kind)) {
        if kind == dies_in {
            host.world().changes_until_crash = Some(changes_until_crash);
            drop(execute(&host, kind, &target).await);
            has_died = host.world().changes_until_crash.take() == Some(0);
            if power_cut {
                let mut world = host.world();
                world.files.retain(|path, _| !path.starts_with("/run/"));
                world.running.clear();
                world.start_kubelet();
            }
            take_over(host.as_ref()).await;
            // systemd restarts the kubelet.
            let mut world = host.world();
            assert!(
                power_cut || world.kubelet.is_some(),
                "{dies_in:?} {changes_until_crash}: the kubelet stays stopped"
            );
            world.start_kubelet();
            assert_eq!(
                world.running.len(),
                4,
                "{dies_in:?} {changes_until_crash}: the control plane must recover without a server"
            );
        }
        execute(&host, kind, &target)
            .await
            .unwrap_or_else(|failure| panic!("{dies_in:?} {changes_until_crash}: {failure:?}"));
    }
    let (at, images) = (format!("{dies_in:?} {changes_until_crash} {power_cut}"), running(&host));
    let world = host.world();
    assert_eq!((images, world.kubelet.as_deref()), (format!("3.6.5-0 {NEW} {NEW} {NEW}"), Some(NEW)), "{at}");
    assert_eq!(
        (world.file(SETTINGS), world.held.len(), world.bindings.len()),
        (format!("{{}}\n# {NEW} true"), 3, 1),
        "{at}"
    );
    let left = world.files.keys().filter(|path| path.starts_with(TMP) || path.contains("/muster-"));
    assert_eq!(world.file("/packages/kubelet"), NEW, "{at}");
    assert_eq!(Vec::from_iter(left), [&format!("{TMP}/kubeadm-backup-etcd-1/db")], "{at}");
    has_died
}

#[tokio::test(start_paused = true)]
#[ignore = "e2e: slow"]
async fn upgrade_resumes_after_crash_or_power_loss_at_any_point() {
    for kind in ALL_JOBS {
        let mut changes_until_crash = 0;
        while upgrade_with_crash(kind, changes_until_crash, false).await {
            upgrade_with_crash(kind, changes_until_crash, true).await;
            changes_until_crash += 1;
        }
        assert!(changes_until_crash > 10, "{kind:?} has done nothing");
    }
}

#[tokio::test(start_paused = true)]
async fn upgrade_retries_kubeadm_preflight_if_its_health_check_job_times_out() {
    let (host, target) = mk_machine(true);
    host.world().refusal = Some(("phase preflight", "[ERROR CreateJob]: Job did not complete in 15s"));
    let leads_again = async {
        sleep(Duration::from_secs(30)).await;
        host.world().refusal = None;
    };
    tokio::join!(execute(&host, UpdateControlPlane, &target), leads_again).0.unwrap();
    assert!(calls(&host, &["phase preflight"]).len() > 1);
}

#[tokio::test(start_paused = true)]
async fn worker_upgrade_neither_needs_nor_installs_kubectl() {
    let (host, target) = mk_machine(false);
    host.world().files.remove("/usr/bin/kubectl");
    for kind in [PrepareUpdate, UpdateKubelet] {
        execute(&host, kind, &target).await.unwrap();
    }
    assert_eq!(host.world().kubelet.as_deref(), Some(NEW));
    assert!(!host.exists("/usr/bin/kubectl"));
}
