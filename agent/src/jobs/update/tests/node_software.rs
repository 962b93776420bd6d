//! Tests for the `install-software` job, and for upgrades of the software that it installed.
//! tests/lab/features/bundles/bundle.sh covers the real binaries.

use std::collections::BTreeMap;

use muster_model::artifact::{self, FROM_SERVERS};
use muster_model::enums::SoftwareSource;
use muster_model::release::repository::PackageRepository;

use super::stock_machine::{CONFIG, SOCKET, StockMachine};
use super::*;
use crate::instruction::JobKind::InstallSoftware;
use crate::preflight::Requirements;

const WORKING_CONFIG: &str = "version = 2
[plugins.'io.containerd.grpc.v1.cri']
sandbox_image = 'r/pause:1'
containerd.runtimes.runc.options.SystemdCgroup = true";

/// Creates a Debian machine with neither Kubernetes nor a runtime.
fn mk_stock_machine() -> Arc<Scripted> {
    let stock = StockMachine { package: "1.7", kill_mode: "process", ..StockMachine::default() };
    let mut world = World { stock: Some(stock), cluster_version: OLD.to_owned(), has_socket: true, ..World::default() };
    for tool in ["systemctl", "tar", "gzip", "curl"] {
        world.write(&format!("/usr/bin/{tool}"), "tool");
    }
    world.write("/etc/debian_version", "13");
    world.write("/proc/filesystems", "nodev overlay");
    world.write("/proc/sys/net/ipv4/ip_forward", "0");
    Arc::new(Scripted(Mutex::new(world)))
}

/// Adds a running, unmanaged containerd.
fn add_containerd(host: &Scripted, config: &str) {
    let mut world = host.world();
    world.write("/usr/bin/containerd", "theirs");
    world.write(CONFIG, config);
    world.start_containerd();
}

fn mk_bundle(version: &str, containerd: &str) -> Target {
    let images = if version == OLD { "pause:2,flannel:1,old:1" } else { "pause:3,flannel:1" };
    let files = [
        ("kubeadm", version),
        ("kubelet", version),
        ("kubectl", version),
        (artifact::CONTAINERD, containerd),
        (artifact::RUNC, "runc1"),
        (artifact::CNI_PLUGINS, "cni1"),
        (artifact::CRICTL, "crictl1"),
        (artifact::IMAGES, images),
    ];
    Target {
        version: version.to_owned(),
        software: Some(SoftwareSource::Bundle),
        files: files.map(|(name, content)| mk_file(name, content)).to_vec(),
        excluded: vec![Addon::Dns],
        ..Target::default()
    }
}

/// Returns the machine's files, except those in the staging directory.
fn system_files(host: &Scripted) -> BTreeMap<String, String> {
    let mut files = host.world().files.clone();
    files.retain(|path, _| !path.starts_with(checkpoint::STAGE) && !path.ends_with("boot_id"));
    files
}

fn pinned(host: &Scripted) -> String {
    Vec::from_iter(host.world().stock().pinned.clone()).join(" ")
}

fn running_containerd(host: &Scripted) -> Option<String> {
    let mut world = host.world();
    let stock = world.stock();
    stock.socket.map(|_| stock.started.0.clone())
}

/// Creates a worker at the old version, whose runtime the agent installed from `target`.
async fn mk_joined_worker(target: &Target) -> Arc<Scripted> {
    let host = mk_stock_machine();
    ["kubeadm", "kubelet"].iter().for_each(|name| host.world().write(&format!("/usr/bin/{name}"), OLD));
    execute(&host, InstallSoftware, target).await.unwrap();
    let mut world = host.world();
    world.write("/usr/bin/kubelet", OLD);
    world.write("/etc/kubernetes/kubelet.conf", "joined");
    world.write(SETTINGS, "{}");
    world.start_kubelet();
    world.calls.clear();
    drop(world);
    host
}

#[tokio::test(start_paused = true)]
async fn bundle_is_installed_once_on_a_stock_machine() {
    let (host, target) = (mk_stock_machine(), mk_bundle(NEW, "2.1"));
    host.world().write("/usr/bin/kubeadm", OLD);
    execute(&host, InstallSoftware, &target).await.unwrap();
    let files = system_files(&host);
    for (path, part) in [
        ("/usr/bin/kubeadm", NEW),
        ("/usr/local/bin/kubelet", NEW),
        ("/usr/local/bin/containerd-shim-runc-v2", "2.1"),
        ("/usr/local/bin/runc", "runc1"),
        ("/usr/local/bin/crictl", "crictl1"),
        ("/opt/cni/bin/loopback", "cni1"),
        ("/etc/systemd/system/containerd.service", "ExecStart=/usr/local/bin/containerd"),
        ("/etc/systemd/system/kubelet.service.d/10-kubeadm.conf", "ExecStart=/usr/local/bin/kubelet --config"),
        ("/etc/modules-load.d/muster.conf", "\noverlay\nbr_netfilter\n"),
        ("/etc/sysctl.d/99-muster.conf", "net.ipv4.ip_forward = 1\nnet.bridge.bridge-nf-call-iptables = 1\n"),
        ("/proc/sys/net/ipv4/ip_forward", "1"),
        (CONFIG, "sandbox_image = \"r/pause:3\""),
    ] {
        assert!(files.get(path).is_some_and(|content| content.contains(part)), "{path}: {:?}", files.get(path));
    }
    assert!(!host.world().files.keys().any(|path| path.ends_with("unexpected") || path.starts_with(checkpoint::STAGE)));
    assert_eq!(host.world().stock().started, ("2.1".to_owned(), files[CONFIG].clone()));
    assert_eq!(Vec::from_iter(host.world().stock().enabled.clone()), ["containerd", "kubelet"]);
    assert_eq!(pinned(&host), "r/flannel:1 r/pause:3");

    host.world().calls.clear();
    execute(&host, InstallSoftware, &target).await.unwrap();
    assert_eq!((system_files(&host), calls(&host, &["curl", "restart", "import", "PULL"])), (files, Vec::new()));

    host.world().images.remove("r/flannel:1");
    host.world().files.remove("/opt/cni/bin/bridge");
    execute(&host, InstallSoftware, &target).await.unwrap();
    assert!(host.exists("/opt/cni/bin/bridge") && host.world().images.contains("r/flannel:1"));
    assert_eq!((pinned(&host).as_str(), calls(&host, &["restart"]).len()), ("r/flannel:1 r/pause:3", 0));
}

#[tokio::test(start_paused = true)]
async fn only_a_control_plane_gets_kubectl_and_decompressed_archives_need_no_gzip() {
    for control_plane in [false, true] {
        let (host, mut target) = (mk_stock_machine(), Target { control_plane, ..mk_bundle(NEW, "2.1") });
        for file in &mut target.files {
            file.name = file.name.replace(".gz", "");
        }
        host.world().files.remove("/usr/bin/gzip");
        execute(&host, InstallSoftware, &target).await.unwrap();
        assert_eq!(host.exists("/usr/local/bin/kubectl"), control_plane);
        assert_eq!((running_containerd(&host).as_deref(), calls(&host, &["-xzf"]).len()), (Some("2.1"), 0));
        assert_eq!(pinned(&host), "r/flannel:1 r/pause:3");
    }
}

#[tokio::test(start_paused = true)]
async fn installation_changes_nothing_if_a_check_fails() {
    type InjectFault = fn(&Scripted, &mut Target);
    let cases: [(InjectFault, &str); 12] = [
        (|host, _| host.world().write("/etc/kubernetes/kubelet.conf", ""), "is or was a cluster member"),
        (|host, _| drop(host.world().files.remove("/usr/bin/gzip")), "install the package gzip"),
        (|_, target| target.files.clear(), "run `muster fleet bundle upload`"),
        (|_, target| target.files[7].url += "x", "images.tar has the SHA-256"),
        (|_, target| target.files[1] = mk_file("kubelet", OLD), "reports v1.33.4"),
        (|_, target| target.files[3] = mk_file(artifact::CONTAINERD, "empty"), "containerd.tar.gz has no ctr"),
        (|_, target| target.files[4] = mk_file(artifact::RUNC, "foreign"), "runc from runc does not run"),
        (|host, _| add_containerd(host, "disabled_plugins = ['cri']"), "disables the CRI plugin"),
        (|host, _| add_containerd(host, "version = 2"), "set SystemdCgroup = true"),
        (|host, _| host.world().write(CONFIG, "password = secret"), "config.toml is invalid"),
        (
            |host, _| {
                add_containerd(host, WORKING_CONFIG);
                host.world().refusal = Some(("PULL", "no such host"));
            },
            "change it to r/pause:3 and restart containerd, or set install.replaceRuntimeConfig",
        ),
        (
            |host, _| {
                host.world().write("/proc/filesystems", "ext4");
                host.world().refusal = Some(("modprobe", "not found"));
            },
            "cannot load the kernel module overlay",
        ),
    ];
    for (inject_fault, words) in cases {
        let (host, mut target) = (mk_stock_machine(), mk_bundle(NEW, "2.1"));
        inject_fault(&host, &mut target);
        let before = system_files(&host);
        let failure = execute(&host, InstallSoftware, &target).await.unwrap_err();
        assert!(failure.message.contains(words) && !failure.message.contains("secret"), "{words}: {failure:?}");
        assert_eq!((system_files(&host), calls(&host, &["systemctl"])), (before, Vec::new()), "{words}");
    }
}

#[tokio::test(start_paused = true)]
async fn existing_runtime_is_kept_and_its_configuration_is_replaced_only_on_request() {
    let (host, mut target) = (mk_stock_machine(), mk_bundle(NEW, "2.1"));
    add_containerd(&host, WORKING_CONFIG);
    execute(&host, InstallSoftware, &target).await.unwrap();
    assert!(host.world().file(CONFIG) == WORKING_CONFIG && calls(&host, &["restart"]).is_empty());

    target.replace_runtime_config = true;
    execute(&host, InstallSoftware, &target).await.unwrap();
    let files = system_files(&host);
    assert!(files.iter().any(|(path, content)| path.ends_with(".bak") && content == WORKING_CONFIG));
    assert!(files[CONFIG].contains("r/pause:3"));
    assert_eq!(host.world().stock().started, ("theirs".to_owned(), files[CONFIG].clone()));
    assert!(!host.exists("/usr/local/bin/runc") && !host.exists("/etc/systemd/system/containerd.service"));
}

#[tokio::test(start_paused = true)]
async fn containerd_is_not_installed_beside_another_runtime() {
    let (host, target) = (mk_stock_machine(), mk_bundle(NEW, "2.1"));
    host.world().write("/usr/bin/crio", "theirs");
    host.world().stock().socket = Some("/run/crio/crio.sock");
    host.world().images.extend(["r/pause:3".to_owned(), "r/flannel:1".to_owned()]);
    execute(&host, InstallSoftware, &target).await.unwrap();
    assert_eq!((calls(&host, &["podman load"]).len(), calls(&host, &["ctr ", "containerd"]).len()), (1, 0));
    assert!(!host.exists(CONFIG) && host.exists("/usr/local/bin/kubelet"));
}

#[tokio::test(start_paused = true)]
async fn bundle_with_an_image_for_another_architecture_is_rejected() {
    let host = mk_stock_machine();
    host.world().foreign_images.insert("r/flannel:1".to_owned());
    let failure = execute(&host, InstallSoftware, &mk_bundle(NEW, "2.1")).await.unwrap_err();
    assert!(failure.message.contains("r/flannel:1 is for s390x"), "{failure:?}");
}

#[tokio::test(start_paused = true)]
async fn ipv6_forwarding_is_enabled_only_for_an_ipv6_cluster_and_keeps_router_advertisements() {
    for (pod_subnet, expected) in [("10.244.0.0/16", ["0", "1", "0"]), ("10.244.0.0/16,fd00::/56", ["1", "2", "0"])] {
        let host = mk_stock_machine();
        let path = |key: &str| format!("/proc/sys/net/ipv6/conf/{key}");
        let settings =
            [("all/forwarding", "0"), ("eth0.7/accept_ra", "1"), ("eth1/accept_ra", "0"), ("eth0.7/forwarding", "0")];
        settings.iter().for_each(|(key, value)| host.world().write(&path(key), value));
        let kubeadm = Kubeadm::new(host.clone());
        kubeadm.require(Some(Requirements { pod_subnet: pod_subnet.to_owned(), ..Requirements::default() }));
        execute_on(&kubeadm, InstallSoftware, &mk_bundle(NEW, "2.1"), Payload::default()).await.unwrap();
        assert_eq!([0, 1, 2].map(|at| host.world().file(&path(settings[at].0))), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn installation_resumes_after_a_power_cut_at_any_point() {
    let (reference, target) = (mk_stock_machine(), mk_bundle(NEW, "2.1"));
    execute(&reference, InstallSoftware, &target).await.unwrap();
    let outside_records = |host: &Scripted| {
        Vec::from_iter(system_files(host).into_iter().filter(|(path, _)| !path.starts_with("/var/lib/muster-software")))
    };
    for changes in 0.. {
        let host = mk_stock_machine();
        host.world().changes_until_crash = Some(changes);
        drop(execute(&host, InstallSoftware, &target).await);
        if host.world().changes_until_crash.take() != Some(0) {
            assert!(changes > 50);
            break;
        }
        host.world().cut_power();
        execute(&host, InstallSoftware, &target).await.unwrap_or_else(|failure| panic!("{changes}: {failure:?}"));
        assert_eq!((outside_records(&host), pinned(&host)), (outside_records(&reference), pinned(&reference)));
        let started = host.world().stock().started.clone();
        assert!(started == reference.world().stock().started && host.world().stock().damaged.is_empty(), "{changes}");
    }
}

#[tokio::test(start_paused = true)]
async fn upgrade_replaces_containerd_and_its_sandbox_image_and_unpins_the_previous_images() {
    let (host, target) = (mk_joined_worker(&mk_bundle(OLD, "1.7")).await, mk_bundle(NEW, "2.1"));
    execute(&host, PrepareUpdate, &target).await.unwrap();
    assert!(host.world().file("/usr/local/bin/containerd") == "1.7" && calls(&host, &["restart"]).is_empty());
    assert_eq!(pinned(&host), "r/flannel:1 r/old:1 r/pause:2 r/pause:3");
    execute(&host, UpdateKubelet, &target).await.unwrap();
    let (version, config) = host.world().stock().started.clone();
    assert!(version == "2.1" && config.contains("\"r/pause:3\"") && config.contains("SystemdCgroup = true"));
    assert_eq!((calls(&host, &["restart containerd"]).len(), calls(&host, &["import"]).len()), (1, 1));
    assert_eq!((pinned(&host).as_str(), calls(&host, &["files/runc1"]).len()), ("r/flannel:1 r/pause:3", 0));
}

#[tokio::test(start_paused = true)]
async fn upgrade_keeps_an_edited_configuration_and_its_sandbox_image_and_does_not_restart_containerd() {
    let (host, mut target) = (mk_joined_worker(&mk_bundle(OLD, "1.7")).await, mk_bundle(NEW, "1.7"));
    let edited = host.world().file(CONFIG) + "# edited\n";
    host.world().write(CONFIG, &edited);
    target.files[4] = mk_file(artifact::RUNC, "runc2");
    for kind in [PrepareUpdate, UpdateKubelet] {
        execute(&host, kind, &target).await.unwrap();
    }
    assert_eq!(["/usr/local/bin/runc", CONFIG].map(|path| host.world().file(path)), ["runc2", &edited]);
    assert_eq!((pinned(&host).as_str(), calls(&host, &["restart"]).len()), ("r/flannel:1 r/pause:2 r/pause:3", 0));
}

#[tokio::test(start_paused = true)]
async fn upgrade_is_refused_if_a_restart_of_containerd_would_kill_containers() {
    let host = mk_joined_worker(&mk_bundle(OLD, "1.7")).await;
    host.world().stock().kill_mode = "control-group";
    for kind in [JobKind::PrepareImages, PrepareUpdate] {
        let failure = execute(&host, kind, &mk_bundle(NEW, "2.1")).await.unwrap_err();
        assert!(failure.message.contains("set KillMode=process"), "{failure:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn images_are_prepared_without_the_kubelet_and_the_runtime_unless_its_configuration_is_edited() {
    for edit in ["", "# edited\n"] {
        let (host, target) = (mk_joined_worker(&mk_bundle(OLD, "1.7")).await, mk_bundle(NEW, "2.1"));
        let config = host.world().file(CONFIG) + edit;
        host.world().write(CONFIG, &config);
        execute(&host, JobKind::PrepareImages, &target).await.unwrap();
        assert!(pinned(&host).contains("r/pause:3"));
        let is_staged = |name: &str| {
            host.world().files.keys().any(|path| path.starts_with(checkpoint::STAGE) && path.ends_with(name))
        };
        assert_eq!(["/kubelet", "/containerd"].map(is_staged), [!edit.is_empty(); 2]);
        execute(&host, PrepareUpdate, &target).await.unwrap();
        assert_eq!((["/kubelet", "/containerd"].map(is_staged), calls(&host, &["import"]).len()), ([true; 2], 1));
    }
}

#[tokio::test(start_paused = true)]
async fn broken_containerd_is_rolled_back_even_after_a_power_cut() {
    let (old, target) = (mk_bundle(OLD, "1.7"), mk_bundle(NEW, "broken"));
    let mut was_down = false;
    for changes in 0.. {
        let host = mk_joined_worker(&old).await;
        let before = host.world().stock().started.clone();
        host.world().changes_until_crash = Some(changes);
        drop(execute(&host, UpdateKubelet, &target).await);
        let has_crashed = host.world().changes_until_crash.take() == Some(0);
        host.world().cut_power();
        was_down |= running_containerd(&host).is_none();
        let failure = execute(&host, UpdateKubelet, &target).await.unwrap_err();
        // The machine's failing checks follow the job's own message.
        let own = failure.message.split("; the check ").next().unwrap();
        assert!(own.ends_with("; the previous containerd is running again"), "{changes}: {failure:?}");
        assert_eq!(host.world().stock().started, before, "{changes}");
        assert_eq!(["/usr/local/bin/ctr", "/usr/bin/kubelet"].map(|path| host.world().file(path)), ["1.7", OLD]);
        if !has_crashed {
            break;
        }
    }
    assert!(was_down);
}

#[tokio::test(start_paused = true)]
async fn packages_are_installed_with_their_dependencies_and_held() {
    let host = mk_stock_machine();
    let package_repository = Some(PackageRepository { url: "http://packages/".to_owned(), signing_key: None });
    let software = Some(SoftwareSource::Packages);
    let target = Target { version: NEW.to_owned(), software, package_repository, ..Target::default() };
    execute(&host, InstallSoftware, &target).await.unwrap();
    let (version, config) = host.world().stock().started.clone();
    assert!(version == "1.7" && config.contains("SystemdCgroup = true") && config.contains("\"/opt/cni/bin\""));
    assert_eq!(Vec::from_iter(host.world().held.clone()), ["kubeadm", "kubectl", "kubelet"]);
    assert_eq!(host.world().file("/packages/kubelet"), NEW);
    assert!(host.exists("/usr/bin/crictl"));
    assert_eq!(host.world().stock().socket, Some(SOCKET));
    let of_distribution = calls(&host, &["satisfy", "containerd runc"]);
    assert!(of_distribution[0].ends_with(" iptables") && !of_distribution.concat().contains("muster.list"));

    host.world().calls.clear();
    execute(&host, InstallSoftware, &target).await.unwrap();
    assert!(calls(&host, &["apt-get", "restart"]).is_empty());
}

#[tokio::test(start_paused = true)]
async fn packages_are_installed_from_a_repository_without_cri_tools() {
    let host = mk_stock_machine();
    host.world().refusal = Some(("cri-tools", "E: Unable to locate package cri-tools"));
    let target = Target { version: NEW.to_owned(), software: Some(SoftwareSource::Packages), ..Target::default() };
    execute(&host, InstallSoftware, &target).await.unwrap();
    assert_eq!((calls(&host, &["cri-tools"]).len(), host.exists("/usr/bin/crictl")), (1, false));
}

#[tokio::test(start_paused = true)]
async fn upgrade_from_packages_restarts_containerd_only_for_a_newer_package() {
    let target = Target { version: NEW.to_owned(), software: Some(SoftwareSource::Packages), ..Target::default() };
    for (package, running, restarts) in [("1.7", "1.7", 0), ("2.1", "2.1", 1), ("broken", "1.7", 2)] {
        let host = mk_joined_worker(&target).await;
        host.world().stock().package = package;
        execute(&host, PrepareUpdate, &target).await.unwrap();
        assert_eq!(host.world().file("/usr/bin/containerd"), "1.7");
        assert_eq!(execute(&host, UpdateKubelet, &target).await.is_ok(), package == running);
        assert_eq!(running_containerd(&host).as_deref(), Some(running));
        assert_eq!(calls(&host, &["restart containerd"]).len(), restarts);
    }
}

/// The first Kubernetes release that refuses containerd 1.
const STRICT: &str = "v1.38.0";

/// Returns a target of [`STRICT`] from packages, and gives the machine its Kubernetes binaries.
fn mk_strict_packages(host: &Scripted) -> Target {
    for name in ["kubeadm", "kubelet", "kubectl"] {
        host.world().write(&format!("/usr/bin/{name}"), STRICT);
        host.world().write(&format!("/packages/{name}"), STRICT);
    }
    Target { version: STRICT.to_owned(), software: Some(SoftwareSource::Packages), ..Target::default() }
}

#[tokio::test(start_paused = true)]
async fn installation_changes_nothing_if_the_kubelet_would_refuse_its_containerd() {
    type Arrange = fn(&Scripted) -> Target;
    let cases: [(Arrange, &str); 3] = [
        (|_| mk_bundle(STRICT, "1.7.24"), "containerd.tar.gz has 1.7"),
        (mk_strict_packages, "the package manager has 1.7"),
        (
            |host| {
                add_containerd(host, WORKING_CONFIG);
                host.world().write("/usr/bin/containerd", "1.7.24");
                mk_bundle(STRICT, "2.1.9")
            },
            "this machine has 1.7",
        ),
    ];
    for (arrange, words) in cases {
        let host = mk_stock_machine();
        host.world().stock().package = "1.7.24";
        let target = arrange(&host);
        let before = system_files(&host);
        let failure = execute(&host, InstallSoftware, &target).await.unwrap_err();
        assert!(failure.message.contains(&format!("needs containerd 2.0 or later, but {words}")), "{failure:?}");
        assert_eq!(system_files(&host), before, "{words}");
    }
}

#[tokio::test(start_paused = true)]
async fn installation_replaces_its_own_containerd_package_if_the_kubelet_would_refuse_it() {
    let host = mk_stock_machine();
    let earlier = Target { version: NEW.to_owned(), software: Some(SoftwareSource::Packages), ..Target::default() };
    host.world().stock().package = "1.7.24";
    execute(&host, InstallSoftware, &earlier).await.unwrap();
    host.world().stock().package = "2.1.9";
    execute(&host, InstallSoftware, &mk_strict_packages(&host)).await.unwrap();
    assert_eq!(running_containerd(&host).as_deref(), Some("2.1.9"));
}

#[tokio::test(start_paused = true)]
async fn update_check_reports_a_containerd_that_the_upgrade_would_leave_too_old() {
    let earlier = Target { version: NEW.to_owned(), software: Some(SoftwareSource::Packages), ..Target::default() };
    for (package, held, is_refused) in
        [("1.7.24", None, true), ("2.1.9", None, false), ("2.1.9", Some("containerd"), true)]
    {
        let host = mk_joined_worker(&earlier).await;
        host.world().write("/usr/bin/containerd", "1.7.24");
        host.world().stock().package = package;
        host.world().held.extend(held.map(str::to_owned));
        let outcome = execute(&host, JobKind::CheckUpdate, &mk_strict_packages(&host)).await;
        let is_named = outcome.as_ref().is_err_and(|it| it.message.contains("the package manager has 1.7"));
        assert_eq!(is_named, is_refused, "{package} {held:?}: {outcome:?}");
    }
    let host = mk_joined_worker(&mk_bundle(OLD, "1.7.24")).await;
    let mut target = mk_bundle(STRICT, "2.1.9");
    let outcome = execute(&host, JobKind::CheckUpdate, &target).await;
    assert!(!outcome.as_ref().is_err_and(|it| it.message.contains("needs containerd")), "{outcome:?}");
    target.files.retain(|file| file.name != artifact::CONTAINERD);
    let failure = execute(&host, JobKind::CheckUpdate, &target).await.unwrap_err();
    assert!(failure.message.contains("this machine has 1.7"), "{failure:?}");
}

#[tokio::test(start_paused = true)]
async fn update_check_uses_the_declared_sizes_of_files_on_the_servers() {
    let (host, mut target) = (mk_joined_worker(&mk_bundle(OLD, "1.7")).await, mk_bundle(NEW, "2.1"));
    for file in &mut target.files {
        (file.url, file.size) = (FROM_SERVERS.to_owned(), 10 << 20);
    }
    execute(&host, JobKind::CheckUpdate, &target).await.unwrap();
    host.world().disk_bytes = Some(100 << 20);
    let failure = execute(&host, JobKind::CheckUpdate, &target).await.unwrap_err();
    assert!(failure.message.contains("need 170 MiB free") && calls(&host, &["curl"]).is_empty(), "{failure:?}");
}

#[test]
fn digest_of_the_kubelet_flags_depends_only_on_their_names() {
    let [first, second, other] = ["--node-ip=a", "--node-ip=b", "--node-ip=a --gone"].map(|flags| {
        let host = mk_stock_machine();
        host.world().write("/etc/default/kubelet", &format!("KUBELET_EXTRA_ARGS={flags}"));
        crate::jobs::kubeadm::change_detection::kubelet_flags_digest(&*host)
    });
    assert!(first == second && first != other);
}
