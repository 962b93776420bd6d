//! The ports that a server listens on.

use super::{Config, Ports};

impl Config {
    /// Returns the setting name and port of each listener. The port is `None` if the listener is
    /// disabled.
    pub fn listeners(&self) -> [(&'static str, Option<u16>); 7] {
        // Destructure without `..`, so that adding a section or port without listing it here fails
        // to compile.
        let Self { server, discovery, dashboard, boot: _, snapshots: _, backups: _, bmc: _, seal: _, log: _, file: _ } =
            self;
        let Ports { enrolment, nodes, users, peers, http } = server.ports;
        [
            ("enrolment", Some(enrolment)),
            ("nodes", Some(nodes)),
            ("users", Some(users)),
            ("peers", Some(peers)),
            ("http", Some(http)),
            ("discovery.port", discovery.port),
            ("dashboard.port", dashboard.port),
        ]
    }

    /// Checks that no two listeners share a port.
    pub(super) fn check_ports(&self) -> Result<(), (&'static str, &'static str, String)> {
        let listeners = self.listeners();
        for (at, (setting, port)) in
            listeners.iter().enumerate().filter(|(_, (_, port))| port.is_some_and(|port| port != 0))
        {
            if let Some((other, _)) = listeners[..at].iter().find(|(_, taken)| taken == port) {
                let (section, key) = setting.split_once('.').unwrap_or(("server.ports", setting));
                return Err((section, key, format!("port {} is already used by {other}", port.unwrap_or_default())));
            }
        }
        Ok(())
    }
}
