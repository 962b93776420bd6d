//! The Secret that registers a bootstrap token with a cluster: `bootstrap-token-<id>` in
//! `kube-system`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use serde_json::{Map, Value, json};

use super::group::BootstrapGroup;
use super::redacted::SecretManifest;
use super::token::BootstrapToken;

/// The namespace of bootstrap token Secrets.
pub const NAMESPACE: &str = "kube-system";

/// The allowed usages of a bootstrap token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Usages {
    /// Whether the bootstrap signer signs `cluster-info` with the token. Required for token
    /// discovery. Each such token adds a signature to `cluster-info`.
    pub signing: bool,
    /// Whether the API server accepts the token as a bearer token. Required for TLS bootstrapping.
    pub authentication: bool,
}

impl Usages {
    /// Signing and authentication, which is kubeadm's default.
    pub const BOTH: Self = Self { signing: true, authentication: true };
    /// Only the `authentication` usage. This is Muster's default for a node's token, because file
    /// discovery does not need the `signing` usage.
    pub const AUTHENTICATION: Self = Self { signing: false, authentication: true };
    /// No usages. A token without usages serves as the owner of the `kubeadm-certs` Secret, so
    /// Kubernetes deletes that Secret when the token expires.
    pub const NONE: Self = Self { signing: false, authentication: false };

    /// Returns the names of the enabled usages, spelled and ordered as in kubeadm's configuration
    /// files.
    pub fn names(self) -> Vec<&'static str> {
        let named = [(self.signing, "signing"), (self.authentication, "authentication")];
        named.into_iter().filter(|(set, _)| *set).map(|(_, name)| name).collect()
    }
}

/// The contents of a bootstrap token Secret, other than the token itself.
#[derive(Debug, Clone)]
pub struct TokenSecret {
    /// The token's allowed usages.
    pub usages: Usages,
    /// The groups that the token authenticates as, in addition to `system:bootstrappers`.
    pub groups: Vec<BootstrapGroup>,
    /// The time at which the token cleaner deletes the Secret, truncated to seconds. `None` means
    /// that the token never expires.
    pub expires: Option<Timestamp>,
    /// A description shown in token listings. It must not contain secrets.
    pub description: Option<String>,
}

/// The error returned when a token has groups but lacks the `authentication` usage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a token with groups must have the authentication usage")]
pub struct GroupsWithoutAuthentication;

impl TokenSecret {
    /// Builds the Secret manifest for `token`.
    pub fn manifest(&self, token: &BootstrapToken) -> Result<SecretManifest, GroupsWithoutAuthentication> {
        if !self.groups.is_empty() && !self.usages.authentication {
            return Err(GroupsWithoutAuthentication);
        }
        let mut data = Map::new();
        let mut put = |key: &str, value: &str| data.insert(key.to_owned(), STANDARD.encode(value).into());
        put("token-id", token.id());
        put("token-secret", token.expose_secret());
        for usage in self.usages.names() {
            put(&format!("usage-bootstrap-{usage}"), "true");
        }
        if !self.groups.is_empty() {
            let groups: Vec<&str> = self.groups.iter().map(BootstrapGroup::as_str).collect();
            put("auth-extra-groups", &groups.join(","));
        }
        if let Some(expires) = self.expires {
            put("expiration", &rfc3339_seconds(expires));
        }
        if let Some(description) = &self.description {
            put("description", description);
        }
        Ok(SecretManifest::new(json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": { "name": object_name(token.id()), "namespace": NAMESPACE },
            "type": "bootstrap.kubernetes.io/token",
            "data": Value::Object(data),
        })))
    }
}

/// Returns the Secret name for a token ID.
pub fn object_name(token_id: &str) -> String {
    format!("bootstrap-token-{token_id}")
}

/// Formats a time as kubeadm does: RFC 3339 without fractional seconds, such as
/// `2026-11-23T02:40:23Z`.
fn rfc3339_seconds(time: Timestamp) -> String {
    time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

#[cfg(test)]
mod tests {
    use super::super::certs_secret;
    use super::*;
    use crate::testing;

    /// Loads a test vector and removes the metadata that the API server added.
    fn as_sent(name: &str) -> Value {
        let mut secret = testing::yaml(name);
        let metadata = secret["metadata"].as_object_mut().unwrap();
        metadata.retain(|key, _| key == "name" || key == "namespace");
        secret
    }

    #[test]
    fn token_secret_matches_kubeadm() {
        let token = BootstrapToken::parse("abcdef.0123456789abcdef").unwrap();
        let secret = TokenSecret {
            usages: Usages::BOTH,
            groups: vec![BootstrapGroup::parse(crate::group::KUBEADM_DEFAULT).unwrap()],
            expires: Some("2026-11-23T02:40:23.7Z".parse().unwrap()),
            description: None,
        };
        assert_eq!(
            secret.manifest(&token).unwrap().expose(),
            &as_sent("cluster-rsa/bootstrap-token-abcdef.secret.yaml")
        );
    }

    #[test]
    fn token_that_owns_the_kubeadm_certs_secret_cannot_be_used_to_authenticate_or_sign() {
        let token = BootstrapToken::parse("66mrsb.n7b9etwqzlmv0jj2").unwrap();
        let secret = TokenSecret {
            usages: Usages::NONE,
            groups: vec![],
            expires: Some("2026-11-22T04:40:23Z".parse().unwrap()),
            description: Some(certs_secret::OWNER_DESCRIPTION.to_owned()),
        };
        assert_eq!(
            secret.manifest(&token).unwrap().expose(),
            &as_sent("cluster-rsa/bootstrap-token-66mrsb.secret.yaml")
        );
    }

    #[test]
    fn token_with_extra_groups_is_rejected_unless_it_can_be_used_for_authentication() {
        let token = BootstrapToken::parse("abcdef.0123456789abcdef").unwrap();
        let secret = TokenSecret {
            usages: Usages { signing: true, authentication: false },
            groups: vec![BootstrapGroup::parse(crate::group::KUBEADM_DEFAULT).unwrap()],
            expires: None,
            description: None,
        };
        assert_eq!(secret.manifest(&token).unwrap_err(), GroupsWithoutAuthentication);
    }

    #[test]
    fn non_expiring_token_omits_expiration_key() {
        let token = BootstrapToken::parse("abcdef.0123456789abcdef").unwrap();
        let secret = TokenSecret { usages: Usages::AUTHENTICATION, groups: vec![], expires: None, description: None };
        let manifest = secret.manifest(&token).unwrap();
        let keys: Vec<&String> = manifest.expose()["data"].as_object().unwrap().keys().collect();
        assert_eq!(keys, ["token-id", "token-secret", "usage-bootstrap-authentication"]);
    }
}
