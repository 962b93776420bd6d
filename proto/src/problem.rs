//! Methods of the `Problem` message, and the macro that writes its fix.

use std::fmt;

use crate::admin::v1::{
    FixStep, Problem,
    problem::{Kind, Severity},
};

/// The steps of a problem's fix, in order.
pub type Fix = Vec<FixStep>;

/// Creates a [`Fix`] from steps of the form `"text" => "command", "command"`, separated by semicolons. The text may be
/// empty, and the commands absent. Each literal is a format string. A command must hold no free text from a machine.
///
/// ```
/// let node = "w1";
/// let fix = muster_proto::fix!["fix the cause, then" => "muster node retry {node}"; "or replace the machine"];
/// assert_eq!(fix[0].commands, ["muster node retry w1"]);
/// ```
#[macro_export]
macro_rules! fix {
    ($($text:literal $(=> $($command:literal),+)?);* $(;)?) => {
        $crate::Fix::from([$($crate::admin::v1::FixStep {
            text: ::std::fmt::format(format_args!($text)),
            commands: ::std::vec![$($(::std::fmt::format(format_args!($command))),+)?],
        }),*])
    };
}

/// Formats a fix as a sentence with its commands in backticks, such as ``on the machine: `df -h`; if …``.
#[must_use]
pub fn fix_sentence(fix: &[FixStep]) -> String {
    format_fix(fix, |commands| commands.iter().map(|command| format!("`{command}`")).collect::<Vec<_>>().join(", "))
}

fn format_fix(fix: &[FixStep], format_commands: impl Fn(&[String]) -> String) -> String {
    let step = |step: &FixStep| {
        let separator = if step.text.is_empty() || step.commands.is_empty() { "" } else { ": " };
        format!("{}{separator}{}", step.text, format_commands(&step.commands))
    };
    fix.iter().map(step).collect::<Vec<_>>().join("; ")
}

impl Problem {
    /// Creates a problem of a resource in the fleet, with severity `Broken` and no affected machines.
    pub fn new(kind: Kind, subject: &str, what: &str, reason: &str, fix: Fix) -> Self {
        // Only the fix may look like a command.
        let [subject, what, reason] = [subject, what, reason].map(|text| text.replace('`', ""));
        Self { subject, reason, fix, ..Self::of(kind, what) }
    }

    /// Creates a problem with severity `Broken`, and without a subject, a cause or a fix.
    pub fn of(kind: Kind, what: impl Into<String>) -> Self {
        Self { kind: kind.into(), severity: Severity::Broken.into(), what: what.into(), ..Self::default() }
    }

    /// Sets the cause.
    #[must_use]
    pub fn because(self, reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), ..self }
    }

    /// Sets the fix.
    #[must_use]
    pub fn with_fix(self, fix: Fix) -> Self {
        Self { fix, ..self }
    }

    /// Sets the severity.
    #[must_use]
    pub fn with_severity(self, severity: Severity) -> Self {
        Self { severity: severity.into(), ..self }
    }

    /// Formats what is wrong, and its cause.
    pub fn summary(&self) -> String {
        let separator = if self.what.is_empty() || self.reason.is_empty() { "" } else { ": " };
        format!("{}{separator}{}", self.what, self.reason)
    }

    /// Formats the fix as one line, such as `on the machine: systemctl start kubelet; if …`.
    pub fn fix_line(&self) -> String {
        format_fix(&self.fix, |commands| commands.join("; "))
    }

    /// Returns the problem's heading for a list, with "(no action needed yet)" appended if its
    /// severity is `Notice`.
    pub fn heading(&self) -> String {
        let mark = match (self.kind(), self.severity()) {
            (Kind::InProgress, _) => " (in progress)",
            (_, Severity::Notice) => " (no action needed yet)",
            _ => "",
        };
        format!("{}{mark}", self.what)
    }
}

/// Formats the problem as one line: what is wrong, its cause and its fix.
impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = match (self.fix.is_empty(), self.reason.is_empty()) {
            (true, _) => "",
            (false, true) => ": ",
            (false, false) => "; ",
        };
        write!(f, "{}{separator}{}", self.summary(), fix_sentence(&self.fix))
    }
}
