//! Changes the machine's network. See docs/provisioning/host-network.md.
//!
//! netplan only translates the settings into files of systemd-networkd, in a directory of its own, so the
//! machine's other netplan files are neither merged nor edited. The new files get a trial in `/run`, where
//! they hide the permanent ones, and reach the disk only once they are confirmed. A reboot therefore ends a
//! trial. So does one script, which the job, a restarted agent or a timer runs.

mod addresses;
mod bridges;
mod confirm;
mod ip;
mod links;
mod ports;
mod routes;

use std::collections::BTreeSet;
use std::time::Duration;

use muster_model::Cause;
use muster_model::host::network::{SECTIONS, devices, normalise};
use serde_json::{Value, json};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{Convergence, Direction, HEADER, cannot_apply};
use crate::host::commands::{first_line, run_checked};
use crate::host::network_files::{NETWORK_DIR, NETWORK_PREFIX, TRIAL_DIR};
use crate::host::{Call, Host};
use crate::instruction::JobKind;
use crate::jobs::configuration::host::{HostRecord, Network, NetworkFiles};
use crate::jobs::configuration::host::{RECORD, Subsystem, network_files, write_network_files};
use crate::jobs::reboot::request_reboot;
use crate::jobs::update::Upgrade;
use crate::jobs::{failed, map_failure_message, write_failure};
use crate::report::JobResult;
use addresses::Addresses;
use bridges::Bridges;
use confirm::Baseline;
use links::Link;
use ports::Ports;
use routes::Routing;

/// The root directory in which netplan runs.
const NETPLAN_ROOT: &str = "/run/muster/netplan";
/// The script that ends a trial. It exists for as long as one runs.
const REVERT_SCRIPT: &str = "/run/muster/revert-network.sh";
const REVERT_TIMER: &str = "muster-revert-network.timer";
/// When the timer ends a trial, if the agent has died or hangs. It exceeds the longest confirmation.
const REVERT_AFTER: Duration = Duration::from_secs(180);
/// The program that writes the files of systemd-networkd in netplan 1.2, 0.106 and earlier versions.
const GENERATORS: [&str; 3] =
    ["/usr/libexec/netplan/configure", "/usr/libexec/netplan/generate", "/usr/lib/netplan/generate"];
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);
const ETHERNET_MTU: &str = "1500";

/// Runs a command that no cancellation interrupts.
async fn run(host: &dyn Host, program: &'static str, arguments: &[&str]) -> Result<String, String> {
    run_checked(host, Call::new(program, arguments, COMMAND_TIMEOUT)).await
}

fn all_devices(settings: &Value) -> impl Iterator<Item = &Value> {
    SECTIONS.into_iter().flat_map(move |section| devices(settings, section)).map(|(_, device)| device)
}

/// Ends the trial, if there is one. The machine then runs its permanent files.
async fn revert(host: &dyn Host) -> Result<(), String> {
    if host.exists(REVERT_SCRIPT) { run(host, "sh", &[REVERT_SCRIPT]).await.map(drop) } else { Ok(()) }
}

/// Completes or reverts a change of the network that an earlier agent process has left unfinished.
pub(crate) async fn recover(host: &dyn Host) -> Result<(), String> {
    let mut record = HostRecord::load(host);
    if record.stale.contains(&Subsystem::Network) {
        record.store_network(host).map_err(|error| format!("cannot write {NETWORK_DIR}: {error}"))?;
        run(host, "networkctl", &["reload"]).await?;
    }
    revert(host).await
}

/// Returns the bonds, VLANs and bridges that differ between two sets of files. systemd-networkd neither deletes
/// such a device nor changes its parameters.
fn changed_devices(old: &NetworkFiles, new: &NetworkFiles) -> BTreeSet<String> {
    fn device(file: &str) -> Option<&str> {
        file.strip_prefix(NETWORK_PREFIX)?.strip_suffix(".netdev")
    }
    let definition = |files: &NetworkFiles, name: &str| -> Vec<String> {
        let port = format!("Bond={name}");
        let own = files.iter().filter(|(file, text)| device(file) == Some(name) || text.lines().any(|it| it == port));
        // Of the file of a VLAN's link, only the first section matters, which selects the interface.
        let vlan = format!("VLAN={name}");
        let links = files.values().filter(|text| text.lines().any(|it| it == vlan));
        let links = links.filter_map(|text| text.split("\n\n").next());
        own.map(|(_, text)| text.as_str()).chain(links).map(str::to_owned).collect()
    };
    let names = old.keys().chain(new.keys()).filter_map(|file| device(file));
    names.filter(|name| definition(old, name) != definition(new, name)).map(str::to_owned).collect()
}

/// The steps that make the machine run its current files as it would after a boot.
#[derive(Default)]
struct Reload {
    /// The shell commands that change what systemd-networkd would leave as it is. They precede its reload.
    commands: Vec<String>,
    /// The bonds, VLANs and bridges to delete.
    recreated: Vec<String>,
    /// Whether systemd-networkd must also apply the files that have not changed.
    needs_restart: bool,
}

impl Reload {
    /// Returns shell commands that set the variable `status` to 1 if they fail, and else to 0.
    fn script(&self) -> String {
        let mut lines = self.commands.clone();
        lines.push("networkctl reload || status=1".to_owned());
        // Deleting a bond also deletes its VLANs.
        lines.extend(self.recreated.iter().map(|name| format!("ip link delete dev {name} 2>/dev/null")));
        // Only a restart makes unchanged files create their devices again.
        if self.needs_restart || !self.recreated.is_empty() {
            lines.push("systemctl restart systemd-networkd || status=1".to_owned());
        }
        format!("status=0\n{}\n", lines.join("\n"))
    }
}

/// What the kernel has before a trial.
#[derive(Default)]
struct Running {
    links: Vec<Link>,
    /// The addresses of the links that the old or the new settings configure.
    addresses: Addresses,
    routing: Routing,
    bridges: Bridges,
}

impl Running {
    async fn read(host: &dyn Host, old: &Value, new: &Value, ports: &Ports) -> Result<Self, String> {
        let links = ports.during_change(&links::read(host).await?);
        let configured: Vec<&Link> = links.iter().filter(|link| link.is_in(old) || link.is_in(new)).collect();
        let addresses = Addresses::read(host, &configured).await?;
        let bridges = Bridges::read(host, &links, old, new);
        Ok(Self { addresses, routing: Routing::read(host).await?, bridges, links })
    }
}

/// The steps that begin the trial of a network, and those that revert it.
#[derive(Default)]
struct Trial {
    begin: Reload,
    end: Reload,
}

impl Trial {
    fn new(old: &Network, new: &Network, running: &Running, ports: &Ports) -> Self {
        let (mut trial, links) = (Self::default(), &running.links);
        for name in changed_devices(&old.files, &new.files).into_iter().filter(|name| !running.bridges.keeps(name)) {
            trial.begin.recreated.extend(links.iter().any(|link| link.name == name).then(|| name.clone()));
            trial.end.recreated.push(name);
        }
        let (old, new) = (&old.settings, &new.settings);
        for link in links.iter().filter(|link| link.is_in(old) || link.is_in(new)) {
            // systemd-networkd never resets the MTU.
            let set_mtu = |mtu: &str| format!("ip link set dev {} mtu {mtu}", link.name);
            if link.has_mtu_in(old) && !link.has_mtu_in(new) {
                trial.begin.commands.push(set_mtu(ETHERNET_MTU));
            }
            if link.port_in(old).or(link.port_in(new)).is_some() {
                trial.end.commands.push(set_mtu(&link.mtu));
            }
            running.bridges.plan(link, old, new, &mut trial);
            running.addresses.plan(link, old, new, &mut trial);
            running.routing.plan_routes(link, new, &mut trial);
        }
        running.routing.plan_rules(old, new, links, &mut trial);
        ports.plan(&mut trial);
        trial
    }

    fn begin_script(&self) -> String {
        format!("{}exit $status", self.begin.script())
    }

    fn end_script(&self) -> String {
        format!(
            "rm -f {TRIAL_DIR}/{NETWORK_PREFIX}*\n{}rm -f {REVERT_SCRIPT}\n\
             systemctl stop {REVERT_TIMER} 2>/dev/null\nexit $status\n",
            self.end.script()
        )
    }
}

/// Adds `optional` to the files. Since version 1.1, netplan writes it only into a drop-in for
/// systemd-networkd-wait-online.
fn mark_optional(settings: &Value, files: &mut NetworkFiles) {
    let all = SECTIONS.into_iter().flat_map(|section| devices(settings, section));
    for (id, _) in all.filter(|(_, device)| device["optional"] == true) {
        if let Some(text) = files.get_mut(&format!("{NETWORK_PREFIX}{id}.network")) {
            text.push_str("\n[Link]\nRequiredForOnline=no\n");
        }
    }
}

impl Upgrade<'_> {
    /// Checks that the machine has the services for `settings`.
    async fn check_network_services(&self, settings: &Value) -> Result<(), JobResult> {
        let has_dns = SECTIONS.iter().flat_map(|it| devices(settings, it)).any(|(_, it)| it["nameservers"].is_object());
        let needed = [("systemd-networkd", "network"), ("systemd-resolved", "nameservers")];
        for (unit, field) in needed.into_iter().take(1 + usize::from(has_dns)) {
            if first_line(self.host, "systemctl", &["is-active", unit]).await != "active" {
                return Err(cannot_apply(format!(
                    "this machine does not run {unit} for {field}: install and enable it"
                )));
            }
        }
        Ok(())
    }

    /// Translates `settings` into files of systemd-networkd and udev.
    async fn render_network(&self, settings: &Value, links: &[Link], ports: &Ports) -> Result<NetworkFiles, JobResult> {
        if settings.is_null() {
            return Ok(NetworkFiles::new());
        }
        let generator = GENERATORS.into_iter().find(|path| self.host.has_program(path));
        let generator = generator.ok_or_else(|| {
            cannot_apply("this machine has no netplan for network: add the package netplan-generator to its image")
        })?;
        let completed = links::complete(settings, &ports.after_change(links)).map_err(cannot_apply)?;
        // JSON is valid YAML.
        let document = json!({ "network": completed }).to_string();
        let path = format!("{NETPLAN_ROOT}/etc/netplan/muster.yaml");
        let written =
            self.host.remove_all(NETPLAN_ROOT).and_then(|()| self.host.write_atomic(&path, 0o600, document.as_bytes()));
        written.map_err(write_failure(&path))?;
        let output =
            self.host.run(Call::new(generator, &["--root-dir", NETPLAN_ROOT], COMMAND_TIMEOUT), &mut |_| {}).await;
        let output = output.map_err(|error| cannot_apply(format!("cannot run {generator}: {error}")))?;
        if !output.succeeded() {
            // The later lines quote the document.
            let why = output.lines.iter().find(|line| line.contains("Error")).or(output.error_line());
            return Err(cannot_apply(format!("netplan refuses the network: {}", why.map_or("", String::as_str))));
        }
        // netplan's `.link` files would repeat the MTU, and turn off the predictable names of ports.
        let rendered = network_files(self.host, &format!("{NETPLAN_ROOT}{TRIAL_DIR}"), "10-netplan-");
        let own = rendered.into_iter().filter(|(name, _)| name.rsplit('.').next() != Some("link"));
        let rename = |name: String| name.replacen("10-netplan-", NETWORK_PREFIX, 1);
        let mut files: NetworkFiles = own.map(|(name, text)| (rename(name), format!("{HEADER}{text}"))).collect();
        self.host.remove_all(NETPLAN_ROOT).map_err(write_failure(NETPLAN_ROOT))?;
        if files.is_empty() && SECTIONS.iter().any(|section| devices(settings, section).next().is_some()) {
            return Err(cannot_apply(format!("{generator} has written no file for systemd-networkd")));
        }
        mark_optional(settings, &mut files);
        files.extend(ports.link_files());
        Ok(files)
    }

    /// Runs the machine with `new`, and returns once that is confirmed and the timer is stopped.
    async fn try_network(
        &self,
        old: &Network,
        new: &Network,
        ports: &Ports,
        before: &Baseline,
    ) -> Result<(), JobResult> {
        let (host, broken) = (self.host, |why| failed(Cause::Unknown, why));
        let running = Box::pin(Running::read(host, &old.settings, &new.settings, ports)).await.map_err(broken)?;
        let trial = Trial::new(old, new, &running, ports);
        let (begin, end) = (trial.begin_script(), trial.end_script());
        host.write_atomic(REVERT_SCRIPT, 0o600, end.as_bytes()).map_err(write_failure(REVERT_SCRIPT))?;
        let (armed_at, delay) = (Instant::now(), format!("--on-active={}", REVERT_AFTER.as_secs()));
        let unit = format!("--unit={}", REVERT_TIMER.trim_end_matches(".timer"));
        let timer = [&unit, &delay, "--timer-property=AccuracySec=1s", "--collect", "sh", REVERT_SCRIPT];
        run(host, "systemd-run", &timer).await.map_err(broken)?;
        let hidden = old.files.keys().map(|name| (name.clone(), String::new()));
        let files = hidden.chain(new.files.clone()).collect();
        write_network_files(host, TRIAL_DIR, &files).map_err(write_failure(TRIAL_DIR))?;
        let why = |why: String| format!("cannot load the network: {}", why.rsplit("` failed: ").next().unwrap_or(""));
        run(host, "sh", &["-c", &begin]).await.map_err(why).map_err(broken)?;
        let confirmed = Box::pin(self.confirm_network(&new.settings, ports, before)).await;
        confirmed.map_err(|outcome| map_failure_message(outcome, |why| format!("with the new network, {why}")))?;
        // This fails if the timer has elapsed.
        let stopped = run(host, "systemctl", &["stop", REVERT_TIMER]).await;
        if stopped.is_err() || armed_at.elapsed() >= REVERT_AFTER || !host.exists(REVERT_SCRIPT) {
            return Err(failed(Cause::TimedOut, "the agent has not confirmed the new network in time"));
        }
        Ok(())
    }
}

impl Convergence<'_> {
    pub(super) async fn network(&mut self) -> Result<(), JobResult> {
        let (job, settings) = (self.job, &normalise(&self.desired.settings.network));
        let is_known = *settings == self.record.network.settings;
        // A removed machine keeps its network, because it may have no other.
        let is_removal = !matches!(job.job.kind, JobKind::PrepareHost | JobKind::UpdateHost);
        if is_removal || (is_known && self.direction != Direction::Forward) {
            return Ok(());
        } else if let Some((_, why)) = self.record.network_failure.take().filter(|it| it.0 == job.job.key.to_string()) {
            // The network may be what has stopped the machine.
            return Err(cannot_apply(why));
        }
        let old =
            Network { files: network_files(job.host, NETWORK_DIR, NETWORK_PREFIX), ..self.record.network.clone() };
        if is_known && old.files == self.record.network.files {
            return Ok(());
        } else if !settings.is_null() {
            Box::pin(links::check_unmanaged(job.host, settings)).await.map_err(cannot_apply)?;
            job.check_network_services(settings).await?;
        }
        let links = Box::pin(links::read(job.host)).await.map_err(|why| failed(Cause::Unknown, why))?;
        let ports = Box::pin(Ports::read(job.host, &links, &old, settings)).await.map_err(cannot_apply)?;
        // Without this, an unrelated change could give a bond the address of a replaced port.
        let files = if is_known {
            self.record.network.files.clone()
        } else {
            job.render_network(settings, &links, &ports).await?
        };
        let new = Network { settings: settings.clone(), files, originals: ports.originals() };
        if new.files == old.files {
            return self.keep_network(new);
        }
        let links = ports.during_change(&links);
        let before = Box::pin(job.observe_network(&self.desired.endpoint)).await;
        if let Some(address) = before.address_removed_by(job.host, &old.settings, settings, &links).await {
            return Err(cannot_apply(format!(
                "the network lacks {address}, and the address of a joined node cannot change: remove the node first"
            )));
        }
        Box::pin(before.check_stays_preferred(job.host, &old.settings, settings, &links))
            .await
            .map_err(cannot_apply)?;
        if job.target.control_plane && job.job.kind == JobKind::UpdateHost && self.direction == Direction::Forward {
            job.await_other_members().await?;
        }
        Box::pin(self.change_network(&old, new, &ports, &before)).await
    }

    async fn change_network(
        &mut self,
        old: &Network,
        new: Network,
        ports: &Ports,
        before: &Baseline,
    ) -> Result<(), JobResult> {
        let job = self.job;
        self.note_failure(Some("the machine or its agent restarted before the new network was confirmed".to_owned()))?;
        job.reporter.line("[host] trying the new network".to_owned());
        job.phase("network");
        let outcome = Box::pin(job.try_network(old, &new, ports, before)).await.and_then(|()| self.keep_network(new));
        if outcome.is_ok() {
            job.reporter.line("[host] the network is confirmed".to_owned());
            job.host.remove(REVERT_SCRIPT).map_err(write_failure(REVERT_SCRIPT))?;
            return write_network_files(job.host, TRIAL_DIR, &NetworkFiles::new()).map_err(write_failure(TRIAL_DIR));
        }
        let reverted = revert(job.host).await;
        if let Err(why) = &reverted {
            job.reporter.line(format!("[host] warning: {why}"));
        }
        let Err(JobResult::Failed(failure)) = &outcome else { return outcome };
        job.reporter.line(format!("[host] reverted the network: {}", failure.message));
        self.note_failure(Some(failure.message.clone()))?;
        if Box::pin(job.is_cut_off(before, &reverted)).await? {
            job.reporter.line("[host] rebooting, because the previous network has not returned".to_owned());
            request_reboot(job.host, &CancellationToken::new()).await.map_err(cannot_apply)?;
        } else {
            self.note_failure(None)?;
        }
        outcome
    }

    /// Records the error with which this job fails if it runs again.
    fn note_failure(&mut self, why: Option<String>) -> Result<(), JobResult> {
        self.record.network_failure = why.map(|why| (self.job.job.key.to_string(), why));
        self.save()
    }

    /// Makes `new` the network with which the machine boots.
    fn keep_network(&mut self, new: Network) -> Result<(), JobResult> {
        let old = std::mem::replace(&mut self.record.network, new);
        self.record.network_failure = None;
        let stored = self.record.store_network(self.job.host);
        if stored.is_err() {
            self.record.network = old;
            self.record.store_network(self.job.host).map_err(write_failure(RECORD))?;
        }
        stored.map_err(write_failure(NETWORK_DIR))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_network(mode: &str, port: &str, mtu: Option<u32>) -> Network {
        let files = [
            ("bond0.netdev", format!("Mode={mode}\n")),
            ("a.network", format!("Name={port}\nBond=bond0\n")),
            ("vlan20.netdev", "Id=20\n".to_owned()),
        ];
        Network {
            settings: json!({ "ethernets": { "a": { "match": { "name": port }, "mtu": mtu } } }),
            files: files.into_iter().map(|(name, text)| (format!("{NETWORK_PREFIX}{name}"), text)).collect(),
            ..Network::default()
        }
    }

    #[test]
    fn a_vlan_is_created_again_on_another_link() {
        let files = |link: &str, address: &str| {
            let of_link = format!("[Match]\nName={link}\n\n[Network]\nAddress={address}\nVLAN=v\n");
            let all = [("v.netdev", "Id=20\n".to_owned()), ("a.network", of_link)];
            NetworkFiles::from(all.map(|(name, text)| (format!("{NETWORK_PREFIX}{name}"), text)))
        };
        assert_eq!(changed_devices(&files("eth0", "a"), &files("eth0", "b")).len(), 0);
        assert_eq!(changed_devices(&files("eth0", "a"), &files("br0", "a")).len(), 1);
    }

    #[test]
    fn only_devices_with_other_parameters_or_ports_are_created_again() {
        let old = mk_network("802.3ad", "eth0", None).files;
        let changed = |new: Network| Vec::from_iter(changed_devices(&old, &new.files)).join(" ");
        assert_eq!(changed(mk_network("802.3ad", "eth0", None)), "");
        assert_eq!(changed(mk_network("active-backup", "eth0", None)), "bond0");
        assert_eq!(changed(mk_network("802.3ad", "eth1", None)), "bond0");
        assert_eq!(changed(Network::default()), "bond0 vlan20");
    }

    #[test]
    fn a_revert_deletes_new_devices_and_restores_the_mtu() {
        let links = vec![Link { name: "eth0".into(), mtu: "9000".into(), ..Link::default() }];
        let running = Running { links, ..Running::default() };
        let trial =
            Trial::new(&Network::default(), &mk_network("802.3ad", "eth0", Some(1400)), &running, &Ports::default());
        let (begin, end) = (trial.begin_script(), trial.end_script());
        assert!(!begin.contains("ip link") && !begin.contains("restart"), "{begin}");
        for line in ["set dev eth0 mtu 9000", "delete dev bond0", "delete dev vlan20", "restart systemd-networkd"] {
            assert!(end.contains(line), "{end}");
        }
        let (old, new) = (mk_network("802.3ad", "eth0", Some(9000)), mk_network("802.3ad", "eth0", None));
        let begin = Trial::new(&old, &new, &running, &Ports::default()).begin_script();
        assert!(begin.contains("set dev eth0 mtu 1500"), "{begin}");
    }
}
