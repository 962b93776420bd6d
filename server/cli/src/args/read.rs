//! Arguments of the read-only commands: status, describe, wait, events and logs.

use clap::{Args, ValueEnum as _, builder::PossibleValuesParser};
use muster_model::{maintenance::label_selector::LabelSelector, unit_log::Unit};
use strum::VariantArray as _;

use crate::common_args::Kind;
use crate::common_args::values::{self, Condition, Subject};
use crate::selection::parse_selector;

/// Arguments of `muster status`.
#[derive(Debug, Args)]
pub struct StatusArgs {
    /// Report only the servers, and the clusters with these labels, e.g. env=prod
    #[arg(short = 'l', long, value_name = "LABELS", value_parser = parse_selector)]
    pub selector: Option<LabelSelector>,
}

/// Arguments of `muster describe`.
#[derive(Debug, Args)]
pub struct DescribeArgs {
    /// Node name, cluster name or operation ID, or any kind that `muster get` lists
    ///
    /// A node can also be selected by hostname, serial number or ID. To give both a kind and an ID,
    /// write `KIND ID` or `KIND/ID`.
    #[arg(value_name = "NAME")]
    pub kind: String,
    /// Name, ID, or ID prefix of at least 8 characters; only if the first argument is a resource
    /// kind
    pub id: Option<String>,
}

impl DescribeArgs {
    /// Returns the resource's kind and ID, or `None` if the arguments do not give both. The ID of an
    /// operation implies its kind.
    pub(crate) fn resource(&self) -> Option<(Kind, &str)> {
        let (kind, id) = match (&self.id, self.kind.split_once('/')) {
            (Some(id), None) => (self.kind.as_str(), id.as_str()),
            (None, Some(both)) => both,
            (None, None) if is_operation_id(&self.kind) => return Some((Kind::Operations, self.kind.as_str())),
            (Some(_), Some(_)) | (None, None) => return None,
        };
        let kind = Kind::from_str(kind, false).ok()?;
        (!id.is_empty()).then_some((kind, id))
    }
}

fn is_operation_id(text: &str) -> bool {
    text.strip_prefix("op-").is_some_and(|number| number.parse::<u64>().is_ok())
}

/// Arguments of `muster wait`.
#[derive(Debug, Args)]
pub struct WaitArgs {
    /// Resource to wait for: node/ID, cluster/NAME or fleet
    #[arg(value_parser = Subject::parse)]
    pub subject: Subject,
    /// Condition to wait for, e.g. phase=Ready (node) or ready (cluster)
    ///
    /// For a node: phase=Ready. For a cluster: ready, control-planes=3,workers=40 or
    /// version=v1.36.3. For both: condition=TYPE, which waits until that condition is healthy.
    /// `ready` also waits until the cluster matches its cluster file. For the fleet: voters=3.
    #[arg(long = "for", value_parser = Condition::parse, value_name = "CONDITION")]
    pub condition: Condition,
}

/// Arguments of `muster events`.
#[derive(Debug, Args)]
pub struct EventsArgs {
    /// Watch for new events after listing
    #[arg(short, long)]
    pub watch: bool,
    /// Start time: a duration such as 1h, or a UTC time (2026-12-01, 2026-12-01T08:00)
    #[arg(long, value_parser = values::Since::parse, value_name = "WHEN")]
    pub since: Option<values::Since>,
    /// Show only this node's events: name, ID, or ID prefix of at least 8 characters
    #[arg(long, value_name = "NODE")]
    pub node: Option<String>,
}

/// Arguments of `muster logs`.
#[derive(Debug, Args)]
pub struct LogsArgs {
    /// Node name or ID, optionally prefixed with node/
    pub node: String,
    /// Stream new output as it arrives
    #[arg(short, long)]
    pub follow: bool,
    /// Read up to 1,000 lines of this log from the machine instead (administrators only)
    #[arg(long, value_parser = PossibleValuesParser::new(Unit::VARIANTS.iter().map(<&str>::from)))]
    pub unit: Option<String>,
    /// Start time for --unit: a duration such as 1h, or a UTC time (2026-12-01, 2026-12-01T08:00)
    #[arg(long, value_parser = values::Since::parse, value_name = "WHEN", requires = "unit")]
    pub since: Option<values::Since>,
}
