//! A cluster of rehearsed machines is left alone for more than two years. Servers and machines are
//! off for months in between. Nobody types anything but the one command that `status` names.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result, ensure};
use muster_proto::Timestamp;
use muster_tests::{
    Clock, ClusterFile, DAY, EnrolmentEndpoint, Fleet, Machine, Server, ServerSettings, WHILE, eventually,
};
use serde_json::Value;

#[test]
#[ignore = "e2e: slow"]
fn after_two_years_nothing_has_run_out_that_could_have_been_renewed() -> Result<()> {
    let mut site = Site::new()?;
    site.all_is_well_until([365, 365, 365]).context("on the first day")?;

    // The renewal comes due on day 275, while the servers are off and the machines are not.
    site.servers_off()?;
    site.go_to(300)?;
    site.servers_on()?;
    site.all_is_well_until([665, 665, 665]).context("after ten months without servers")?;

    // It comes due again on day 575, while the servers run and one control plane is off.
    site.machines[2].kill()?;
    site.go_to(600)?;
    let command = site.command_in_status("muster cluster renew")?;
    ensure!(site.last_days()? == [665, 665, 665], "it was renewed beside a control plane that is down");
    // After the leap of the clock, agents prove anew who they are. The command does not wait for
    // one that is between two streams, so it may have to be typed again.
    eventually("the command renews both that are on", WHILE, || {
        let typed = site.fleet.done(&command.split(' ').skip(1).collect::<Vec<_>>());
        match typed.and_then(|_| site.last_days()) {
            Ok(days) if days == [965, 965, 665] => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })?;

    // That one comes back with certificates that have run out.
    site.servers_off()?;
    site.go_to(730)?;
    site.servers_on()?;
    site.machines_on()?;
    site.all_is_well_until([965, 965, 1095]).context("after a control plane was off for fourteen months")?;

    // All certificates run out while everything is off.
    site.machines.iter_mut().try_for_each(|machine| machine.kill().map(drop))?;
    site.servers_off()?;
    site.go_to(1130)?;
    site.servers_on()?;
    site.machines_on()?;
    site.all_is_well_until([1495, 1495, 1495]).context("after 400 days without power")
}

/// Three servers, three control planes and a worker, with one clock.
struct Site {
    fleet: Fleet,
    machines: Vec<Machine>,
    endpoint: EnrolmentEndpoint,
    clock: Clock,
    /// When day 0 began, in seconds since 1970.
    start_s: i64,
    today: i64,
}

impl Site {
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
            if machine.ended()?.is_some() {
                machine.run(&self.endpoint, None, &[])?;
            }
        }
        Ok(())
    }

    fn cluster(&self) -> Result<Value> {
        Ok(self.fleet.json(&["get", "clusters"])?["items"][0].take())
    }

    /// The day of a time in JSON. kubeadm dates some minutes back, so it is the nearest day.
    fn day_of(&self, time: &Value) -> Result<i64> {
        let time: Timestamp = serde_json::from_value(time.clone())?;
        Ok((time.seconds - self.start_s + DAY / 2) / DAY)
    }

    /// For each control plane, the day on which its first certificate ends.
    fn last_days(&self) -> Result<Vec<i64>> {
        let cluster = self.cluster()?;
        let planes = cluster["controlPlaneCertificates"].as_array().into_iter().flatten();
        planes.map(|plane| self.day_of(&plane["first"]["notAfter"])).collect()
    }

    /// Certificates end on these days, there is a snapshot of today, and nothing needs a person.
    fn all_is_well_until(&self, days: [i64; 3]) -> Result<()> {
        let look = || {
            let found = self.last_days()?;
            ensure!(found == days, "certificates end on the days {found:?}");
            let cluster = self.cluster()?;
            let newest = cluster["snapshots"]["items"].as_array().and_then(|all| all.last());
            // A cluster's first one is taken after ten minutes.
            let taken = newest.map_or(Ok(0), |newest| self.day_of(&newest["taken"]))?;
            ensure!(taken == self.today, "the newest snapshot is of day {taken}");
            self.fleet.done(&["status"]).map(drop)
        };
        eventually("all is well", WHILE, || look().map_err(|error| format!("{error:#}")))
    }

    /// Waits until `status` asks for a person, and returns the command with this beginning.
    fn command_in_status(&self, beginning: &str) -> Result<String> {
        eventually("`status` names a command", WHILE, || {
            let said = self.fleet.muster(&["status"]).map_err(|error| format!("{error:#}"))?;
            let rest = said.stdout.find(beginning).filter(|_| said.code == 9).map(|at| &said.stdout[at..]);
            let command = rest.and_then(|rest| rest.split(['\n', '`', ';', ',']).next());
            command.map(|command| command.trim().to_owned()).ok_or_else(|| format!("{said:?}"))
        })
    }
}
