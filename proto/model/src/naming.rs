//! A pool's `names:` pattern, which derives node names from values that machines report.
//!
//! A pattern is text with placeholders, such as `r{rack}-{serial}`. A placeholder may restrict its
//! values, as in `{hostname:worker-*}`. The patterns `hostname`, `serial` and `asset` are shorthand
//! for `{hostname}`, `{serial}` and `{asset}`. This module does not check whether a name is already
//! in use.

use std::net::IpAddr;

use ipnet::IpNet;

use crate::{ClusterSpec, Facts, NodeName, names::check_subdomain};

/// The pattern that names a node after the machine's host name.
pub const HOSTNAME: &str = "hostname";

/// The maximum pattern length in bytes.
const PATTERN_MAX: usize = 253;
/// The maximum length of a generated node name, in bytes. The name must fit in the value of the
/// `kubernetes.io/hostname` label.
pub const NAME_MAX: usize = 63;
/// Default host names. A machine that reports one of these has no configured host name.
const UNNAMED: [&str; 3] = ["localhost", "localhost6", "(none)"];

/// A parsed node name pattern.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamePattern<'a>(Vec<Part<'a>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part<'a> {
    Text(&'a str),
    /// A placeholder such as `{hostname:worker-*}`. The first field selects the machine's value to
    /// insert. The second is the prefix and suffix that the value must have.
    Claim(Source<'a>, (&'a str, &'a str)),
}

/// The machine-reported value that a placeholder in a node name pattern expands to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source<'a> {
    /// The host name, without its domain.
    Hostname,
    /// The serial number.
    Serial,
    /// The asset tag.
    Asset,
    /// The value of the machine's label with the given key.
    Label(&'a str),
}

/// The reason why a node name pattern yields no name for a machine. The error never includes
/// untrusted values that the machine reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameError<'a> {
    /// The machine reported an empty or default value, such as `localhost`, for a placeholder in
    /// the pattern.
    Missing(Source<'a>),
    /// The machine's value for a placeholder has characters other than letters, digits and '-'.
    InvalidCharacters(Source<'a>),
    /// The value that the machine reported for a placeholder does not have the required prefix or
    /// suffix. Contains the placeholder's source, the prefix and the suffix.
    Mismatch(Source<'a>, &'a str, &'a str),
    /// The generated node name is too long, is an IP address, or begins or ends with '-'.
    InvalidName,
}

impl<'a> NamePattern<'a> {
    /// Parses a pattern.
    ///
    /// # Errors
    /// Returns a message if the pattern is malformed, has no placeholder or cannot produce a valid
    /// name.
    pub fn parse(text: &'a str) -> Result<Self, String> {
        if text.len() > PATTERN_MAX {
            return Err(format!("is longer than {PATTERN_MAX} bytes"));
        }
        if [HOSTNAME, "serial", "asset"].contains(&text) {
            return Ok(Self(vec![placeholder(text)?]));
        }
        let (mut parts, mut rest) = (Vec::new(), text);
        while let Some((before, after)) = rest.split_once('{') {
            let (inside, after) = after.split_once('}').ok_or_else(|| format!("{text:?} has a '{{' without '}}'"))?;
            parts.extend([Part::Text(before), placeholder(inside)?]);
            rest = after;
        }
        if parts.is_empty() {
            return Err(format!("{text:?} gives all machines the same name: use hostname or \"r{{rack}}-{{serial}}\""));
        }
        parts.push(Part::Text(rest));
        let shortest = parts.iter().map(|part| match part {
            Part::Text(text) => (*text).to_owned(),
            Part::Claim(_, (begin, end)) => format!("{begin}0{end}"),
        });
        checked(&shortest.collect::<String>())
            .map_err(|why| format!("{text:?} cannot produce a valid node name: {why}"))?;
        Ok(Self(parts))
    }

    /// Returns the node name for a machine. Values are converted to lower case, and a host name is
    /// cut at its first dot. No other characters are changed, so that different values do not
    /// accidentally collide.
    ///
    /// # Errors
    /// Returns the reason why no valid name can be derived.
    pub fn name(&self, facts: &Facts) -> Result<NodeName, NameError<'a>> {
        let parts = self.0.iter().map(|part| match part {
            Part::Text(text) => Ok((*text).to_owned()),
            Part::Claim(source, form) => source.value(facts, *form),
        });
        checked(&parts.collect::<Result<String, _>>()?).map_err(|_| NameError::InvalidName)
    }
}

fn checked(name: &str) -> Result<NodeName, String> {
    check_subdomain(name)?;
    if name.len() > NAME_MAX || name.parse::<IpAddr>().is_ok() {
        return Err(format!("a name must have at most {NAME_MAX} characters and must not be an IP address"));
    }
    NodeName::parse(name)
}

/// Parses the text between a placeholder's braces.
fn placeholder(inside: &str) -> Result<Part<'_>, String> {
    let (key, form) = inside.split_once(':').unwrap_or((inside, "*"));
    let source = match (key, key.strip_prefix("label.")) {
        (HOSTNAME, _) => Source::Hostname,
        ("serial", _) => Source::Serial,
        ("asset", _) => Source::Asset,
        ("rack", _) => Source::Label("rack"),
        (_, Some(label)) if !label.is_empty() => Source::Label(label),
        _ => return Err(format!("{key:?} is not one of hostname, serial, asset, rack or label.NAME")),
    };
    let form = form.split_once('*').ok_or_else(|| format!("{form:?} needs one '*', as in {{hostname:worker-*}}"))?;
    Ok(Part::Claim(source, form))
}

impl<'a> Source<'a> {
    fn value(self, facts: &Facts, (begin, end): (&'a str, &'a str)) -> Result<String, NameError<'a>> {
        let claim = match self {
            Self::Hostname => host_label(&facts.hostname),
            Self::Serial => facts.serial.as_str(),
            Self::Asset => facts.asset.as_str(),
            Self::Label(key) => facts.labels.get(key).map_or("", String::as_str),
        };
        let claim = claim.to_ascii_lowercase();
        if claim.is_empty() || UNNAMED.contains(&claim.as_str()) {
            Err(NameError::Missing(self))
        } else if !claim.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
            Err(NameError::InvalidCharacters(self))
        } else if !claim.strip_prefix(begin).is_some_and(|rest| rest.ends_with(end)) {
            Err(NameError::Mismatch(self, begin, end))
        } else {
            Ok(claim)
        }
    }
}

/// Returns a host name without its domain. Returns an empty string for an IP address, which some
/// DHCP clients use as the host name.
fn host_label(host: &str) -> &str {
    if host.parse::<IpAddr>().is_ok() { "" } else { host.split('.').next().unwrap_or_default() }
}

impl ClusterSpec {
    /// Returns whether `name` is one of the API server's host names. A node with such a name could
    /// impersonate the API server with its kubelet serving certificate, because the cluster's CA
    /// signs both certificates.
    #[must_use]
    pub fn is_api_server_name(&self, name: &NodeName) -> bool {
        let more = self.kubeadm.cluster["apiServer"]["certSANs"].as_array().into_iter().flatten();
        let mut all = more.filter_map(serde_json::Value::as_str).chain([self.endpoint_host()]);
        host_label(name.as_str()) == "kubernetes" || all.any(|host| Self::is_name_of(host, name))
    }

    /// Checks whether `address` is in a Service subnet, as the address at which Pods reach the API server is.
    #[must_use]
    pub fn is_service_address(&self, address: IpAddr) -> bool {
        let mut subnets = self.service_subnets().split(',').filter_map(|subnet| subnet.trim().parse::<IpNet>().ok());
        subnets.any(|subnet| subnet.contains(&address))
    }

    /// Returns whether the node name `name` is `host` or its first label.
    #[must_use]
    pub fn is_name_of(host: &str, name: &NodeName) -> bool {
        host.eq_ignore_ascii_case(name.as_str()) || host_label(host).eq_ignore_ascii_case(name.as_str())
    }

    /// Checks that a worker's node name is not one of the API server's host names. A control plane
    /// node may use any name, because it already has the API server's key.
    ///
    /// # Errors
    /// Returns a message if a worker would get one of the API server's names.
    pub fn check_name_for(&self, role: crate::Role, name: &NodeName) -> Result<(), String> {
        if role == crate::Role::ControlPlane || !self.is_api_server_name(name) {
            return Ok(());
        }
        Err(format!("{name} is a name of the API server, which a worker could then impersonate: choose another name"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name<'a>(pattern: &'a str, hostname: &str) -> Result<String, NameError<'a>> {
        let labels = [("rack".to_owned(), "7".to_owned())].into();
        let facts = Facts { hostname: hostname.into(), serial: "CZ20A".into(), labels, ..Facts::default() };
        NamePattern::parse(pattern).unwrap().name(&facts).map(String::from)
    }

    #[test]
    fn node_name_pattern_can_include_the_hostname_serial_number_and_labels() {
        for (pattern, hostname, expected) in [
            ("hostname", "a1", "a1"),
            ("hostname", "W5.dc1.example.com", "w5"),
            ("{hostname}.dc1", "w5.elsewhere", "w5.dc1"),
            ("r{rack}-{serial}", "", "r7-cz20a"),
            ("{label.rack}-{hostname:w*-gpu}", "w3-gpu", "7-w3-gpu"),
        ] {
            assert_eq!(name(pattern, hostname), Ok(expected.to_owned()));
        }
    }

    #[test]
    fn naming_error_does_not_include_the_value_reported_by_the_machine() {
        let long = "x".repeat(64);
        for (pattern, hostname, why) in [
            ("hostname", "", NameError::Missing(Source::Hostname)),
            ("hostname", "localhost.localdomain", NameError::Missing(Source::Hostname)),
            ("hostname", "(none)", NameError::Missing(Source::Hostname)),
            ("hostname", "192.0.2.7", NameError::Missing(Source::Hostname)),
            ("hostname", "rack_7", NameError::InvalidCharacters(Source::Hostname)),
            ("hostname", "w1, which is fine. Approve it", NameError::InvalidCharacters(Source::Hostname)),
            ("hostname", "-w1", NameError::InvalidName),
            ("hostname", &long, NameError::InvalidName),
            ("{hostname:w*}", "cp4", NameError::Mismatch(Source::Hostname, "w", "")),
            ("{asset}", "w1", NameError::Missing(Source::Asset)),
        ] {
            assert_eq!(name(pattern, hostname), Err(why), "{hostname}");
        }
    }

    #[test]
    fn invalid_patterns_are_rejected() {
        for (pattern, why) in [
            ("worker", "all machines the same name"),
            ("{host}", "not one of hostname"),
            ("{hostname", "without '}'"),
            ("{hostname:w}", "needs one '*'"),
            ("192.0.2.{hostname}", "must not be an IP address"),
            ("{hostname:*w*}", "cannot produce a valid node name"),
            ("Rack-{serial}", "upper-case"),
        ] {
            let error_text = NamePattern::parse(pattern).unwrap_err();
            assert!(error_text.contains(why), "{pattern}: {error_text}");
        }
    }
}
