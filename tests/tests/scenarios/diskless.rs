//! Tests diskless machines, which lose their keys on every reboot.

mod tpm;

use anyhow::{Result, ensure};
use muster_tests::{ClusterFile, LONG_TIMEOUT, Machine, Server, eventually};

const WORKERS: usize = 20;

#[test]
#[ignore = "e2e: slow"]
fn diskless_workers_are_readmitted_by_one_command_after_power_cut() -> Result<()> {
    let server = Server::bootstrap()?;
    ClusterFile::new("prod")
        .pool("cp", "control-plane", "approve", &[])
        .pool("w", "worker", "token", &[])
        .apply(&server)?;
    let endpoint = server.endpoint()?;
    let mut first = server.machine("cp1")?;
    first.run(&endpoint, None, &[])?;
    let id = eventually("the control plane", LONG_TIMEOUT, || {
        let nodes = server.nodes().map_err(|error| error.to_string())?;
        nodes
            .first()
            .and_then(|node| node["id"].as_str().map(str::to_owned))
            .ok_or_else(|| "no machine is pending".to_owned())
    })?;
    server.done(&["node", "approve", &id, "--pool", "cp", "--yes"])?;

    let token = server.done(&["-q", "token", "create", "--pool", "w", "--uses", "20"])?;
    let mut rack: Vec<Machine> =
        (0..WORKERS).map(|number| server.machine(&format!("w{number}"))).collect::<Result<_>>()?;
    rack.iter_mut().try_for_each(|machine| machine.run(&endpoint, Some(token.trim()), &[]))?;
    server.done(&["wait", "cluster/prod", "--for", "control-planes=1,workers=20", "--timeout", "3m"])?;
    let names = |server: &Server| -> Result<Vec<String>> {
        let mut names: Vec<String> =
            server.nodes()?.iter().filter_map(|node| node["name"].as_str().map(str::to_owned)).collect();
        names.sort_unstable();
        Ok(names)
    };
    let before = names(&server)?;

    for machine in &mut rack {
        machine.kill()?;
        machine.lose_state()?;
    }
    // Restart without the token.
    rack.iter_mut().try_for_each(|machine| machine.run(&endpoint, None, &[]))?;
    eventually("all of them in the queue", LONG_TIMEOUT, || {
        let nodes = server.nodes().map_err(|error| error.to_string())?;
        let back =
            nodes.iter().filter(|node| node["previousName"].as_str().is_some_and(|name| !name.is_empty())).count();
        if back == WORKERS { Ok(()) } else { Err(format!("{back} are recognised")) }
    })?;
    server.done(&["node", "approve", "--returned", "--yes"])?;
    server.done(&["wait", "cluster/prod", "--for", "control-planes=1,workers=20", "--timeout", "3m"])?;
    ensure!(names(&server)? == before, "{:?}", names(&server)?);
    Ok(())
}
