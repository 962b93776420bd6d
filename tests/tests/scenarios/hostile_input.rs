//! Tests that no cluster file and no report of a machine disturbs the servers or their other users.

use anyhow::{Context as _, Result, ensure};
use muster_proto::AdminClient;
use muster_proto::admin::v1::ApplyClusterRequest;
use muster_proto::join::v1::agent_message::Message;
use muster_state::facts::Preflight;
use muster_tests::raw::{Applicant, Attached, Listener, connect, user};
use muster_tests::{ClusterFile, MEDIUM_TIMEOUT, Server, eventually};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

/// Applies the cluster `dev` with these kubelet fields through the API, which skips the CLI's checks.
async fn apply(server: &Server, request_id: &str, kubelet: Value) -> Result<Result<(), tonic::Status>> {
    let client = AdminClient::new(connect(server, Listener::Users, Some(user(server)?)).await?);
    let kubernetes = json!({ "version": "v1.34.3", "endpoint": "k8s.dev:6443" });
    let spec = json!({ "name": "dev", "kubernetes": kubernetes, "keyAlgorithm": "ECDSA-P256", "kubeadm": { "kubelet": kubelet } });
    let spec = Some(serde_json::from_value(spec)?);
    let request = ApplyClusterRequest { request_id: request_id.into(), spec, ..Default::default() };
    Ok(client.clusters().apply_cluster(request).await.map(drop))
}

/// Joins the worker `w1`, and returns its stream.
fn attach_worker(server: &Server, runtime: &Runtime) -> Result<Attached> {
    ClusterFile::new("dev").pool("worker", "worker", "token", &[]).apply(server)?;
    let token = server.done(&["token", "create", "--pool=worker", "--node=w1", "-q"])?;
    runtime.block_on(async {
        let machine = Applicant::new("w1")?;
        Attached::open(server, &machine.admitted(server, token.trim()).await?, &machine).await
    })
}

#[test]
fn oversized_spec_is_refused_and_the_deepest_accepted_one_can_be_listed() -> Result<()> {
    let (server, runtime) = (Server::bootstrap()?, Runtime::new()?);
    let nested = |depth| (0..depth).fold(json!(1), |inner, _| json!({ "logging": inner }));
    runtime.block_on(apply(&server, "deepest", nested(16)))??;
    let fields: Value = (0..3_000).map(|number| (format!("f{number}"), json!(1))).collect();
    let wide = json!({ "logging": { "k".repeat(50_000): fields } });
    for (limit, kubelet) in [("limit of 16 levels", nested(17)), ("limit of 320 bytes", wide)] {
        let refusal = runtime.block_on(apply(&server, limit, kubelet))?.err().context(limit)?;
        let message = refusal.message();
        ensure!(message.starts_with("spec.kubeadm.kubelet.logging.") && message.contains(limit), "{message}");
    }
    for line in ["status", "get clusters", "cluster export dev", "cluster delete dev --yes"] {
        let output = server.muster(&line.split(' ').collect::<Vec<_>>())?;
        ensure!(output.stdout.contains("dev") && !output.stderr.contains("decode"), "{line}: {output:?}");
    }
    Ok(())
}

#[test]
fn request_with_a_million_empty_items_is_refused_while_it_is_decoded() -> Result<()> {
    let (server, runtime) = (Server::bootstrap()?, Runtime::new()?);
    let client = AdminClient::new(runtime.block_on(connect(&server, Listener::Users, Some(user(&server)?)))?);
    let request = ApplyClusterRequest { tokens: vec![Default::default(); 1_000_000], ..Default::default() };
    let refusal = runtime.block_on(client.clusters().apply_cluster(request)).err().context("it was accepted")?;
    ensure!(refusal.message().contains("exceeds the limit of 200000 tags"), "{refusal}");
    Ok(())
}

#[test]
fn float_is_the_same_after_a_log_replay_and_after_loading_a_snapshot() -> Result<()> {
    let (mut server, number) = (Server::bootstrap()?, 9.990_360_091_919_841e-9);
    Runtime::new()?.block_on(apply(&server, "r1", json!({ "memoryThrottlingFactor": number })))??;
    for _ in 0..2 {
        server.kill_and_restart()?;
        server.wait_ready()?;
        let listed = server.done(&["get", "clusters", "-o", "json"])?;
        ensure!(listed.contains("9.990360091919841e-9"), "{listed}");
        server.done(&["server", "snapshot"])?;
    }
    Ok(())
}

#[test]
fn worker_with_an_absurd_clock_can_be_listed_and_locked() -> Result<()> {
    let (server, runtime) = (Server::bootstrap()?, Runtime::new()?);
    let worker = attach_worker(&server, &runtime)?;
    let report = Preflight { agent_unix_ms: u64::MAX, kernel: "absurd".into(), ..Preflight::default() };
    runtime.block_on(worker.send(Message::Preflight(report.into())))?;
    eventually("the report is listed", MEDIUM_TIMEOUT, || {
        let listed = server.done(&["get", "nodes", "-o", "json"]).map_err(|error| format!("{error:#}"))?;
        if listed.contains("absurd") { Ok(()) } else { Err(listed) }
    })?;
    server.done(&["node", "lock", "w1", "--reason=test"]).map(drop)
}

#[test]
#[ignore = "e2e: slow"]
fn worker_that_floods_its_stream_is_throttled_and_can_be_locked() -> Result<()> {
    let (server, runtime) = (Server::bootstrap()?, Runtime::new()?);
    let (worker, began) = (attach_worker(&server, &runtime)?, std::time::Instant::now());
    runtime.spawn(async move {
        for number in 0..2_500 {
            let report = Preflight { kernel: number.to_string(), ..Preflight::default() };
            worker.send(Message::Preflight(report.into())).await?;
        }
        std::future::pending::<Result<()>>().await
    });
    let recorded = || -> Result<u64> {
        let kernel = server.nodes()?[0]["preflight"]["kernel"].as_str().map(str::parse);
        Ok(kernel.transpose()?.unwrap_or_default())
    };
    eventually("the burst is used up", 4 * MEDIUM_TIMEOUT, || match recorded() {
        Ok(count) if count >= 600 + began.elapsed().as_secs() / 2 => Ok(()),
        other => Err(format!("{other:?}")),
    })?;
    for _ in 0..10 {
        ensure!(recorded()? <= 600 + began.elapsed().as_secs(), "more than a burst of 600 and 1 write per second");
    }
    server.done(&["node", "lock", "w1", "--reason=test"]).map(drop)
}

#[test]
fn server_does_not_connect_to_the_address_in_a_kubeconfig_that_it_refuses() -> Result<()> {
    let (server, listener) = (Server::bootstrap()?, std::net::TcpListener::bind("127.0.0.1:0")?);
    ClusterFile::new("dev").pool("worker", "worker", "token", &[]).apply(&server)?;
    let ca = std::process::Command::new("base64")
        .args(["-w0", concat!(env!("CARGO_MANIFEST_DIR"), "/vectors/cluster-rsa/pki/ca.crt")])
        .output()?;
    let (url, ca) = (format!("https://{}", listener.local_addr()?), String::from_utf8(ca.stdout)?);
    let kubeconfig = json!({
        "current-context": "c",
        "contexts": [{ "name": "c", "context": { "cluster": "c", "user": "u" } }],
        "clusters": [{ "name": "c", "cluster": { "server": url, "certificate-authority-data": ca } }],
        "users": [{ "name": "u", "user": { "token": "none" } }],
    });
    let path = server.home().join("kubeconfig");
    std::fs::write(&path, kubeconfig.to_string())?;
    let refused = server.muster(&["cluster", "credentials", "dev", "--kubeconfig", &path.to_string_lossy()])?;
    ensure!(refused.stderr.contains("Muster created this cluster"), "{refused:?}");
    listener.set_nonblocking(true)?;
    ensure!(listener.accept().is_err(), "the server connected");
    Ok(())
}

#[test]
fn cluster_file_cannot_name_a_file_outside_its_directory_without_the_flag() -> Result<()> {
    let (server, directory, elsewhere) = (Server::bootstrap()?, tempfile::tempdir()?, tempfile::tempdir()?);
    let (path, key) = (directory.path().join("cluster.yaml"), elsewhere.path().join("key"));
    std::fs::write(&key, "apiVersion: v1\nkind: Namespace\nmetadata: { name: key }\n")?;
    std::os::unix::fs::symlink(&key, directory.path().join("link"))?;
    let head = ClusterFile::new("dev").pool("cp", "control-plane", "bound", &[]).text();
    let relative = format!("../{}/key", elsewhere.path().file_name().context("a name")?.display());
    for source in [&*key.to_string_lossy(), &relative, "link"] {
        let file = format!("files: [{{ path: /etc/kubernetes/files/key, source: {source} }}]");
        for field in [
            file,
            format!("addons: [{{ name: a, files: [{source}] }}]"),
            format!("addons: [{{ name: a, chart: {source} }}]"),
        ] {
            std::fs::write(&path, format!("{head}  {field}\n"))?;
            let apply = ["cluster", "apply", "--dry-run", "-f", &path.to_string_lossy()];
            let refused = server.muster(&apply)?;
            ensure!(refused.code != 0 && refused.stderr.contains("outside its directory"), "{field}: {refused:?}");
            let allowed =
                server.muster(&[&apply[..], &["--allow-dir", &elsewhere.path().to_string_lossy()]].concat())?;
            // The file is no chart, which only Helm finds out.
            let has_passed = if field.contains("chart") { allowed.stderr.contains("helm") } else { allowed.code == 0 };
            ensure!(has_passed, "{field}: {allowed:?}");
        }
    }
    Ok(())
}

#[test]
fn cluster_file_cannot_name_an_outside_file_through_a_path_that_cannot_be_resolved() -> Result<()> {
    let (server, directory, elsewhere) = (Server::bootstrap()?, tempfile::tempdir()?, tempfile::tempdir()?);
    let (path, key) = (directory.path().join("cluster.yaml"), elsewhere.path().join("key"));
    std::fs::write(&key, "apiVersion: v1\nkind: Namespace\nmetadata: { name: key }\n")?;
    // The kernel follows these links, but their absolute path exceeds PATH_MAX.
    let deep = vec!["d".repeat(254); 16].join("/");
    let script = r#"mkdir -p "$1" chart && ln -s "$2" "$1/link" && ln -s "$1/link" long && ln -s ../long chart/long"#;
    let mut shell = std::process::Command::new("sh");
    ensure!(shell.args(["-c", script, "sh", &deep]).arg(&key).current_dir(directory.path()).status()?.success());
    ensure!(std::fs::read(directory.path().join("long"))? == std::fs::read(&key)?);
    let head = ClusterFile::new("dev").pool("cp", "control-plane", "bound", &[]).text();
    for field in [
        "files: [{ path: /etc/kubernetes/files/key, source: long }]",
        "host: { proxy: { url: 'http://proxy.example', username: a, passwordFile: long } }",
        "addons: [{ name: a, files: [long] }]",
        "addons: [{ name: a, chart: chart }]",
    ] {
        std::fs::write(&path, format!("{head}  {field}\n"))?;
        for command in ["apply", "validate"] {
            let refused = server.muster(&["cluster", command, "-f", &path.to_string_lossy()])?;
            ensure!(refused.code != 0 && refused.stderr.contains("long: File name too long"), "{field}: {refused:?}");
        }
    }
    Ok(())
}

/// Returns host settings that have `value` at each place where `valid` is allowed.
fn host_settings_with(valid: &str, value: &str) -> Vec<Value> {
    let ethernet = |fields: Value| json!({ "network": { "ethernets": { "eth0": fields } } });
    match valid {
        "a.example.org" => vec![
            json!({ "registries": [{ "name": value }] }),
            json!({ "timeServers": [value] }),
            json!({ "proxy": { "url": "http://p.example.org", "noProxy": [value] } }),
            ethernet(json!({ "nameservers": { "search": [value] } })),
        ],
        "https://a.example.org" => vec![
            json!({ "registries": [{ "name": "docker.io", "mirrors": [value] }] }),
            json!({ "proxy": { "url": value } }),
        ],
        "dummy" => vec![
            json!({ "kernelModules": [value] }),
            json!({ "packages": [value] }),
            json!({ "network": { "ethernets": { value: { "dhcp4": true } } } }),
            ethernet(json!({ "match": { "driver": value } })),
            ethernet(json!({ "match": { "name": value } })),
            ethernet(json!({ "match": { "driver": "ice" }, "set-name": value })),
            json!({ "network": { "bridges": { value: {} } } }),
        ],
        "vm.swappiness" => vec![json!({ "sysctls": { value: 1 } })],
        _ => vec![ethernet(json!({ "addresses": [value] }))],
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_host_setting_adds_a_line_an_option_or_a_path() -> Result<()> {
    let server = Server::bootstrap()?;
    let client = AdminClient::new(connect(&server, Listener::Users, Some(user(&server)?)).await?);
    let try_out = async |host: &Value| -> Result<Option<tonic::Status>> {
        let kubernetes = json!({ "version": "v1.34.3", "endpoint": "k8s.dev:6443" });
        let spec = Some(serde_json::from_value(json!({ "name": "dev", "kubernetes": kubernetes, "host": host }))?);
        let request = ApplyClusterRequest { request_id: "a".into(), spec, dry_run: true, ..Default::default() };
        Ok(client.clusters().apply_cluster(request).await.err())
    };
    let key = format!("ssh-ed25519 {:A<68}", "AAAAC3NzaC1lZDI1NTE5AAAAI");
    let keys = [
        format!("command=\"x\" {key}"),
        format!("{key}\n{key}"),
        format!("{key} a\rb"),
        format!("cert-authority {key}"),
    ];
    let commands = ["kernel.core_pattern", "kernel/modprobe", "kernel.hotplug", "kernel.*", "fs/binfmt_misc/register"];
    let mut hostile = vec![
        json!({ "sysctls": { "vm.swappiness": "1\nx = 1" } }),
        json!({ "network": { "wifis": {} } }),
        json!({ "network": { "renderer": "NetworkManager" } }),
        json!({ "network": { "ethernets": { "eth0": { "set-name": "x" } } } }),
    ];
    hostile.extend(keys.map(|key| json!({ "sshKeys": [key] })));
    hostile.extend(commands.map(|name| json!({ "sysctls": { name: "x" } })));
    hostile.extend(["a-", "a.deb", "kubelet"].map(|name| json!({ "packages": [name] })));
    for valid in ["a.example.org", "https://a.example.org", "dummy", "vm.swappiness", "192.0.2.5/24"] {
        for host in host_settings_with(valid, valid) {
            let refusal = try_out(&host).await?;
            ensure!(refusal.is_none(), "{host}: {refusal:?}");
        }
        let ends = ["\nx", "\rx", "\0", " x", "\"", "'", "\\", "/../x", ";x", "$x", "%h", ",x", "=1", "\u{2028}x"];
        let values = ends.iter().map(|end| format!("{valid}{end}")).chain([format!("-{valid}"), format!("../{valid}")]);
        hostile.extend(values.flat_map(|value| host_settings_with(valid, &value)));
    }
    for host in &hostile {
        let refusal = try_out(host).await?.with_context(|| format!("{host} was accepted"))?;
        ensure!(
            refusal.code() == tonic::Code::InvalidArgument && refusal.message().contains("host"),
            "{host}: {refusal}"
        );
    }
    Ok(())
}
