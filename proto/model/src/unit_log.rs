//! The messages with which a server reads a log on a machine. They travel through a tunnel as one
//! JSON document per line: a [`Query`] to the agent, and then [`Record`]s back.

use serde::{Deserialize, Serialize};
use strum::{Display, EnumString, IntoStaticStr, VariantArray};

/// The maximum number of existing lines that one query returns.
pub const LINES_MAX: usize = 1000;
/// The maximum size of one message, in bytes. An agent shortens a line's text to an eighth of this,
/// which leaves room for JSON's escapes.
pub const MESSAGE_BYTES_MAX: usize = 32 * 1024;

/// The logs that may be read. Nothing else on a machine can be named.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Display, EnumString, IntoStaticStr, VariantArray,
)]
#[strum(serialize_all = "kebab-case")]
pub enum Unit {
    /// The journal of `kubelet.service`.
    Kubelet,
    /// The journal of `containerd.service`.
    Containerd,
    /// The kernel's messages in the journal.
    Kernel,
    /// The static Pod of etcd.
    Etcd,
    /// The static Pod of the API server.
    KubeApiserver,
    /// The static Pod of the controller manager.
    KubeControllerManager,
    /// The static Pod of the scheduler.
    KubeScheduler,
}

/// A request for the newest lines of a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Query {
    /// The log.
    pub unit: Unit,
    /// The name of the machine's Node, which is part of the names of its static Pods.
    pub node_name: String,
    /// The time of the oldest line that is wanted, in Unix milliseconds.
    pub since_ms: u64,
    /// Whether the agent keeps sending new lines.
    pub follow: bool,
}

/// One message of an agent's response. All text is untrusted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// A line with known secrets redacted.
    Line {
        /// When it was logged, in Unix microseconds by the machine's clock.
        at_us: u64,
        /// Its text.
        text: String,
    },
    /// The last message if the log cannot be read, with the reason.
    Failed(String),
    /// The last message if all lines have been sent.
    End,
}
