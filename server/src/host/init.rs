//! Implements `muster server init`, which creates the server's seal key (its key-encryption key)
//! and starts `muster.service`.

use std::{
    fs,
    io::{ErrorKind, Write as _},
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use muster_cli::{
    args::InitServerArgs,
    exit::{Exit, Failure},
};
use muster_secrets::seal::{SealKey, write_new};
use zeroize::Zeroizing;

use crate::offline::Contents;
use crate::{
    app::SEALED_STATUS,
    config::{self, Config},
};

const UNIT: &str = "muster.service";
/// The encrypted seal key file, as specified by `LoadCredentialEncrypted=` in the systemd unit.
const CREDENTIAL: &str = "/etc/muster/seal-key.cred";
/// The exit status with which systemd reports that it could not load a credential.
const EXIT_CREDENTIALS: &str = "243";
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// Interval between polls of the unit's state. Well below its `RestartSec`, so that a failed start
/// is seen before the next attempt.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A function that runs a command line with the given standard input, and returns its standard
/// output or an error message.
type Run<'a> = &'a dyn Fn(&[&str], &[u8]) -> Result<String, String>;

/// Initialises and starts `muster.service`, and prints the next steps. With `backup`, the service
/// starts as the first server of the restored fleet. Without it, this is idempotent.
///
/// # Errors
/// Fails if the caller is not root, the unit is not installed, the seal key of existing data is
/// missing, or the service does not become ready.
pub fn run(args: &InitServerArgs, backup: Option<Contents>) -> Result<(), Failure> {
    if !rustix::process::geteuid().is_root() {
        return Err(Failure::new(Exit::NotAllowed, "only root can set up muster.service")
            .with_next("run this command again with sudo"));
    }
    // Not `Config::load`: the service does not see this shell's environment variables.
    let file = Path::new(config::DEFAULT_FILE);
    let config = if file.exists() { Config::read(file).map_err(Failure::invalid)? } else { Config::default() };
    let service = Service { config, credential: Path::new(CREDENTIAL), run: &run_command, timeout: START_TIMEOUT };
    eprintln!("{}", service.init(args, backup)?);
    Ok(())
}

struct Service<'a> {
    config: Config,
    credential: &'a Path,
    run: Run<'a>,
    timeout: Duration,
}

/// The output of `systemctl show`.
struct UnitState(String);

impl UnitState {
    fn get(&self, property: &str) -> &str {
        self.0.lines().find_map(|line| line.strip_prefix(property)?.strip_prefix('=')).unwrap_or_default()
    }

    /// Checks whether the server is ready. The unit has `Type=notify`, so it becomes active only
    /// once the server is serving.
    fn is_ready(&self) -> bool {
        self.get("ActiveState") == "active"
    }
}

impl Service<'_> {
    /// Sets up the service, starts it unless `--no-start` is given, and returns the text to print.
    fn init(&self, args: &InitServerArgs, backup: Option<Contents>) -> Result<String, Failure> {
        let unit = self.state()?;
        match unit.get("LoadState") {
            "loaded" => {}
            "not-found" => {
                return Err(Failure::new(Exit::Invalid, format!("{UNIT} is not installed")).with_next(
                    "install Muster's deb or rpm package, or run a server in the foreground: muster server run",
                ));
            }
            other => {
                return Err(Failure::new(Exit::Invalid, format!("systemd cannot load {UNIT}: it is {other}"))
                    .with_next("see systemctl status muster; if it is masked: systemctl unmask muster"));
            }
        }
        let has_state = self.prepare(backup)?;
        if args.no_start {
            return Ok(format!(
                "The service is prepared; this command did not start it.\n\n{}\n\n\
                 Next: join a fleet (muster-on-disk server join …), then start the service: muster server init",
                self.backup_advice()
            ));
        }
        self.systemctl(&["enable", "--quiet", UNIT])?;
        if !unit.is_ready() {
            self.start()?;
        }
        let (outcome, next) = if has_state {
            ("", "muster status")
        } else {
            (
                " It is the first server of a new fleet.",
                "muster cluster create NAME --endpoint HOST:6443 --kubernetes VERSION --manifest NETWORK-PLUGIN.yaml",
            )
        };
        Ok(format!(
            "{UNIT} is running, and starts at boot.{outcome}\n\n{}\n\
             Schedule backups under [backups] in the settings; the fleet holds the CA keys of all clusters. Create \
             their key on another host:\n  muster fleet backup key backup.key\n\nNext: {next}",
            self.backup_advice()
        ))
    }

    /// Creates the seal key and restores `backup`. Returns whether the data directory holds a fleet.
    fn prepare(&self, backup: Option<Contents>) -> Result<bool, Failure> {
        let (has_state, data_dir) = (self.has_state()?, self.config.server.data_dir.to_string_lossy());
        if has_state && backup.is_some() {
            return Err(Failure::new(Exit::Conflict, format!("{data_dir} is not empty; nothing was restored"))
                .with_next(
                    "to start the server on that data, omit --restore; otherwise stop it and move the data away",
                ));
        }
        if self.config.uses_seal_credential() {
            self.ensure_credential(has_state)?;
        }
        let Some(backup) = backup else { return Ok(has_state) };
        let failed = |why: String| Failure::new(Exit::Failed, format!("cannot restore the backup: {why}"));
        let key = self.config.uses_seal_credential().then(|| self.decrypt_credential()).transpose().map_err(failed)?;
        // The runtime is dropped before the service starts, so that no task still holds a file lock.
        let restored = tokio::runtime::Runtime::new()
            .map_err(anyhow::Error::from)
            .and_then(|runtime| runtime.block_on(Box::pin(crate::offline::restore_with(&self.config, backup, key))));
        restored.map_err(|error| failed(format!("{error:#}")))?;
        (self.run)(&["chown", "-R", "-H", "muster:", &data_dir], &[]).map_err(failed)?;
        if self.config.seal.kind == config::SealKind::File {
            (self.run)(&["chown", "muster:", &self.config.seal_path().to_string_lossy()], &[]).map_err(failed)?;
        }
        Ok(true)
    }

    fn decrypt_credential(&self) -> Result<SealKey, String> {
        let path = self.credential.to_string_lossy();
        let argv = ["systemd-creds", "decrypt", "--name=seal-key", "--transcode=hex", &path, "-"];
        let text = Zeroizing::new((self.run)(&argv, &[])?);
        let bytes = Zeroizing::new(hex::decode(text.trim()).map_err(|_| format!("{path} holds no seal key"))?);
        // A credential has 32 bytes or 64 hexadecimal digits.
        let decoded = hex::decode(bytes.trim_ascii()).ok().filter(|_| bytes.len() > 32).map(Zeroizing::new);
        SealKey::from_bytes(decoded.as_ref().unwrap_or(&bytes)).map_err(|error| format!("{path}: {error}"))
    }

    fn backup_advice(&self) -> String {
        let how = match (self.config.uses_seal_credential(), self.credential.display()) {
            (true, path) => format!("(umask 077; systemd-creds decrypt --name=seal-key {path} seal.key)"),
            (false, _) => format!("see [seal] in {} for its location", config::DEFAULT_FILE),
        };
        let data_dir = self.config.server.data_dir.display();
        format!("Copy the seal key to a safe place off this host; {data_dir} cannot be decrypted without it:\n  {how}")
    }

    /// Checks whether the data directory contains anything other than `lost+found`.
    fn has_state(&self) -> Result<bool, Failure> {
        let data_dir = &self.config.server.data_dir;
        match fs::read_dir(data_dir) {
            Ok(mut entries) => Ok(entries.any(|entry| !entry.is_ok_and(|entry| entry.file_name() == "lost+found"))),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
            Err(error) => Err(Failure::new(Exit::Failed, format!("cannot read {}: {error}", data_dir.display()))
                .with_next(format!("check data_dir in {}", config::DEFAULT_FILE))),
        }
    }

    fn ensure_credential(&self, has_state: bool) -> Result<(), Failure> {
        if self.credential.symlink_metadata().is_ok() {
            return Ok(());
        }
        let (path, data_dir) = (self.credential.display(), self.config.server.data_dir.display());
        if has_state {
            let why = format!("{path} is missing, and a new seal key would not decrypt the data in {data_dir}");
            return Err(Failure::new(Exit::Conflict, why).with_next(format!(
                "{}. If the key is lost, move the data away and run: muster server init --no-start",
                self.restore_key()
            )));
        }
        let failed = |why: String| Failure::new(Exit::Failed, format!("cannot create {path}: {why}"));
        let mut key = Zeroizing::new([0; 32]);
        aws_lc_rs::rand::fill(key.as_mut_slice())
            .map_err(|_| failed("the random number generator failed".to_owned()))?;
        let encrypted = (self.run)(&["systemd-creds", "encrypt", "--name=seal-key", "-", "-"], key.as_slice());
        let encrypted = encrypted.map_err(|why| failed(why).with_next(USE_KEY_FILE))?;
        write_new(self.credential, encrypted.as_bytes()).map_err(|error| failed(error.to_string()))?;
        eprintln!("Created the encrypted seal key {path}.");
        Ok(())
    }

    fn restore_key(&self) -> String {
        let path = self.credential.display();
        format!("restore the seal key from your copy: systemd-creds encrypt --name=seal-key seal.key {path}")
    }

    fn start(&self) -> Result<(), Failure> {
        // Stop first: a running sealed server would never load a corrected credential, and an
        // earlier failure must not be mistaken for the result of this start.
        self.systemctl(&["stop", UNIT])?;
        // Fails if systemd has unloaded the unit, which resets it too.
        let _ = self.systemctl(&["reset-failed", UNIT]);
        // A blocking start would never return for a sealed server.
        self.systemctl(&["start", "--no-block", UNIT])?;
        eprintln!("Waiting for {UNIT} to become ready.");
        let deadline = Instant::now() + self.timeout;
        loop {
            let unit = self.state()?;
            if unit.is_ready() {
                return Ok(());
            }
            if let Some((exit, what, fix)) = self.diagnose(&unit, Instant::now() >= deadline) {
                return Err(Failure::new(exit, format!("{UNIT} {what}. Its log:\n{}", self.log()))
                    .with_next(format!("{fix}; then run this command again")));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Explains why `muster.service` has not become ready. Returns an exit code, the problem and a
    /// suggested fix, or `None` if there is no problem yet.
    fn diagnose(&self, unit: &UnitState, timed_out: bool) -> Option<(Exit, String, String)> {
        let has_failed = unit.get("ActiveState") == "failed" || unit.get("SubState").starts_with("auto-restart");
        let key_fix = |otherwise: &str| {
            if self.config.uses_seal_credential() { self.restore_key() } else { otherwise.to_owned() }
        };
        if has_failed && unit.get("ExecMainStatus") == EXIT_CREDENTIALS {
            let what = format!("failed to start: systemd cannot load {}", self.credential.display());
            Some((Exit::Failed, what, key_fix(USE_KEY_FILE)))
        } else if has_failed {
            let fix = "fix the cause that the log names (muster doctor checks ports, settings and disk)";
            Some((Exit::Failed, "failed to start".to_owned(), fix.to_owned()))
        } else if unit.get("StatusText").starts_with(SEALED_STATUS) {
            let fix = key_fix("restore the seal key that [seal] in the server's settings names");
            Some((Exit::Sealed, "cannot decrypt its data".to_owned(), fix))
        } else if timed_out && unit.get("ActiveState") == "inactive" {
            let what = format!("has not started after {} s: systemd waits for another unit", self.timeout.as_secs());
            let fix = "find that unit with systemctl list-jobs; if it is network-online.target, bring the network up";
            Some((Exit::TimedOut, what, fix.to_owned()))
        } else if timed_out {
            let what = format!("is not ready after {} s, and keeps trying", self.timeout.as_secs());
            let fix = "start the fleet's other servers if it has any, and run muster doctor";
            Some((Exit::TimedOut, what, fix.to_owned()))
        } else {
            None
        }
    }

    /// Returns the last lines that the unit logged since its latest start, indented.
    fn log(&self) -> String {
        // Without this, the lines that explain the failure may not be in the journal yet.
        let _ = (self.run)(&["journalctl", "--sync"], &[]);
        let log = (self.run)(&["journalctl", "--unit", UNIT, "--lines=15", "--output=cat", "--no-pager"], &[]);
        let log = log.unwrap_or_else(|why| why);
        let lines: Vec<&str> = log.lines().collect();
        let start = lines.iter().rposition(|line| line.starts_with("Starting ")).unwrap_or(0);
        // Strip control characters: the unprivileged service writes these lines, and they are shown
        // on root's terminal.
        let indented = lines[start..].iter().map(|line| format!("  {}", line.replace(char::is_control, " ")));
        indented.collect::<Vec<_>>().join("\n")
    }

    fn state(&self) -> Result<UnitState, Failure> {
        self.systemctl(&["show", "--property=LoadState,ActiveState,SubState,ExecMainStatus,StatusText", UNIT])
            .map(UnitState)
    }

    fn systemctl(&self, arguments: &[&str]) -> Result<String, Failure> {
        (self.run)(&[&["systemctl"], arguments].concat(), &[]).map_err(|why| {
            Failure::new(Exit::Failed, why)
                .with_next("check systemd: systemctl status muster. On a host without systemd, use: muster server run")
        })
    }
}

/// The fix suggested to the user when the host cannot use systemd's encrypted credentials.
const USE_KEY_FILE: &str = "to use a key file instead of a credential (which needs systemd 250), set kind = \"file\" under \
                            [seal] in /etc/muster/server.toml, and add the lines [Service] and LoadCredentialEncrypted= \
                            with `systemctl edit muster`";

fn run_command(argv: &[&str], input: &[u8]) -> Result<String, String> {
    let failed = |why: &dyn std::fmt::Display| format!("`{}` failed: {why}", argv.join(" "));
    let mut command = Command::new(argv[0]);
    command.args(&argv[1..]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().map_err(|error| failed(&error))?;
    // The input fits in a pipe buffer. If the write fails, prefer the child's own, more specific
    // error.
    let written = child.stdin.take().map_or(Ok(()), |mut stdin| stdin.write_all(input));
    let output = child.wait_with_output().map_err(|error| failed(&error))?;
    if !output.status.success() {
        return Err(failed(&format_args!("{} ({})", String::from_utf8_lossy(&output.stderr).trim(), output.status)));
    }
    written.map_err(|error| failed(&error))?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

#[cfg(test)]
mod tests;
