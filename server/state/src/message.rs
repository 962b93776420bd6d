//! Messages that are stored as a code with arguments, and rendered only when they are displayed.
//!
//! Replicas must agree on every byte of the state, so stored wording could change only with a new
//! [state version](crate::version). The state machine therefore never stores a sentence of its own.
//! It calls a constructor such as `msg::token_revoked(&id)`, and stores the result as
//! `["token_revoked",["abcdef"]]`. The wording is in each feature's `messages` module.
//!
//! The wording may change at any time. Codes, and the order of their arguments, are part of the
//! stored format.

use std::{borrow::Cow, fmt};

use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Digest, FleetId, JobId, NodeId, NodeName, PauseReason, Phase, TokenId,
    command::NodeAction,
    limits,
    maintenance::record::Purpose,
    record::{JobKind, LinkCondition, LockKind, Origin, Role, UserRole},
    version::Version,
};
use crate::{
    audit, certificate_renewal, clusters, configuration, csr,
    enrolment::{
        self,
        messages::{identity, tokens},
    },
    etcd, etcd_backup,
    fleet::{self, messages::data_keys},
    jobs, join, maintenance, nodes, oidc, servers, snapshot_copy, users,
};

/// The maximum number of items in a [`Message::list`]. Further items are only counted.
pub(crate) const LIST_MAX: usize = 64;

/// The maximum length of a reason that a user gives with `--reason`, in bytes. It leaves room
/// for the rest of the message.
const USER_REASON_MAX: usize = limits::TEXT_MAX / 2;

/// The code of a [`Message::list`], the only code with a variable number of arguments.
const LIST: &str = "list";

/// Text for users. [`Display`](fmt::Display) renders it, truncated to [`limits::TEXT_MAX`] bytes.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Message {
    /// Data that is shown as is: a name, a number, or text that arrived in a command.
    Text(String),
    /// The code of a template, and the arguments to insert into it.
    Coded(Cow<'static, str>, Box<[Message]>),
}

/// Declares a feature's messages as `code(arguments) = "template";`. Generates one constructor per
/// code, and the function that renders them.
macro_rules! messages {
    ($($code:ident($($argument:ident),*) = $template:literal $(, $value:expr)*;)*) => {
        $(#[doc = concat!("Returns the message `", stringify!($code), "`.")]
        pub fn $code($($argument: &dyn $crate::message::ToMessage),*) -> $crate::Message {
            $crate::Message::Coded(stringify!($code).into(), Box::new([$($argument.to_message()),*]))
        })*

        pub(crate) fn render(code: &str, arguments: &[$crate::Message]) -> Option<String> {
            match (code, arguments) {
                $((stringify!($code), [$($argument),*]) => Some(format!($template $(, $value)*)),)*
                _ => None,
            }
        }
    };
}

pub(crate) use messages;

mod common;

/// The constructors of all messages. They share this namespace, so a message code that is declared
/// twice fails to compile.
pub mod msg {
    pub use super::common::*;
    pub use crate::{
        addons::messages::*,
        artifacts::messages::*,
        audit::messages::*,
        ca_rotation::messages::*,
        certificate_renewal::messages::*,
        clusters::messages::*,
        configuration::messages::*,
        csr::messages::*,
        disruption::messages::*,
        enrolment::messages::{identity::*, tokens::*, *},
        etcd::messages::*,
        etcd_backup::messages::*,
        fleet::messages::{data_keys::*, *},
        install::messages::*,
        jobs::messages::*,
        join::messages::*,
        maintenance::messages::*,
        nodes::messages::*,
        oidc::messages::*,
        operation::messages::*,
        order::messages::*,
        power::messages::*,
        removal::messages::*,
        restore::messages::*,
        servers::messages::*,
        snapshot_copy::messages::*,
        users::messages::*,
        virtual_ip::messages::*,
    };
}

fn render(code: &str, arguments: &[Message]) -> Option<String> {
    [
        crate::addons::messages::render,
        crate::artifacts::messages::render,
        audit::messages::render,
        fleet::messages::render,
        crate::ca_rotation::messages::render,
        certificate_renewal::messages::render,
        clusters::messages::render,
        common::render,
        configuration::messages::render,
        csr::messages::render,
        crate::disruption::messages::render,
        data_keys::render,
        enrolment::messages::render,
        etcd::messages::render,
        etcd_backup::messages::render,
        snapshot_copy::messages::render,
        identity::render,
        crate::install::messages::render,
        jobs::messages::render,
        join::messages::render,
        maintenance::messages::render,
        nodes::messages::render,
        crate::operation::messages::render,
        crate::order::messages::render,
        crate::power::messages::render,
        crate::removal::messages::render,
        crate::restore::messages::render,
        servers::messages::render,
        tokens::render,
        users::messages::render,
        oidc::messages::render,
        crate::virtual_ip::messages::render,
    ]
    .iter()
    .find_map(|render| render(code, arguments))
}

impl Message {
    /// Checks whether this is the empty message, which stands for "none".
    pub fn is_empty(&self) -> bool {
        matches!(self, Self::Text(text) if text.is_empty())
    }

    /// Returns the untrusted text that this message quotes from a machine, if any.
    pub fn quoted_text(&self) -> Option<&str> {
        let Self::Coded(code, arguments) = self else { return None };
        match arguments.last() {
            Some(Self::Text(text)) if code == "quote" => Some(text),
            Some(_) | None => arguments.iter().find_map(Self::quoted_text),
        }
    }

    /// Returns the `reason` that a user gave, or `default` if it is empty.
    pub(crate) fn user_reason_or(reason: &str, default: Self) -> Self {
        if reason.is_empty() { default } else { Self::Text(limits::clip_to(reason, USER_REASON_MAX)) }
    }

    /// Creates a comma-separated list.
    pub fn list(items: impl IntoIterator<Item = impl ToMessage>) -> Self {
        let mut items = items.into_iter();
        let list = Self::Coded(LIST.into(), items.by_ref().take(LIST_MAX).map(|item| item.to_message()).collect());
        match items.count() {
            0 => list,
            more => msg::concat(&list, &msg::and_more(&more)),
        }
    }

    /// Returns a copy in which each argument is truncated to `max` bytes.
    pub(crate) fn clip_to(&self, max: usize) -> Self {
        match self {
            Self::Text(text) => Self::Text(limits::clip_to(text, max)),
            Self::Coded(code, all) => Self::Coded(code.clone(), all.iter().map(|one| one.clip_to(max)).collect()),
        }
    }
}

impl Default for Message {
    fn default() -> Self {
        Self::Text(String::new())
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let join = |items: &[Self]| items.iter().map(Self::to_string).collect::<Vec<_>>().join(", ");
        let text = match self {
            Self::Text(text) => return f.pad(text),
            Self::Coded(code, items) if code == LIST => join(items),
            // A server may read a code from a newer release, for example in a peer's reply.
            Self::Coded(code, all) => render(code, all).unwrap_or_else(|| format!("{code}({})", join(all))),
        };
        f.pad(&limits::clip(&text))
    }
}

/// Formats the rendered text in quotes, like a string. Templates use this as `{name:?}`.
impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.to_string(), f)
    }
}

impl From<&str> for Message {
    fn from(text: &str) -> Self {
        Self::Text(limits::clip(text))
    }
}

impl From<String> for Message {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

/// A value that can be an argument of a message.
pub trait ToMessage {
    /// Converts the value to a message.
    fn to_message(&self) -> Message;
}

impl ToMessage for Message {
    fn to_message(&self) -> Message {
        self.clone()
    }
}

impl<T: ToMessage + ?Sized> ToMessage for &T {
    fn to_message(&self) -> Message {
        T::to_message(self)
    }
}

impl<T: ToMessage> ToMessage for Option<T> {
    fn to_message(&self) -> Message {
        self.as_ref().map(T::to_message).unwrap_or_default()
    }
}

/// Implements [`ToMessage`] for types that are inserted into a message as they are displayed, such
/// as numbers and IDs.
macro_rules! data {
    ($format:literal: $($type:ty),*) => {
        $(impl ToMessage for $type {
            fn to_message(&self) -> Message {
                format!($format, self).into()
            }
        })*
    };
}

data!("{}": str, String, u32, u64, usize, Digest, Version, ClusterId, FleetId, JobId, NodeId, NodeName, TokenId);
data!("{}": muster_model::ca_rotation::SigningKey, crate::ca_rotation::record::RotationPass);
data!("{}": JobKind, NodeAction, Origin, PauseReason, LockKind, Phase, Purpose, Role);
data!("{}": muster_model::condition::ClusterCondition, muster_model::condition::ConditionStatus);
data!("{}": crate::operation::Kind, crate::power::record::PowerState);
data!("{:?}": LinkCondition, UserRole);
