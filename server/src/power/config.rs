//! The `[bmc]` section.

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

/// The settings of power control. All voters need the same values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Bmc {
    /// The CIDRs in which this server may connect to BMCs. If empty, it connects to none.
    pub networks: Vec<String>,
}

impl Bmc {
    /// Parses the networks. An error names the invalid entry.
    pub(crate) fn networks(&self) -> Result<Vec<IpNet>, String> {
        let parse = |text: &String| text.parse().map_err(|_| format!("{text:?} is not a CIDR such as 192.0.2.0/24"));
        self.networks.iter().map(parse).collect()
    }
}
