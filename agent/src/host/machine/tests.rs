use std::net::TcpListener;

use zeroize::Zeroizing;

use super::*;

fn mk_machine() -> RealHost {
    RealHost::new(PathBuf::from("/"), "", format!("test-{}", std::process::id()))
}

fn mk_call(script: &str, limit: Duration) -> Call {
    Call {
        program: "sh",
        arguments: vec!["-c".to_owned(), script.to_owned()],
        stdin: None,
        limit,
        stop: CancellationToken::new(),
    }
}

/// Spawns a process with `tag` and waits until procfs shows its name and environment, which can lag
/// behind `spawn`.
fn mk_tagged(tag: &str) -> std::process::Child {
    let child = std::process::Command::new("sleep").arg("1000").env(process::TAG, tag).spawn().unwrap();
    let started_at = std::time::Instant::now();
    while process::find_tagged(&format!("{}={tag}", process::TAG), &["sleep"]).is_empty() {
        assert!(started_at.elapsed() < Duration::from_secs(60), "the process did not start");
        std::thread::yield_now();
    }
    child
}

#[tokio::test]
async fn both_stdout_and_stderr_are_streamed_but_only_stdout_is_returned() {
    let mut live = Vec::new();
    let call = mk_call("echo one; echo two >&2; echo three; exit 4", Duration::from_secs(60));
    let output = mk_machine().run(call, &mut |line| live.push(line.to_owned())).await.unwrap();
    assert_eq!(output.exit, Exit::Code(Some(4)));
    assert_eq!(output.stdout, ["one", "three"]);
    live.sort();
    assert_eq!(live, ["one", "three", "two"]);
}

#[tokio::test]
async fn stdin_is_passed_to_process() {
    let call = Call { stdin: Some(Zeroizing::new(b"objects".to_vec())), ..mk_call("cat", Duration::from_secs(60)) };
    let output = mk_machine().run(call, &mut |_| {}).await.unwrap();
    assert_eq!((output.stdout, output.exit), (vec!["objects".to_owned()], Exit::Code(Some(0))));
}

#[tokio::test]
async fn timeout_kills_process_and_its_children() {
    let call = mk_call("sleep 1000 & echo $!; wait", Duration::from_millis(200));
    let output = mk_machine().run(call, &mut |_| {}).await.unwrap();
    assert_eq!(output.exit, Exit::TimedOut);
    let child = output.stdout.first().unwrap();
    let state = fs::read_to_string(format!("/proc/{child}/stat")).unwrap_or_default();
    assert!(state.is_empty() || state.contains(") Z "), "still runs: {state}");
}

#[tokio::test]
async fn cancellation_terminates_process() {
    let call = mk_call("echo begun; exec sleep 1000", Duration::from_secs(600));
    let stop = call.stop.clone();
    let output = mk_machine().run(call, &mut |_| stop.cancel()).await.unwrap();
    assert_eq!(output.exit, Exit::Stopped);
}

#[tokio::test]
async fn child_killed_by_a_signal_counts_as_interrupted_only_while_the_agent_is_stopping() {
    for (script, stops, expected) in [
        ("echo; kill -TERM $$", true, Exit::Stopped),
        ("echo; kill -TERM $$", false, Exit::Code(None)),
        ("echo; exit 1", true, Exit::Code(Some(1))),
    ] {
        let (call, shutdown) = (mk_call(script, Duration::from_secs(60)), CancellationToken::new());
        let (job, machine) = (call.stop.clone(), mk_machine().with_shutdown(shutdown.clone()));
        let output = machine
            .run(call, &mut |_| {
                if stops {
                    shutdown.cancel();
                }
            })
            .await
            .unwrap();
        assert_eq!((job.is_cancelled(), output.exit), (expected == Exit::Stopped, expected), "{script} {stops}");
    }
}

#[test]
fn kubeadm_and_package_managers_are_classified_as_unsafe_to_kill() {
    for (program, arguments, expected) in [
        ("/var/lib/muster-upgrade/usr/bin/kubeadm", "config images list", true),
        ("env", "LC_ALL=C apt-get install", true),
        ("env", "LC_ALL=C dpkg --configure", true),
        ("curl", "kubeadm", false),
    ] {
        let arguments = arguments.split(' ').map(str::to_owned).collect();
        assert_eq!(Call { program, arguments, ..mk_call("", Duration::ZERO) }.is_critical(), expected, "{program}");
    }
}

#[tokio::test]
async fn cleanup_of_orphaned_processes_does_not_kill_those_of_another_agent() {
    let (mut ours, mut theirs) = (mk_tagged("orphan-test"), mk_tagged("another-agent"));
    // The child stays a zombie until it is reaped here, as init would reap an orphan.
    let reaper = std::thread::spawn(move || ours.wait().unwrap());
    process::terminate_tagged("orphan-test", &["kubeadm", "sleep"]).await;
    assert!(!reaper.join().unwrap().success());
    assert!(theirs.try_wait().unwrap().is_none());
    theirs.kill().unwrap();
    theirs.wait().unwrap();
}

#[tokio::test]
async fn cleanup_of_orphaned_processes_does_not_kill_daemons() {
    let machine = mk_machine();
    let mut daemon = mk_tagged("daemon-test");
    process::terminate_tagged("daemon-test", &["kubeadm"]).await;
    machine.end_orphans().await;
    assert!(daemon.try_wait().unwrap().is_none());
    daemon.kill().unwrap();
    daemon.wait().unwrap();
}

#[test]
#[ignore = "e2e: needs root"]
fn process_lookup_finds_only_root_processes_in_the_host_pid_namespace() {
    let dir = tempfile::tempdir().unwrap();
    fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o755)).unwrap();
    let cases = [("env", true), ("setpriv --reuid=65534", false), ("unshare --pid --kill-child", false)];
    for (number, (wrapper, counts)) in cases.into_iter().enumerate() {
        let name = format!("sleep{number}-{}", std::process::id());
        std::os::unix::fs::symlink("/bin/sleep", dir.path().join(&name)).unwrap();
        let mut command = std::process::Command::new("env");
        let mut child = command.args(wrapper.split(' ')).arg(dir.path().join(&name)).arg("1000").spawn().unwrap();
        while process::find_by_name(&[&name]).is_empty() {
            assert!(child.try_wait().unwrap().is_none(), "{wrapper} failed");
            std::thread::yield_now();
        }
        let is_running = mk_machine().is_running(&name);
        child.kill().unwrap();
        child.wait().unwrap();
        assert_eq!(is_running, counts, "{wrapper}");
    }
}

#[tokio::test]
async fn error_for_a_missing_executable_names_the_executable() {
    let call = Call { program: "no-such-program", ..mk_call("", Duration::from_secs(1)) };
    let error = mk_machine().run(call, &mut |_| {}).await.unwrap_err();
    assert!(error.to_string().contains("no-such-program"));
}

#[test]
fn files_are_written_under_the_host_root_and_parent_directories_are_created() {
    let root = tempfile::tempdir().unwrap();
    let machine = RealHost::new(root.path().to_owned(), "", String::new());
    machine.write_atomic("/etc/kubernetes/pki/ca.crt", 0o644, b"ca").unwrap();
    assert_eq!(fs::read(root.path().join("etc/kubernetes/pki/ca.crt")).unwrap(), b"ca");
    assert!(machine.exists("/etc/kubernetes/pki/ca.crt") && machine.is_nonempty_dir("/etc/kubernetes/pki"));
    machine.remove("/etc/kubernetes/pki/ca.crt").unwrap();
    assert!(!machine.exists("/etc/kubernetes/pki/ca.crt") && !machine.is_nonempty_dir("/etc/kubernetes/pki"));
}

#[test]
fn listening_port_is_detected_as_in_use() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    assert!(mk_machine().port_in_use(port));
    // Try several ports, because another process may take a port as soon as it is free.
    let is_free = |()| {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        drop(listener);
        !mk_machine().port_in_use(port)
    };
    assert!([(); 10].into_iter().any(is_free));
}

#[test]
#[ignore = "e2e: needs root"]
fn address_that_can_only_be_bound_is_not_assigned() {
    if fs::read_to_string("/proc/sys/net/ipv6/ip_nonlocal_bind").unwrap().trim() == "1" {
        let addresses = ["192.0.2.1", "192.0.2.2", "192.0.2.3", "2001:db8::1", "2001:db8::3"];
        let found = addresses.map(|address| mk_machine().has_address(address.parse().unwrap()));
        return assert_eq!(found, [true, true, false, true, false]);
    }
    // The test runs itself again in a network namespace.
    let script = "ip link set lo up; ip link add port up type veth; ip link set veth0 up
        for address in 192.0.2.1/24 192.0.2.2/24 '2001:db8::1/64 nodad'; do ip address add $address dev port; done
        echo 1 | tee /proc/sys/net/ipv[46]/ip_nonlocal_bind
        \"$0\" --ignored address_that_can_only_be_bound | grep '1 passed'";
    let mut command = std::process::Command::new("unshare");
    command.args(["--net", "sh", "-ec", script]).arg(std::env::current_exe().unwrap());
    assert!(command.status().unwrap().success());
}
