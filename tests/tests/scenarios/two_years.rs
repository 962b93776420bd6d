//! Runs a cluster of simulated machines unattended for more than 2 years, with servers and machines
//! powered off for months at a time. The only intervention is one command that `status` suggests.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result, ensure};
use muster_proto::Timestamp;
use muster_tests::{
    Clock, ClusterFile, DAY, EnrolmentEndpoint, Fleet, LONG_TIMEOUT, Machine, Server, ServerSettings, eventually,
};
use serde_json::Value;

#[test]
#[ignore = "e2e: slow"]
fn certificates_keep_renewing_over_years_with_long_outages() -> Result<()> {
    let mut fixture = Fixture::new()?;
    fixture.wait_healthy_with_expiry([365, 365, 365]).context("on the first day")?;

    // Renewal falls due on day 275, while the servers are off and the machines are running.
    fixture.servers_off()?;
    fixture.go_to(300)?;
    fixture.servers_on()?;
    fixture.wait_healthy_with_expiry([665, 665, 665]).context("after ten months without servers")?;

    // Renewal falls due again on day 575, while the servers are running and one control plane is
    // off.
    fixture.machines[2].kill()?;
    // Until the servers know that it is off, they would start a renewal that times out.
    eventually("the servers report the agent as disconnected", LONG_TIMEOUT, || {
        let nodes = fixture.fleet.json(&["get", "nodes"]).map_err(|error| format!("{error:#}"))?;
        let is_off = |node: &Value| node["name"] == "cp3" && node["connected"] != true;
        nodes["items"].as_array().is_some_and(|all| all.iter().any(is_off)).then_some(()).ok_or(nodes.to_string())
    })?;
    fixture.go_to(600)?;
    let command = fixture.command_in_status("muster cluster renew")?;
    ensure!(fixture.expiry_days()? == [665, 665, 665], "it was renewed while another control plane was down");
    // The clock jump may also pause the cluster briefly. A pause must not suggest a command that would be held back.
    fixture.fleet.run_ok(&["cluster", "pause", "prod"])?;
    let fix = eventually("the renewal is paused", LONG_TIMEOUT, || {
        let plane = fixture.cluster().map_err(|error| format!("{error:#}"))?["controlPlaneCertificates"][0].take();
        (plane["message"] == "the cluster is paused").then(|| plane["fix"].clone()).ok_or(plane.to_string())
    })?;
    ensure!(fix[0]["commands"][0] == "muster cluster resume prod", "{fix}");
    fixture.fleet.run_ok(&["cluster", "resume", "prod"])?;
    // Agents re-authenticate after the clock jump. The command does not wait for an agent that is
    // reconnecting, so it may need a retry.
    eventually("the command renews both running control planes", LONG_TIMEOUT, || {
        let typed = fixture.fleet.muster(&command.split(' ').skip(1).collect::<Vec<_>>());
        match typed.and_then(|output| Ok((output, fixture.expiry_days()?))) {
            // The renewal stays open for the control plane that is off.
            Ok((output, days)) if output.code == 1 && output.stderr.contains("2 of 3") && days == [965, 965, 665] => {
                Ok(())
            }
            other => Err(format!("{other:?}")),
        }
    })?;

    // The third control plane returns with expired certificates.
    fixture.servers_off()?;
    fixture.go_to(730)?;
    fixture.servers_on()?;
    fixture.machines_on()?;
    fixture.wait_healthy_with_expiry([965, 965, 1095]).context("after a control plane was off for fourteen months")?;

    // All certificates expire while everything is off.
    fixture.machines.iter_mut().try_for_each(|machine| machine.kill().map(drop))?;
    fixture.servers_off()?;
    fixture.go_to(1130)?;
    fixture.servers_on()?;
    fixture.machines_on()?;
    fixture.wait_healthy_with_expiry([1495, 1495, 1495]).context("after 400 days without power")
}

/// 3 servers, 3 control planes and a worker that share one clock.
struct Fixture {
    fleet: Fleet,
    machines: Vec<Machine>,
    endpoint: EnrolmentEndpoint,
    clock: Clock,
    /// Start of day 0, in seconds since the Unix epoch.
    start_s: i64,
    today: i64,
}

impl Fixture {
    fn new() -> Result<Self> {
        let (clock, start_s) = (Clock::new()?, i64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs())?);
        let fleet = Fleet::with(3, &ServerSettings { clock: Some(clock.clone()), ..ServerSettings::default() })?;
        let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1", "cp2", "cp3"]);
        let mut machines = Vec::new();
        for enrolment in file.pool("worker", "worker", "bound", &["w1"]).apply(&fleet.servers[0])? {
            let mut machine = fleet.machine(&enrolment.node)?;
            machine.set_clock(&clock);
            machine.paste(&enrolment.line, "")?;
            machines.push(machine);
        }
        machines.sort_by(|one, other| one.name().cmp(other.name()));
        Ok(Self { endpoint: fleet.endpoint()?, fleet, machines, clock, start_s, today: 0 })
    }

    fn go_to(&mut self, day: i64) -> Result<()> {
        self.today = day;
        self.clock.set(day * DAY)
    }

    fn servers_off(&mut self) -> Result<()> {
        self.fleet.servers.iter_mut().try_for_each(Server::kill)
    }

    fn servers_on(&mut self) -> Result<()> {
        self.fleet.servers.iter_mut().try_for_each(Server::start)
    }

    fn machines_on(&mut self) -> Result<()> {
        for machine in &mut self.machines {
            if machine.try_wait()?.is_some() {
                machine.run(&self.endpoint, None, &[])?;
            }
        }
        Ok(())
    }

    fn cluster(&self) -> Result<Value> {
        Ok(self.fleet.json(&["get", "clusters"])?["items"][0].take())
    }

    /// Converts a JSON timestamp to a day number. Rounds to the nearest day, because kubeadm
    /// backdates certificates by a few minutes.
    fn day_of(&self, time: &Value) -> Result<i64> {
        let time: Timestamp = serde_json::from_value(time.clone())?;
        Ok((time.seconds - self.start_s + DAY / 2) / DAY)
    }

    /// Returns the day of the earliest certificate expiry for each control plane.
    fn expiry_days(&self) -> Result<Vec<i64>> {
        let cluster = self.cluster()?;
        let planes = cluster["controlPlaneCertificates"].as_array().into_iter().flatten();
        planes.map(|plane| self.day_of(&plane["first"]["notAfter"])).collect()
    }

    /// Waits until certificates expire on `days`, an etcd snapshot from today exists, and `status`
    /// reports no problem.
    fn wait_healthy_with_expiry(&self, days: [i64; 3]) -> Result<()> {
        let probe = || {
            let found = self.expiry_days()?;
            ensure!(found == days, "certificates expire on days {found:?}");
            let cluster = self.cluster()?;
            let newest = cluster["snapshots"]["items"].as_array().and_then(|all| all.last());
            // A cluster's first snapshot is taken after 10 minutes, so there may be none on day 0.
            let taken = newest.map_or(Ok(0), |newest| self.day_of(&newest["taken"]))?;
            ensure!(taken == self.today, "the newest snapshot is of day {taken}");
            self.fleet.run_ok(&["status"]).map(drop)
        };
        eventually("a healthy status", LONG_TIMEOUT, || probe().map_err(|error| format!("{error:#}")))
    }

    /// Waits until `status` reports a problem, and returns the suggested command that starts with
    /// `beginning`.
    fn command_in_status(&self, beginning: &str) -> Result<String> {
        eventually("`status` names a command", LONG_TIMEOUT, || {
            let printed = self.fleet.muster(&["status"]).map_err(|error| format!("{error:#}"))?;
            let rest = printed.stdout.find(beginning).filter(|_| printed.code == 9).map(|at| &printed.stdout[at..]);
            let command = rest.and_then(|rest| rest.split(['\n', '`', ';', ',']).next());
            command.map(|command| command.trim().to_owned()).ok_or_else(|| format!("{printed:?}"))
        })
    }
}
