//! Identifiers. All but those of jobs are minted by the proposer; the state only compares them.

use std::{fmt, sync::Arc};

use serde::{Deserialize, Serialize, Serializer};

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

/// A machine (a UUID, minted at its first enrolment). It is stored and ordered as its text.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(from = "String")]
pub struct NodeId {
    /// The first eight bytes of the text. They nearly always decide a comparison, so a search among
    /// ten thousand ids reads no text but the one that it finds.
    prefix: u64,
    text: Arc<str>,
}

impl NodeId {
    /// The id as text.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_of_nodes_are_ordered_as_their_texts() {
        let texts = ["", "\0", "a", "a\0", "a\0b", "ab", "b", "12345678", "12345678\0", "123456789", "1234567é", "é"];
        for (one, other) in texts.iter().flat_map(|one| texts.map(|other| (*one, other))) {
            assert_eq!(NodeId::from(one).cmp(&other.into()), one.cmp(other), "{one:?} and {other:?}");
        }
    }
}
