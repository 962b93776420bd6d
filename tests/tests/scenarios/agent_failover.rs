//! Tests machines that join while servers fail: the leader is killed, an agent's own server is
//! killed, or the leader is paused.
//!
//! Every agent must get its current instruction from another server, without skipping or repeating
//! a step. Pending proposals of a former leader must have no effect, so no decision is recorded
//! twice.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use muster_tests::{ClusterFile, Enrolment, Fleet, LONG_TIMEOUT, Machine, ServerSettings, eventually};
use serde_json::Value;
use tokio::net::{TcpListener, TcpStream};

/// A server fault.
#[derive(Clone, Copy, Debug)]
enum ServerFault {
    KillTheLeader,
    /// Kills a server with an attached agent, preferably a follower.
    KillAnAgentsServer,
    StopTheLeader,
}

/// The faults, injected in order while machines are joining.
const SERVER_FAULTS: [ServerFault; 4] = [
    ServerFault::KillTheLeader,
    ServerFault::KillAnAgentsServer,
    ServerFault::StopTheLeader,
    ServerFault::KillAnAgentsServer,
];

#[test]
#[ignore = "e2e: slow"]
fn machines_join_without_repeating_steps_during_server_failures() -> Result<()> {
    let mut fleet = Fleet::of(3)?;
    let cluster = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1", "cp-2", "cp-3"]).pool(
        "worker",
        "worker",
        "bound",
        &["worker-1", "worker-2", "worker-3"],
    );
    let mut machines = Vec::new();
    for (number, enrolment) in cluster.apply(&fleet.servers[0])?.into_iter().enumerate() {
        let mut machine = fleet.machine(&enrolment.node)?;
        // Spread the agents: each starts with one server's address and learns the others from that
        // server.
        machine.paste(&line_for(&enrolment, &fleet, number % 3)?, "")?;
        machines.push(machine);
    }
    for fault in SERVER_FAULTS {
        // Wait for a step to begin, so that the fault interrupts it.
        let started = wait_for_next_step(steps_started(&machines), &machines)?;
        let victim = inject_fault(&mut fleet, &machines, fault)?;
        eventually("agents attach to other servers", LONG_TIMEOUT, || {
            let hanging: Vec<_> = machines.iter().filter(|one| attached_server(one, &fleet) == Some(victim)).collect();
            let names: Vec<_> = hanging.iter().map(|machine| machine.name()).collect();
            if names.is_empty() { Ok(()) } else { Err(format!("{names:?} are attached to a stopped server")) }
        })
        .with_context(|| format!("{fault:?}"))?;
        wait_for_next_step(started, &machines).with_context(|| format!("{fault:?}: no agent makes progress"))?;
        match fault {
            ServerFault::StopTheLeader => fleet.servers[victim].resume()?,
            _ => fleet.servers[victim].start()?,
        }
        fleet.servers[victim].wait_ready()?;
    }
    let waited = fleet.muster(&["wait", "cluster/prod", "--for", "control-planes=3,workers=3", "--timeout", "2m"])?;
    ensure!(waited.code == 0, "{waited:?}\n{}", fleet.run_ok(&["get", "nodes", "-o", "wide"])?);
    check_no_step_repeated(&fleet, &machines)
}

fn line_for(enrolment: &Enrolment, fleet: &Fleet, number: usize) -> Result<String> {
    let words: Vec<&str> = enrolment.line.split(' ').collect();
    let at = words.iter().position(|word| *word == "--server").context("the log line names no server")?;
    let own = format!("{}:9443", fleet.servers[number].address());
    Ok([&words[..=at], &[own.as_str()], &words[at + 2..]].concat().join(" "))
}

fn inject_fault(fleet: &mut Fleet, machines: &[Machine], fault: ServerFault) -> Result<usize> {
    let leader = fleet.leader()?;
    let used: BTreeSet<usize> = machines.iter().filter_map(|machine| attached_server(machine, fleet)).collect();
    let victim = match fault {
        ServerFault::KillTheLeader | ServerFault::StopTheLeader => leader,
        ServerFault::KillAnAgentsServer => {
            let follower = used.iter().find(|number| **number != leader);
            *follower.or(used.first()).context("no agent is attached to a server")?
        }
    };
    match fault {
        ServerFault::StopTheLeader => fleet.servers[victim].pause()?,
        _ => fleet.servers[victim].kill()?,
    }
    println!("{fault:?}: server {victim}; {leader} was the leader, and agents were attached to {used:?}");
    Ok(victim)
}

/// Returns the index of the server that the agent is attached to, according to the agent's log.
fn attached_server(machine: &Machine, fleet: &Fleet) -> Option<usize> {
    let log = machine.log();
    let last = log.lines().rfind(|line| line.contains("attached server=") || line.contains("lost the server"))?;
    let is_named = |number: &usize| last.contains(&format!("{}:", fleet.servers[*number].address()));
    (0..fleet.servers.len()).find(is_named).filter(|_| last.contains("attached server="))
}

fn steps_started(machines: &[Machine]) -> Vec<usize> {
    machines.iter().map(|machine| machine.log().matches("step started").count()).collect()
}

/// Waits until any machine has begun another step, or all are Ready. Returns each machine's step
/// count.
fn wait_for_next_step(before: Vec<usize>, machines: &[Machine]) -> Result<Vec<usize>> {
    eventually("another step", LONG_TIMEOUT, || {
        let started = steps_started(machines);
        let over = machines.iter().all(|machine| machine.log().contains("joined and Ready"));
        let more = started.iter().zip(&before).any(|(now, then)| now > then);
        if more || over { Ok(started) } else { Err(format!("{started:?} steps were started")) }
    })
}

fn check_no_step_repeated(fleet: &Fleet, machines: &[Machine]) -> Result<()> {
    for machine in machines {
        let simulated = machine.simulated_steps();
        let once: BTreeSet<&String> = simulated.iter().collect();
        ensure!(once.len() == simulated.len(), "{} repeated a step: {simulated:?}", machine.name());
        ensure!(!simulated.is_empty(), "{} did nothing", machine.name());
    }
    let items = |what: &str| -> Result<Vec<Value>> {
        Ok(fleet.json(&["get", what])?["items"].as_array().cloned().unwrap_or_default())
    };
    let nodes = items("nodes")?;
    let again: Vec<&Value> = nodes.iter().filter(|node| node["attempt"].as_u64() != Some(1)).collect();
    ensure!(again.is_empty(), "some joins were restarted: {again:?}");
    let mut told = BTreeSet::new();
    for event in items("events")? {
        let [reason, node, message] = ["reason", "nodeId", "message"].map(|field| event[field].to_string());
        if ["\"JoinStarted\"", "\"LockGranted\"", "\"StepDone\""].contains(&reason.as_str()) {
            ensure!(told.insert((reason, node, message)), "decided twice: {event}");
        }
    }
    ensure!(told.len() > machines.len(), "only {told:?} was decided");
    Ok(())
}

/// Forwards each connection to `server` without terminating TLS.
async fn proxy(listener: TcpListener, server: String) -> Result<()> {
    loop {
        let ((mut client, _), server) = (listener.accept().await?, server.clone());
        tokio::spawn(async move {
            tokio::io::copy_bidirectional(&mut client, &mut TcpStream::connect(server).await?).await
        });
    }
}

#[test]
#[ignore = "e2e: slow"]
fn machines_join_through_tcp_proxy_across_server_restart() -> Result<()> {
    let runtime = tokio::runtime::Runtime::new()?;
    let bind = || runtime.block_on(TcpListener::bind("127.0.0.1:0"));
    let (enrolment, nodes) = (bind()?, bind()?);
    let addresses = [enrolment.local_addr()?, nodes.local_addr()?];
    let mut fleet =
        Fleet::with(1, &ServerSettings { machine_addresses: Some(addresses), ..ServerSettings::default() })?;
    let server = fleet.servers[0].address();
    runtime.spawn(proxy(enrolment, format!("{server}:9443")));
    runtime.spawn(proxy(nodes, format!("{server}:9444")));

    let cluster = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1"]);
    let mut machines = Vec::new();
    for enrolment in cluster.pool("worker", "worker", "bound", &["worker-1"]).apply(&fleet.servers[0])? {
        ensure!(enrolment.line.contains(&addresses[0].to_string()), "{}", enrolment.line);
        let mut machine = fleet.machine(&enrolment.node)?;
        machine.paste(&enrolment.line, "")?;
        machines.push(machine);
    }
    wait_for_next_step(steps_started(&machines), &machines)?;
    fleet.servers[0].kill_and_restart()?;
    let waited = fleet.muster(&["wait", "cluster/prod", "--for", "control-planes=1,workers=1", "--timeout", "1m"])?;
    ensure!(waited.code == 0, "{waited:?}\n{}", machines.iter().map(Machine::log).collect::<Vec<_>>().join("\n"));
    for log in machines.iter().map(Machine::log) {
        ensure!(log.contains(&addresses[1].to_string()) && !log.contains(&format!("{server}:")), "{log}");
    }
    check_no_step_repeated(&fleet, &machines)
}
