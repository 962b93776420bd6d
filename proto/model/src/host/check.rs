//! Validates host settings. The agent writes them into configuration files and passes them to programs,
//! so no value may add a line, an option or a path.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde_json::Value;

use super::{HostSettings, SourceKind, network, split_url};
use crate::ClusterSpec;
use crate::check::{Faults, check_integers};
use crate::configuration::files::STORED_SOURCE;
use crate::names::{check_subdomain, check_subnets};

/// The maximum number of entries in each list. A node reports drift for at most as many.
pub(super) const ENTRIES_MAX: usize = 64;
/// The maximum length of a name, a path or a sysctl's value, in bytes.
const TEXT_MAX: usize = 253;
/// The maximum length of a public key, in bytes. One for RSA with 16,384 bits fits.
const SSH_KEY_MAX: usize = 4096;
/// The prefixes of the sysctls whose value is a command or a path that the kernel runs or writes.
const COMMAND_SYSCTLS: [&str; 6] = [
    "kernel.core_pattern",
    "kernel.hotplug",
    "kernel.modprobe",
    "kernel.poweroff_cmd",
    "kernel.usermodehelper.",
    "fs.binfmt_misc.",
];
/// The sysctls without which a node forwards no Pod's traffic.
const FORWARDING_SYSCTLS: [&str; 2] = ["net.ipv4.ip_forward", "net.ipv4.conf.all.forwarding"];
const PEM_BEGIN: &str = "-----BEGIN CERTIFICATE-----";
const PEM_END: &str = "-----END CERTIFICATE-----";

pub(super) fn require(holds: bool, problem: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(problem.to_owned()) }
}

/// Checks whether `text` starts with a letter or digit, and otherwise has only those and `symbols`.
pub(super) fn is_word(text: &str, symbols: &str) -> bool {
    text.len() <= TEXT_MAX
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || symbols.contains(c))
}

fn is_line(text: &str, max: usize) -> bool {
    !text.trim().is_empty() && text.len() <= max && !text.contains(char::is_control)
}

fn is_base64(text: &str) -> bool {
    text.len().is_multiple_of(4) && text.chars().all(|c| c.is_ascii_alphanumeric() || "+/=".contains(c))
}

/// Checks whether `text` is a DNS name in lower case, or an IP address.
#[must_use]
pub fn is_host(text: &str) -> bool {
    text.parse::<IpAddr>().is_ok() || check_subdomain(text).is_ok()
}

/// Checks whether `text` is `HOST` or `HOST:PORT`, with an IPv6 address in brackets.
fn is_authority(text: &str) -> bool {
    let is_port = |port: &str| is_word(port, "") && port.parse::<u16>().is_ok_and(|port| port != 0);
    let host = text.rsplit_once(':').filter(|(_, port)| is_port(port)).map_or(text, |(host, _)| host);
    match host.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
        Some(address) => address.parse::<std::net::Ipv6Addr>().is_ok(),
        None => check_subdomain(host).is_ok(),
    }
}

fn check_mirror(url: &str) -> Result<(), String> {
    let is_valid = |(_, authority, path): (_, &str, &str)| {
        is_authority(authority) && (path.is_empty() || is_word(&path[1..], "/._-"))
    };
    require(
        split_url(url).is_some_and(is_valid),
        "must be a URL without credentials, such as https://mirror.example.org",
    )
}

fn check_exception(entry: &str) -> Result<(), String> {
    let is_valid = is_host(entry.trim_start_matches('.')) || check_subnets(entry).is_ok();
    if !is_valid && is_authority(entry.trim_start_matches('.')) {
        let host = entry.rsplit_once(']').or(entry.rsplit_once(':')).map_or(entry, |(host, _)| host);
        let host = host.trim_start_matches('[');
        return Err(format!("would be ignored by apt, curl and wget, which compare only the host: write {host}"));
    }
    require(is_valid, "must be one domain, address or subnet, such as .example.org or 10.0.0.0/8")
}

fn check_ssh_key(key: &str) -> Result<(), String> {
    let mut words = key.split(' ');
    let is_type = |it: &str| ["ssh-", "ecdsa-", "sk-"].iter().any(|start| it.starts_with(start)) && is_word(it, "-@.");
    let is_key =
        words.next().is_some_and(is_type) && words.next().is_some_and(|it| it.starts_with("AAAA") && is_base64(it));
    require(
        is_key && is_line(key, SSH_KEY_MAX),
        "must be one public key without options, such as `ssh-ed25519 AAAA… ann`",
    )
}

fn check_package(name: &str) -> Result<(), String> {
    // apt removes a package whose name is followed by a dash, and reads the others as local files.
    let is_name = is_word(name, "+._-") && !["-", ".deb", ".rpm"].iter().any(|end| name.ends_with(end));
    require(is_name, "must be a package's name without a version, such as open-iscsi")?;
    require(!["kubeadm", "kubelet", "kubectl"].contains(&name), "follows the cluster's version: use install.software")
}

fn check_sysctl(key: &str, value: &Value) -> Result<(), String> {
    let separator = if key.contains('/') { '/' } else { '.' };
    let is_key = key.contains(separator) && key.split(separator).all(|part| is_word(part, "._-"));
    require(
        is_key && key.len() <= TEXT_MAX,
        "must be a key such as vm.swappiness, or net/ipv4/conf/eth0.10/rp_filter",
    )?;
    // systemd-sysctl swaps dots and slashes if the first separator is a dot.
    require(
        separator == '.' || key.find('/') < key.find('.').or(Some(usize::MAX)),
        "must use only slashes as separators",
    )?;
    let dotted = key.replace('/', ".");
    let is_command = COMMAND_SYSCTLS.iter().any(|start| dotted.starts_with(start));
    require(
        !is_command,
        "makes the kernel run a command or write a file, which host settings never do: set it in the OS image",
    )?;
    let is_value =
        value.is_null() || value.is_i64() || value.is_u64() || value.as_str().is_some_and(|it| is_line(it, TEXT_MAX));
    require(is_value, "must be an integer, one line of text, or null")?;
    let forwards = value.is_null() || *value == 1 || *value == "1";
    require(forwards || !FORWARDING_SYSCTLS.contains(&dotted.as_str()), "must be 1, or no Pod has a network")?;
    check_integers(value)
}

fn check_list(field: &str, list: &[String], check: impl Fn(&str) -> Result<(), String>, faults: &mut Faults) {
    for (at, item) in list.iter().enumerate() {
        faults.check(&format!("{field}[{at}]"), check(item));
    }
}

fn check_credentials(field: &str, username: &str, password_file: &str, faults: &mut Faults) {
    match (username.is_empty(), password_file.is_empty()) {
        (true, true) => {}
        (true, false) => faults.add(&format!("{field}.username"), "is required with passwordFile"),
        (false, true) => faults.add(&format!("{field}.passwordFile"), "is required with username"),
        // RFC 7617, section 2.
        (false, false) if is_line(username, TEXT_MAX) && !username.contains(':') => {}
        (false, false) => faults.add(&format!("{field}.username"), "must be one line without a colon"),
    }
}

/// Returns each certificate of a PEM file as its own PEM text, without the text between them.
#[must_use]
pub fn certificates(pem: &str) -> Vec<String> {
    let bodies = pem.split(PEM_BEGIN).skip(1).filter_map(|rest| Some(rest.split_once(PEM_END)?.0));
    let lines = bodies.map(|body| body.split_whitespace().collect::<Vec<_>>());
    // The DER of every certificate starts with a long SEQUENCE, which is `MI` in base64.
    let valid = lines.filter(|lines| lines.concat().starts_with("MI") && is_base64(&lines.concat()));
    valid.map(|lines| format!("{PEM_BEGIN}\n{}\n{PEM_END}\n", lines.join("\n"))).collect()
}

impl SourceKind {
    /// Validates the content of a file of this kind.
    ///
    /// # Errors
    /// Returns a message that does not quote the content.
    pub fn check(self, content: &str) -> Result<(), String> {
        if self == Self::Password {
            return require(
                is_line(content.trim_end_matches(['\r', '\n']), usize::MAX),
                "the file must hold only the password, on one line",
            );
        }
        require(!content.contains("PRIVATE KEY"), "the file holds a private key: give only the CA's certificate")?;
        let found = certificates(content).len();
        require(
            found > 0 && found == content.matches("-----BEGIN").count(),
            "the file must hold only complete certificates, in PEM format",
        )
    }
}

impl HostSettings {
    /// Validates the settings at the path `field`, and records errors in `faults`.
    pub fn check(&self, field: &str, faults: &mut Faults) {
        let mut names = BTreeSet::new();
        for (at, registry) in self.registries.iter().enumerate() {
            let field = format!("{field}.registries[{at}]");
            let is_name =
                is_authority(&registry.name) && (registry.name.contains(['.', ':']) || registry.name == "localhost");
            faults.check(
                &format!("{field}.name"),
                require(is_name, "must be a registry as image names have it, such as registry.example.org:5000"),
            );
            faults.check_unique(&format!("{field}.name"), &registry.name, &mut names, "registry");
            check_list(&format!("{field}.mirrors"), &registry.mirrors, check_mirror, faults);
            if registry.mirrors.iter().filter_map(|url| split_url(url)).collect::<BTreeSet<_>>().len()
                < registry.mirrors.len()
            {
                faults.add(&format!("{field}.mirrors"), "must list different, valid URLs");
            }
            let is_exposed = |(scheme, host, _): (&str, &str, &str)| {
                scheme == "http" && self.registry(host).is_some_and(|it| !it.username.is_empty())
            };
            if registry.mirrors.iter().filter_map(|url| split_url(url)).any(is_exposed) {
                faults.add(&format!("{field}.mirrors"), "would send a password without TLS: use https");
            }
            check_credentials(&field, &registry.username, &registry.password_file, faults);
        }
        if let Some(proxy) = &self.proxy {
            let is_url =
                split_url(&proxy.url).is_some_and(|(_, authority, path)| is_authority(authority) && path.is_empty());
            faults.check(
                &format!("{field}.proxy.url"),
                require(is_url, "must be a URL without credentials, such as http://proxy.example.org:3128"),
            );
            check_credentials(&format!("{field}.proxy"), &proxy.username, &proxy.password_file, faults);
            check_list(&format!("{field}.proxy.noProxy"), &proxy.no_proxy, check_exception, faults);
        }
        check_list(
            &format!("{field}.trustedCAs"),
            &self.trusted_cas,
            |it| require(!it.is_empty(), "must name a file"),
            faults,
        );
        for source in self.sources(field) {
            let path = source.path.strip_prefix(STORED_SOURCE).unwrap_or(&source.path);
            let is_path = is_line(path, TEXT_MAX) && !path.contains("://");
            faults.check(&source.field, require(is_path, "must be the path of a local file, not a URL or its content"));
        }
        let time_server = |it: &str| require(is_host(it), "must be a host name or an IP address");
        check_list(&format!("{field}.timeServers"), &self.time_servers, time_server, faults);
        check_list(&format!("{field}.sshKeys"), &self.ssh_keys, check_ssh_key, faults);
        if !matches!(self.sysctls, Value::Null | Value::Object(_)) {
            faults.add(&format!("{field}.sysctls"), "must be an object");
        }
        for (key, value) in self.sysctls.as_object().into_iter().flatten() {
            faults.check(&format!("{field}.sysctls.{}", crate::claim::word(key)), check_sysctl(key, value));
        }
        let module = |it: &str| require(is_word(it, "_-"), "must be a module's name without options, such as ip_vs");
        check_list(&format!("{field}.kernelModules"), &self.kernel_modules, module, faults);
        check_list(&format!("{field}.packages"), &self.packages, check_package, faults);
        network::check(&format!("{field}.network"), &self.network, faults);
    }
}

impl ClusterSpec {
    pub(crate) fn check_hosts(&self, faults: &mut Faults) {
        let before = faults.0.len();
        for (field, own) in self.host_settings() {
            own.check(&field, faults);
            let lists = [&own.trusted_cas, &own.time_servers, &own.ssh_keys, &own.kernel_modules, &own.packages];
            if lists
                .map(Vec::len)
                .into_iter()
                .chain([own.registries.len(), own.sysctl_values().count()])
                .any(|it| it > ENTRIES_MAX)
            {
                faults.add(&field, format!("has a list with more than {ENTRIES_MAX} entries"));
            }
        }
        if faults.0.len() == before {
            self.check_networks(faults);
        }
    }
}
