//! Identifier types. Except for job IDs, the server that submits a command generates the IDs, and
//! the state machine only compares them.

use std::{fmt, sync::Arc};

use serde::{Deserialize, Serialize, Serializer};

macro_rules! text_id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub String);

        impl $name {
            /// Returns the ID as a string.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl From<&str> for $name {
            fn from(text: &str) -> Self {
                Self(text.to_owned())
            }
        }
    };
}

text_id! {
    /// The ID of a Muster installation (a UUID).
    FleetId
}
text_id! {
    /// The ID of a Kubernetes cluster (a UUID). A cluster also has a unique, user-chosen name.
    ClusterId
}
text_id! {
    /// The ID of a job. A join step's ID is its name, such as `init`, and is unique only within one
    /// join attempt. Other jobs use `job-<n>`, which is never reused in the fleet. IDs are only
    /// compared, never parsed.
    JobId
}

impl JobId {
    /// Returns the job ID `job-<number>`. Join steps use their names as IDs instead.
    pub fn numbered(number: u64) -> Self {
        Self(format!("job-{number}"))
    }
}

text_id! {
    /// The public ID of an enrolment token or a bootstrap token. It never contains the secret.
    TokenId
}

/// The ID of a machine: a UUID generated at its first enrolment. It is stored and ordered as a
/// string.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(from = "String")]
pub struct NodeId {
    /// The first 8 bytes of the ID, stored inline for speed. They decide almost every comparison,
    /// so a lookup rarely has to read the full string.
    prefix: u64,
    text: Arc<str>,
}

impl NodeId {
    /// Returns the ID as a string.
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl From<&str> for NodeId {
    fn from(text: &str) -> Self {
        let mut prefix = [0; 8];
        prefix.iter_mut().zip(text.bytes()).for_each(|(place, byte)| *place = byte);
        Self { prefix: u64::from_be_bytes(prefix), text: text.into() }
    }
}

impl From<String> for NodeId {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

impl Serialize for NodeId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.text)
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
