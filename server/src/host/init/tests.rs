use std::{cell::RefCell, os::unix::fs::MetadataExt as _, path::PathBuf};

use super::*;

const STOPPED: &str = "LoadState=loaded\nActiveState=inactive\nSubState=dead";
const STARTING: &str = "LoadState=loaded\nActiveState=activating\nSubState=start";
const READY: &str = "LoadState=loaded\nActiveState=active\nSubState=running";
const CRASHED: &str = "LoadState=loaded\nActiveState=activating\nSubState=auto-restart\nExecMainStatus=1";
const JOURNAL: &str = "error: an old failure\nStarting muster.service - Muster server...\nerror: port \x1b[2Jin use\n";

/// A host with the packaged settings and a scripted systemd.
struct TestHost {
    top: tempfile::TempDir,
    config: Config,
    timeout: Duration,
    missing_program: &'static str,
    /// The state-changing `systemctl` verbs issued by the last run.
    verbs: RefCell<Vec<String>>,
}

impl TestHost {
    fn new() -> Self {
        let top = tempfile::tempdir().unwrap();
        let config = Config::parse(Path::new("server.toml"), include_str!("../../../../deploy/config/server.toml"));
        let config = config.unwrap().with_data_dir(top.path().join("data")).unwrap();
        Self { top, config, timeout: START_TIMEOUT, missing_program: "", verbs: RefCell::default() }
    }

    fn credential(&self) -> PathBuf {
        self.top.path().join("seal-key.cred")
    }

    fn add_data(&self, name: &str) {
        fs::create_dir_all(self.config.server.data_dir.join(name)).unwrap();
    }

    /// Runs the command while the unit goes through `states`.
    fn init(&self, no_start: bool, states: &[&str]) -> Result<String, Failure> {
        self.init_from(None, no_start, states)
    }

    fn init_from(&self, backup: Option<Contents>, no_start: bool, states: &[&str]) -> Result<String, Failure> {
        self.verbs.take();
        let states = RefCell::new(states.iter());
        let run = |argv: &[&str], input: &[u8]| match argv {
            [program, ..] if *program == self.missing_program => Err(format!("{program}: not found")),
            ["systemd-creds", "decrypt", .., path, "-"] => Ok(fs::read_to_string(path).unwrap()),
            ["chown", ..] => {
                self.verbs.borrow_mut().push("chown".to_owned());
                Ok(String::new())
            }
            ["systemd-creds", ..] => Ok(hex::encode(input)),
            ["journalctl", ..] => Ok(JOURNAL.to_owned()),
            ["systemctl", "show", ..] => Ok((*states.borrow_mut().next().expect("polled too often")).to_owned()),
            _ => {
                self.verbs.borrow_mut().push(argv[1].to_owned());
                Ok(String::new())
            }
        };
        let credential = self.credential();
        let service =
            Service { config: self.config.clone(), credential: &credential, run: &run, timeout: self.timeout };
        let outcome = service.init(&InitServerArgs { no_start, ..InitServerArgs::default() }, backup);
        assert_eq!(states.borrow().len(), 0, "returned too early: {outcome:?}");
        outcome
    }
}

#[test]
fn running_init_a_second_time_keeps_the_existing_seal_key() {
    let host = TestHost::new();
    host.add_data("lost+found");
    let printed = host.init(false, &[STOPPED, STOPPED, STARTING, READY]).unwrap();
    assert_eq!(*host.verbs.borrow(), ["enable", "stop", "reset-failed", "start"]);
    let key = fs::read_to_string(host.credential()).unwrap();
    assert_eq!((key.len(), host.credential().metadata().unwrap().mode() & 0o777), (64, 0o600));
    assert!(printed.contains("systemd-creds decrypt") && printed.contains("Next: muster cluster create"), "{printed}");
    assert!(!printed.contains(&key));

    host.add_data("log");
    assert!(host.init(false, &[READY]).unwrap().ends_with("Next: muster status"));
    assert_eq!(*host.verbs.borrow(), ["enable"], "a running server is not restarted");
    assert_eq!(fs::read_to_string(host.credential()).unwrap(), key);
}

#[test]
fn init_with_no_start_creates_a_unique_seal_key_and_does_not_start_the_service() {
    let keys = [TestHost::new(), TestHost::new()].map(|host| {
        assert!(host.init(true, &[STOPPED]).unwrap().contains("muster-on-disk server join"));
        assert!(host.verbs.borrow().is_empty());
        fs::read(host.credential()).unwrap()
    });
    assert_ne!(keys[0], keys[1]);
}

#[test]
fn init_restores_a_backup_under_the_new_seal_key_and_never_over_existing_data() {
    let (host, backup) = (TestHost::new(), || Some(crate::fleet::restore::tests::mk_contents()));
    assert!(host.init_from(backup(), false, &[STOPPED, READY]).unwrap().ends_with("Next: muster status"));
    assert_eq!(*host.verbs.borrow(), ["chown", "enable", "stop", "reset-failed", "start"]);
    let key = SealKey::from_bytes(&hex::decode(fs::read(host.credential()).unwrap()).unwrap()).unwrap();
    crate::identity::Identity::read(&host.config.server.data_dir).unwrap().unwrap().open(key).unwrap();

    assert_eq!(host.init_from(backup(), false, &[READY]).unwrap_err().exit, Exit::Conflict);
    assert!(host.verbs.borrow().is_empty());
}

#[test]
fn init_refuses_to_create_a_new_seal_key_if_server_data_exists() {
    let host = TestHost::new();
    host.add_data("log");
    for no_start in [false, true] {
        let failure = host.init(no_start, &[STOPPED]).unwrap_err();
        assert_eq!(failure.exit, Exit::Conflict);
        assert!(failure.next.unwrap().contains("systemd-creds encrypt"));
        assert!(!host.credential().exists() && host.verbs.borrow().is_empty());
    }
}

#[test]
fn init_changes_nothing_if_a_prerequisite_is_missing() {
    for (missing_program, states, fix) in [
        ("", &["LoadState=not-found"][..], "deb or rpm"),
        ("", &["LoadState=masked"], "unmask"),
        ("systemctl", &[], "without systemd"),
        ("systemd-creds", &[STOPPED], "kind = \"file\""),
    ] {
        let host = TestHost { missing_program, ..TestHost::new() };
        let next = host.init(false, states).unwrap_err().next.unwrap();
        assert!(next.contains(fix), "{next}");
        assert!(!host.credential().exists() && host.verbs.borrow().is_empty());
    }
}

#[test]
fn init_shows_the_service_log_and_suggests_a_fix_if_the_service_fails_to_start() {
    let host = TestHost { timeout: Duration::ZERO, ..TestHost::new() };
    for (state, exit, fix) in [
        (CRASHED.to_owned(), Exit::Failed, "that the log names"),
        (CRASHED.replace("=1", "=243"), Exit::Failed, "systemd-creds encrypt"),
        (format!("{STARTING}\nStatusText={SEALED_STATUS}wrong key"), Exit::Sealed, "systemd-creds encrypt"),
        (STARTING.to_owned(), Exit::TimedOut, "other servers"),
        (STOPPED.to_owned(), Exit::TimedOut, "list-jobs"),
    ] {
        let Failure { exit: found, message, next, .. } = host.init(false, &[STOPPED, &state]).unwrap_err();
        assert!(message.ends_with("\n  error: port  [2Jin use") && !message.contains("old failure"), "{message}");
        assert!(found == exit && next.unwrap().contains(fix), "{state}");
    }
    host.init(false, &[CRASHED, READY]).expect("an earlier failure does not count");
}

#[test]
fn init_creates_no_systemd_credential_if_the_seal_key_is_configured_as_a_file() {
    let mut host = TestHost::new();
    host.config.seal = config::Seal::default();
    let failure = host.init(false, &[STOPPED, &CRASHED.replace("=1", "=243")]).unwrap_err();
    assert!(failure.next.unwrap().contains("systemctl edit muster") && !host.credential().exists());
}

#[test]
fn packaged_systemd_unit_loads_the_seal_key_as_an_encrypted_credential() {
    let unit = include_str!("../../../../deploy/systemd/muster.service");
    assert!(unit.contains(&format!("\nLoadCredentialEncrypted=seal-key:{CREDENTIAL}\n")));
}

#[test]
fn run_command_passes_stdin_and_reports_stderr() {
    assert_eq!(run_command(&["cat"], b"key").unwrap(), "key");
    assert!(run_command(&["sh", "-c", "printf 'no %s' TPM >&2; exit 1"], b"key").unwrap_err().contains("no TPM"));
}
