//! Describes local changes to a node's files and to kubeadm's ConfigMaps.
//!
//! A [`Difference`] is stored unencrypted and shown to all users, so its size is limited and values
//! that may be secret are redacted.

mod document;
mod keep;
mod redaction;
#[cfg(test)]
mod tests;

use std::fmt::{self, Write as _};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::config_map::leaves::List;
use crate::claim::{CLAIM_MAX, clip_to};
use crate::drift::Addon;
pub use document::Document;
pub use keep::keep_lines;

/// The placeholder that replaces a value in a [`Difference`] if the value may be secret or is too
/// long to store.
pub const REDACTED: &str = "[redacted]";
/// The maximum length of a value, in bytes. A list of TLS cipher suites fits.
const VALUE_MAX: usize = 1024;

/// The component, file or ConfigMap that was changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, strum::Display)]
pub enum Component {
    /// The static Pod of etcd.
    #[strum(serialize = "etcd")]
    Etcd,
    /// The static Pod of the API server.
    #[strum(serialize = "kube-apiserver")]
    ApiServer,
    /// The static Pod of the controller manager.
    #[strum(serialize = "kube-controller-manager")]
    ControllerManager,
    /// The static Pod of the scheduler.
    #[strum(serialize = "kube-scheduler")]
    Scheduler,
    /// The kubelet configuration file of a node.
    #[strum(serialize = "kubelet")]
    Kubelet,
    /// A file that Muster delivers.
    #[strum(serialize = "file")]
    File,
    /// The ConfigMap `kubeadm-config`.
    #[strum(serialize = "kubeadm-config")]
    KubeadmConfig,
    /// The ConfigMap `kubelet-config`.
    #[strum(serialize = "kubelet-config")]
    KubeletConfig,
    /// The ConfigMap `kube-proxy`.
    #[strum(serialize = "kube-proxy")]
    ProxyConfig,
    /// The DaemonSet of kube-proxy.
    #[strum(serialize = "DaemonSet kube-proxy")]
    ProxyDaemonSet,
    /// The Deployment of CoreDNS.
    #[strum(serialize = "Deployment coredns")]
    DnsDeployment,
    /// A file, sysctl, kernel module or package of the host settings.
    #[strum(serialize = "host")]
    Host,
}

impl Component {
    /// Checks whether this is a workload that only kubeadm can return to its defaults.
    #[must_use]
    pub const fn is_workload(self) -> bool {
        matches!(self, Self::ProxyDaemonSet | Self::DnsDeployment)
    }
}

/// The kind of setting that was changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Kind {
    /// A command-line flag. The values of a repeated flag are separated by newlines.
    Flag,
    /// An environment variable. The value is always [`REDACTED`].
    Env,
    /// A host path volume and its mount. The value is a kubeadm `extraVolumes` entry in JSON.
    Volume,
    /// Any other field. The value is JSON.
    Field,
}

/// A manual change to one setting in a node's files or in a kubeadm ConfigMap.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Difference {
    /// The component, file or ConfigMap that was changed.
    pub component: Component,
    /// The kind of setting, which determines the format of `value`.
    pub kind: Kind,
    /// The name of a static Pod's flag, variable or volume, the path of a file, or else the path of
    /// a field, such as `evictionHard."memory.available"` or `apiServer.extraArgs.profiling`.
    pub name: String,
    /// The local value or [`REDACTED`]. `None` means that the setting was removed locally.
    pub value: Option<String>,
}

impl Difference {
    /// Returns the difference for a managed file that was edited on a node.
    #[must_use]
    pub fn of_file(path: &str) -> Self {
        let name = clip_to(path, CLAIM_MAX);
        Self { component: Component::File, kind: Kind::Field, name, value: Some(REDACTED.to_owned()) }
    }

    /// Returns the difference for a host setting. `subject` is a kind and a name, such as `package jq`.
    /// `value` is `None` if the subject is missing.
    #[must_use]
    pub fn of_host(subject: &str, value: Option<&str>) -> Self {
        let mut difference =
            Self { component: Component::Host, value: value.map(str::to_owned), ..Self::of_file(subject) };
        difference.enforce_limits();
        difference
    }

    /// Returns the difference for the field at `path` of one of kubeadm's add-ons.
    #[must_use]
    pub fn of_addon(addon: Addon, path: &str) -> Self {
        let component = if addon == Addon::Proxy { Component::ProxyDaemonSet } else { Component::DnsDeployment };
        Self { component, ..Self::of_file(path) }
    }

    /// Returns the difference for a ConfigMap's document that cannot be compared because of `fault`.
    #[must_use]
    pub fn of_unreadable(component: Component, fault: &crate::Fault) -> Self {
        let name = clip_to(&format!("{} ({})", clip_to(&fault.field, CLAIM_MAX / 2), fault.problem), CLAIM_MAX);
        Self { component, kind: Kind::Field, name, value: Some(REDACTED.to_owned()) }
    }

    /// Returns the difference for the leaf at `path` of a ConfigMap's document.
    pub(super) fn of_leaf(component: Component, path: &[String], leaf: Option<&Value>) -> Self {
        let kind = match List::containing(path) {
            Some(List::Flags) => Kind::Flag,
            Some(List::Envs) => Kind::Env,
            Some(List::Volumes) => Kind::Volume,
            Some(List::Sans) | None => Kind::Field,
        };
        Self::new(component, kind, path, leaf)
    }

    fn new(component: Component, kind: Kind, path: &[String], leaf: Option<&Value>) -> Self {
        let text = |leaf: &Value| match kind {
            _ if redaction::may_be_secret(kind, path, leaf) => REDACTED.to_owned(),
            Kind::Flag => {
                leaf.as_array().into_iter().flatten().filter_map(Value::as_str).collect::<Vec<_>>().join("\n")
            }
            Kind::Volume => leaf[0].to_string(),
            Kind::Env | Kind::Field => leaf.to_string(),
        };
        let mut difference = Self { component, kind, name: join_path(path), value: leaf.map(text) };
        difference.enforce_limits();
        difference
    }

    /// Limits the size of this difference. A long value is redacted instead of truncated, because a
    /// user might copy a truncated value into the cluster file.
    pub(crate) fn enforce_limits(&mut self) {
        if let Some(value) = &mut self.value
            && (value.len() > VALUE_MAX || self.name.len() > CLAIM_MAX)
        {
            *value = REDACTED.to_owned();
        }
        self.name = clip_to(&self.name, CLAIM_MAX);
    }

    /// Returns the locally changed value as JSON, or `None` if it was removed or is redacted.
    fn leaf(&self) -> Option<Value> {
        let text = self.value.as_deref().filter(|text| *text != REDACTED)?;
        match self.kind {
            Kind::Flag => Some(text.split('\n').collect()),
            Kind::Env => None,
            Kind::Volume => serde_json::from_str(text).ok().map(|volume| Value::Array(vec![volume])),
            Kind::Field => Some(serde_json::from_str(text).unwrap_or_else(|_| Value::from(text))),
        }
    }

    fn describe(&self) -> String {
        let Self { component, kind, name, value } = self;
        if component.is_workload() {
            return format!("{component}: {name} was changed");
        } else if *component == Component::Host {
            return match value.as_deref() {
                None => format!("{name} is missing"),
                Some(REDACTED) => format!("{name} was edited"),
                Some(value) => format!("{name} is {value}"),
            };
        } else if *component == Component::File {
            return format!("file {name} was {}", if value.is_some() { "edited" } else { "removed" });
        }
        if let [list @ .., san] = &split_path(name)[..]
            && List::containing(&split_path(name)) == Some(List::Sans)
        {
            let verb = if value.is_some() { "added to" } else { "removed from" };
            return format!("{component}: {san} was {verb} {}", join_path(list));
        }
        let subject = match kind {
            _ if *component == Component::KubeadmConfig => name.clone(),
            Kind::Flag => format!("--{name}"),
            Kind::Env => format!("environment variable {name}"),
            Kind::Volume => format!("volume {name}"),
            Kind::Field => name.clone(),
        };
        match value {
            None => format!("{component}: {subject} was removed"),
            Some(values) if *kind == Kind::Flag => {
                let flags: Vec<String> = values.split('\n').map(|value| format!("{subject}={value}")).collect();
                format!("{component}: {}", flags.join(" "))
            }
            Some(value) => format!("{component}: {subject} is {value}"),
        }
    }
}

/// Formats the difference as one line. Control characters and line separators are escaped.
impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.describe()
            .chars()
            .try_for_each(|ch| if is_printable(ch) { f.write_char(ch) } else { write!(f, "{}", ch.escape_default()) })
    }
}

/// Checks whether a character may appear unescaped within one line of YAML.
fn is_printable(ch: char) -> bool {
    !ch.is_control() && !matches!(ch, '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}')
}

/// Joins a path with dots. A segment that would be ambiguous is quoted as a JSON string.
fn join_path(path: &[String]) -> String {
    let quote = |segment: &String| {
        let is_ambiguous = segment.is_empty() || segment.contains(['.', '"']);
        if is_ambiguous { Value::from(segment.as_str()).to_string() } else { segment.clone() }
    };
    path.iter().map(quote).collect::<Vec<_>>().join(".")
}

/// Reverses [`join_path`].
fn split_path(name: &str) -> Vec<String> {
    let (mut path, mut rest) = (Vec::new(), name);
    while !rest.is_empty() {
        let mut quoted = serde_json::Deserializer::from_str(rest).into_iter::<String>();
        let (segment, after) = match quoted.next() {
            Some(Ok(segment)) => (segment, rest.get(quoted.byte_offset()..).unwrap_or_default()),
            _ => {
                let (segment, after) = rest.split_at(rest.find('.').unwrap_or(rest.len()));
                (segment.to_owned(), after)
            }
        };
        path.push(segment);
        rest = after.strip_prefix('.').unwrap_or(after);
    }
    path
}
