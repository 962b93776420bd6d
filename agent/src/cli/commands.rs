//! Implementations of the `muster-agent` subcommands.

use std::io::{IsTerminal as _, Write as _};
use std::process::ExitCode;
use std::sync::Arc;

use muster_model::JobArgument;
use muster_model::facts::Row;
use sd_notify::NotifyState;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use super::environment::Environment;
use super::sources::{SettingsError, SettingsSources, settings};
use super::trial;
use super::{DirectoryArgs, OutputFormat, RunArgs, exit_with_error, exit_with_message};
use crate::executor::Executor;
use crate::facts::{self, Sources};
use crate::host::RealHost;
use crate::identity::{self, Keyring};
use crate::instruction::{Instruction, JobKind, Key, Mode, Payload};
use crate::jobs::join::configuration::mask;
use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::virtual_ip::hooks;
use crate::jobs::{Job, JobReporter};
use crate::preflight;
use crate::report::JobResult;
use crate::session::error::{Error, Outcome};
use crate::session::journal::JournalFile;
use crate::session::state_lock::StateLock;
use crate::session::{self, first_instruction, wire};
use crate::settings::{Build, Settings};

/// Prints a line to standard output, ignoring write errors.
macro_rules! say {
    ($($part:tt)*) => { super::print(&format!("{}\n", format_args!($($part)*))) };
}

pub(super) async fn run(args: RunArgs, build: Build) -> ExitCode {
    let settings = match load_settings(&args) {
        Ok(settings) => Settings { build, ..settings },
        Err(code) => return code,
    };
    // With a handler installed, SIGHUP does not terminate the process, so the agent keeps running
    // when its terminal closes.
    drop(signal(SignalKind::hangup()));
    let (shutdown, at_once) = (CancellationToken::new(), CancellationToken::new());
    let executor = executor(&args, &settings, shutdown.clone());
    tokio::spawn(cancel_on_signals(shutdown.clone(), at_once.clone()));
    // Notify systemd as soon as the settings are valid: an unreachable server is not a startup
    // failure. This is a no-op without systemd.
    drop(sd_notify::notify(&[NotifyState::Ready]));
    let end_of_run = tokio::select! {
        end_of_run = session::run(settings.clone(), executor, shutdown.clone()) => end_of_run,
        () = at_once.cancelled() => return exit_with_message(1, "forced exit; an interrupted job is recovered on the next start"),
    };
    match end_of_run {
        Ok(Outcome::Ready { node_name }) => {
            exit_with_message(0, &format!("node {node_name} is Ready, and the server has recorded it"))
        }
        Ok(Outcome::UpdateStaged(job)) => Box::pin(trial::run(&settings, job, &shutdown)).await,
        Ok(Outcome::TrialPassed) => ExitCode::from(trial::PASSED),
        Ok(Outcome::Stopped) => exit_with_message(0, "stopped; start the agent again to resume"),
        Err(error) => exit_with_error(&error),
    }
}

fn load_settings(args: &RunArgs) -> Result<Settings, ExitCode> {
    let read = SettingsSources::from_process().and_then(|sources| settings(args, &sources));
    read.map_err(|error| exit_with_message(error.exit_code(), &error.to_string()))
}

fn executor(args: &RunArgs, settings: &Settings, shutdown: CancellationToken) -> Executor {
    #[cfg(feature = "simulator")]
    if args.simulate {
        return super::simulation::executor(args);
    }
    // The agent tags its child processes with its state directory, which no other agent uses. So
    // after a restart it can find those that it left running.
    let dir = std::path::absolute(&args.place.state_dir).unwrap_or_else(|_| args.place.state_dir.clone());
    let mut kubeadm =
        Kubeadm::new(Arc::new(mk_machine(&args.place, dir.display().to_string()).with_shutdown(shutdown)));
    kubeadm.no_privileged_settings = settings.no_privileged_settings;
    Executor::Kubeadm(kubeadm)
}

/// Creates an executor for subcommands that a user runs by hand. Its preflight checks use the
/// cluster requirements that the agent last saved to disk.
fn interactive_executor(dirs: &DirectoryArgs) -> Executor {
    let executor = Executor::kubeadm(Arc::new(mk_machine(dirs, String::new())));
    executor.require(Some(preflight::load_requirements(&dirs.state_dir)));
    executor
}

fn mk_machine(dirs: &DirectoryArgs, tag: String) -> RealHost {
    let Environment { path, proxy, .. } = Environment::from_process();
    RealHost::new(dirs.root.clone(), &path, tag).with_proxy(proxy)
}

/// Cancels the token `first` (graceful shutdown) on the first SIGTERM or SIGINT, and the token
/// `second` (immediate exit) on the next signal.
async fn cancel_on_signals(first: CancellationToken, second: CancellationToken) {
    let (Ok(mut terminate), Ok(mut interrupt)) = (signal(SignalKind::terminate()), signal(SignalKind::interrupt()))
    else {
        return;
    };
    for token in [first, second] {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
        token.cancel();
        drop(sd_notify::notify(&[NotifyState::Stopping]));
    }
}

pub(super) fn identify(dirs: &DirectoryArgs, output: OutputFormat) -> ExitCode {
    let mut facts = facts::read(&Sources::new(&dirs.root, &dirs.dmi_dir));
    facts.ephemeral_state = identity::is_ephemeral(&dirs.state_dir);
    if output == OutputFormat::Json {
        return print_json(&facts);
    }
    print_rows(&facts.rows());
    ExitCode::SUCCESS
}

pub(super) async fn preflight(dirs: &DirectoryArgs, output: OutputFormat) -> ExitCode {
    let progress = JournalFile::in_dir(&dirs.state_dir).load().unwrap_or_default().join_progress();
    let executor = interactive_executor(dirs);
    let report = executor.preflight(progress, None).await;
    if output == OutputFormat::Json {
        let code = print_json(&report);
        if code != ExitCode::SUCCESS {
            return code;
        }
    } else {
        print_rows(&report.clone().displayed().rows());
    }
    if report.passes() {
        return ExitCode::SUCCESS;
    }
    exit_with_message(3, "this machine cannot join yet; fix the findings that are not warnings and run the check again")
}

fn print_rows(rows: &[Row]) {
    let width = rows.iter().map(|(label, _)| label.len()).fold(13, usize::max);
    for (label, value) in rows {
        say!("{label:<width$} {value}");
    }
}

/// Exits with 0 if a server is configured. Used by systemd's `ExecCondition=`.
pub(super) fn configured(dirs: &DirectoryArgs) -> ExitCode {
    match SettingsSources::from_process() {
        Ok(sources) if sources.has_server(&dirs.state_dir) => ExitCode::SUCCESS,
        Ok(_) => exit_with_message(1, &SettingsError::NoServer.to_string()),
        // Start the agent anyway, so that it reports the invalid settings on every restart.
        Err(_) => ExitCode::SUCCESS,
    }
}

/// Runs a hook of keepalived's systemd unit.
pub(super) async fn virtual_ip(hook: super::VirtualIpHook) -> ExitCode {
    let host = RealHost::new("/".into(), "", String::new());
    let outcome = match hook {
        super::VirtualIpHook::Check if hooks::check(&host).await => Ok(()),
        super::VirtualIpHook::Check => Err("this node's API server is not ready".to_owned()),
        super::VirtualIpHook::Wait => hooks::wait(&host).await,
    };
    outcome.map_or_else(|message| exit_with_message(1, &message), |()| ExitCode::SUCCESS)
}

pub(super) async fn plan(args: RunArgs, build: Build) -> ExitCode {
    if args.once || args.connect_timeout.is_some() || args.tpm.is_some() || args.enrolment.token_file.is_some() {
        return exit_with_message(
            2,
            "--once, --connect-timeout, --tpm and --token-file have no effect on `plan`: remove them",
        );
    }
    let settings = match load_settings(&args) {
        Ok(settings) => Settings { build, ..settings },
        Err(code) => return code,
    };
    match render_plan(&args, &settings).await {
        Ok(Some(text)) => {
            super::print(&text);
            ExitCode::SUCCESS
        }
        Ok(None) => exit_with_message(4, "this machine is not enrolled yet; run `muster-agent run` first"),
        Err(error) => exit_with_error(&error),
    }
}

async fn render_plan(args: &RunArgs, settings: &Settings) -> Result<Option<String>, Error> {
    let keyring = Keyring::open(&settings.state_dir)?;
    let Some(identity) = keyring.identity()?.filter(crate::identity::Identity::is_certified) else {
        return Ok(None);
    };
    let progress = JournalFile::in_dir(&settings.state_dir).load()?.join_progress();
    // No requirements are set: a report that passed against outdated ones could make the server
    // release secrets.
    let preflight = executor(args, settings, CancellationToken::new()).preflight(progress, None).await;
    let message = first_instruction(settings, &keyring, &identity, &preflight).await?;
    let instruction = wire::instruction(message).map_err(|error| Error::Failed { message: error.to_string() })?;
    let sealing = keyring.sealing(identity.key)?;
    let mut text = show_instruction(&instruction);
    for step in &instruction.steps {
        let Some(sealed) = &step.payload else {
            continue;
        };
        match wire::payload(sealed, &sealing, &identity.fleet, &identity.node_id, &instruction.key(step)) {
            Ok(payload) => text.push_str(&show_payload(&step.id, &payload)),
            Err(error) => text.push_str(&format!("# {}: {error}\n", step.id)),
        }
    }
    Ok(Some(text))
}

fn show_instruction(instruction: &Instruction) -> String {
    let mut text = format!(
        "# node {} of cluster {}, {}, attempt {}, revision {}\n# {}: {}\nsteps:\n",
        instruction.node_name,
        instruction.cluster,
        instruction.kubernetes_version,
        instruction.attempt,
        instruction.revision,
        instruction.phase,
        instruction.message
    );
    for step in &instruction.steps {
        let state = match (step.done, step.open) {
            (true, _) => "done",
            (false, true) => "open",
            (false, false) => "waits",
        };
        text.push_str(&format!("- {{ id: {}, kind: {:?}, state: {state} }}\n", step.id, step.kind));
    }
    text
}

fn show_payload(step: &str, payload: &Payload) -> String {
    let mut text = String::new();
    for file in &payload.files {
        text.push_str(&format!("# {step} writes {} (mode {:o}, {} bytes)\n", file.path, file.mode, file.content.len()));
        if payload.config_path.as_ref() == Some(&file.path) {
            text.push_str(&format!("---\n{}", mask(&String::from_utf8_lossy(&file.content))));
        }
    }
    text
}

pub(super) async fn reset(dirs: &DirectoryArgs, yes: bool, force: bool) -> ExitCode {
    if !yes && !confirmed() {
        return exit_with_message(2, "reset cancelled; type yes at the prompt, or pass --yes");
    }
    // A running agent would rewrite its journal, or begin the next step.
    let _lock = match StateLock::acquire(&dirs.state_dir, 0) {
        Ok(lock) => lock,
        Err(error) => return exit_with_error(&error.into()),
    };
    let executor = interactive_executor(dirs);
    let key = Key { attempt: 0, step: "reset".to_owned() };
    let (events_tx, _ignored) = tokio::sync::mpsc::channel(1);
    let job = Job {
        key: key.clone(),
        kind: JobKind::Reset,
        mode: Mode::Fresh,
        node_name: String::new(),
        kubernetes_version: String::new(),
        payload: Payload::default(),
        argument: if force { JobArgument::Text(invoking_user()) } else { JobArgument::None },
        config_path: None,
        limit: None,
        state_dir: dirs.state_dir.clone(),
        stop: CancellationToken::new(),
    };
    let transient_files =
        JournalFile::in_dir(&dirs.state_dir).load().map(|journal| journal.transient_files).unwrap_or_default();
    executor.sweep(&transient_files);
    match executor.execute(job, &JobReporter::new(key, events_tx)).await {
        JobResult::Failed(failure) if !failure.clean => {
            exit_with_message(1, &format!("{}; the agent's keys and job history were kept", failure.message))
        }
        JobResult::Succeeded(seen) if !seen.summary.is_empty() => {
            say!("{}", seen.summary);
            delete_state_dir(dirs)
        }
        _ => delete_state_dir(dirs),
    }
}

/// Describes the user who invoked the command, for the audit log. Uses the login UID, which `sudo`
/// and `su` do not change.
fn invoking_user() -> String {
    let login = std::fs::read_to_string("/proc/self/loginuid").ok().and_then(|uid| uid.trim().parse::<i32>().ok());
    let uid = rustix::process::getuid().as_raw();
    login.map_or_else(|| format!("uid {uid}"), |login| format!("uid {uid} (login uid {login})"))
}

fn delete_state_dir(dirs: &DirectoryArgs) -> ExitCode {
    match muster_common::files::remove_all(&dirs.state_dir) {
        Err(error) => exit_with_message(
            1,
            &format!("the machine was reset, but {} could not be removed: {error}", dirs.state_dir.display()),
        ),
        Ok(()) => exit_with_message(
            0,
            "the machine was reset and its identity deleted; its Node object and fleet record must be removed \
             separately",
        ),
    }
}

fn confirmed() -> bool {
    if !std::io::stdin().is_terminal() {
        return false;
    }
    print!("Reset this machine and delete its identity? Type yes: ");
    // If the prompt cannot be shown, treat the answer as no.
    if std::io::stdout().flush().is_err() {
        return false;
    }
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer).is_ok() && answer.trim() == "yes"
}

fn print_json(value: &impl serde::Serialize) -> ExitCode {
    match serde_json::to_string_pretty(value) {
        Ok(text) => {
            say!("{text}");
            ExitCode::SUCCESS
        }
        Err(error) => exit_with_message(1, &format!("cannot print: {error}")),
    }
}
