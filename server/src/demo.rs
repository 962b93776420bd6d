//! Implements `muster demo`, which provisions a cluster of simulated machines and injects a fault
//! halfway through.
//!
//! The machines run in this process. The servers are child processes or belong to an existing
//! fleet. Only kubeadm is simulated: networking, Raft, disks and the agent code are real.

mod fault;
mod interactive;
mod machines;
mod progress;
mod report;
mod servers;
mod upgrade;

use std::cell::Cell;
use std::time::Duration;

use anyhow::Context as _;
use muster_cli::{
    args::{DemoArgs, Fault},
    client::{Session, request_id},
    context::Context,
    exit::{Exit, Failure},
    muster_token::MusterToken,
    time_limit::timed_out,
};
use muster_dashboard::DemoPages;
use muster_model::{Admission, ClusterSpec, KeyAlgorithm, Kubernetes, NamedNode, NodeName, Pool, Role};
use muster_proto::admin::v1::{
    ApplyClusterRequest, Cluster, CreateTokenRequest, DeleteClusterRequest, GetStatusRequest, ListNodesRequest, Node,
};
use rustix::process::{Resource, getrlimit, setrlimit};
use tokio::signal::unix::{SignalKind, signal};

use crate::config::Log;
use machines::{EnrolmentEndpoint, Machines};
use progress::Progress;
use report::Report;
use servers::Servers;

const KUBERNETES: &str = "v1.36.2";
/// Control plane endpoint of the simulated cluster, in the range that RFC 2544 reserves for
/// testing.
const ENDPOINT: &str = "198.18.0.1:6443";

/// Number of open files needed regardless of the number of machines.
const BASE_OPEN_FILES: u64 = 256;

/// Timeout for listing all machines. Generous, because the servers and 10,000 machines may share a
/// few cores.
const LIST_TIMEOUT: Duration = Duration::from_secs(120);

/// Runs the demo. If `fleet` is given, uses that existing fleet instead of starting servers. Fails
/// if a machine does not become Ready or if any state is lost.
pub async fn run(args: DemoArgs, fleet: Option<Context>) -> anyhow::Result<()> {
    let fault = select_fault(&args)?;
    crate::logging::start(&Log { level: "warn,openraft=error,muster_agent=error".into(), ..Log::default() }, None)?;
    raise_open_file_limit(args.nodes)?;
    let temp_dir = tempfile::Builder::new().prefix(machines::DIRECTORY_PREFIX).tempdir()?;
    let memory = if args.keep { None } else { machines::directory_in_memory(args.nodes) };
    let mut machines = Machines::new(memory.as_ref().unwrap_or(&temp_dir).path());
    let mut servers = Servers::new(temp_dir.path())?;
    if let Some(memory) = &memory {
        eprintln!("Too many machines for one disk: storing their files in memory, in {}.", memory.path().display());
    }
    let outcome = match fleet {
        Some(context) => on_fleet(&args, fault, &context, &mut servers, &mut machines).await,
        None => on_own_servers(&args, fault, &mut servers, &mut machines).await,
    };
    machines.stop().await;
    servers.stop().await?;
    if args.keep {
        eprintln!("Kept: {}", temp_dir.keep().display());
    }
    outcome
}

/// Returns the fault to inject: the requested one, or the default. Killing or freezing the leader
/// requires at least 3 servers started by the demo.
fn select_fault(args: &DemoArgs) -> Result<Fault, Failure> {
    let can_lose_leader = !args.on_fleet && args.servers >= 3;
    match args.fault {
        None if can_lose_leader => Ok(Fault::LeaderKilled),
        None => Ok(Fault::None),
        Some(Fault::LeaderKilled | Fault::LeaderFrozen) if !can_lose_leader => {
            let why = "killing or freezing the leader requires a demo that starts at least three servers";
            Err(Failure::new(Exit::Usage, why).with_next("omit --on-fleet and --servers"))
        }
        Some(fault) => Ok(fault),
    }
}

/// Raises the open file limit. Each machine needs a connection and occasionally a file. Servers
/// started by the demo inherit the limit.
fn raise_open_file_limit(nodes: u32) -> anyhow::Result<()> {
    let limit = getrlimit(Resource::Nofile);
    let needed = u64::from(nodes) + u64::from(nodes / 4) + BASE_OPEN_FILES;
    if let Some(most) = limit.maximum.filter(|most| *most < needed) {
        let why = format!("{nodes} machines need {needed} open files, but the limit is {most}");
        return Err(Failure::new(Exit::Usage, why)
            .with_next("raise the limit (`ulimit -Hn`), or simulate fewer machines")
            .into());
    }
    Ok(setrlimit(Resource::Nofile, rustix::process::Rlimit { current: limit.maximum, ..limit })?)
}

/// Waits until the demo should stop: on Ctrl-C, on SIGTERM, after `--timeout`, or when an
/// interactive terminal closes. The caller can then stop the servers before exiting.
async fn wait_for_interrupt(limit: Option<Duration>, is_watched: bool) -> Failure {
    let on = async |kind| match signal(kind) {
        Ok(mut signal) => signal.recv().await,
        // If the handler cannot be installed, wait forever.
        Err(_) => std::future::pending().await,
    };
    tokio::select! {
        _ = on(SignalKind::interrupt()) => {}
        _ = on(SignalKind::terminate()) => {}
        _ = on(SignalKind::hangup()), if is_watched => {}
        () = tokio::time::sleep(limit.unwrap_or_default()), if limit.is_some() => {
            return Failure { next: None, ..timed_out(limit.unwrap_or_default()) };
        }
    }
    Failure::new(Exit::Failed, "interrupted")
}

/// Builds a timeout failure with a hint to reduce the load.
fn timeout_failure(what: String) -> Failure {
    Failure::new(Exit::Failed, what).with_next(
        "this host may be too busy. Try again, with fewer --nodes, with --fault none, or with a release build",
    )
}

/// If `error` says that a server is unreachable, adds a hint that the host is overloaded. The
/// demo's own servers become unreachable only when starved of CPU.
fn add_overload_hint(error: anyhow::Error) -> anyhow::Error {
    match error.downcast_ref::<Failure>() {
        Some(failure) if failure.exit == Exit::Unreachable => timeout_failure(format!("{error:#}")).into(),
        _ => error,
    }
}

async fn on_own_servers(
    args: &DemoArgs,
    fault: Fault,
    servers: &mut Servers,
    machines: &mut Machines,
) -> anyhow::Result<()> {
    let (is_watched, is_over) = (interactive::is_interactive(), Cell::new(false));
    let simulator = async {
        let context = servers.start_fleet(args.servers).await?;
        let number = if args.servers == 1 { "One server".to_owned() } else { format!("{} servers", args.servers) };
        eprintln!("{number}, {} machines, all on loopback. kubeadm is simulated; everything else is real.", args.nodes);
        let (pages, serving) = DemoPages::open(context.clone()).await?;
        pages.set_banner(&format!("This is a demo: {} simulated machines form a cluster.", args.nodes));
        eprintln!("Watch it: {}", pages.link());
        let show = async {
            if is_watched {
                interactive::wait(&pages).await;
                if let Some(phase) = interactive::slow_phase(args.nodes) {
                    eprintln!("The kubeadm steps are slowed down so that you can follow them.");
                    machines.phase = phase;
                }
            }
            run_scenario(args, fault, ("demo", &context), Some(&pages), servers, machines).await?;
            is_over.set(true);
            if args.keep || is_watched {
                let path = servers.context_file();
                eprintln!("\nThe fleet and its dashboard keep running until you press Ctrl-C. In another terminal:");
                eprintln!("  MUSTER_CONFIG={} muster get nodes", path.display());
                std::future::pending::<()>().await;
            }
            Ok(())
        };
        tokio::select! {
            outcome = Box::pin(show) => outcome,
            failure = Box::pin(serving) => Err(failure.into()),
        }
    };
    tokio::select! {
        // Check signals first: Ctrl-C also stops the servers, and their exit would look like a
        // failure.
        biased;
        why = wait_for_interrupt(args.timeout, is_watched) => if is_over.get() { Ok(()) } else { Err(why.into()) },
        outcome = Box::pin(simulator) => outcome.map_err(add_overload_hint),
    }
}

/// Runs the demo on an existing fleet, in a temporary cluster.
async fn on_fleet(
    args: &DemoArgs,
    fault: Fault,
    context: &Context,
    servers: &mut Servers,
    machines: &mut Machines,
) -> anyhow::Result<()> {
    let session = Session::from_context(context, None)?;
    let cluster = format!("demo-{}", &request_id()[..8]);
    eprintln!(
        "{} machines from this host, in cluster {cluster}. kubeadm is simulated; everything else is real.\nThe \
         cluster is deleted at the end. If this process is killed, run: muster cluster delete {cluster} --force",
        args.nodes
    );
    let outcome = tokio::select! {
        outcome = run_scenario(args, fault, (&cluster, context), None, servers, machines) => outcome,
        why = wait_for_interrupt(args.timeout, interactive::is_interactive()) => Err(why.into()),
    };
    machines.stop().await;
    let delete = DeleteClusterRequest {
        request_id: request_id(),
        reason: "the demo has ended".into(),
        force: true,
        cluster: cluster.clone(),
        dry_run: false,
    };
    let deleted = session.call(async |client| client.clusters().delete_cluster(delete.clone()).await).await;
    outcome.and(
        deleted.map(drop).with_context(|| format!("failed to delete cluster {cluster}; use `muster cluster delete`")),
    )
}

async fn run_scenario(
    args: &DemoArgs,
    fault: Fault,
    (cluster, context): (&str, &Context),
    pages: Option<&DemoPages>,
    servers: &mut Servers,
    machines: &mut Machines,
) -> anyhow::Result<()> {
    let (session, slow_session) =
        (&Session::from_context(context, None)?, &Session::from_context(context, Some(LIST_TIMEOUT))?);
    let status = session.call(async |client| client.fleet().get_status(GetStatusRequest::default()).await).await?;
    let spec = spec(cluster, args);
    let applied = create(session, &spec).await?;
    let pin = applied.ca_pins.first().map_or("", String::as_str);
    eprintln!("Created cluster {cluster} with its CA ({pin}), tokens and certificate key; it has no machines yet.");
    let own = servers.enrolment_urls();
    let endpoint =
        EnrolmentEndpoint::new(if own.is_empty() { &status.enrolment_urls } else { &own }, &status.root_pin)?;
    machines.have_faults = args.upgrade || args.keep;
    let mut report = Report::begin(servers.usage());
    for pool in &spec.pools {
        if pool.nodes.is_empty() {
            let token = token(session, cluster, pool, "").await?;
            for number in 1..=pool.count {
                machines.add(&format!("{}-{number}", pool.name), &endpoint, &token)?;
            }
        }
        for node in &pool.nodes {
            let name = node.name.as_str();
            machines.add(name, &endpoint, &token(session, cluster, pool, name).await?)?;
        }
    }
    let mut progress = Progress::new(session, cluster, args.nodes, pages);
    machines.start();
    let mut over = format!("The demo is over: {0} of {0} machines are Ready", args.nodes);
    if fault != Fault::None && !args.upgrade {
        machines.supervise(progress.until(progress::is_halfway)).await?;
        let before = nodes(slow_session, cluster).await?;
        let struck = fault::inject(fault, session, servers, machines, &progress).await?;
        machines.supervise(progress.until(progress::are_all_ready)).await?;
        report.check_nothing_lost(fault, &before, &nodes(slow_session, cluster).await?)?;
        over = format!("{over}, {struck}, and nothing was lost");
    } else {
        machines.supervise(progress.until(progress::are_all_ready)).await?;
    }
    progress.finish();
    servers.check()?;
    report.print(&nodes(slow_session, cluster).await?, servers.usage());
    if args.upgrade {
        let upgrade = upgrade::Upgrade { session: slow_session, spec: &spec, progress: &progress, fault };
        over = format!("{over}. {}", Box::pin(upgrade.run(servers, machines)).await?);
    }
    progress.show_on_dashboard(&format!("{over}."));
    Ok(())
}

async fn nodes(session: &Session, cluster: &str) -> anyhow::Result<Vec<Node>> {
    let request = ListNodesRequest { cluster: cluster.into(), ..ListNodesRequest::default() };
    Ok(session.nodes(&request).await?)
}

fn spec(cluster: &str, args: &DemoArgs) -> ClusterSpec {
    let pool =
        |role: Role, admission, count| Pool { count, admission: Some(admission), ..Pool::new(role.word(), role) };
    // Control planes receive CA keys, so each is a named node.
    let count = args.control_planes.min(args.nodes);
    let nodes = (1..=count).filter_map(|number| NodeName::parse(&format!("control-plane-{number}")).ok());
    let nodes = nodes.map(NamedNode::new).collect();
    let control_planes = Pool { nodes, ..pool(Role::ControlPlane, Admission::Bound, count) };
    // An existing fleet may run a version that does not support `names:`.
    let names = if args.on_fleet { "" } else { "hostname" }.to_owned();
    let pools = [control_planes, Pool { names, ..pool(Role::Worker, Admission::Token, args.nodes - count) }];
    ClusterSpec {
        name: cluster.into(),
        kubernetes: Kubernetes { version: KUBERNETES.into(), endpoint: ENDPOINT.into(), ..Kubernetes::default() },
        key_algorithm: Some(KeyAlgorithm::EcdsaP256),
        pools: pools.into_iter().filter(|pool| pool.count > 0).collect(),
        ..ClusterSpec::default()
    }
}

async fn create(session: &Session, spec: &ClusterSpec) -> anyhow::Result<Cluster> {
    let request = ApplyClusterRequest { request_id: request_id(), spec: Some(spec.into()), ..Default::default() };
    let applied = session.call(async |client| client.clusters().apply_cluster(request.clone()).await).await?;
    applied.cluster.context("the server's response contains no cluster")
}

/// Creates an enrolment token for one node or, if `node` is empty, for the whole pool. As with
/// `muster token create`, only the token's hash is sent to the server.
async fn token(session: &Session, cluster: &str, pool: &Pool, node: &str) -> anyhow::Result<MusterToken> {
    let token = MusterToken::generate()?;
    let request = CreateTokenRequest {
        request_id: request_id(),
        id: token.id().to_owned(),
        key_sha256: token.key_sha256().to_vec(),
        cluster: cluster.into(),
        pool: pool.name.clone(),
        node_name: node.into(),
        uses: if node.is_empty() { pool.count } else { 1 },
        ..CreateTokenRequest::default()
    };
    session.call(async |client| client.tokens().create_token(request.clone()).await).await?;
    Ok(token)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_suggests_using_fewer_nodes_only_if_a_server_is_unreachable() {
        let advice = |error| add_overload_hint(error).downcast::<Failure>().ok().and_then(|failure| failure.next);
        let silent = anyhow::Error::from(Failure::new(Exit::Unreachable, "no leader")).context("server 2");
        assert!(advice(silent).unwrap().contains("fewer --nodes"));
        assert_eq!(advice(anyhow::anyhow!("worker-1 is lost")), None);
    }
}
