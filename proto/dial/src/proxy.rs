//! Decides which requests use an HTTP proxy, as Go's golang.org/x/net/http/httpproxy does.

use std::net::IpAddr;

use ipnet::IpNet;

/// The HTTPS proxy settings from an environment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proxy {
    /// The proxy's `HOST:PORT`, without credentials.
    pub address: String,
    /// The value of `NO_PROXY`.
    pub exceptions: String,
}

/// Returns the value of the variable `name`, or else that of its lower-case form.
pub(crate) fn setting(variable: &impl Fn(&str) -> Option<String>, name: &str) -> Option<String> {
    [name, &name.to_lowercase()].into_iter().filter_map(variable).find(|text| !text.is_empty())
}

impl Proxy {
    /// Reads the proxy settings, using `variable` to look up environment variables. Returns `None`
    /// if no HTTPS proxy is set.
    pub fn from_env(variable: impl Fn(&str) -> Option<String>) -> Option<Self> {
        Some(Self::new(&setting(&variable, "HTTPS_PROXY")?, &variable))
    }

    pub(crate) fn new(url: &str, variable: &impl Fn(&str) -> Option<String>) -> Self {
        let address = url.rsplit('@').next().and_then(|it| it.rsplit("://").next()).unwrap_or(url);
        Self {
            address: address.trim_end_matches('/').to_owned(),
            exceptions: setting(variable, "NO_PROXY").unwrap_or_default(),
        }
    }

    /// Checks whether a request to `host` and `port` would use the proxy. Like Go, this does not
    /// resolve names and does not support `*` inside an IP address.
    pub fn applies_to(&self, host: &str, port: u16) -> bool {
        let address = host.parse::<IpAddr>().ok();
        let with_port = format!(":{port}");
        let is_exempt = |entry: &str| {
            let entry = entry.trim().to_lowercase();
            let own = entry.strip_suffix(&with_port).unwrap_or(&entry).trim_matches(['[', ']']);
            match (address, own.strip_prefix("*.").or(own.strip_prefix('.'))) {
                _ if entry == "*" => true,
                (Some(address), _) => {
                    own.parse() == Ok(address) || entry.parse::<IpNet>().is_ok_and(|net| net.contains(&address))
                }
                (None, Some(domain)) => host.ends_with(&format!(".{domain}")),
                (None, None) => host == own || host.ends_with(&format!(".{own}")),
            }
        };
        let is_local = host == "localhost" || address.is_some_and(|address| address.is_loopback());
        !is_local && !self.exceptions.split(',').any(is_exempt)
    }
}

#[cfg(test)]
mod regression_tests {
    use super::*;

    #[test]
    fn hosts_are_matched_against_the_no_proxy_variable_in_the_same_way_as_in_go() {
        for (exceptions, host, is_taken) in [
            ("", "127.0.0.1", false),
            ("*", "k8s.prod", false),
            ("localhost, 10.0.0.0/8", "10.1.2.3", false),
            ("10.0.0.0/8", "k8s.prod", true),
            ("10.*", "10.1.2.3", true),
            ("10.1.2.3;k8s.prod", "10.1.2.3", true),
            ("[fd00::1]:6443", "fd00::1", false),
            ("10.1.2.3:443", "10.1.2.3", true),
            ("PROD", "k8s.prod", false),
            ("*.prod", "k8s.prod", false),
            (".k8s.prod", "k8s.prod", true),
        ] {
            let variables = [("https_proxy", "http://ann:p@ss@proxy:3128/"), ("NO_PROXY", exceptions)];
            let proxy =
                Proxy::from_env(|name| Some(variables.iter().find(|(own, _)| *own == name)?.1.to_owned())).unwrap();
            assert_eq!(
                (proxy.address.as_str(), proxy.applies_to(host, 6443)),
                ("proxy:3128", is_taken),
                "{exceptions}"
            );
        }
    }
}
