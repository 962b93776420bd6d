//! Command tests, from the command line to the printed output, against an in-process fake server.

mod change;
mod deleting;
mod etcd;
mod inventory;
mod names;
mod operations;
mod read;
mod rollouts;
mod servers;
mod shortcuts;
mod waiting;

use clap::Parser as _;
use muster_model::Facts;
use muster_model::{ClusterSpec, NamedNode, NodeName, Pool, Role};
use muster_proto::admin::v1::{Cluster, Node, Status};
use muster_proto::enrolment::v1::Phase;

use super::{call, validate_args};
use crate::args::Cli;
use crate::client::Session;
use crate::client::testing::{Fake, World, mk_session};
use crate::console::testing::{Written, ago, mk_console, mk_terminal, noon};
use crate::enrolment::testing::PIN;
use crate::exit::{Exit, Failure};

/// The outcome and captured output of a command.
struct CommandResult {
    outcome: Result<Exit, Failure>,
    out: String,
    err: String,
    fake: Fake,
}

impl CommandResult {
    fn failure(&self) -> &Failure {
        match &self.outcome {
            Ok(exit) => panic!("the command exited with {exit:?} and wrote {:?}", self.out),
            Err(failure) => failure,
        }
    }
}

fn parse(line: &str) -> Cli {
    Cli::try_parse_from(std::iter::once("muster").chain(line.split_whitespace())).unwrap()
}

/// Runs `line` non-interactively.
async fn run(line: &str, world: World) -> CommandResult {
    Box::pin(run_with(line, world, None)).await
}

/// Runs `line` on a simulated terminal with `answer` as input, or non-interactively if it is
/// `None`.
async fn run_with(line: &str, world: World, answer: Option<&str>) -> CommandResult {
    let (session, fake) = mk_session(world).await;
    let cli = parse(line);
    let (mut console, written) = match answer {
        Some(answer) => mk_terminal(answer),
        None => mk_console(cli.globals.output),
    };
    console.verbose = cli.globals.verbose;
    let outcome = match validate_args(&cli.command) {
        Ok(()) => Box::pin(call(cli.command, &session, &cli.globals, &mut console)).await,
        Err(failure) => Err(failure),
    };
    CommandResult { outcome, out: written.out(), err: written.err(), fake }
}

/// Runs a long-running command until `enough` returns true for its output.
async fn run_until(line: &str, world: World, enough: impl Fn(&Written) -> bool) -> (String, Fake) {
    let (session, fake): (Session, Fake) = mk_session(world).await;
    let cli = parse(line);
    let (mut console, written) = mk_console(cli.globals.output);
    let running = Box::pin(call(cli.command, &session, &cli.globals, &mut console));
    let watching = async {
        while !enough(&written) {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        outcome = running => panic!("it ended: {:?} {}", outcome.err(), written.out()),
        () = watching => {}
        () = tokio::time::sleep(std::time::Duration::from_secs(20)) => {
            panic!("not enough was written: {:?} {:?}", written.out(), written.err())
        }
    }
    (written.out(), fake)
}

fn mk_status() -> Status {
    Status {
        fleet: "f1".into(),
        version: "0.1.0".into(),
        server_id: 1,
        leader_id: 1,
        root_pin: PIN.into(),
        enrolment_urls: vec!["https://192.0.2.1:9443".into()],
        ..Status::default()
    }
}

fn mk_spec(name: &str) -> ClusterSpec {
    let node = |name: &str| NamedNode::new(NodeName::parse(name).unwrap());
    let workers = Pool { nodes: [node("n1"), node("n2")].into(), ..Pool::new("w", Role::Worker) };
    let pools = vec![Pool::new("cp", Role::ControlPlane), workers];
    ClusterSpec { name: name.into(), pools, ..ClusterSpec::default() }
}

fn mk_cluster(name: &str) -> Cluster {
    Cluster { id: format!("c-{name}"), spec: Some((&mk_spec(name)).into()), created: ago(60), ..Cluster::default() }
}

fn mk_node(id: &str, name: &str, phase: &str) -> Node {
    Node {
        id: id.into(),
        name: name.into(),
        role: "worker".into(),
        phase: Phase::from_str_name(phase).unwrap().into(),
        created: ago(60),
        attempt: 1,
        connected: true,
        key_fingerprint: format!("sha256:{}", "ab".repeat(32)),
        facts_revision: 3,
        facts: Some(Facts { hostname: "localhost".into(), ..Facts::default() }.into()),
        ..Node::default()
    }
}

fn mk_world() -> World {
    World {
        status: mk_status(),
        clusters: vec![mk_cluster("prod")],
        nodes: vec![
            mk_node("7f3c", "n1", "Ready"),
            mk_node("7f99", "n2", "Joining"),
            mk_node("aa01", "", "PendingApproval"),
        ],
        ..World::default()
    }
}
