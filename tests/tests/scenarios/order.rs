//! Tests that production follows staging in a fleet of simulated clusters, with the commands of the manual.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use muster_tests::repository::root;
use muster_tests::runbook::{self, Action};
use muster_tests::{ClusterFile, Fleet, LONG_TIMEOUT, Machine, eventually};
use serde_json::Value;

const PAGE: &str = "docs/clusters/rollout-order.md";
const SECTION: &str = "## Upgrade in order";
const FROM: &str = "v1.36.2";
const TO: &str = "v1.37.0";
const STAGING: [&str; 2] = ["staging-1", "staging-2"];
const NO_MATCH: &str = "but no cluster has such labels";

/// Clusters of one simulated machine each, and the directory with their files.
struct Site {
    fleet: Fleet,
    directory: PathBuf,
    /// The machines, which have the names of their clusters. Those of [`STAGING`] come first.
    machines: Vec<Machine>,
    soak: Duration,
}

fn file(name: &str) -> ClusterFile {
    ClusterFile::new(name).pool("cp", "control-plane", "bound", &[name])
}

impl Site {
    fn new(servers: usize, production: usize, soak: Duration) -> Result<Self> {
        let (fleet, mut machines) = (Fleet::of(servers)?, Vec::new());
        let names = STAGING.map(str::to_owned).into_iter().chain((1..=production).map(|it| format!("prod-{it}")));
        for name in names {
            let mut machine = fleet.machine(&name)?;
            machine.paste(&file(&name).apply(&fleet.servers[0])?[0].line, "")?;
            machines.push(machine);
        }
        for machine in &machines {
            fleet.run_ok(&["wait", &format!("cluster/{}", machine.name()), "--for", "ready", "--timeout", "2m"])?;
        }
        let directory = fleet.servers[0].home().join("clusters");
        fs::create_dir(&directory)?;
        let site = Self { fleet, directory, machines, soak };
        site.write_files()?;
        Ok(site)
    }

    /// Writes the files that add the labels and the order, and upgrade every cluster.
    fn write_files(&self) -> Result<()> {
        let order = format!("  after: {{ clusters: env=staging, soak: {}s }}\n", self.soak.as_secs());
        for name in self.machines.iter().map(Machine::name) {
            let (env, after) = if STAGING.contains(&name) { ("staging", "") } else { ("prod", order.as_str()) };
            let metadata = format!("metadata: {{ name: {name}, labels: {{ env: {env} }} }}");
            let text = file(name).text().replace(&format!("metadata: {{ name: {name} }}"), &metadata);
            fs::write(self.directory.join(format!("{name}.yaml")), text.replace(FROM, TO) + after)?;
        }
        Ok(())
    }

    fn apply(&self) -> Result<()> {
        self.fleet.run_ok(&["cluster", "apply", "-f", &self.directory.to_string_lossy(), "--yes"]).map(drop)
    }

    fn production(&self) -> &[Machine] {
        &self.machines[STAGING.len()..]
    }

    /// Fails if a production cluster runs the new version.
    fn check_production_is_untouched(&self) -> Result<()> {
        let nodes = self.fleet.json(&["get", "nodes"])?;
        let nodes = nodes["items"].as_array().context("no nodes")?;
        for machine in self.production() {
            let node = nodes.iter().find(|node| node["name"] == machine.name()).context("no node")?;
            ensure!(node["preflight"]["kubeletVersion"] == FROM, "{node}");
            ensure!(!runs_new_version(machine), "{} was upgraded", machine.name());
        }
        Ok(())
    }

    /// Checks for `duration` that production does not start.
    fn watch_production(&self, duration: Duration) -> Result<()> {
        let start = Instant::now();
        let has_ended = || match self.check_production_is_untouched() {
            Ok(()) if start.elapsed() < duration => Err("watching".to_owned()),
            result => Ok(result),
        };
        eventually("the end of the watch", duration + LONG_TIMEOUT, has_ended)?
    }

    fn wait_for_upgrade(&self, name: &str) -> Result<()> {
        let (cluster, version) = (format!("cluster/{name}"), format!("version={TO}"));
        self.fleet.run_ok(&["wait", &cluster, "--for", &version, "--timeout", "4m"]).map(drop)
    }

    /// Returns the soak time of `TO` that the cluster has stored, in seconds.
    fn stored_soak(&self, name: &str) -> Result<u64> {
        let cluster = self.fleet.json(&["get", "clusters", name])?;
        let text = cluster["maintenance"]["order"]["soak"].as_str().context("no soak time")?;
        let time = text.strip_prefix(&format!("{TO} for ")).and_then(|rest| rest.split_once(';'));
        let time = time.and_then(|(time, _)| muster_model::duration::parse(time));
        Ok(time.with_context(|| format!("no soak time in {text:?}"))?.as_secs())
    }
}

/// Checks on the machine's own disk whether one of its components has the new version.
fn runs_new_version(machine: &Machine) -> bool {
    let versions = fs::read(machine.state_dir().join("simulator.versions")).unwrap_or_default();
    let versions: Value = serde_json::from_slice(&versions).unwrap_or_default();
    versions["kubelet"] == TO || versions["api_server"] == TO
}

#[test]
#[ignore = "e2e: slow"]
fn production_follows_staging_after_its_failure_and_a_leader_change() -> Result<()> {
    let soak = Duration::from_secs(40);
    let mut site = Site::new(3, 13, soak)?;
    site.machines[1].set_fault("Fails=update-kubelet")?;
    site.apply()?;
    site.wait_for_upgrade(STAGING[0])?;
    site.fleet.wait_for_output(&["status"], &["the upgrade of staging-2 has stopped"])?;
    site.watch_production(soak + Duration::from_secs(10))?;

    site.machines[1].set_fault("")?;
    site.fleet.run_ok(&["node", "retry", STAGING[1]])?;
    site.wait_for_upgrade(STAGING[1])?;
    site.watch_production(soak / 2)?;
    // The time does not count without the agent, so what remains of it must pass under the next leader.
    site.machines[1].kill()?;
    site.fleet.wait_for_output(&["describe", "cluster", STAGING[1]], &["while the health is unknown"])?;
    let before = site.stored_soak(STAGING[1])?;
    ensure!((soak.as_secs() / 4..soak.as_secs()).contains(&before), "{before}");
    let leader = site.fleet.leader()?;
    site.fleet.servers[leader].kill()?;
    site.fleet.leader_other_than(leader)?;
    site.fleet.servers[leader].start()?;
    site.watch_production(soak / 2)?;
    site.machines[1].run_with_saved_config()?;
    site.fleet.wait_for_output(&["describe", "cluster", STAGING[1]], &["; counting"])?;
    ensure!(site.stored_soak(STAGING[1])? >= before, "the leader change has reset the soak time");

    for machine in site.production() {
        site.wait_for_upgrade(machine.name())?;
        ensure!(runs_new_version(machine), "{}", machine.name());
    }
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn production_never_starts_if_staging_is_deleted_during_the_soak_time() -> Result<()> {
    let soak = Duration::from_secs(30);
    let site = Site::new(1, 13, soak)?;
    // One cluster soaks the version, and the other keeps production waiting until both are gone.
    site.machines[1].set_fault("Fails=update-kubelet")?;
    site.apply()?;
    site.wait_for_upgrade(STAGING[0])?;
    for name in STAGING {
        site.fleet.run_ok(&["cluster", "delete", name, "--force", "--yes"])?;
    }
    site.fleet.wait_for_output(&["status"], &["First: prod-1 follows the clusters env=staging", NO_MATCH])?;
    site.fleet.wait_for_output(&["describe", "cluster", "prod-1"], &["waiting for the clusters", NO_MATCH])?;
    site.fleet.wait_for_output(&["describe", "cluster", "prod-13"], &["waiting for the clusters", NO_MATCH])?;
    site.watch_production(soak + Duration::from_secs(10))
}

#[test]
#[ignore = "e2e: slow"]
fn limited_user_sees_what_production_waits_for_but_no_other_cluster() -> Result<()> {
    let site = Site::new(1, 1, Duration::from_secs(48 * 3600))?;
    site.apply()?;
    let (server, config) = (&site.fleet.servers[0], site.fleet.secret_file().to_string_lossy().into_owned());
    server.done(&["user", "add", "team", "--role=admin", "--clusters=prod-1", "--to-file", &config])?;
    for command in [&["get", "clusters"][..], &["get", "operations"], &["status"], &["events"]] {
        let seen = server.muster(&[command, &["-o", "json", "--config", &config]].concat())?.stdout;
        ensure!(!seen.is_empty() && STAGING.iter().all(|name| !seen.contains(name)), "{command:?}: {seen}");
    }
    server.wait_for_output(&["describe", "cluster", "prod-1", "--config", &config], &["env=staging have run"])?;
    let text = fs::read_to_string(site.directory.join("prod-1.yaml"))?.replace("env=staging", "env!=prod");
    let refused = server.muster_with(&["cluster", "apply", "-f", "-", "--dry-run", "--config", &config], &text)?;
    ensure!(refused.code != 0 && refused.stderr.contains("only your clusters"), "{refused:?}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn commands_of_the_manual_print_what_it_shows() -> Result<()> {
    let site = Site::new(1, 1, Duration::from_secs(48 * 3600))?;
    let page = fs::read_to_string(root().join(PAGE))?;
    let (_, section) = page.split_once(SECTION).context("no such section")?;
    // The parser knows no YAML, which precedes the first command.
    let section = section.split_once("\n## ").map_or(section, |(own, _)| own);
    let steps = runbook::steps(&section[section.find("```console").context("no command")?..])?;
    ensure!(steps.len() == 5, "{steps:?}");
    let directory = format!("{}/", site.directory.display());
    for step in steps {
        let Action::Command { text, expected_output, .. } = step.does else { continue };
        let command = text.replace("clusters/", &directory);
        let words: Vec<&str> = command.split(' ').skip(1).collect();
        // A command without output changes something, so it runs only once.
        if expected_output.is_empty() {
            site.fleet.run_ok(&words)?;
            continue;
        }
        eventually(&text, LONG_TIMEOUT, || {
            let printed = site.fleet.run_ok(&words).map_err(|error| format!("{error:#}"))?;
            if runbook::output_matches(&printed, &expected_output) { Ok(()) } else { Err(printed) }
        })?;
    }
    ensure!(runs_new_version(&site.production()[0]), "--now has not overridden the order");
    Ok(())
}
