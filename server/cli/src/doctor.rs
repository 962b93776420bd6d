//! `muster doctor`: reports problems on this host and in its fleet, why they matter, and how to fix
//! them.
//!
//! - `probe` queries the servers.
//! - [`host`] checks measurements of this host, without I/O.
//! - `fleet` checks servers, machines and clusters, without I/O. It builds on [`crate::verdict`].
//! - [`Diagnosis`] collects the findings.
//!
//! The command fixes nothing. It leaves the operating system checks of enrolled machines to their
//! agents.

pub(crate) mod args;
mod clusters;
mod fleet;
pub mod host;
mod probe;

use muster_model::condition::ClusterCondition;
use muster_proto::{Fix, fix};
use serde::Serialize;

use crate::common_args::Globals;
use crate::console::{Console, Document, plain};
use crate::environment::Environment;
use crate::exit::{Exit, Failure};
use crate::verdict::{Kind, Problem, Severity};
use host::{Checked, HostInspection, HostRole};

pub(crate) use fleet::{Fleet, describe_probe_failure};
pub(crate) use probe::{Measurements, NoContext, probe_all};

/// Maximum number of names shown in one list.
const SHOWN_MAX: usize = 8;

/// Creates a problem that one of this command's own checks has found. `about` names that check, such as `disk`.
fn broken(about: &'static str, what: impl Into<String>, effect: impl Into<String>, fix: Fix) -> Problem {
    let kind = match about {
        "context" | "your clock" => Kind::Client,
        "versions" => Kind::VersionSkew,
        "clusters" => Kind::EndpointUnreachable,
        "servers" | "quorum" | "backups" => Kind::FleetAtRisk,
        _ => Kind::ServerHost,
    };
    Problem { subject: about.to_owned(), effects: vec![effect.into()], ..Problem::of(kind, what).with_fix(fix) }
}

/// Creates a problem like [`broken`] that needs attention, although everything works.
fn warning(about: &'static str, what: impl Into<String>, effect: impl Into<String>, fix: Fix) -> Problem {
    broken(about, what, effect, fix).with_severity(Severity::Notice)
}

/// Returns a fix whose only step is `text`, the advice of an error.
fn advice(text: &str) -> Fix {
    fix!["{text}"]
}

/// Returns the name of the check under which a problem is listed.
fn topic(problem: &Problem) -> &str {
    match problem.kind() {
        Kind::Client | Kind::VersionSkew | Kind::EndpointUnreachable | Kind::FleetAtRisk | Kind::ServerHost => {
            &problem.subject
        }
        _ if !problem.nodes.is_empty() => "machines",
        Kind::ApprovalQueueFull => "machines",
        Kind::NoQuorum | Kind::NoLeader => "quorum",
        Kind::CertificatesExpiring | Kind::CredentialsExpiring => "certificates",
        _ if problem.condition() == <&str>::from(ClusterCondition::CertificatesValid) => "certificates",
        Kind::ClusterUnhealthy
        | Kind::AddonNotReady
        | Kind::SnapshotOld
        | Kind::RestoreUnverified
        | Kind::RestorePartlyChecked
        | Kind::StalePki => "clusters",
        Kind::MaintenanceStopped | Kind::MaintenanceWaiting | Kind::SafetyPause | Kind::InProgress => "clusters",
        Kind::ConfigurationMismatch | Kind::PatchFailed | Kind::UpdatesWithheld => "clusters",
        Kind::BackupOld | Kind::BackupFailed | Kind::BackupSettingsMismatch => "backups",
        _ => "servers",
    }
}

/// A check that could not be performed, with the reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct SkippedCheck {
    pub(crate) about: &'static str,
    pub(crate) why: String,
}

/// The complete result of `muster doctor`.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Diagnosis {
    pub(crate) this_host: HostRole,
    /// The health summary that `status` and the dashboard also show. Empty if the fleet was not
    /// queried.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) sentence: String,
    /// The problems, the most severe first.
    pub(crate) problems: Vec<Problem>,
    pub(crate) completed_checks: Vec<&'static str>,
    pub(crate) skipped_checks: Vec<SkippedCheck>,
}

impl Diagnosis {
    /// Builds a diagnosis from an inspection of this host and the responses of the servers.
    pub(crate) fn from_measurements(inspection: &HostInspection, measured: &Measurements) -> Self {
        let mut diagnosis = Self { this_host: HostRole::of(inspection, &measured.host), ..Self::default() };
        host::diagnose_host(inspection, &measured.host, &mut diagnosis);
        match &measured.fleet {
            Ok(fleet) => fleet.diagnose(&mut diagnosis),
            Err(no_context) => diagnosis.without_fleet(no_context),
        }
        diagnosis.problems.sort_by_key(|problem| problem.severity);
        diagnosis
    }

    /// Marks the check named `about` as completed, and adds `findings` to the diagnosis.
    fn record_checked(&mut self, about: &'static str, findings: impl IntoIterator<Item = Problem>) {
        if !self.completed_checks.contains(&about) {
            self.completed_checks.push(about);
        }
        self.problems.extend(findings);
    }

    /// Records the result of a check, or the reason why it could not run.
    fn check(&mut self, about: &'static str, checked: &Checked, finding: impl FnOnce(&str) -> Problem) {
        match checked {
            Ok(wrong) => self.record_checked(about, wrong.as_deref().map(finding)),
            Err(why) => self.record_skipped(about, why.clone()),
        }
    }

    fn record_skipped(&mut self, about: &'static str, why: impl Into<String>) {
        self.skipped_checks.push(SkippedCheck { about, why: why.into() });
    }

    /// Records that the servers could not be queried because there is no usable client context. On
    /// a server's host where the user has not configured a context, this is only a skipped check.
    /// Otherwise, it is a problem.
    fn without_fleet(&mut self, NoContext { failure, is_expected }: &NoContext) {
        match self.this_host {
            HostRole::NewServer if !is_expected => {
                let why = "no fleet exists before the first start (muster server init). A client machine needs a \
                     context; on a server's host: muster user add NAME --role ROLE --to FOLDER, then copy the \
                     contents of FOLDER to ~/.config/muster here";
                self.record_skipped("fleet", why);
            }
            HostRole::Server | HostRole::StoppedServer | HostRole::RunningServer if !is_expected => {
                self.record_skipped(
                    "fleet",
                    "this user has no context; root has one while a voting server runs here: sudo muster doctor",
                );
            }
            _ => {
                let next =
                    failure.next.as_deref().map_or_else(|| fix!["fix this error, then" => "muster doctor"], advice);
                let why = "no command can reach the fleet from this machine";
                self.record_checked("context", [broken("context", failure.message.clone(), why, next)]);
            }
        }
    }

    fn has_problem(&self) -> bool {
        self.problems.iter().any(|problem| problem.severity() == Severity::Broken)
    }

    /// Renders the human-readable report. Names and reasons are untrusted, so each line is escaped
    /// for the terminal.
    pub(crate) fn render(&self) -> String {
        let mut lines = vec![format!("This host: {}.\n", self.this_host)];
        lines.extend((!self.sentence.is_empty()).then(|| format!("The fleet: {}\n", self.sentence)));
        for problem in &self.problems {
            let label = match (problem.kind(), problem.severity()) {
                (Kind::InProgress, _) => "WORKING",
                (_, Severity::Broken) => "PROBLEM",
                _ => "WARNING",
            };
            let why = problem.effects.iter().chain([&problem.reason]).filter(|text| !text.is_empty());
            lines.push(format!("{label}  {}: {}", topic(problem), plain(&problem.what)));
            lines.push(format!("   why:  {}", plain(&Vec::from_iter(why.cloned()).join("; "))));
            lines.push(format!("   fix:  {}\n", plain(&problem.fix_line())));
        }
        let faults = self.problems.iter().filter(|problem| problem.kind() != Kind::InProgress);
        let broken = faults.clone().filter(|problem| problem.severity() == Severity::Broken).count();
        lines.push(match (broken, faults.count() - broken) {
            (0, 0) if self.completed_checks.is_empty() => "Nothing could be checked.".to_owned(),
            (0, 0) => "No problems found.".to_owned(),
            (problems, warnings) => format!("Problems: {problems}. Warnings: {warnings}."),
        });
        if !self.completed_checks.is_empty() {
            lines.push(format!("Checked: {}.", self.completed_checks.join(", ")));
        }
        let skipped = self
            .skipped_checks
            .iter()
            .map(|SkippedCheck { about, why }| format!("Not checked: {about}: {}", plain(why)));
        lines.extend(skipped);
        lines.join("\n")
    }
}

/// Runs all checks and prints the findings. Exits with code 3 if there is a problem.
pub(super) async fn run(
    inspection: &HostInspection,
    globals: &Globals,
    environment: &Environment,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let spinner = console.spinner("querying the servers");
    let measured = Box::pin(probe_all(inspection, globals, environment, console.now())).await;
    spinner.finish_and_clear();
    let diagnosis = Diagnosis::from_measurements(inspection, &measured);
    if console.is_human_readable() {
        console.data(&diagnosis.render())?;
    } else {
        console.document(&Document::new("Diagnosis", &diagnosis))?;
    }
    Ok(match diagnosis.has_problem() {
        true => Exit::Invalid,
        false if diagnosis.completed_checks.is_empty() => Exit::Failed,
        false => Exit::Done,
    })
}

/// Formats a truncated list of names, such as `a, b, c and 4 more`.
fn truncated_list(names: &[String]) -> String {
    crate::show::first_names(names.iter().map(String::as_str), SHOWN_MAX)
}

#[cfg(test)]
mod tests;
