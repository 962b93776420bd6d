//! Configures the proxy, the trust store, the time service and the SSH server, each with its own drop-in.

use std::time::Duration;

use muster_model::Cause;
use muster_model::host::{HostConfiguration, certificates, split_url};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::time::Instant;

use super::{Convergence, Direction, File, cannot_apply};
use crate::host::commands::{first_line, output};
use crate::host::content::{read_text, sha256};
use crate::host::{Host, PROXY_FILE};
use crate::jobs::configuration::host::Subsystem;
use crate::jobs::{map_failure_message, write_failure};
use crate::report::JobResult;

const PROXY_DROP_IN: &str = "/etc/systemd/system/containerd.service.d/muster-proxy.conf";
/// The directory that shows each distribution's trust store, that of its anchors, and the program that
/// rebuilds it: SUSE's, Red Hat's and Debian's.
const TRUST_STORES: [(&str, &str, &str); 3] = [
    ("/etc/pki/trust", "/etc/pki/trust/anchors", "update-ca-certificates"),
    ("/etc/pki/ca-trust", "/etc/pki/ca-trust/source/anchors", "update-ca-trust"),
    ("/etc/ssl", "/usr/local/share/ca-certificates", "update-ca-certificates"),
];
const CHRONY_CONFIGS: [&str; 2] = ["/etc/chrony/chrony.conf", "/etc/chrony.conf"];
/// The rule from which systemd writes chrony's servers at each boot, if chrony reads them only below /run.
const CHRONY_TMPFILES: &str = "/etc/tmpfiles.d/muster-chrony.conf";
const TIMESYNCD: [&str; 2] = ["/usr/lib/systemd/systemd-timesyncd", "/lib/systemd/systemd-timesyncd"];
const TIMESYNCD_DROP_IN: &str = "/etc/systemd/timesyncd.conf.d/muster.conf";
/// How long packages wait for the clock. chrony and systemd-timesyncd set it within seconds.
const CLOCK_TIMEOUT: Duration = Duration::from_secs(30);
/// The name sorts first, because sshd uses the first value that it reads.
const SSHD_DROP_IN: &str = "/etc/ssh/sshd_config.d/00-muster.conf";
const ROOT_KEYS: &str = "/etc/ssh/muster-keys/root";
const KEYS_PATTERN: &str = "/etc/ssh/muster-keys/%u";

/// Returns the proxy's environment as `NAME=VALUE` lines, in upper case for Go and in lower case for apt and curl.
pub(super) fn proxy_variables(configuration: &HostConfiguration) -> Option<String> {
    let proxy = configuration.settings.proxy.as_ref()?;
    let (scheme, authority, _) = split_url(&proxy.url)?;
    let [user, password] = [&proxy.username, configuration.content(&proxy.password_file)]
        .map(|it| utf8_percent_encode(it, NON_ALPHANUMERIC));
    let credentials = if proxy.username.is_empty() { String::new() } else { format!("{user}:{password}@") };
    let (url, exceptions) = (format!("{scheme}://{credentials}{authority}"), proxy.no_proxy.join(","));
    let variables = [("HTTP_PROXY", &url), ("HTTPS_PROXY", &url), ("NO_PROXY", &exceptions)];
    Some(variables.map(|(name, value)| format!("{name}={value}\n{}={value}\n", name.to_lowercase())).concat())
}

/// Returns the path of a file that chrony reads its servers from, given its configuration.
fn chrony_drop_in(config: &str) -> Option<String> {
    config.lines().find_map(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
        ["sourcedir", directory, ..] if directory.starts_with("/etc/") => Some(format!("{directory}/muster.sources")),
        ["confdir", directory, ..] if directory.starts_with("/etc/") => Some(format!("{directory}/muster.conf")),
        ["include", pattern] => Some(format!("{}/muster.conf", pattern.strip_suffix("/*.conf")?)),
        _ => None,
    })
}

/// Returns the path of a file below /run that chrony reads its servers from, given its configuration. RHEL 9
/// has only this directory, in which DHCP clients keep one file for each interface.
fn chrony_runtime_file(config: &str) -> Option<String> {
    config.lines().find_map(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
        ["sourcedir", directory, ..] if directory.starts_with("/run/") => Some(format!("{directory}/muster.sources")),
        _ => None,
    })
}

/// Returns the file that gives chrony its `servers`, or `None` if its configuration reads no other file.
fn chrony_file(config: &str, servers: &[String]) -> Option<File> {
    let lines = servers.iter().map(|server| format!("server {server} iburst prefer"));
    if let Some(path) = chrony_drop_in(config) {
        return File::with_lines(&path, lines);
    }
    let content: String = lines.map(|line| line + "\\n").collect();
    File::with_lines(CHRONY_TMPFILES, [format!("f {} 0644 - - - {content}", chrony_runtime_file(config)?)])
}

/// Returns the path of chrony's configuration, if chrony is installed.
fn chrony_config(host: &dyn Host) -> Option<&'static str> {
    CHRONY_CONFIGS.into_iter().find(|path| host.exists(path) && host.has_program("chronyd"))
}

/// Fails if the machine has a chrony that would ignore `servers`.
pub(super) fn check_chrony(host: &dyn Host, servers: &[String]) -> Result<(), JobResult> {
    match chrony_config(host) {
        Some(path) if !servers.is_empty() && chrony_file(&read_text(host, path), servers).is_none() => Err(
            cannot_apply(format!("chrony would ignore timeServers: add `sourcedir /etc/chrony/sources.d` to {path}")),
        ),
        _ => Ok(()),
    }
}

impl Convergence<'_> {
    pub(super) async fn proxy(&mut self) -> Result<(), JobResult> {
        let mut files = Vec::new();
        if let Some(variables) = proxy_variables(self.desired) {
            self.job.require_containerd("proxy").await?;
            // Every user can read a unit's `Environment`, but not this file.
            files.push(File::new(PROXY_FILE, 0o600, variables));
            files.extend(File::with_lines(
                PROXY_DROP_IN,
                ["[Service]".to_owned(), format!("EnvironmentFile=-{PROXY_FILE}")],
            ));
        }
        if self.sync(Subsystem::Proxy, &files)? {
            self.job.run("systemctl", &["daemon-reload"]).await?;
        }
        Ok(())
    }

    pub(super) async fn trust_store(&mut self) -> Result<(), JobResult> {
        let (job, desired) = (self.job, self.desired);
        let all: Vec<String> =
            desired.settings.trusted_cas.iter().flat_map(|path| certificates(desired.content(path))).collect();
        let store =
            TRUST_STORES.into_iter().find(|(mark, _, program)| job.host.exists(mark) && job.host.has_program(program));
        let Some((_, directory, program)) = store else {
            let problem = "this machine has no trust store for trustedCAs: install the package ca-certificates first";
            return if all.is_empty() {
                self.sync(Subsystem::TrustStore, &[]).map(drop)
            } else {
                Err(cannot_apply(problem))
            };
        };
        // Debian links only files with exactly one certificate.
        let file =
            |pem: String| File::new(format!("{directory}/muster-{}.crt", &sha256(pem.as_bytes())[..16]), 0o644, pem);
        if self.sync(Subsystem::TrustStore, &Vec::from_iter(all.into_iter().map(file)))? {
            // The agent's umask would make the new bundle private.
            let rebuilt = job.run("sh", &["-c", r#"umask 022 && exec "$0""#, program]).await;
            rebuilt.map_err(|outcome| map_failure_message(outcome, |why| format!("{program} failed: {why}")))?;
        }
        Ok(())
    }

    pub(super) async fn time_servers(&mut self) -> Result<(), JobResult> {
        let (job, servers) = (self.job, &self.desired.settings.time_servers);
        // The packages may have just installed it.
        check_chrony(job.host, servers)?;
        let chrony = chrony_config(job.host);
        let config = chrony.map(|path| read_text(job.host, path)).unwrap_or_default();
        let has_timesyncd = TIMESYNCD.iter().any(|path| job.host.exists(path));
        let file = match chrony {
            _ if servers.is_empty() => None,
            Some(_) => chrony_file(&config, servers),
            None if has_timesyncd => {
                File::with_lines(TIMESYNCD_DROP_IN, [format!("[Time]\nNTP=\nNTP={}", servers.join(" "))])
            }
            None => {
                return Err(cannot_apply("this machine has no time service for timeServers: add chrony to packages"));
            }
        };
        if self.sync(Subsystem::Time, file.as_slice())? && (chrony.is_some() || has_timesyncd) {
            let unit =
                chrony.map_or("systemd-timesyncd", |path| if path == CHRONY_CONFIGS[0] { "chrony" } else { "chronyd" });
            if let Some(path) = chrony_runtime_file(&config) {
                job.host.remove(&path).map_err(write_failure(&path))?;
            }
            if job.host.exists(CHRONY_TMPFILES) {
                job.run("systemd-tmpfiles", &["--create", CHRONY_TMPFILES]).await?;
            }
            if !servers.is_empty() {
                job.run("systemctl", &["enable", unit]).await?;
            }
            job.restart_unit(if servers.is_empty() { "try-restart" } else { "restart" }, unit).await?;
        }
        Ok(())
    }

    /// Applies new time servers ahead of the packages, because apt refuses a signature from the future. Returns a
    /// message if the clock is not synchronised with them, which need not mean that it is wrong.
    pub(super) async fn set_clock(&mut self) -> Result<Option<&'static str>, JobResult> {
        let (job, servers) = (self.job, &self.desired.settings.time_servers);
        if servers.is_empty() || *servers == self.record.applied.settings.time_servers {
            return Ok(None);
        }
        match self.time_servers().await {
            // The packages may provide the time service. The step is repeated after them, and then reports this.
            Err(JobResult::Failed(_)) => return Ok(None),
            outcome => outcome?,
        }
        let (started_at, query) = (Instant::now(), ["show", "--property=NTPSynchronized", "--value"]);
        let problem = "the clock is not synchronised with timeServers, and a slow one makes repositories look unsigned";
        while first_line(job.host, "timedatectl", &query).await == "no" {
            match job.pause(started_at, CLOCK_TIMEOUT, Cause::Unknown, problem).await {
                Err(JobResult::Failed(_)) => return Ok(Some(problem)),
                outcome => outcome?,
            }
        }
        Ok(None)
    }

    /// Returns the words of the setting `name` with which sshd would run.
    async fn sshd_setting(&self, name: &str) -> Result<Vec<String>, JobResult> {
        // `-G` needs OpenSSH 9.3, and `-T` needs a directory that exists only while the server runs.
        let mut lines = output(self.job.host, "sshd", &["-G"]).await;
        if lines.is_empty() {
            let tested = self.job.run("sshd", &["-T"]).await;
            lines = tested.map_err(|outcome| map_failure_message(outcome, |why| format!("`sshd -T` failed: {why}")))?;
        }
        let words = lines.iter().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')).unwrap_or_default();
        Ok(words.split_whitespace().map(str::to_owned).collect())
    }

    pub(super) async fn ssh_keys(&mut self) -> Result<(), JobResult> {
        let (job, keys) = (self.job, &self.desired.settings.ssh_keys);
        let mut files = Vec::from_iter(File::with_lines(ROOT_KEYS, keys.clone()));
        if !keys.is_empty() {
            if !job.host.has_program("sshd") {
                return Err(cannot_apply("this machine has no SSH server for sshKeys: add openssh-server to packages"));
            }
            // The setting cannot be extended, so the drop-in repeats the machine's own files.
            let mut paths = self.sshd_setting("authorizedkeysfile").await?;
            paths.retain(|path| path != KEYS_PATTERN && path != "none");
            paths.push(KEYS_PATTERN.to_owned());
            files.extend(File::with_lines(SSHD_DROP_IN, [format!("AuthorizedKeysFile {}", paths.join(" "))]));
        }
        let is_stale = self.sync(Subsystem::Ssh, &files)?;
        if is_stale && !keys.is_empty() && self.direction == Direction::Forward {
            if !self.sshd_setting("authorizedkeysfile").await?.iter().any(|path| path == KEYS_PATTERN) {
                return Err(cannot_apply(
                    "sshd would ignore sshKeys: begin /etc/ssh/sshd_config with `Include /etc/ssh/sshd_config.d/*.conf`",
                ));
            } else if self.sshd_setting("permitrootlogin").await? == ["no"] {
                return Err(cannot_apply(
                    "sshd would ignore sshKeys, which are root's: set `PermitRootLogin prohibit-password`",
                ));
            }
        }
        if is_stale && job.host.has_program("sshd") {
            let unit = if job.host.exists("/etc/debian_version") { "ssh" } else { "sshd" };
            job.run("systemctl", &["try-reload-or-restart", unit]).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chrony_gets_a_file_in_a_directory_that_it_reads() {
        let servers = ["a".to_owned(), "b".to_owned()];
        for (config, path) in [
            (
                "sourcedir /run/chrony-dhcp\nsourcedir /etc/chrony/sources.d",
                Some("/etc/chrony/sources.d/muster.sources"),
            ),
            ("confdir /etc/chrony/conf.d", Some("/etc/chrony/conf.d/muster.conf")),
            ("include /etc/chrony.d/*.conf", Some("/etc/chrony.d/muster.conf")),
            ("# confdir /etc/a\nsourcedir /run/chrony-dhcp", Some(CHRONY_TMPFILES)),
            ("pool pool.example.org iburst\n# sourcedir /run/chrony-dhcp", None),
        ] {
            assert_eq!(chrony_file(config, &servers).map(|file| file.path).as_deref(), path);
        }
        let rule = chrony_file("sourcedir /run/dhcp", &servers).unwrap().content;
        let expected = r"f /run/dhcp/muster.sources 0644 - - - server a iburst prefer\nserver b iburst prefer\n";
        assert_eq!(rule.lines().last(), Some(expected));
    }
}
