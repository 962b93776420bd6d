//! Checks that one user can exhaust neither a server nor what its administrators need, and that
//! ordinary use reaches no limit. Run it with `--nocapture` to see the measurements.

use std::fs;
use std::io::Write as _;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use muster_proto::AdminClient;
use muster_proto::admin::v1::{
    AddonFile, AddonSource, AddonSources, ApplyClusterRequest, ApproveNodeRequest, ApproveNodesRequest,
    IssueClusterCertificateRequest, Kind, ListClustersRequest, WatchRequest,
};
use muster_tests::raw::{self, Listener, Outcome};
use muster_tests::{ClusterFile, LONG_TIMEOUT, MEDIUM_TIMEOUT, Server, eventually};
use muster_trust::TlsIdentity;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
use serde_json::{Value, json};
use tokio::task::{JoinSet, block_in_place};
use tokio::time::{sleep, timeout};
use tokio_stream::StreamExt as _;
use tonic::transport::Channel;
use tonic::{Code, Request, client::Grpc};
use tonic_prost::ProstCodec;

/// The longest that an administrator may wait for `muster status`.
const STATUS_MAX: Duration = Duration::from_secs(2);
/// The most that one viewer may add to a server's memory.
const GROWTH_MIB_MAX: u64 = 256;
/// The connections that a viewer tries to hold, and the calls on each. Both exceed its limits.
const CONNECTIONS: u8 = 128;
const CALLS: usize = 32;
/// The HTTP/2 stream window of a client that reads its responses.
const READING: u32 = 1 << 20;

/// An added user, with the file that serves as its context, key and certificate.
struct User<'a> {
    server: &'a Server,
    file: String,
}

impl<'a> User<'a> {
    fn add(server: &'a Server, name: &str, role: &str, clusters: &str) -> Result<Self> {
        let file = format!("{}/{name}.toml", server.home().display());
        let mut args = vec!["user", "add", name, "--role", role, "--ttl=1d", "--to-file", &file];
        if !clusters.is_empty() {
            args.extend(["--clusters", clusters]);
        }
        server.done(&args)?;
        Ok(Self { server, file })
    }

    fn done(&self, args: &[&str]) -> Result<String> {
        self.server.done(&[args, &["--config", &self.file]].concat())
    }

    /// Returns a channel from one of 4 addresses. With a `window` of 0, it receives no response's body.
    fn channel(&self, number: u8, window: u32) -> Result<Channel> {
        let chain = CertificateDer::pem_file_iter(&self.file)?.collect::<Result<_, _>>()?;
        let identity = TlsIdentity { chain, key: PrivateKeyDer::from_pem_file(&self.file)? };
        let from = Ipv4Addr::new(127, 67, 0, 1 + number % 4);
        raw::channel_from(from, self.server, Listener::Users, Some(identity), window)
    }
}

/// Returns how many connections or calls the server has refused at `limit`.
fn refusals(server: &Server, limit: &str) -> Result<u64> {
    let (series, metrics) = (format!("muster_limit_refusals_total{{limit=\"{limit}\"}} "), server.http("/metrics")?.1);
    Ok(metrics.lines().find_map(|line| line.strip_prefix(&series)).context(series.clone())?.parse()?)
}

fn wait_for_refusals(server: &Server, limit: &str) -> Result<()> {
    eventually(&format!("the limit on {limit}"), LONG_TIMEOUT, || match refusals(server, limit) {
        Ok(1..) => Ok(()),
        other => Err(format!("{other:?}")),
    })
}

/// Measures how far a server's resident memory rises above its level at the start.
struct Growth {
    directory: String,
    start_kib: u64,
}

impl Growth {
    fn start(server: &Server) -> Result<Self> {
        let directory = format!("/proc/{}", server.process_id().context("the server is not running")?);
        // Resets VmHWM (proc_pid_clear_refs(5)).
        fs::write(format!("{directory}/clear_refs"), "5")?;
        Ok(Self { start_kib: Self::peak_kib(&directory)?, directory })
    }

    fn peak_kib(directory: &str) -> Result<u64> {
        let status = fs::read_to_string(format!("{directory}/status"))?;
        let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.strip_suffix("kB"));
        Ok(peak.context("no VmHWM")?.trim().parse()?)
    }

    fn mib(&self) -> Result<u64> {
        Ok(Self::peak_kib(&self.directory)?.saturating_sub(self.start_kib) / 1024)
    }
}

/// Returns a dry run for the cluster `dev` with these pools.
fn dry_run(pools: &Value) -> Result<ApplyClusterRequest> {
    let kubernetes = json!({ "version": "v1.36.2", "endpoint": "dev.example:6443" });
    let spec = json!({ "name": "dev", "kubernetes": kubernetes, "keyAlgorithm": "ECDSA-P256", "pools": pools });
    let spec = Some(serde_json::from_value(spec)?);
    Ok(ApplyClusterRequest { request_id: "r".into(), spec, dry_run: true, ..Default::default() })
}

/// Returns a dry run of 7 KiB whose add-ons have 7 MiB.
fn compressed_dry_run() -> Result<ApplyClusterRequest> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
    write!(encoder, "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a}}\ndata: {{a: {}}}", "a".repeat(2_600_000))?;
    let files = vec![AddonFile { name: "a.yaml".into(), gzip: encoder.finish()? }];
    let items =
        ["a", "b", "c"].map(|name| AddonSource { name: name.into(), files: files.clone(), ..Default::default() });
    Ok(ApplyClusterRequest { addons: Some(AddonSources { items: items.into() }), ..dry_run(&json!([]))? })
}

/// Returns the largest cluster file that a server accepts, whose cluster is the largest response.
fn largest_dry_run() -> Result<ApplyClusterRequest> {
    let node = |number| json!({ "name": format!("worker-{number}"), "match": { "serial": format!("{number:060}") } });
    let nodes: Vec<Value> = (0..5_400).map(node).collect();
    let pool = |(name, nodes)| json!({ "name": name, "role": "worker", "nodes": nodes });
    dry_run(&["a", "b"].into_iter().zip(nodes.chunks(2_700)).map(pool).collect())
}

/// A way to occupy a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Load {
    /// Requests of almost 4 MiB that never end.
    UnfinishedRequests,
    UnreadWatches,
    UnreadLists,
    Watches,
    Lists,
    /// Dry runs with compressed add-ons, with the most nodes, and with as many empty messages as fit.
    DryRuns,
}

impl Load {
    const ALL: [Self; 6] =
        [Self::UnfinishedRequests, Self::UnreadWatches, Self::UnreadLists, Self::Watches, Self::Lists, Self::DryRuns];

    fn window(self) -> u32 {
        if matches!(self, Self::UnreadWatches | Self::UnreadLists) { 0 } else { READING }
    }

    /// Makes one call, which lasts until the server ends it.
    async fn call(self, channel: Channel, dry_run: &ApplyClusterRequest) -> Result<()> {
        let client = AdminClient::new(channel.clone());
        match self {
            Self::UnfinishedRequests => {
                let message = tokio_stream::once(()).map(|()| "x".repeat((4 << 20) - 16));
                let path = "/muster.admin.v1.ClusterService/ApplyCluster".parse()?;
                let (mut grpc, request) = (Grpc::new(channel), Request::new(message.chain(tokio_stream::pending())));
                grpc.ready().await?;
                grpc.streaming(request, path, ProstCodec::<String, ()>::default()).await?;
            }
            Self::UnreadWatches | Self::Watches => {
                let request = WatchRequest { kinds: vec![Kind::Cluster.into()], ..WatchRequest::default() };
                let mut stream = client.fleet().watch(request).await?.into_inner();
                while stream.message().await?.is_some() {}
            }
            Self::UnreadLists | Self::Lists => {
                drop(client.clusters().list_clusters(ListClustersRequest::default()).await?)
            }
            Self::DryRuns => drop(client.clusters().apply_cluster(dry_run.clone()).await?),
        }
        Ok(())
    }

    /// Returns the calls to make on the connection with this `number`. The test's own process must
    /// build each large request, so only some connections have many of them.
    fn calls(self, number: u8) -> usize {
        match self {
            Self::UnfinishedRequests => usize::from(number < 32),
            Self::DryRuns if number < 64 => 5,
            Self::DryRuns => 1,
            Self::UnreadWatches | Self::UnreadLists | Self::Watches | Self::Lists => CALLS,
        }
    }

    /// Returns the limit that this load must reach.
    fn limit(self) -> &'static str {
        match self {
            Self::UnfinishedRequests => "bytes",
            Self::UnreadWatches | Self::Watches => "streams",
            Self::UnreadLists | Self::Lists | Self::DryRuns => "calls",
        }
    }
}

/// Starts `loads`, in turn on each connection. Every call is repeated until the result is dropped.
fn occupy(user: &User<'_>, loads: &[Load]) -> Result<JoinSet<()>> {
    let empty_pools = dry_run(&json!(vec![json!({}); 99_000]))?;
    let dry_runs = std::sync::Arc::new([empty_pools, largest_dry_run()?, compressed_dry_run()?]);
    let mut tasks = JoinSet::new();
    for (number, &load) in (0..CONNECTIONS).zip(loads.iter().cycle()) {
        let channel = user.channel(number, load.window())?;
        for call in 0..load.calls(number) {
            let (channel, dry_runs) = (channel.clone(), dry_runs.clone());
            let kind = if number < 12 { call.min(2) } else { 2 };
            tasks.spawn(async move {
                loop {
                    if load.call(channel.clone(), &dry_runs[kind]).await.is_err() {
                        // Leaves the processors to the server and the administrator.
                        sleep(Duration::from_millis(fastrand::u64(5_000..15_000))).await;
                    }
                }
            });
        }
    }
    Ok(tasks)
}

/// Returns the longest that `muster status` takes for `user` over 10 s.
fn slowest_status(user: &User<'_>) -> Result<Duration> {
    let (started, mut slowest) = (Instant::now(), Duration::ZERO);
    while started.elapsed() < Duration::from_secs(10) {
        let asked = Instant::now();
        user.done(&["status"])?;
        slowest = slowest.max(asked.elapsed());
    }
    Ok(slowest)
}

async fn server_with_largest_cluster() -> Result<Server> {
    let server = Server::bootstrap()?;
    let root = AdminClient::new(raw::connect(&server, Listener::Users, Some(raw::user(&server)?)).await?);
    root.clusters().apply_cluster(ApplyClusterRequest { dry_run: false, ..largest_dry_run()? }).await?;
    Ok(server)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
#[ignore = "e2e: takes 3 minutes, and needs idle processors"]
async fn viewer_that_holds_all_it_can_neither_delays_an_administrator_nor_exhausts_memory() -> Result<()> {
    let mut failures = Vec::new();
    for loads in Load::ALL.chunks(1).chain([&Load::ALL[..]]) {
        let server = server_with_largest_cluster().await?;
        let (viewer, administrator) =
            (User::add(&server, "guest", "viewer", "dev")?, User::add(&server, "ann", "admin", "")?);
        let (usual, growth) = (Instant::now(), Growth::start(&server)?);
        administrator.done(&["status"])?;
        let (usual, _held) = (usual.elapsed(), occupy(&viewer, loads)?);
        wait_for_refusals(&server, if let [only] = loads { only.limit() } else { "calls" })?;
        let (slowest, mib) = (slowest_status(&administrator)?, growth.mib()?);
        let result =
            format!("{loads:?}: status took at most {slowest:.2?} instead of {usual:.2?}, memory grew by {mib} MiB");
        println!("{result}; load average {}", fs::read_to_string("/proc/loadavg")?.trim());
        failures.extend((slowest > STATUS_MAX || mib > GROWTH_MIB_MAX).then_some(result));
    }
    ensure!(failures.is_empty(), "{failures:#?}");
    Ok(())
}

/// Opens a watch on each of 600 connections, which is more than any one pool allows.
fn hold_connections(user: &User<'_>) -> Result<JoinSet<()>> {
    let mut tasks = JoinSet::new();
    for number in (0..4).cycle().take(600) {
        let channel = user.channel(number, READING)?;
        tasks.spawn(async move {
            loop {
                let _ = Load::Watches.call(channel.clone(), &ApplyClusterRequest::default()).await;
                sleep(Duration::from_secs(5)).await;
            }
        });
    }
    Ok(tasks)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn user_cannot_take_the_connections_of_others_before_or_after_its_revocation() -> Result<()> {
    for (role, clusters) in [("viewer", "prod"), ("admin", "")] {
        let (server, _) = Server::with_worker_token()?;
        let (greedy, other) =
            (User::add(&server, "guest", role, clusters)?, User::add(&server, "ann", role, clusters)?);
        let _held = hold_connections(&greedy)?;
        wait_for_refusals(&server, "connections")?;
        ensure!(server.log().contains("a client has reached a limit"));
        // From the same address.
        AdminClient::new(other.channel(0, READING)?).clusters().list_clusters(ListClustersRequest::default()).await?;
        eventually("the user learns of its limit", LONG_TIMEOUT, || match greedy.done(&["get", "nodes"]) {
            Err(error) if error.to_string().contains("limit on connections") => Ok(()),
            other => Err(format!("{other:?}")),
        })?;
        server.done(&["user", "revoke", "guest", "--yes"])?;
        wait_for_more_refusals(&server, "connections")?;
        server.done(&["get", "nodes"])?;
        other.done(&["get", "nodes"])?;
    }
    Ok(())
}

fn wait_for_more_refusals(server: &Server, limit: &str) -> Result<()> {
    let before = refusals(server, limit)?;
    eventually("further refusals", LONG_TIMEOUT, || match refusals(server, limit) {
        Ok(now) if now > before + 600 => Ok(()),
        other => Err(format!("{other:?}")),
    })
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn revoked_users_connection_is_closed_although_it_keeps_calling() -> Result<()> {
    let (server, _) = Server::with_worker_token()?;
    let guest = User::add(&server, "guest", "viewer", "")?;
    server.done(&["user", "revoke", "guest", "--yes"])?;
    let client = AdminClient::new(guest.channel(0, READING)?);
    let call = async || client.clusters().list_clusters(ListClustersRequest::default()).await.unwrap_err();
    ensure!(call().await.message().contains("revoked"));
    // Each connection has a port of its own, which the log names at the 1st, 10th and 100th refusal.
    let calls = async {
        while server.log().matches("a call was refused").count() < 3 {
            call().await;
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(LONG_TIMEOUT, calls).await?;
    let log = server.log();
    let port = |line: &str| line.split("127.67.0.1:").nth(1).map(|rest| rest.chars().take(5).collect::<String>());
    let ports: Vec<String> = log.lines().filter(|line| line.contains("a call was refused")).filter_map(port).collect();
    ensure!(ports.len() == 3 && ports[0] != ports[2], "one connection lasted for 5 s: {ports:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn concurrent_dry_runs_wait_instead_of_adding_up_their_memory() -> Result<()> {
    for (role, limit_mib) in [("viewer", 32), ("admin", GROWTH_MIB_MAX)] {
        let server = Server::bootstrap()?;
        ClusterFile::new("dev").pool("worker", "worker", "token", &[]).apply(&server)?;
        let client = AdminClient::new(User::add(&server, "guest", role, "dev")?.channel(0, READING)?);
        let (request, growth, mut calls) = (compressed_dry_run()?, Growth::start(&server)?, JoinSet::new());
        for _ in 0..CALLS {
            let (mut clusters, request) = (client.clusters(), request.clone());
            calls.spawn(async move { clusters.apply_cluster(request).await.map(drop) });
        }
        calls.join_all().await.into_iter().collect::<Result<(), _>>()?;
        println!("{CALLS} dry runs of the role {role} added {} MiB", growth.mib()?);
        ensure!(growth.mib()? <= limit_mib);
    }
    Ok(())
}

/// Returns the names of the admin API's RPCs that `channel` may not call now because of a limit.
async fn limited_rpcs(channel: &Channel) -> Result<Vec<String>> {
    let mut limited = Vec::new();
    for path in raw::rpcs()?.iter().filter(|path| path.starts_with("/muster.admin.")) {
        // Either budget may have gained one call meanwhile.
        for _ in 0..3 {
            if raw::call(channel.clone(), path).await? == Outcome::Served(Code::ResourceExhausted) {
                limited.extend(path.rsplit('/').next().map(str::to_owned));
                break;
            }
        }
    }
    Ok(limited)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn user_without_budget_can_only_read() -> Result<()> {
    let (server, _) = Server::with_worker_token()?;
    for (name, clusters) in [("team", "prod"), ("ann", "")] {
        let channel = User::add(&server, name, "admin", clusters)?.channel(0, READING)?;
        let client = AdminClient::new(channel.clone());
        // Invalid requests count too, so these use up both budgets without a write.
        for _ in 0..11 {
            let request = ApproveNodesRequest { approvals: vec![ApproveNodeRequest::default(); 1_000] };
            drop(client.nodes().approve_nodes(request).await);
        }
        let mut codes = Vec::new();
        for _ in 0..110 {
            let refused = client.clusters().issue_cluster_certificate(IssueClusterCertificateRequest::default()).await;
            codes.push(refused.unwrap_err().code());
        }
        let certificates = codes.iter().take_while(|code| **code != Code::ResourceExhausted).count();
        if clusters.is_empty() {
            assert_eq!(certificates, 110, "an administrator of the fleet has no budget");
            assert_eq!(
                raw::call(channel, "/muster.admin.v1.NodeService/LockNode").await?,
                Outcome::Served(Code::InvalidArgument)
            );
            continue;
        }
        ensure!((100..110).contains(&certificates), "{certificates}");
        let limited = limited_rpcs(&channel).await?;
        let writes = "ApplyCluster LockNode RenewUser ReadUnitLog ExportEtcdSnapshot TakeEtcdSnapshot PlanUpgrade \
                      PlanCaRotation RestoreCluster GetPowerState";
        writes.split(' ').for_each(|rpc| assert!(limited.iter().any(|it| it == rpc), "{rpc} is free: {limited:?}"));
        ensure!(!limited.iter().any(|it| it.starts_with("List") || it.starts_with("Watch") || it == "GetStatus"));
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn pipeline_that_applies_and_watches_15_clusters_at_once_reaches_no_limit() -> Result<()> {
    let server = Server::bootstrap()?;
    let names: Vec<String> = (0..15).map(|number| format!("c{number}")).collect();
    let file = |name: &str| ClusterFile::new(name).pool("worker", "worker", "token", &[]);
    names.iter().try_for_each(|name| file(name).apply(&server).map(drop))?;
    let pipeline = User::add(&server, "ci", "admin", &names.join(","))?;
    let mut watches = Vec::new();
    for number in 0..30 {
        let client = AdminClient::new(pipeline.channel(number, READING)?);
        watches.push(client.fleet().watch(WatchRequest::default()).await?.into_inner());
    }
    let job = |name: &String| {
        let path = format!("{}/{name}.yaml", server.home().display());
        fs::write(&path, file(name).pool("more", "worker", "token", &[]).text())?;
        let diff = server.muster(&["cluster", "diff", "-f", &path, "--config", &pipeline.file])?;
        ensure!(diff.stdout.contains("more"), "{diff:?}");
        pipeline.done(&["cluster", "apply", "-f", &path, "--yes"])?;
        pipeline.done(&["status"]).map(drop)
    };
    block_in_place(|| {
        std::thread::scope(|scope| {
            let jobs: Vec<_> = names.iter().map(|name| scope.spawn(|| job(name))).collect();
            jobs.into_iter().try_for_each(|job| job.join().unwrap())
        })
    })?;
    for watch in &mut watches {
        timeout(MEDIUM_TIMEOUT, watch.message()).await??.context("a watch has ended")?;
    }
    for limit in ["connections", "calls", "streams", "bytes", "changes", "certificates"] {
        assert_eq!(refusals(&server, limit)?, 0, "{limit}");
    }
    Ok(())
}
