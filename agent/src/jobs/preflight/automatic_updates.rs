//! Checks for services that install updates or reboot the machine by themselves. They do so without a canary
//! or a drain, and on many nodes at once.

use super::checks::Checks;
use super::system::value_of;
use crate::host::commands::output;

/// The arguments that make `apt-config` print `NAME='VALUE'` for each of these settings that exists.
const APT_SETTINGS: [&str; 7] = [
    "shell",
    "Periodic",
    "APT::Periodic::Enable",
    "Interval",
    "APT::Periodic::Unattended-Upgrade",
    "Reboot",
    "Unattended-Upgrade::Automatic-Reboot/b",
];
const DNF_SETTINGS: &str = "/etc/dnf/automatic.conf";
/// The timer of dnf 4 that installs updates whatever [`DNF_SETTINGS`] says.
const DNF_INSTALL_TIMER: &str = "dnf-automatic-install.timer";
const DNF_TIMERS: [&str; 2] = ["dnf-automatic.timer", "dnf5-automatic.timer"];

/// A service that installs updates.
struct Updater {
    name: &'static str,
    how_to_stop: String,
    /// `None` if it never reboots the machine.
    how_to_stop_reboots: Option<String>,
}

impl Checks<'_> {
    pub(super) async fn automatic_updates(&mut self) {
        let Some(updater) = self.unattended_upgrades().await.or_else(|| self.dnf_automatic()) else { return };
        let Updater { name, how_to_stop, how_to_stop_reboots } = updater;
        let seen = format!("{name} installs updates without a drain, and outside the maintenance windows");
        self.warn("AutomaticUpdates", &seen, &format!("{how_to_stop}, and give the pool osUpdates instead"));
        if let Some(how) = how_to_stop_reboots {
            let seen = format!("{name} reboots the machine without a drain, even while other nodes are down");
            self.warn("AutomaticReboot", &seen, &format!("{how}, and give the pool reboot: when-required instead"));
        }
    }

    fn is_timer_enabled(&self, timer: &str) -> bool {
        let is_masked =
            self.host.link_target(&format!("/etc/systemd/system/{timer}")).is_some_and(|it| it == "/dev/null");
        !is_masked && self.host.exists(&format!("/etc/systemd/system/timers.target.wants/{timer}"))
    }

    /// Applies the conditions of apt's script `apt.systemd.daily`.
    async fn unattended_upgrades(&self) -> Option<Updater> {
        if !self.host.has_program("unattended-upgrade") || !self.is_timer_enabled("apt-daily-upgrade.timer") {
            return None;
        }
        let settings = output(self.host, "apt-config", &APT_SETTINGS).await.join("\n");
        let is_on = value_of(&settings, "Periodic") != Some("0") && value_of(&settings, "Interval")? != "0";
        let reboots = value_of(&settings, "Reboot") == Some("true");
        is_on.then(|| Updater {
            name: "unattended-upgrades",
            how_to_stop: "set APT::Periodic::Unattended-Upgrade to \"0\" in /etc/apt/apt.conf.d".to_owned(),
            how_to_stop_reboots: reboots
                .then(|| "set Unattended-Upgrade::Automatic-Reboot to \"false\" in /etc/apt/apt.conf.d".to_owned()),
        })
    }

    fn dnf_automatic(&self) -> Option<Updater> {
        let settings = self.settings_in(DNF_SETTINGS).to_lowercase();
        let applies = value_of(&settings, "apply_updates").is_some_and(|it| ["yes", "true", "on", "1"].contains(&it));
        let mut timers = [DNF_INSTALL_TIMER].into_iter().chain(DNF_TIMERS.into_iter().filter(|_| applies));
        let timer = timers.find(|timer| self.is_timer_enabled(timer))?;
        let reboots = value_of(&settings, "reboot").is_some_and(|it| it != "never");
        Some(Updater {
            name: "dnf-automatic",
            how_to_stop: format!("run `systemctl disable --now {timer}`"),
            how_to_stop_reboots: reboots.then(|| format!("set reboot = never in {DNF_SETTINGS}")),
        })
    }
}
