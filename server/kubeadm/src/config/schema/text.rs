//! Validators for string fields, following kubeadm 1.36 (`apis/kubeadm/validation/validation.go`).

use std::net::IpAddr;

use muster_model::names::check_subdomain;

/// Checks whether `text` is an image repository: a registry with an optional port and path
/// (`ReferenceRegexp` of github.com/distribution/reference).
pub(super) fn is_repository(text: &str) -> bool {
    let is_part = |part: &str| {
        let is_inner = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '.' | '_' | '-');
        let is_valid_end = |end: Option<char>| end.is_some_and(|c| c.is_ascii_alphanumeric());
        part.chars().all(is_inner)
            && is_valid_end(part.chars().next())
            && is_valid_end(part.chars().last())
            && !part.contains("..")
    };
    let is_registry = |part: &str| {
        let (host, port) = part.rsplit_once(':').unwrap_or((part, "0"));
        let is_port = !port.is_empty() && port.bytes().all(|b| b.is_ascii_digit());
        is_port && (is_part(&host.to_ascii_lowercase()) || is_bracketed(host))
    };
    let mut parts = text.split('/');
    parts.next().is_some_and(is_registry) && parts.all(is_part)
}

fn is_bracketed(host: &str) -> bool {
    let inner = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    inner.is_some_and(|address| address.parse::<std::net::Ipv6Addr>().is_ok())
}

/// Checks whether `text` is a valid certificate SAN: an IP address, or a DNS name whose first label
/// may be `*`.
pub(in crate::config) fn is_certificate_name(text: &str) -> bool {
    text.parse::<IpAddr>().is_ok() || check_subdomain(text.strip_prefix("*.").unwrap_or(text)).is_ok()
}

pub(super) fn is_pull_policy(text: &str) -> bool {
    matches!(text, "Always" | "IfNotPresent" | "Never")
}

pub(super) fn is_absolute(text: &str) -> bool {
    text.starts_with('/')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_repository_is_rejected_if_it_is_malformed_or_has_a_url_scheme() {
        for good in [
            "registry.k8s.io",
            "registry.site.example:5000/k8s",
            "localhost:5000",
            "k8s",
            "Registry.example/a/b_c",
            "[2001:db8::1]:5000/k8s",
        ] {
            assert!(is_repository(good), "{good}");
        }
        for bad in
            ["https://registry.site.example/k8s", "registry.example/", "registry.example/K8s", "", "a b", "a:/b", "-a"]
        {
            assert!(!is_repository(bad), "{bad}");
        }
    }

    #[test]
    fn certificate_sans_are_dns_names_or_addresses() {
        for good in ["api.site.example", "*.k8s.site.example", "198.51.100.10", "2001:db8::10"] {
            assert!(is_certificate_name(good), "{good}");
        }
        for bad in ["https://a", "a:6443", "a.*.b", "API.site", "", "192.0.2.0/24"] {
            assert!(!is_certificate_name(bad), "{bad}");
        }
    }
}
