//! Injects 10 kinds of failure and checks how each is reported in the dashboard, `status` and
//! `doctor`.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use muster_tests::network::{Faults, Network};
use muster_tests::{
    Browser, ClusterFile, Fleet, LONG_TIMEOUT, MEDIUM_TIMEOUT, Machine, SHORT_TIMEOUT, Server, eventually,
};
use serde_json::Value;
use tokio::runtime::Runtime;

/// Time limit for reporting a failure that closes the connection.
const CLOSED_DETECTION_LIMIT: Duration = Duration::from_secs(5);
/// Time limit for reporting a failure that leaves the connection silent.
const SILENT_DETECTION_LIMIT: Duration = Duration::from_secs(35);
/// Index of the network host whose link is cut. The servers use the lower indices.
const CUT_HOST: usize = 3;
/// Worker names. Each worker is alone in its pool, so Muster immediately reports its failure as
/// needing attention.
const WORKERS: [&str; 9] = ["power", "cut", "killed", "stopped", "kubelet", "locked", "well", "bare", "late"];

/// Expected fragments of the problem, the cause and the suggested command.
type Words<'a> = [&'a str; 3];

/// A fleet with the dashboard open.
struct MonitoredFleet {
    browser: Browser,
    runtime: Runtime,
    machines: BTreeMap<String, (Machine, String)>,
    fleet: Fleet,
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn has_all(text: &str, words: &[&str]) -> Result<()> {
    let line = one_line(text);
    ensure!(words.iter().all(|word| line.contains(word)), "{words:?} are not in:\n{text}");
    Ok(())
}

fn until<T>(what: &str, within: Duration, mut probe: impl FnMut() -> Result<T>) -> Result<T> {
    eventually(what, within, || probe().map_err(|error| format!("{error:#}")))
}

/// Returns the time to add to the tests' time limits when the host is overloaded.
fn allowance() -> Duration {
    let load = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let load: usize = load.split('.').next().and_then(|whole| whole.parse().ok()).unwrap_or(0);
    let is_busy = std::thread::available_parallelism().is_ok_and(|cores| load > cores.get());
    if is_busy { SHORT_TIMEOUT } else { Duration::ZERO }
}

impl MonitoredFleet {
    fn machine(&mut self, name: &str) -> Result<&mut Machine> {
        Ok(&mut self.machines.get_mut(name).context("no such machine")?.0)
    }

    fn switch_on(&mut self, name: &str) -> Result<()> {
        let (machine, line) = self.machines.get_mut(name).context("no such machine")?;
        machine.paste(line, "")
    }

    fn node(&self, name: &str) -> Result<Value> {
        let nodes = self.fleet.json(&["get", "nodes"])?;
        let found = nodes["items"].as_array().and_then(|nodes| nodes.iter().find(|node| node["name"] == name));
        found.cloned().with_context(|| format!("no node {name}"))
    }

    fn page(&self) -> Result<String> {
        let expand = "arguments[0](document.querySelectorAll('.fix details').forEach((it) => it.open = true))";
        self.runtime.block_on(self.browser.run(expand))?;
        self.runtime.block_on(self.browser.text())
    }

    /// Waits, without reloading, until the page shows `what`. Fails if that takes longer than
    /// `promised` from `since`.
    fn expect_on_page_within(&self, what: &str, since: Instant, promised: Duration) -> Result<()> {
        let left = (promised + allowance()).saturating_sub(since.elapsed());
        until(&format!("{what:?} within {promised:?}"), left, || has_all(&self.page()?, &[what]))?;
        println!("{what}: on the page after {:.1?} at most", since.elapsed());
        Ok(())
    }

    /// Waits until the dashboard, `status` and `doctor` show `words` and the same summary
    /// sentence. Returns that sentence.
    fn reads(&self, words: Words<'_>, code: i32) -> Result<String> {
        until(&format!("{words:?} in all places"), MEDIUM_TIMEOUT, || {
            has_all(&self.page()?, &words)?;
            let status = self.fleet.muster(&["status"])?;
            ensure!(status.code == code, "{status:?}");
            let sentence = status.stdout.lines().next().context("no status summary")?;
            let all = [&words[..], &[sentence]].concat();
            has_all(&status.stdout, &all)?;
            let doctor = self.fleet.muster(&["doctor"])?;
            ensure!(doctor.code == 3, "{doctor:?}");
            has_all(&doctor.stdout, &all)?;
            has_all(&self.page()?, &all)?;
            let title = self.runtime.block_on(self.browser.run("arguments[0](document.title)"))?;
            has_all(title.as_str().unwrap_or_default(), &[sentence.trim_end_matches('.')])?;
            Ok(sentence.to_owned())
        })
    }

    /// Injects 7 kinds of machine failure and one deliberate stop. Those that take longest to
    /// detect start first.
    fn machines_die(&mut self, network: &Network) -> Result<()> {
        let vanished = Instant::now();
        self.machine("power")?.freeze()?;
        network.set(&Faults::default().cut_off(CUT_HOST, &[0, 1, 2]))?;
        self.machine("kubelet")?.set_fault("KubeletDown")?;

        let killed = Instant::now();
        self.machine("killed")?.kill()?;
        self.machine("stopped")?.stop()?;
        self.expect_on_page_within("killed is disconnected", killed, CLOSED_DETECTION_LIMIT)?;
        self.reads(["killed is disconnected", "it was killed, or crashed", "systemctl restart muster-agent"], 9)?;
        self.reads(["stopped is disconnected", "stopped on purpose", "systemctl start muster-agent"], 9)?;

        self.machine("bare")?.set_fault("KubeadmMissing")?;
        self.switch_on("bare")?;
        self.reads(["bare fails preflight checks", "kubeadm is not on this machine", "muster-agent preflight"], 9)?;
        self.fleet.run_ok(&["node", "lock", "locked", "--reason", "a machine with a new disk enrols", "--yes"])?;
        self.reads(["locked is locked", "a machine with a new disk enrols", "muster node unlock locked"], 9)?;

        self.expect_on_page_within("kubelet has no running kubelet", vanished, SILENT_DETECTION_LIMIT)?;
        self.reads(["kubelet has no running", "the kubelet is not running", "systemctl restart kubelet"], 9)?;
        self.machine("cp")?.kill()?;
        self.reads(["cp is disconnected", "it was killed, or crashed", "it is the only control plane"], 9)?;
        // A join needs the API server, not the control plane's agent.
        self.switch_on("late")?;
        self.fleet.run_ok(&["wait", "node/late", "--for", "phase=Ready", "--timeout", "2m"])?;

        for name in ["power", "cut"] {
            self.expect_on_page_within(&format!("{name} is disconnected"), vanished, SILENT_DETECTION_LIMIT)?;
        }
        for name in ["power", "cut"] {
            let (what, fix) = (format!("{name} is disconnected"), format!("muster node remove {name}"));
            self.reads([&what, "its power is off, its network is down", &fix], 9)?;
            ensure!(self.node(name)?["disconnected"]["how"] == "Silent");
        }
        Ok(())
    }

    /// Checks that lists, counts and `wait` do not treat failed machines as Ready.
    fn check_failed_nodes_are_not_ready(&mut self) -> Result<()> {
        has_all(
            &self.fleet.run_ok(&["get", "nodes", "-o", "wide"])?,
            &["MESSAGE", "power worker Disconnected (was Ready)", "stopped responding"],
        )?;
        has_all(&self.fleet.run_ok(&["get", "clusters"])?, &["0/1 (1 disconnected)", "2/9 (4 disconnected)"])?;
        for (subject, condition) in [("node/power", "phase=Ready"), ("cluster/prod", "workers=3")] {
            let waited = self.fleet.muster(&["wait", subject, "--for", condition, "--timeout", "500ms"])?;
            ensure!(waited.code == 7, "{waited:?}");
        }
        for (name, value) in
            [("muster_nodes_disconnected", 5.0), ("muster_nodes_unhealthy{problem=\"KubeletDown\"}", 1.0)]
        {
            ensure!(self.fleet.metric(0, &format!("{name} "))? == value, "{name} is not {value}");
        }
        Ok(())
    }

    /// Injects 3 kinds of server failure: leader loss, quorum loss and loss of all servers.
    fn servers_die(&mut self) -> Result<()> {
        let disconnected = self.node("power")?["disconnected"].clone();
        let leader = self.fleet.leader()?;
        let (id, killed) = (self.fleet.id(leader), Instant::now());
        self.fleet.servers[leader].kill()?;
        self.expect_on_page_within(&format!("First: server {id} "), killed, CLOSED_DETECTION_LIMIT)?;
        let fix = format!("muster server remove {id}");
        let sentence = self.reads(["does not answer", "the fleet stops if its voters lose quorum", &fix], 9)?;
        // 8 machines plus the server. The healthy machines have moved to another server.
        ensure!(sentence.starts_with("9 problems"), "{sentence}");
        ensure!(
            self.node("power")?["disconnected"] == disconnected,
            "the new leader reports a disconnect time other than {disconnected}"
        );

        let killed = Instant::now();
        self.fleet.servers[(leader + 1) % 3].kill()?;
        self.expect_on_page_within("no quorum: changes are refused", killed, CLOSED_DETECTION_LIMIT)?;
        self.reads(
            ["the servers have no quorum", "nothing can be changed", "muster fleet storage force-new-cluster"],
            5,
        )?;

        let killed = Instant::now();
        self.fleet.servers[(leader + 2) % 3].kill()?;
        self.expect_on_page_within("problem: no server answers", killed, CLOSED_DETECTION_LIMIT)?;
        self.reads(["no server answers", "can't be reached from here", "systemctl start muster"], 5)?;

        self.fleet.servers.iter_mut().try_for_each(|server| server.start())?;
        let after = until("the servers are back", LONG_TIMEOUT, || self.node("power"))?;
        ensure!(
            after["disconnected"] == disconnected,
            "after a restart it is {}, not {disconnected}",
            after["disconnected"]
        );
        Ok(())
    }

    /// Applies the suggested fixes and waits until the fleet is healthy.
    fn repair_all(&mut self, network: &Network) -> Result<()> {
        network.heal()?;
        until("the node is unlocked", MEDIUM_TIMEOUT, || self.fleet.run_ok(&["node", "unlock", "locked", "--yes"]))?;
        // Restart the agents so that none waits for a backoff.
        for name in WORKERS.into_iter().chain(["cp"]) {
            self.machine(name)?.set_fault("")?;
            self.switch_on(name)?;
        }
        let well = "No problems: 10 machines Ready, 3 servers.";
        until("a healthy status", LONG_TIMEOUT, || has_all(&self.page()?, &[well]))?;
        let status = self.fleet.muster(&["status", "-o", "json"])?;
        ensure!(status.code == 0 && status.stdout.contains(well), "{status:?}");
        Ok(())
    }
}

#[test]
#[ignore = "e2e: needs root and Chromium"]
fn dashboard_and_cli_show_the_cause_of_each_failure_and_how_to_fix_it() -> Result<()> {
    let network = Network::new(CUT_HOST + 1)?;
    let fleet = Fleet::on(&network, 3)?;
    let (first, runtime) = (&fleet.servers[0], Runtime::new()?);
    let browser = runtime.block_on(Browser::start(first.home()))?;
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp"]);
    let file = WORKERS.iter().fold(file, |file, name| file.pool(name, "worker", "bound", &[name]));
    let mut machines = BTreeMap::new();
    for enrolment in file.apply(first)? {
        machines.insert(enrolment.node.clone(), (fleet.machine(&enrolment.node)?, enrolment.line));
    }
    // This server is never started. It acts as the user's workstation, outside the servers' network
    // namespaces.
    let workstation = Server::prepared("info")?;
    let config = fleet.user_config().display().to_string();
    let log = workstation.home().join("dashboard.log");
    let _dashboard = workstation.begin(&["dashboard", "--config", &config], &log)?;
    let link = until("a link", LONG_TIMEOUT, || {
        Ok(std::fs::read_to_string(&log)?.split_once('\n').context("no line yet")?.0.to_owned())
    })?;
    runtime.block_on(browser.open(&link))?;
    runtime.block_on(browser.press("button"))?;
    let mut monitored = MonitoredFleet { browser, runtime, machines, fleet };

    monitored.machine("cut")?.set_network_host(network.network_host(CUT_HOST));
    for name in WORKERS.into_iter().chain(["cp"]).filter(|name| !["bare", "late"].contains(name)) {
        monitored.switch_on(name)?;
    }
    let well = "No problems: 8 machines Ready, 3 servers.";
    until("a healthy fleet", LONG_TIMEOUT, || has_all(&monitored.page()?, &[well]))?;
    let lived = monitored.machines_die(&network).and_then(|()| monitored.check_failed_nodes_are_not_ready());
    let lived = lived.and_then(|()| monitored.servers_die()).and_then(|()| monitored.repair_all(&network));
    monitored.runtime.block_on(monitored.browser.close())?;
    lived
}
