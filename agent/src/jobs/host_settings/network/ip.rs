//! Runs `ip`, and reads its lines. Unlike its JSON, a line is also the arguments that restore a route or a rule.

use std::net::IpAddr;

use ipnet::IpNet;

use crate::host::Host;

/// The words that `ip` prints for the state of a route or a rule, and does not accept.
const STATES: [&str; 9] =
    ["linkdown", "dead", "offload", "trap", "rt_offload", "rt_trap", "rt_offload_failed", "[detached]", "[unresolved]"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Family {
    V4,
    V6,
}

impl Family {
    pub(super) const ALL: [Self; 2] = [Self::V4, Self::V6];

    pub(super) fn of(address: IpAddr) -> Self {
        if address.is_ipv4() { Self::V4 } else { Self::V6 }
    }

    /// Returns the families that the kernel supports.
    pub(super) fn enabled(host: &dyn Host) -> Vec<Self> {
        if host.exists("/proc/net/if_inet6") { Self::ALL.into() } else { vec![Self::V4] }
    }

    pub(super) fn flag(self) -> &'static str {
        if self == Self::V4 { "-4" } else { "-6" }
    }
}

/// Runs a command of `ip`, and returns one line for each object, with numbers for tables, protocols and scopes.
///
/// # Errors
/// Returns a message if the command fails.
pub(super) async fn show(host: &dyn Host, family: Family, command: &[&str]) -> Result<String, String> {
    let arguments = [&["-Numeric", "-oneline", family.flag()][..], command].concat();
    super::run(host, "ip", &arguments).await
}

/// Returns the word after `key` in a line that `ip` has printed.
pub(super) fn word_after<'a>(line: &'a str, key: &str) -> Option<&'a str> {
    line.split_whitespace().skip_while(|word| *word != key).nth(1)
}

/// Parses an address with an optional prefix length.
pub(super) fn parse_prefix(text: &str) -> Option<IpNet> {
    text.parse().ok().or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from))
}

/// Turns a route or a rule that `ip` has printed into its arguments in a shell script.
pub(super) fn as_arguments(line: &str) -> String {
    let argument = |word: &str| {
        let word = word.strip_suffix("sec").filter(|it| it.parse::<u64>().is_ok()).unwrap_or(word);
        let is_plain = word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/.:_-".contains(&byte));
        if is_plain { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
    };
    line.split_whitespace().filter(|word| !STATES.contains(word)).map(argument).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_printed_line_becomes_arguments() {
        let route = "default via fe80::1 dev ipsec linkdown expires 1790sec pref medium";
        assert_eq!(as_arguments(route), "default via fe80::1 dev ipsec expires 1790 pref medium");
        assert_eq!(as_arguments("from all iif a';b [detached] lookup 7"), r"from all iif 'a'\'';b' lookup 7");
    }
}
