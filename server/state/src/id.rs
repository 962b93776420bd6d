//! Identifiers. All but those of jobs are minted by the proposer; the state only compares them.

use std::fmt;

use serde::{Deserialize, Serialize};

macro_rules! text_id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub String);

        impl $name {
            /// The id as text.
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
    /// One Muster installation (a UUID).
    FleetId
}
text_id! {
    /// A Kubernetes cluster (a UUID; its name can be chosen by people and is unique too).
    ClusterId
}
text_id! {
    /// A machine (a UUID, minted at its first enrolment).
    NodeId
}
text_id! {
    /// A job: the name of a step within its attempt, such as `init`, or `job-<n>` for a task or an
    /// order, which is unique in the fleet for ever. Only compared, never taken apart.
    JobId
}

impl JobId {
    /// The id of the task or order with that number.
    pub fn numbered(number: u64) -> Self {
        Self(format!("job-{number}"))
    }
}

text_id! {
    /// The public part of an enrolment token or of a bootstrap token. Never holds the secret part.
    TokenId
}
