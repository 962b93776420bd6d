//! The package repository from which machines install a Kubernetes upgrade.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{digest_fault, location_fault};
use crate::is_default;

/// A template for the package repository of each Kubernetes version. URLs may contain `{minor}`
/// (`1.34`), `{version}` (`1.34.3`) and `{format}` (`deb` or `rpm`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct PackageRepository {
    /// The URL of a flat apt repository or of an RPM repository.
    pub url: String,
    /// The OpenPGP public key that signs the repository. If absent, a machine must already trust
    /// the key. Signatures are always verified.
    #[serde(default, skip_serializing_if = "is_default")]
    pub signing_key: Option<SigningKey>,
}

/// The location of a package repository's public key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SigningKey {
    /// An `http://` or `https://` URL, or an absolute path on the machines.
    pub url: String,
    /// The SHA-256 of the key file, as 64 hexadecimal digits. Optional for a path.
    #[serde(default, skip_serializing_if = "is_default")]
    pub sha256: String,
}

/// Replaces the placeholders in `template` for a Kubernetes `version` such as `v1.34.3` and a
/// package `format`, which is `deb` or `rpm`.
#[must_use]
pub fn expand(template: &str, version: &str, format: &str) -> String {
    let version = version.trim_start_matches('v');
    let minor = version.split('.').take(2).collect::<Vec<_>>().join(".");
    template.replace("{minor}", &minor).replace("{version}", version).replace("{format}", format)
}

fn template_fault(template: &str) -> Option<&'static str> {
    // The URL is written into the package manager's configuration, where other characters have a
    // meaning.
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~:/%+@[]".contains(&byte);
    location_fault(template).or_else(|| {
        (!expand(template, "v1.0.0", "deb").bytes().all(is_allowed))
            .then_some("its url may contain only letters, digits, -._~:/%+@[], {minor}, {version} and {format}")
    })
}

impl PackageRepository {
    /// Validates the URL and the signing key.
    ///
    /// # Errors
    /// Returns a message that describes the first problem.
    pub fn check(&self) -> Result<(), String> {
        if !["http://", "https://", "file:///"].iter().any(|scheme| self.url.starts_with(scheme)) {
            return Err("its url must begin with http://, https:// or file:///".to_owned());
        }
        if let Some(fault) = template_fault(self.url.strip_prefix("file://").unwrap_or(&self.url)) {
            return Err(fault.to_owned());
        }
        let Some(SigningKey { url, sha256 }) = &self.signing_key else { return Ok(()) };
        let needs_digest = !url.starts_with('/') || !sha256.is_empty();
        let fault = template_fault(url).or_else(|| digest_fault(sha256).filter(|_| needs_digest));
        fault.map_or(Ok(()), |fault| Err(format!("signingKey: {fault}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_valid(url: &str, key: Option<(&str, usize)>) -> bool {
        let signing_key = key.map(|(url, digits)| SigningKey { url: url.into(), sha256: "a".repeat(digits) });
        PackageRepository { url: url.into(), signing_key }.check().is_ok()
    }

    #[test]
    fn placeholders_are_replaced_with_the_version_and_the_package_format() {
        assert_eq!(expand("https://a/v{minor}/{version}/{format}/", "v1.34.3", "rpm"), "https://a/v1.34/1.34.3/rpm/");
    }

    #[test]
    fn repository_url_cannot_contain_credentials_options_or_unknown_placeholders() {
        assert!(is_valid("https://a/core:/v{minor}/deb/", None) && is_valid("file:///srv/{version}", None));
        for url in ["/srv", "https://me:pw@a/", "https://a/ [trusted=yes]", "https://a\ngpgcheck=0", "https://a/{x}"] {
            assert!(!is_valid(url, None), "{url}");
        }
    }

    #[test]
    fn signing_key_needs_a_digest_unless_it_is_a_local_path() {
        let keys = [("/key.asc", 0), ("https://a/key", 64), ("https://a/key", 0), ("/key.asc", 63), ("key.asc", 64)];
        assert_eq!(keys.map(|key| is_valid("https://a/", Some(key))), [true, true, false, false, false]);
    }
}
