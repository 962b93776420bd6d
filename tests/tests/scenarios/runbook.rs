//! Runs the manual's procedures for backup, key rotation, upgrade and recovery, and checks their
//! documented output.

use std::collections::VecDeque;
use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};
use muster_tests::repository::root;
use muster_tests::runbook::{Action, Step, fill_placeholders, output_matches, steps};
use muster_tests::{
    Background, ClusterFile, Fleet, LONG_TIMEOUT, MEDIUM_TIMEOUT, Machine, Server, Shell, binaries, eventually,
};

/// The procedures that run against one fleet, in order, as pages of the manual and their sections.
/// The restore of a cluster needs real Kubernetes, so the lab `disaster-recovery.sh` runs it.
const PROCEDURES: [(&str, &str); 11] = [
    ("troubleshooting/diagnostics.md", "Check the fleet"),
    ("admin/backup.md", "Take and verify a backup"),
    ("admin/key-rotation.md", "Data keys"),
    ("admin/key-rotation.md", "User certificates"),
    ("admin/key-rotation.md", "Seal keys"),
    ("admin/key-rotation.md", "Fleet CAs"),
    ("admin/upgrade-muster.md", "Upgrade the servers"),
    ("troubleshooting/disaster-recovery.md", "One server is lost"),
    ("admin/high-availability.md", "Add a server"),
    ("troubleshooting/disaster-recovery.md", "Quorum is lost"),
    ("troubleshooting/restore-fleet.md", "Restore from a file"),
];
/// Read-only commands, which are retried until they print the expected output.
const READ_ONLY_COMMANDS: [&str; 6] = ["status", "list", "doctor", "get", "verify", "journalctl"];

/// The command that restores a backup and starts the service.
const INIT_FROM_BACKUP: &str = "muster server init --restore";

/// A function that injects a fault.
type Fault = fn(&mut Scenario) -> Result<()>;

/// The runbook's environment: 3 servers, a joined machine and a user's home directory.
struct Scenario {
    fleet: Fleet,
    machine: Machine,
    here: tempfile::TempDir,
    /// Index of the server that the runbook calls `new`.
    new: usize,
    /// Faults to inject, each with the section that it precedes.
    faults: VecDeque<(&'static str, Fault)>,
    /// The output of all commands so far.
    printed: String,
    /// A command that keeps running in the background until later runbook steps let it finish, and
    /// the host that it runs on.
    waiting: Option<(Background, String)>,
}

impl Scenario {
    fn start() -> Result<Self> {
        let fleet = Fleet::of(3)?;
        let lines =
            ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1"]).apply(&fleet.servers[0])?;
        let mut machine = fleet.machine("cp-1")?;
        machine.paste(&lines[0].line, "")?;
        fleet.run_ok(&["wait", "cluster/prod", "--for", "control-planes=1", "--timeout", "2m"])?;
        std::os::unix::fs::symlink(&binaries()?.muster, fleet.servers[1].home().join("muster"))?;
        let here = tempfile::tempdir()?;
        fs::create_dir(here.path().join(".config"))?;
        let settings = here.path().join(".config/muster").display().to_string();
        fleet.run_ok(&["user", "add", "ann", "--role", "admin", "--to", &settings])?;
        let faults = VecDeque::from([
            ("One server is lost", Self::one_is_lost as Fault),
            ("Quorum is lost", Self::the_quorum_is_lost),
            ("Restore from a file", Self::all_are_lost),
        ]);
        Ok(Self { fleet, machine, here, new: 3, faults, printed: String::new(), waiting: None })
    }

    fn one_is_lost(&mut self) -> Result<()> {
        self.fleet.servers[2].kill()?;
        self.fleet.servers.push(Server::prepared("info")?);
        Ok(())
    }

    fn the_quorum_is_lost(&mut self) -> Result<()> {
        self.fleet.servers[1].kill()?;
        self.fleet.servers[3].kill()
    }

    fn all_are_lost(&mut self) -> Result<()> {
        self.new = 0;
        let server = &mut self.fleet.servers[0];
        server.kill()?;
        for directory in ["data", "data-seal", "user"] {
            fs::remove_dir_all(server.home().join(directory))?;
        }
        // Copy in the backup files, which the user stored elsewhere.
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
            let (_, send_sigkill) = self.faults.pop_front().context("it is there")?;
            send_sigkill(self)?;
        }
        match &step.does {
            Action::Settings(settings) => self.apply_settings(settings),
            Action::Command { host, text, .. } if text.starts_with("systemctl ") || text == "muster server init" => {
                self.systemctl(host, text)
            }
            // The test hosts have no systemd, so the 2 halves of this command run separately.
            Action::Command { host, text, expected_output, .. } if text.starts_with(INIT_FROM_BACKUP) => {
                let restore = text.replace(INIT_FROM_BACKUP, "muster-on-disk fleet restore");
                run_and_check(&self.shell(host)?, &restore, 0, expected_output)?;
                self.systemctl(host, "muster server init")
            }
            Action::Command { host, text, comment, expected_output } => {
                let shell = self.shell(host)?;
                let text = fill_placeholders(text, &self.printed)?;
                let printed = if comment.starts_with("waits") {
                    let log = self.here.path().join("waits.log");
                    self.waiting = Some((shell.spawn_line(&text, &log)?, host.clone()));
                    let read = || fs::read_to_string(&log).unwrap_or_default();
                    eventually(&text, MEDIUM_TIMEOUT, || {
                        if output_matches(&read(), expected_output) { Ok(read()) } else { Err(read()) }
                    })?
                } else {
                    let code = comment.strip_prefix("exits with ").and_then(|rest| rest.split(':').next());
                    run_and_check(&shell, &text, code.map_or(Ok(0), str::parse)?, expected_output)?
                };
                self.printed.push_str(&printed);
                Ok(())
            }
        }
    }

    /// Writes TOML sections to the settings of the runbook's host `server`, replacing sections of
    /// the same name.
    fn apply_settings(&mut self, settings: &str) -> Result<()> {
        let settings: toml::Table = self.shell("server")?.map_paths(settings)?.parse()?;
        let path: PathBuf = self.server("server")?.settings_file();
        let mut all: toml::Table = fs::read_to_string(&path)?.parse()?;
        all.extend(settings);
        Ok(fs::write(path, all.to_string())?)
    }

    fn systemctl(&mut self, host: &str, text: &str) -> Result<()> {
        if let Some((mut running, _)) = self.waiting.take_if(|(_, waits)| waits == host) {
            ensure!(running.wait_for_exit(MEDIUM_TIMEOUT)? == 0, "what {host} waited for has failed");
        }
        let server = self.server(host)?;
        match text {
            "systemctl stop muster" => return server.stop(),
            "systemctl restart muster" => server.stop()?,
            "systemctl start muster" | "muster server init" => {}
            other => bail!("unsupported command {other}"),
        }
        server.start()?;
        server.wait_ready()
    }
}

/// Runs a command, checks its exit code and expected lines, and returns its output.
fn run_and_check(shell: &Shell, text: &str, code: i32, expected_output: &[String]) -> Result<String> {
    let is_read_only = text.split(' ').any(|word| READ_ONLY_COMMANDS.contains(&word));
    let output = eventually(text, LONG_TIMEOUT, || match shell.run_line(text) {
        Ok(output) if is_read_only && !(output.code == code && output_matches(&output.stdout, expected_output)) => {
            Err(format!("{output:?}"))
        }
        output => Ok(output),
    })??;
    ensure!(
        output.code == code && output_matches(&output.stdout, expected_output),
        "{text} ended with {}:\n{}",
        output.code,
        output.stdout
    );
    Ok(output.stdout)
}

/// Returns the steps in one section of `docs/PAGE`. Fails if there are none.
fn section_steps(page: &str, section: &str) -> Result<Vec<Step>> {
    let mut steps = steps(&fs::read_to_string(root().join("docs").join(page))?)?;
    steps.retain(|step| step.section == section);
    ensure!(!steps.is_empty(), "docs/{page} has no commands under {section:?}");
    Ok(steps)
}

#[test]
#[ignore = "e2e: slow"]
fn runbook_commands_for_testing_host_performance_work_as_documented() -> Result<()> {
    let home = tempfile::tempdir()?;
    for step in section_steps("admin/performance.md", "Test a host")? {
        let Action::Command { text, expected_output, .. } = &step.does else {
            bail!("line {} is not a command", step.line)
        };
        run_and_check(&Shell::at(home.path()), text, 0, expected_output)?;
    }
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn runbook_commands_work_as_documented() -> Result<()> {
    let mut scenario = Scenario::start()?;
    let joined = scenario.machine.simulated_steps();
    let mut count = 0;
    for (page, section) in PROCEDURES {
        for step in section_steps(page, section)? {
            scenario.does(&step).with_context(|| format!("docs/{page}:{}", step.line))?;
            count += 1;
        }
    }
    ensure!(count > 40, "only {count} commands were found: do they still follow a prompt?");
    ensure!(scenario.faults.is_empty(), "these sections were not found: {:?}", scenario.faults);
    ensure!(
        scenario.machine.simulated_steps() == joined,
        "the machine was disturbed: {:?}",
        scenario.machine.simulated_steps()
    );
    Ok(())
}
