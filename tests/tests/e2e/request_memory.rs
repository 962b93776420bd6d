//! Measures how much each of the largest accepted requests adds to the peak memory of two servers with
//! 100 nodes. Run it with `--nocapture` to see the table.

use std::cell::RefCell;
use std::fs;
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use muster_proto::AdminClient;
use muster_proto::admin::v1::{AddonFile, AddonSource, AddonSources, ApplyClusterRequest};
use muster_proto::join::v1::{self as join, agent_message::Message, join_service_client::JoinServiceClient, step};
use muster_state::facts::{Finding, Preflight};
use muster_tests::raw::{self, Applicant, Attached, Certified, Listener};
use muster_tests::{ClusterFile, Fleet, LONG_TIMEOUT, Server, ServerSettings, eventually, write_bundle};
use muster_trust::sealing::SealingPublicKey;
use muster_trust::snapshot::{CHUNK_BYTES, Preamble, encrypt_chunk, encrypted_bytes};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tokio::runtime::Runtime;

const LIMIT_MIB: u64 = 32;
/// The size of an artifact and of an etcd snapshot. A server that buffers one exceeds the limit.
const FILE_BYTES: usize = 40 << 20;

struct Bench {
    fleet: Fleet,
    runtime: Runtime,
    client: AdminClient,
    exceeded: RefCell<Vec<String>>,
}

/// Returns the peak, anonymous and file-backed resident memory of a server, in KiB.
fn memory(server: &Server) -> Result<[u64; 3]> {
    let status = fs::read_to_string(format!("/proc/{}/status", server.process_id().context("it has exited")?))?;
    let field = |name| {
        status.lines().find_map(|line| line.strip_prefix(name)?.trim_matches([' ', '\t', 'k', 'B']).parse().ok())
    };
    let [peak, anonymous, files] = ["VmHWM:", "RssAnon:", "RssFile:"].map(field);
    Ok([peak.context("VmHWM")?, anonymous.context("RssAnon")?, files.context("RssFile")?])
}

impl Bench {
    fn server(&self) -> &Server {
        &self.fleet.servers[0]
    }

    /// Runs `request`, waits until every server has applied it, and records what it added to their peaks.
    fn measure<T>(&self, name: &str, request: impl FnOnce() -> Result<T>) -> Result<T> {
        let mut before = Vec::new();
        for server in &self.fleet.servers {
            // Resets VmHWM (proc_pid_clear_refs(5)).
            fs::write(format!("/proc/{}/clear_refs", server.process_id().context("it has exited")?), "5")?;
            before.push(memory(server)?[1]);
        }
        let began = Instant::now();
        let answer = request().with_context(|| name.to_owned())?;
        self.fleet.settle()?;
        let mut added = Vec::new();
        for (server, before) in self.fleet.servers.iter().zip(&before) {
            // Pages of the binary are read on first use, and can be evicted.
            let [peak, _, files] = memory(server)?;
            added.push(peak.saturating_sub(files + before).div_ceil(1024));
        }
        println!("{name:52} added {added:3?} MiB to {:3} MiB in {:.1?}", before[0] / 1024, began.elapsed());
        if added.iter().any(|mib| *mib > LIMIT_MIB) {
            self.exceeded.borrow_mut().push(format!("{name}: {added:?} MiB"));
        }
        Ok(answer)
    }

    fn command(&self, line: &str) -> Result<String> {
        let url = format!("--server=https://{}:9445", self.server().address());
        let line = line.replace("HOME", &self.server().home().to_string_lossy());
        self.server().done(&line.split(' ').chain([url.as_str()]).collect::<Vec<_>>())
    }

    fn measure_commands(&self, lines: &[&str]) -> Result<()> {
        lines.iter().try_for_each(|line| self.measure(line, || self.command(line)).map(drop))
    }

    fn apply(&self, request: ApplyClusterRequest) -> Result<()> {
        let request = ApplyClusterRequest { request_id: fastrand::u64(..).to_string(), force: true, ..request };
        self.runtime.block_on(self.client.clusters().apply_cluster(request))?;
        Ok(())
    }

    /// Applies two versions of a cluster file, and compares the second before it is applied.
    fn measure_cluster_file(&self, name: &str, version: impl Fn(u8) -> Result<ApplyClusterRequest>) -> Result<()> {
        for (verb, number, dry_run) in [("apply", 1, false), ("diff", 2, true), ("change", 2, false)] {
            let request = ApplyClusterRequest { dry_run, ..version(number)? };
            self.measure(&format!("{verb} {name}"), || self.apply(request))?;
        }
        self.measure_commands(&["get clusters -o json"])
    }
}

fn mk_request(name: &str, mut spec: Value) -> Result<ApplyClusterRequest> {
    spec["name"] = name.into();
    spec["kubernetes"] = json!({ "version": "v1.36.2", "endpoint": format!("{name}.example:6443") });
    spec["keyAlgorithm"] = "ECDSA-P256".into();
    Ok(ApplyClusterRequest { spec: Some(serde_json::from_value(spec)?), ..Default::default() })
}

fn cluster_files(bench: &Bench) -> Result<()> {
    bench.measure_cluster_file("4,000 fields with the longest paths", |version| {
        let fields: Value = (0..4_000).map(|number| (format!("f{version}-{number:050}"), json!(version))).collect();
        let kubelet = json!({ "logging": { "k".repeat(320): { "k".repeat(130): fields } } });
        mk_request("fields", json!({ "kubeadm": { "kubelet": kubelet } }))
    })?;
    bench.measure_cluster_file("5,400 named nodes", |version| {
        let node = |number: u16| {
            let [high, low] = number.to_be_bytes();
            let (address, mac) =
                (format!("172.{}.{high}.{low}", 16 + version), format!("02:00:00:0{version}:{high:02x}:{low:02x}"));
            json!({ "name": format!("worker-{number}"), "address": address, "match": { "mac": [mac], "serial": format!("{version}-{number}"), "asset": format!("{version}-{number}"), "hostname": format!("h{version}-{number}") } })
        };
        let nodes: Vec<Value> = (1..=5_400).map(node).collect();
        let pool = |(name, nodes)| json!({ "name": name, "role": "worker", "nodes": nodes });
        let pools: Value = ["a", "b"].into_iter().zip(nodes.chunks(2_700)).map(pool).collect();
        mk_request("named", json!({ "pools": pools }))
    })?;
    bench.measure_cluster_file("add-ons with 7 MiB of tiny objects", |version| {
        let list = format!("{{a: {version}}},").repeat(19_900);
        let object =
            |number| format!("apiVersion: v1\nkind: List{number}x\nmetadata: {{ name: a }}\nlist: [{list}]\n---\n");
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        std::io::Write::write_all(&mut encoder, (0..15).map(object).collect::<String>().as_bytes())?;
        let files = vec![AddonFile { name: "a.yaml".into(), gzip: encoder.finish()? }];
        let items =
            ["a", "b", "c"].map(|name| AddonSource { name: name.into(), files: files.clone(), ..Default::default() });
        Ok(ApplyClusterRequest {
            addons: Some(AddonSources { items: items.into() }),
            ..mk_request("addons", json!({}))?
        })
    })
}

/// Makes the audit log and the state larger with changes that each have a full audit record.
fn fill_audit_log(bench: &Bench) -> Result<()> {
    (0..2_000).try_for_each(|version| {
        let labels: Value = (0..16).map(|number| (format!("l{number}"), json!(format!("{version:060}")))).collect();
        bench.apply(mk_request("audited", json!({ "pools": [{ "name": "w", "role": "worker", "labels": labels }] }))?)
    })
}

async fn attach(server: &Server, machine: &Applicant, token: &str) -> Result<(Certified, Attached)> {
    let node = machine.admitted(server, token.trim()).await?;
    let stream = Attached::open(server, &node, machine).await?;
    Ok((node, stream))
}

fn report(bench: &Bench, stream: &Attached) -> Result<()> {
    let finding = Finding { check: "c".into(), ..Finding::default() };
    let report = Preflight { kernel: "largest".into(), findings: vec![finding; 4_000], ..Preflight::default() };
    bench.runtime.block_on(stream.send(Message::Preflight(report.into())))?;
    eventually("the report is stored", LONG_TIMEOUT, || match bench.command("describe node w0 -o json") {
        Ok(described) if described.contains("largest") => Ok(()),
        other => Err(format!("{other:?}")),
    })
}

fn artifacts(bench: &Bench, node: &Certified) -> Result<()> {
    let content = |name: &str| if name == "images.tar" { vec![7; FILE_BYTES] } else { name.into() };
    let bundle = write_bundle(bench.server().home(), content)?;
    bench.measure("upload and replicate a bundle", || {
        bench.command(&format!("fleet bundle upload {bundle}"))?;
        eventually("both servers have it", LONG_TIMEOUT, || match bench.command("get bundles") {
            Ok(listed) if listed.contains(" 2/2 ") => Ok(()),
            other => Err(format!("{other:?}")),
        })
    })?;
    let download = async {
        let mut client = JoinServiceClient::new(raw::connect(bench.server(), Listener::Nodes, Some(node.tls())).await?);
        let request =
            join::GetArtifactFileRequest { sha256: hex::encode(Sha256::digest(content("images.tar"))), offset: 0 };
        let (mut chunks, mut bytes) = (client.get_artifact_file(request).await?.into_inner(), 0);
        while let Some(chunk) = chunks.message().await? {
            bytes += chunk.data.len();
        }
        ensure!(bytes == FILE_BYTES);
        Ok(())
    };
    bench.measure("download a bundle's file", || bench.runtime.block_on(download))
}

/// Uploads an etcd snapshot as an agent does.
async fn upload_snapshot(server: &Server, node: &Certified, id: &str) -> Result<()> {
    let database = vec![7; FILE_BYTES];
    let info = json!({ "revision": 1, "kubernetesVersion": "v1.36.2" }).to_string().into_bytes();
    let preamble = Preamble { info, database_bytes: FILE_BYTES as u64 + 32, ..Preamble::default() };
    let archive = [&preamble.encode()?[..], &database, &Sha256::digest(&database), &preamble.trailer()].concat();
    let (key, total_bytes) = (SealingPublicKey::from_bytes(&hex::decode(id)?)?, encrypted_bytes(archive.len() as u64));
    let (mut client, mut offset) =
        (JoinServiceClient::new(raw::connect(server, Listener::Nodes, Some(node.tls())).await?), 0);
    for plain in archive.chunks(CHUNK_BYTES as usize) {
        let data = encrypt_chunk(&key, (offset, total_bytes), plain)?;
        let length = data.len() as u64;
        client.put_snapshot(join::SnapshotChunk { id: id.into(), offset, total_bytes, data, simulated: true }).await?;
        offset += length;
    }
    Ok(())
}

/// Reports each job of a control plane as done, until it has uploaded an etcd snapshot.
async fn run_control_plane(server: &Server, node: &Certified, stream: &mut Attached) -> Result<()> {
    let mut done = Vec::new();
    loop {
        let instruction = stream.instruction().await?;
        let Some(job) = instruction.steps.into_iter().find(|job| job.open && !job.done && !done.contains(&job.id))
        else {
            continue;
        };
        if let Some(step::Argument::Snapshot(snapshot)) = &job.argument {
            upload_snapshot(server, node, &snapshot.id).await?;
        }
        done.push(job.id.clone());
        let node = Some(join::NodeObservation { found: true, ready: true, ..Default::default() });
        let (attempt, outcome) = (instruction.attempt, join::Outcome::Succeeded.into());
        let report =
            join::Report { sequence: done.len() as u64, attempt, step: job.id, outcome, node, ..Default::default() };
        stream.send(Message::Report(report)).await?;
        if matches!(job.argument, Some(step::Argument::Snapshot(_))) {
            return Ok(());
        }
    }
}

fn snapshots_and_backups(bench: &Bench) -> Result<()> {
    let token = bench.command("token create --cluster=prod --pool=cp --node=cp1 -q")?;
    let mut machine = Applicant::new("cp1")?;
    machine.job_kinds = &["take-snapshot"];
    let server = bench.server();
    let (node, mut stream) = bench.runtime.block_on(attach(server, &machine, &token))?;
    bench.measure("take and replicate an etcd snapshot", || {
        std::thread::scope(|scope| {
            let (runtime, stream) = (&bench.runtime, &mut stream);
            let agent = scope.spawn(|| runtime.block_on(run_control_plane(server, &node, stream)));
            bench.command("wait cluster/prod --for control-planes=1 --timeout 1m")?;
            bench.command("cluster snapshot take prod")?;
            agent.join().unwrap()
        })?;
        eventually("both servers have it", LONG_TIMEOUT, || {
            match server.json(&["get", "snapshots", "--cluster", "prod"]) {
                Ok(listed) if listed["items"][0]["servers"] == json!(["1", "2"]) => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })
    })?;
    bench.measure_commands(&[
        "cluster snapshot export prod HOME/etcd.tar",
        "backup HOME/backup --key-file HOME/backup.key",
    ])?;
    ensure!(fs::metadata(server.home().join("backup"))?.len() > FILE_BYTES as u64, "the backup lacks the snapshot");
    Ok(())
}

#[test]
#[ignore = "e2e: takes 5 minutes"]
fn no_accepted_request_adds_more_than_32_mib_to_a_server() -> Result<()> {
    // Memory that an earlier request has freed would otherwise hide what the next one needs.
    let settings = ServerSettings { environment: vec![("MIMALLOC_PURGE_DELAY", "0")], ..ServerSettings::default() };
    let (fleet, runtime) = (Fleet::with(2, &settings)?, Runtime::new()?);
    let server = &fleet.servers[0];
    ClusterFile::new("prod")
        .pool("cp", "control-plane", "bound", &[])
        .pool("w", "worker", "token", &[])
        .apply(server)?;
    let mut workers = Vec::new();
    let token = server.done(&["token", "create", "--pool=w", "--uses=100", "-q"])?;
    let first = server.done(&["token", "create", "--pool=w", "--node=w0", "-q"])?;
    for number in 0..100 {
        let token = if number == 0 { &first } else { &token };
        workers.push(runtime.block_on(attach(server, &Applicant::new(&format!("w{number}"))?, token))?);
    }
    let client = AdminClient::new(runtime.block_on(raw::connect(server, Listener::Users, Some(raw::user(server)?)))?);
    let bench = Bench { fleet, runtime, client, exceeded: RefCell::default() };

    bench.measure("status", || bench.server().muster(&["status"]))?;
    bench.measure_commands(&["get nodes -o json", "get tokens", "events"])?;
    bench.measure("a report with 4,000 findings", || report(&bench, &workers[0].1))?;
    cluster_files(&bench)?;
    artifacts(&bench, &workers[1].0)?;
    fill_audit_log(&bench)?;
    snapshots_and_backups(&bench)?;
    bench.measure_commands(&["fleet audit export", "server snapshot"])?;
    let exceeded = bench.exceeded.take();
    ensure!(exceeded.is_empty(), "above {LIMIT_MIB} MiB: {exceeded:#?}");
    Ok(())
}
