//! The group that a bootstrap token authenticates as, `system:bootstrappers:…`.

use std::fmt;

pub use muster_model::Role;

/// The prefix of every bootstrap group name.
const PREFIX: &str = "system:bootstrappers:";
/// The maximum number of characters in a bootstrap group name after `system:bootstrappers:`.
const REST_MAX: usize = 256;

/// kubeadm's default group for bootstrap tokens. Its members can read `kubeadm-certs`, and their
/// CSRs are approved automatically.
pub const KUBEADM_DEFAULT: &str = "system:bootstrappers:kubeadm:default-node-token";

/// A group name that the API server accepts: `\Asystem:bootstrappers:[a-z0-9:-]{0,255}[a-z0-9]\z`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct BootstrapGroup(String);

/// An error parsing a bootstrap group name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GroupError {
    /// The group name does not start with `system:bootstrappers:`.
    #[error("group {0:?} does not begin with {PREFIX:?}")]
    Prefix(String),
    /// The group name after `system:bootstrappers:` is empty, is too long, or contains an invalid
    /// character.
    #[error(
        "group {0:?} must have 1 to {REST_MAX} characters after {PREFIX:?}, each of a-z, 0-9, ':' or '-', the last a letter or digit"
    )]
    Form(String),
}

impl BootstrapGroup {
    /// Parses a group name.
    pub fn parse(text: &str) -> Result<Self, GroupError> {
        let rest = text.strip_prefix(PREFIX).ok_or_else(|| GroupError::Prefix(text.to_owned()))?;
        let allowed = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit();
        let fits = rest.len() <= REST_MAX
            && rest.bytes().all(|b| allowed(b) || matches!(b, b':' | b'-'))
            && rest.bytes().last().is_some_and(allowed);
        match fits {
            true => Ok(Self(text.to_owned())),
            false => Err(GroupError::Form(text.to_owned())),
        }
    }

    /// Returns the group for Muster's tokens, `system:bootstrappers:muster:<cluster>:<role>`. The
    /// `rbac` module defines its permissions.
    pub fn for_cluster_role(cluster: &str, role: Role) -> Result<Self, GroupError> {
        Self::parse(&format!("{PREFIX}muster:{cluster}:{role}"))
    }

    /// Returns the group name.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for BootstrapGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn muster_group_name_includes_cluster_and_role() {
        let group = BootstrapGroup::for_cluster_role("prod", Role::Worker).unwrap();
        assert_eq!(group.as_str(), "system:bootstrappers:muster:prod:worker");
        let group = BootstrapGroup::for_cluster_role("prod", Role::ControlPlane).unwrap();
        assert_eq!(group.as_str(), "system:bootstrappers:muster:prod:control-plane");
    }

    #[test]
    fn kubeadm_default_group_is_valid() {
        assert_eq!(BootstrapGroup::parse(KUBEADM_DEFAULT).unwrap().as_str(), KUBEADM_DEFAULT);
    }

    #[test]
    fn invalid_group_names_are_rejected() {
        for text in [
            "system:masters",
            "system:bootstrappers",
            "system:bootstrappers:",
            "system:bootstrappers:a:",
            "system:bootstrappers:a-",
            "system:bootstrappers:A",
            "system:bootstrappers:a.b",
            "system:bootstrappers:a\n",
            " system:bootstrappers:a",
        ] {
            assert!(BootstrapGroup::parse(text).is_err(), "{text:?}");
        }
        assert!(BootstrapGroup::parse(&format!("{PREFIX}{}", "a".repeat(256))).is_ok());
        assert!(BootstrapGroup::parse(&format!("{PREFIX}{}", "a".repeat(257))).is_err());
    }
}
