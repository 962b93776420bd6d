//! The limits of `muster cluster snapshot open`, and the messages with which a server reads the copy.
//!
//! A tunnel carries one request. The server sends a [`Query`] and the agent a [`Head`], each as one line of
//! JSON. A response's body follows in chunks, each preceded by its length as a big-endian `u32`. An empty
//! chunk ends it. A query has no method and no body, so it cannot express a write.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// How long a copy can be read, counted from the user's request.
pub const LIFETIME: Duration = Duration::from_secs(3600);
/// How long a copy outlasts its last request. It allows the client to change to another server.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(45);
/// The number of requests that a copy serves at once. Each uses one of its agent's 32 tunnels.
pub const READS_MAX: usize = 8;
/// The maximum size of a query's path, and of its `Accept` header, in bytes.
pub const FIELD_BYTES_MAX: usize = 4096;
/// The maximum size of a line or a chunk, in bytes.
pub const MESSAGE_BYTES_MAX: usize = 32 * 1024;
/// The reason with which a server refuses to read a copy after its [`LIFETIME`].
pub const EXPIRED: &str = "CopyExpired";

/// A GET request to the API server of a copy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Query {
    /// The ID of the job that runs the copy. No other copy answers.
    pub job: String,
    /// The path and the query string, percent-encoded.
    pub path: String,
    /// The value of the `Accept` header.
    pub accept: String,
}

/// The start of an agent's answer. All of it is untrusted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Head {
    /// The API server has responded, and the body follows.
    Response {
        /// The HTTP status code.
        status: u16,
        /// The value of the `Content-Type` header.
        content_type: String,
    },
    /// There is no response, for this reason.
    Failed(String),
}
