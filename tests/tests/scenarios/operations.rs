//! The page for whoever is on call: each of its commands does what the page says, from top to
//! bottom.

use std::collections::VecDeque;
use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};
use muster_tests::repository::root;
use muster_tests::runbook::{Action, Step, filled_in, shows, steps};
use muster_tests::{Background, ClusterFile, Fleet, Machine, SOON, Server, Shell, WHILE, binaries, eventually};

const PAGE: &str = "docs/operations.md";
/// The section that needs no fleet: a test of its own types it meanwhile.
const CAPACITY: &str = "Capacity";
/// The section that needs real Kubernetes: tests/lab/restore.sh types it.
const RESTORE: &str = "A cluster's only control plane is lost";
/// Commands that only look: their reader types them again until they show what is awaited.
const LOOKS: [&str; 6] = ["status", "list", "doctor", "get", "verify", "journalctl"];

/// Something that goes wrong.
type Fault = fn(&mut Scenario) -> Result<()>;

/// Three servers, a machine that has joined, and an operator who reads the page.
struct Scenario {
    fleet: Fleet,
    machine: Machine,
    here: tempfile::TempDir,
    /// Place of the host that the page calls new.
    new: usize,
    /// What is to go wrong before which section.
    faults: VecDeque<(&'static str, Fault)>,
    /// Everything that was printed.
    printed: String,
    /// A command that waits for others.
    waiting: Option<(Background, String)>,
}

impl Scenario {
    fn start() -> Result<Self> {
        let fleet = Fleet::of(3)?;
        let lines =
            ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1"]).apply(&fleet.servers[0])?;
        let mut machine = fleet.machine("cp-1")?;
        machine.paste(&lines[0].line, "")?;
        fleet.done(&["wait", "cluster/prod", "--for", "control-planes=1", "--timeout", "2m"])?;
        std::os::unix::fs::symlink(&binaries()?.muster, fleet.servers[1].home().join("muster"))?;
        let here = tempfile::tempdir()?;
        fs::create_dir(here.path().join(".config"))?;
        let settings = here.path().join(".config/muster").display().to_string();
        fleet.done(&["operator", "add", "ann", "--role", "administer", "--to", &settings])?;
        let faults = VecDeque::from([
            ("One server is lost", Self::one_is_lost as Fault),
            ("The majority is lost", Self::the_majority_is_lost),
            ("All servers are lost", Self::all_are_lost),
        ]);
        Ok(Self { fleet, machine, here, new: 3, faults, printed: String::new(), waiting: None })
    }

    fn one_is_lost(&mut self) -> Result<()> {
        self.fleet.servers[2].kill()?;
        self.fleet.servers.push(Server::prepared("info")?);
        Ok(())
    }

    fn the_majority_is_lost(&mut self) -> Result<()> {
        self.fleet.servers[1].kill()?;
        self.fleet.servers[3].kill()
    }

    fn all_are_lost(&mut self) -> Result<()> {
        self.new = 0;
        let server = &mut self.fleet.servers[0];
        server.kill()?;
        for folder in ["data", "data-seal", "operator"] {
            fs::remove_dir_all(server.home().join(folder))?;
        }
        // The files that somebody kept elsewhere.
        for file in ["fleet-new-root.muster", "backup.key"] {
            fs::copy(self.here.path().join(file), server.home().join(file))?;
        }
        Ok(())
    }

    fn server(&mut self, host: &str) -> Result<&mut Server> {
        let place = match host {
            "left" => 0,
            "server" => 1,
            "new" => self.new,
            other => bail!("no host is called {other}"),
        };
        Ok(&mut self.fleet.servers[place])
    }

    fn shell(&mut self, host: &str) -> Result<Shell> {
        Ok(match host {
            "here" => Shell::at(self.here.path()),
            other => Shell::at(self.server(other)?.home()),
        })
    }

    fn does(&mut self, step: &Step) -> Result<()> {
        if self.faults.front().is_some_and(|(section, _)| *section == step.section) {
            let (_, strike) = self.faults.pop_front().context("it is there")?;
            strike(self)?;
        }
        match &step.does {
            Action::Settings(settings) => self.sets(settings),
            Action::Command { host, text, .. } if text.starts_with("systemctl ") || text == "muster server init" => {
                self.systemctl(host, text)
            }
            Action::Command { host, text, comment, shown } => {
                let shell = self.shell(host)?;
                let text = filled_in(text, &self.printed)?;
                let printed = if comment.starts_with("waits") {
                    let log = self.here.path().join("waits.log");
                    self.waiting = Some((shell.begins(&text, &log)?, host.clone()));
                    let read = || fs::read_to_string(&log).unwrap_or_default();
                    eventually(&text, SOON, || if shows(&read(), shown) { Ok(read()) } else { Err(read()) })?
                } else {
                    let code = comment.strip_prefix("ends with ").and_then(|rest| rest.split(':').next());
                    typed(&shell, &text, code.map_or(Ok(0), str::parse)?, shown)?
                };
                self.printed.push_str(&printed);
                Ok(())
            }
        }
    }

    /// Puts sections into the settings of the server that the page speaks of, in the place of those
    /// of the same name.
    fn sets(&mut self, settings: &str) -> Result<()> {
        let settings: toml::Table = self.shell("server")?.led(settings)?.parse()?;
        let path: PathBuf = self.server("server")?.settings_file();
        let mut all: toml::Table = fs::read_to_string(&path)?.parse()?;
        all.extend(settings);
        Ok(fs::write(path, all.to_string())?)
    }

    fn systemctl(&mut self, host: &str, text: &str) -> Result<()> {
        if let Some((mut running, _)) = self.waiting.take_if(|(_, waits)| waits == host) {
            ensure!(running.wait_end(SOON)? == 0, "what {host} waited for has failed");
        }
        let server = self.server(host)?;
        match text {
            "systemctl stop muster" => return server.stop(),
            "systemctl restart muster" => server.stop()?,
            "systemctl start muster" | "muster server init" => {}
            other => bail!("{other} is not known here"),
        }
        server.start()?;
        server.wait_ready()
    }
}

/// Types a command, which must end with this code and print these lines; gives all that it printed.
fn typed(shell: &Shell, text: &str, code: i32, shown: &[String]) -> Result<String> {
    let is_look = text.split(' ').any(|word| LOOKS.contains(&word));
    let ran = eventually(text, WHILE, || match shell.types(text) {
        Ok(ran) if is_look && !(ran.code == code && shows(&ran.stdout, shown)) => Err(format!("{ran:?}")),
        ran => Ok(ran),
    })??;
    ensure!(ran.code == code && shows(&ran.stdout, shown), "{text} ended with {}:\n{}", ran.code, ran.stdout);
    Ok(ran.stdout)
}

fn page() -> Result<Vec<Step>> {
    steps(&fs::read_to_string(root().join(PAGE))?)
}

#[test]
#[ignore = "e2e: slow"]
fn a_host_is_measured_with_the_command_on_the_page() -> Result<()> {
    let home = tempfile::tempdir()?;
    let mut typed_any = false;
    for step in page()?.iter().filter(|step| step.section == CAPACITY) {
        let Action::Command { text, shown, .. } = &step.does else { bail!("line {} is no command", step.line) };
        typed(&Shell::at(home.path()), text, 0, shown)?;
        typed_any = true;
    }
    ensure!(typed_any, "the section {CAPACITY} was not found");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn every_command_on_the_page_for_whoever_is_on_call_does_what_the_page_says() -> Result<()> {
    let steps = page()?;
    ensure!(steps.len() > 40, "only {} commands were found: are they still typed after a prompt?", steps.len());
    let mut scenario = Scenario::start()?;
    let joined = scenario.machine.rehearsed();
    for step in steps.iter().filter(|step| step.section != CAPACITY && step.section != RESTORE) {
        scenario.does(step).with_context(|| format!("{PAGE}:{}", step.line))?;
    }
    ensure!(scenario.faults.is_empty(), "these sections were not found: {:?}", scenario.faults);
    ensure!(scenario.machine.rehearsed() == joined, "the machine was disturbed: {:?}", scenario.machine.rehearsed());
    Ok(())
}
