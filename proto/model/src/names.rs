//! Validation of Kubernetes names, IP addresses and subnets.

use std::{
    fmt,
    net::{IpAddr, Ipv6Addr},
};

use serde::{Deserialize, Serialize};

/// The maximum length of a DNS-1123 label.
const LABEL_MAX: usize = 63;
/// The maximum length of a DNS-1123 subdomain.
const SUBDOMAIN_MAX: usize = 253;

/// A Kubernetes node name: a DNS-1123 subdomain (RFC 1123; Kubernetes `IsDNS1123Subdomain`).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct NodeName(String);

impl NodeName {
    /// Parses a node name.
    ///
    /// # Errors
    /// Returns a message if `text` is not a DNS-1123 subdomain.
    pub fn parse(text: &str) -> Result<Self, String> {
        check_subdomain(text)?;
        Ok(Self(text.to_owned()))
    }

    /// Generates a default node name, `<pool>-n<first 12 characters of the ID>`. The result is a
    /// valid DNS-1123 label for any `id`, provided that `pool` is a valid label.
    #[must_use]
    pub fn generate(pool: &str, id: &str) -> Self {
        let head: String = pool.chars().take(48).collect();
        let tail: String = id.chars().filter(char::is_ascii_alphanumeric).take(12).collect();
        Self(format!("{head}-n{}", tail.to_ascii_lowercase()))
    }

    /// Returns the name as a string slice.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for NodeName {
    type Error = String;
    fn try_from(text: String) -> Result<Self, String> {
        Self::parse(&text)
    }
}

impl From<NodeName> for String {
    fn from(name: NodeName) -> Self {
        name.0
    }
}

impl fmt::Display for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Validates a DNS-1123 label: 1 to 63 lower-case letters, digits and `-`, with no `-` at either
/// end. Used for cluster and pool names.
///
/// # Errors
/// Returns a message that names the violated rule.
pub fn check_label(name: &str) -> Result<(), String> {
    let fault = if name.contains('.') { Some("it has a dot".to_owned()) } else { label_error(name) };
    let form = format!("lower-case letters, digits and '-', at most {LABEL_MAX}");
    fault.map_or(Ok(()), |why| Err(format!("{name:?} is not a DNS-1123 label: {why} ({form})")))
}

/// Validates a DNS-1123 subdomain: labels joined by dots, at most 253 characters. Used for node
/// names.
///
/// # Errors
/// Returns a message that names the violated rule.
pub fn check_subdomain(name: &str) -> Result<(), String> {
    let is_long = name.len() > SUBDOMAIN_MAX;
    let fault = if is_long { Some("it is too long".to_owned()) } else { name.split('.').find_map(label_error) };
    let form = format!("lower-case letters, digits, '-' and '.', at most {SUBDOMAIN_MAX}");
    fault.map_or(Ok(()), |why| Err(format!("{name:?} is not a DNS-1123 subdomain: {why} ({form})")))
}

/// Validates a user name: a DNS-1123 subdomain that fits into a certificate's common name.
///
/// # Errors
/// Returns a message that names the violated rule.
pub fn check_user_name(name: &str) -> Result<(), String> {
    if name.len() > LABEL_MAX {
        return Err(format!("{name:?} is longer than {LABEL_MAX} characters"));
    }
    check_subdomain(name)
}

/// Returns whether `text` is a valid `HOST:PORT`. The host must be a DNS-1123 subdomain, an IPv4
/// address or a bracketed IPv6 address, and the port must be nonzero.
#[must_use]
pub fn is_host_and_port(text: &str) -> bool {
    let Some((host, port)) = text.rsplit_once(':') else { return false };
    let is_host = match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        Some(address) => address.parse::<Ipv6Addr>().is_ok(),
        None => check_subdomain(host).is_ok(),
    };
    is_host && !port.starts_with(['+', '0']) && port.parse::<u16>().is_ok()
}

/// Returns the reason why `label` is invalid, if any.
fn label_error(label: &str) -> Option<String> {
    if label.is_empty() {
        return Some("a part is empty".to_owned());
    }
    if label.len() > LABEL_MAX {
        return Some(format!("a part is too long, at most {LABEL_MAX} characters are allowed"));
    }
    if let Some(bad) = label.chars().find(|c| !matches!(c, 'a'..='z' | '0'..='9' | '-')) {
        let is_upper = bad.is_ascii_uppercase();
        return Some(if is_upper { "it has upper-case letters".to_owned() } else { format!("{bad:?} is not allowed") });
    }
    (label.starts_with('-') || label.ends_with('-')).then(|| "a part starts or ends with '-'".to_owned())
}

/// Validates one IP address, or one per family for dual-stack: `192.0.2.11,2001:db8::11`.
///
/// # Errors
/// Returns a message if an address is malformed or a family is repeated.
pub fn check_addresses(text: &str) -> Result<(), String> {
    let families: Option<Vec<bool>> = text.split(',').map(|one| Some(one.parse::<IpAddr>().ok()?.is_ipv6())).collect();
    match families.as_deref() {
        Some([_]) => Ok(()),
        Some([one, two]) if one != two => Ok(()),
        Some(_) => Err(format!("{text:?} has more than one address per IP family")),
        None => Err(format!(
            "{text:?} is not an IP address: write it like 192.0.2.11, or 192.0.2.11,2001:db8::11 for dual-stack"
        )),
    }
}

/// Validates one CIDR, or one per family for dual-stack: `10.244.0.0/16,fd00::/48`.
///
/// # Errors
/// Returns a message if a CIDR is malformed or a family is repeated.
pub fn check_subnets(text: &str) -> Result<(), String> {
    let families: Option<Vec<bool>> = text.split(',').map(is_ipv6_network).collect();
    match families.as_deref() {
        Some([_]) => Ok(()),
        Some([one, two]) if one != two => Ok(()),
        Some(_) => Err(format!("{text:?} has more than one subnet per IP family")),
        None => Err(format!("{text:?} is not a subnet: write it like 10.244.0.0/16")),
    }
}

/// Returns `Some(true)` if `text` is an IPv6 CIDR, `Some(false)` if it is an IPv4 CIDR, and `None`
/// if it is not a valid CIDR.
fn is_ipv6_network(text: &str) -> Option<bool> {
    let (address, bits) = text.split_once('/')?;
    let address: IpAddr = address.parse().ok()?;
    let bits: u8 = bits.parse().ok()?;
    let most = if address.is_ipv6() { 128 } else { 32 };
    (bits <= most).then_some(address.is_ipv6())
}

/// The maximum length of a label name or value.
const LABEL_WORD_MAX: usize = 63;

/// Checks whether `text` is a valid label or taint key: a name with an optional DNS prefix.
#[must_use]
pub fn is_label_key(text: &str) -> bool {
    match text.rsplit_once('/') {
        Some((prefix, name)) => check_subdomain(prefix).is_ok() && is_label_word(name),
        None => is_label_word(text),
    }
}

/// Checks whether `text` is a valid label or taint value.
#[must_use]
pub fn is_label_value(text: &str) -> bool {
    text.is_empty() || is_label_word(text)
}

fn is_label_word(text: &str) -> bool {
    let is_edge = |end: Option<u8>| end.is_some_and(|end| end.is_ascii_alphanumeric());
    let allowed = |c: u8| c.is_ascii_alphanumeric() || matches!(c, b'-' | b'_' | b'.');
    text.len() <= LABEL_WORD_MAX
        && is_edge(text.bytes().next())
        && is_edge(text.bytes().last())
        && text.bytes().all(allowed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_dns_labels_are_accepted() {
        for name in ["a", "prod", "prod-1", "1a", &"a".repeat(63)] {
            assert_eq!(check_label(name), Ok(()), "{name}");
        }
    }

    #[test]
    fn invalid_dns_label_is_rejected_with_a_reason() {
        let cases = [
            ("", "is empty"),
            ("Prod", "upper-case"),
            ("a.b", "it has a dot"),
            ("a_b", "'_' is not allowed"),
            ("-a", "starts or ends with '-'"),
            ("a-", "starts or ends with '-'"),
            ("\u{e9}", "is not allowed"),
        ];
        for (name, fault) in cases {
            let error_text = check_label(name).unwrap_err();
            assert!(error_text.contains(fault), "{name:?}: {error_text}");
        }
        assert!(check_label(&"a".repeat(64)).unwrap_err().contains("too long"));
    }

    #[test]
    fn node_has_at_most_one_address_per_family() {
        for good in ["192.0.2.11", "2001:db8::11", "192.0.2.11,2001:db8::11", "2001:db8::11,192.0.2.11"] {
            assert_eq!(check_addresses(good), Ok(()), "{good}");
        }
        for bad in ["", "w1.rack", "192.0.2.300", "192.0.2.11, 2001:db8::11", "192.0.2.11,192.0.2.12", "192.0.2.11,"] {
            assert!(check_addresses(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn node_names_are_dns_1123_subdomains() {
        for good in ["n1", "a.b-c.d", "0", "n1.rack-2.example", &"a".repeat(63)] {
            assert!(NodeName::parse(good).is_ok(), "{good}");
        }
        for bad in [
            "",
            "N1",
            "a_b",
            "-a",
            "a-",
            "a.-b",
            "a..b",
            ".a",
            "a.",
            "a b",
            "é",
            &"a".repeat(64),
            &["a"; 150].join("."),
        ] {
            assert!(NodeName::parse(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn at_most_one_subnet_per_family_is_accepted() {
        for text in ["10.244.0.0/16", "fd00::/48", "10.244.0.0/16,fd00::/48"] {
            assert_eq!(check_subnets(text), Ok(()), "{text}");
        }
        for text in ["", "10.244.0.0", "10.244.0.0/33", "10.0.0.0/8,10.1.0.0/16", "10.0.0.0/8, fd00::/48", "a/8"] {
            assert!(check_subnets(text).is_err(), "{text}");
        }
    }
}
