//! Runs a fleet of 3 servers and 8 machines through a series of failures: wrong clocks, a weekend
//! shutdown, a failed disk, new addresses and 400 days without power. Each stage includes a power
//! cut.
//!
//! At the end, every machine must be Ready and must have joined its cluster exactly once. Recovery
//! follows only the instructions that Muster prints.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use muster_tests::disk::{Cut, PowerSupply, SeededRng};
use muster_tests::{
    Clock, ClusterFile, DAY, Enrolment, EnrolmentEndpoint, Fleet, LONG_TIMEOUT, MEDIUM_TIMEOUT, Machine, Server,
    ServerSettings, eventually,
};

/// Returns the seconds since the Unix epoch, minus 1 day.
fn since_1970() -> Result<i64> {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH)?;
    Ok(i64::try_from(now.as_secs())? - DAY)
}

#[test]
#[ignore = "e2e: slow"]
fn machines_stay_ready_through_clock_power_disk_and_network_faults() -> Result<()> {
    let mut year = Year::founded_in_1970()?;
    year.join(3).context("machines that join in 1970")?;
    year.clocks_are_put_right().context("clocks corrected")?;
    year.join(8).context("machines that join after")?;
    year.machines_are_off_for_a_weekend().context("a weekend")?;
    year.a_server_is_replaced_on_its_own_machine().context("a server replaced")?;
    year.the_network_is_renumbered().context("a network renumbered")?;
    year.all_is_off_for_400_days().context("400 days without power")?;
    year.one_clock_is_a_month_ahead().context("a clock a month ahead")?;
    year.check_no_step_repeated()
}

/// The test site: servers, machines, their shared clock and the simulated power supply.
struct Year {
    fleet: Fleet,
    clock: Clock,
    power_supply: PowerSupply,
    rng: SeededRng,
    /// The enrolment endpoint that machines were originally configured with. It is never updated.
    endpoint: EnrolmentEndpoint,
    cluster: ClusterFile,
    machines: Vec<Machine>,
}

impl Year {
    fn founded_in_1970() -> Result<Self> {
        let clock = Clock::new()?;
        clock.set(-since_1970()?)?;
        let mut fleet = Fleet::with(3, &ServerSettings { clock: Some(clock.clone()), ..ServerSettings::default() })?;
        let cluster = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1", "cp-2", "cp-3"]).pool(
            "worker",
            "worker",
            "bound",
            &["w-1", "w-2", "w-3", "w-4", "w-5"],
        );
        let endpoint = fleet.endpoint()?;
        let mut power_supply = PowerSupply::new()?;
        for server in &mut fleet.servers {
            server.stop()?;
            server.plug_into(&mut power_supply)?;
            server.start()?;
        }
        fleet.servers.iter_mut().try_for_each(Server::wait_ready)?;
        Ok(Self { fleet, clock, power_supply, rng: SeededRng::new(), endpoint, cluster, machines: Vec::new() })
    }

    /// Issues join commands and runs them on new machines until there are `count` machines. Cuts
    /// the power while they join.
    fn join(&mut self, count: usize) -> Result<()> {
        // Tokens expire by the replicated state's time, which follows a clock correction with a
        // delay.
        let lines =
            eventually("new join commands", LONG_TIMEOUT, || match self.cluster.apply(&self.fleet.servers[0]) {
                Ok(lines) if !lines.is_empty() => Ok(lines),
                other => Err(format!("{other:?}")),
            })?;
        let is_new = |line: &&Enrolment| self.machines.iter().all(|machine| machine.name() != line.node);
        let new: Vec<&Enrolment> = lines.iter().filter(is_new).take(count - self.machines.len()).collect();
        ensure!(self.machines.len() + new.len() == count, "join commands were printed for {lines:?}");
        for enrolment in new {
            let mut machine = self.fleet.machine(&enrolment.node)?;
            machine.set_clock(&self.clock);
            machine.paste(&enrolment.line, "")?;
            self.machines.push(machine);
        }
        self.power_is_cut()?;
        self.all_are_ready()
    }

    fn clocks_are_put_right(&mut self) -> Result<()> {
        self.clock.set(0)?;
        self.power_is_cut()?;
        self.all_are_ready()
    }

    fn machines_are_off_for_a_weekend(&mut self) -> Result<()> {
        for machine in &mut self.machines[2..] {
            machine.kill()?;
        }
        self.clock.set(5 * DAY / 2)?;
        self.power_is_cut()?;
        self.boot()?;
        self.all_are_ready()
    }

    /// Destroys the leader's data directory, then replaces the server by following the instructions
    /// in its log.
    fn a_server_is_replaced_on_its_own_machine(&mut self) -> Result<()> {
        let number = self.fleet.leader()?;
        self.fleet.servers[number].kill()?;
        fs::remove_dir_all(self.fleet.servers[number].data_dir())?;
        self.fleet.servers[number].start()?;
        ensure!(self.fleet.servers[number].wait_for_exit(MEDIUM_TIMEOUT)? != 0, "a server that lost its disk started");
        self.fleet.servers[number].forget_process();
        let removal = suggested_command(&self.fleet.servers[number].log(), "muster server remove")?;
        let removal: Vec<&str> = removal.split(' ').skip(1).chain(["--yes"]).collect();
        self.fleet.run_ok(&removal)?;
        let host = self.fleet.take(number);
        self.fleet.join(number, host, &[])?;
        self.fleet.start_learner(number)?;
        self.fleet.promote(number)?;
        self.plug_all()?;
        self.power_is_cut()?;
        self.all_are_ready()
    }

    /// Moves every server to a new address. Machines must find them without being reconfigured.
    fn the_network_is_renumbered(&mut self) -> Result<()> {
        for number in 0..3 {
            self.fleet.servers[number].stop()?;
            self.fleet.servers[number].change_address()?;
            self.fleet.servers[number].start()?;
            let address = format!("{}:9446", self.fleet.servers[number].address());
            self.fleet.wait_server("a server that moved", |server| {
                server["address"] == address.as_str() && (server["state"] == "Follower" || server["state"] == "Leader")
            })?;
            self.all_are_ready()?;
        }
        self.power_is_cut()?;
        self.all_are_ready()
    }

    fn all_is_off_for_400_days(&mut self) -> Result<()> {
        for machine in &mut self.machines {
            machine.kill()?;
        }
        self.power_is_off()?;
        self.clock.set(403 * DAY)?;
        self.power_is_back()?;
        self.boot()?;
        self.all_are_ready()
    }

    /// Moves the leader's clock 30 days ahead. Nothing may expire, and the server list must report
    /// the offset. The CLI runs on the first server, whose clock stays correct.
    fn one_clock_is_a_month_ahead(&mut self) -> Result<()> {
        let number = 1;
        let own = Clock::new()?;
        own.set(403 * DAY)?;
        self.fleet.servers[number].set_clock(&own);
        self.fleet.servers[number].kill_and_restart()?;
        let id = self.fleet.id(number).to_string();
        self.fleet.run_ok(&["server", "transfer-leader", &id])?;
        self.fleet.wait_server("it is the leader again", |server| {
            server["id"] == id.as_str() && server["state"] == "Leader"
        })?;
        own.set(433 * DAY)?;
        self.fleet.wait_server("its clock skew is reported", |server| {
            let ahead = server["clockOffsetMs"].as_str().and_then(|text| text.parse::<i64>().ok()).unwrap_or_default();
            server["id"] == id.as_str() && ahead > 29 * DAY * 1000
        })?;
        self.all_are_ready()?;
        // With the wrong clock, certificate validity checks fail, so this server cannot rejoin
        // until its clock is corrected.
        self.power_is_cut()?;
        self.all_are_ready()?;
        own.set(403 * DAY)?;
        self.fleet.wait_server("it is back", |server| server["id"] == id.as_str() && server["state"] == "Follower")?;
        self.all_are_ready()
    }

    fn power_is_cut(&mut self) -> Result<()> {
        self.power_is_off()?;
        self.power_is_back()
    }

    fn power_is_off(&mut self) -> Result<()> {
        self.power_supply.cut()?;
        self.fleet.servers.iter_mut().try_for_each(Server::kill)
    }

    fn power_is_back(&mut self) -> Result<()> {
        self.power_supply.restore(Cut::Torn, &mut self.rng)?;
        self.fleet.servers.iter_mut().try_for_each(Server::start)
    }

    /// Reconnects all servers to the simulated power supply after a disk was replaced.
    fn plug_all(&mut self) -> Result<()> {
        for server in &mut self.fleet.servers {
            server.stop()?;
        }
        self.power_supply.unplug_all()?;
        for server in &mut self.fleet.servers {
            server.plug_into(&mut self.power_supply)?;
            server.start()?;
        }
        self.fleet.servers.iter_mut().try_for_each(Server::wait_ready)
    }

    /// Starts stopped machines as their systemd unit would: without a token and with the original
    /// settings.
    fn boot(&mut self) -> Result<()> {
        for machine in &mut self.machines {
            if machine.try_wait()?.is_some() {
                machine.run(&self.endpoint, None, &[])?;
            }
        }
        Ok(())
    }

    /// Waits until every machine is connected and Ready.
    fn all_are_ready(&mut self) -> Result<()> {
        eventually("every machine is Ready", LONG_TIMEOUT, || {
            let nodes = self.fleet.json(&["get", "nodes"]).map_err(|error| format!("{error:#}"))?;
            let nodes = nodes["items"].as_array().cloned().unwrap_or_default();
            let ready = |node: &&serde_json::Value| node["phase"] == "Ready" && node["connected"] == true;
            let not_ready: Vec<String> = nodes.iter().filter(|node| !ready(node)).map(summary).collect();
            let complete = nodes.len() == self.machines.len() && not_ready.is_empty();
            if complete { Ok(()) } else { Err(format!("{} nodes; not Ready: {not_ready:#?}", nodes.len())) }
        })
    }

    /// Checks that no machine ran a join step twice.
    fn check_no_step_repeated(&self) -> Result<()> {
        for machine in &self.machines {
            let steps = machine.simulated_steps();
            let mut once = steps.clone();
            once.dedup();
            once.sort();
            once.dedup();
            ensure!(!steps.is_empty() && once.len() == steps.len(), "{}: {steps:?}", machine.name());
        }
        Ok(())
    }
}

fn summary(node: &serde_json::Value) -> String {
    format!("{} {}: {} (connected: {})", node["name"], node["phase"], node["message"], node["connected"])
}

/// Returns the last command in backticks in `text` that starts with `beginning`.
fn suggested_command(text: &str, beginning: &str) -> Result<String> {
    let quoted = text.split('`').skip(1).step_by(2).filter(|quoted| quoted.starts_with(beginning)).last();
    quoted.map(str::to_owned).with_context(|| format!("no line starts with `{beginning}`: {text}"))
}
