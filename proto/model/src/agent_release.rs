//! Signed releases of the agent (docs/admin/upgrade-agents.md).
//!
//! A release is a binary and its [minisign](https://jedisct1.github.io/minisign/) signature. The signature's
//! trusted comment is `muster-agent VERSION ARCHITECTURE`.

use minisign_verify::{PublicKey, Signature};
use semver::Version;
use strum::{Display, EnumString};

use crate::{Facts, claim};

/// The name of the binary in an agent's artifact.
pub const BINARY: &str = "muster-agent";
/// The name of its signature.
pub const SIGNATURE: &str = "muster-agent.minisig";
/// The maximum size of either file, in bytes. An agent verifies them in memory.
pub const BYTES_MAX: u64 = 256 << 20;

/// Whether an agent can replace its own binary.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Display, EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum SelfUpdate {
    /// The agent was built without a release key.
    #[default]
    #[strum(serialize = "")]
    NoReleaseKey,
    /// A package manager owns the binary.
    Packaged,
    /// The machine has opted out.
    OptedOut,
    /// The binary's directory cannot be written.
    ReadOnly,
    /// The agent accepts signed releases.
    Enabled,
}

impl SelfUpdate {
    /// Returns what a machine has reported.
    #[must_use]
    pub fn of(facts: &Facts) -> Self {
        facts.self_update.parse().unwrap_or_default()
    }

    /// Returns why the agent does not update itself, and what to do instead.
    #[must_use]
    pub const fn refusal(self) -> Option<&'static str> {
        match self {
            Self::NoReleaseKey => Some("the agent was built without a release key; install a release on the machine"),
            Self::Packaged => Some("a package owns the agent; update it with `muster node patch`"),
            Self::OptedOut => Some("the machine has opted out; install the release on it"),
            Self::ReadOnly => Some("the agent's directory is read-only; update the machine's image"),
            Self::Enabled => None,
        }
    }
}

/// Checks that `version` is a semantic version without build metadata, such as `0.2.0`.
///
/// # Errors
/// Returns a message otherwise.
pub fn check_version(version: &str) -> Result<(), String> {
    let is_valid = claim::word(version) == version && Version::parse(version).is_ok_and(|it| it.build.is_empty());
    if is_valid { Ok(()) } else { Err("must be a version such as 0.2.0".to_owned()) }
}

/// Compares 2 semantic versions, apart from their build metadata. Returns `None` if either is invalid.
#[must_use]
pub fn compare(one: &str, other: &str) -> Option<std::cmp::Ordering> {
    Some(Version::parse(one).ok()?.cmp_precedence(&Version::parse(other).ok()?))
}

/// What a signature states about its binary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statement {
    /// The agent's version, such as `0.2.0`.
    pub version: String,
    /// The CPU architecture as the kernel names it.
    pub architecture: String,
}

fn decode(signature: &str) -> Result<Signature, String> {
    Signature::decode(signature).map_err(|_| "the signature is not in minisign's format".to_owned())
}

impl Statement {
    /// Reads the statement of a signature, without verifying it.
    ///
    /// # Errors
    /// Returns a message if the signature is malformed, or is that of another kind of file.
    pub fn unverified(signature: &str) -> Result<Self, String> {
        match Vec::from_iter(decode(signature)?.trusted_comment().split(' '))[..] {
            [BINARY, version, architecture] if check_version(version).is_ok() => {
                Ok(Self { version: version.to_owned(), architecture: claim::word(architecture) })
            }
            _ => Err("the signature is not that of an agent".to_owned()),
        }
    }

    /// Verifies that one of `keys` has signed `binary` with this statement. `keys` holds minisign public keys
    /// in Base64, separated by white space.
    ///
    /// # Errors
    /// Returns a message that says what is wrong.
    pub fn verify(&self, binary: &[u8], signature: &str, keys: &str) -> Result<(), String> {
        let (decoded, stated) = (decode(signature)?, Self::unverified(signature)?);
        let mut keys = keys.split_whitespace().flat_map(PublicKey::from_base64);
        let key = keys.find(|key| !matches!(key.verify_stream(&decoded), Err(minisign_verify::Error::UnexpectedKeyId)));
        let key = key.ok_or("none of this agent's release keys has signed it")?;
        key.verify(binary, &decoded, false).map_err(|_| "the binary or its signature was altered")?;
        if stated != *self {
            let (Self { version, architecture }, wanted) =
                (stated, format!("{} for {}", self.version, self.architecture));
            return Err(format!("it is signed as {version} for {architecture}, not as {wanted}"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A throwaway key, and minisign's signature of `agent`.
    const KEY: &str = "RWR1JUqgyeO728mSU0HGOXO5eyVEIRSIadGNSpO2h9/OhJ09kUYFt3yM";
    const SIGNED: &str = "untrusted comment: test\n\
        RUR1JUqgyeO72zs9EXaPnlS1YJ76nbh9w+S/ulgZd44yhiFMDp0In4rHtH2rP7/dw+GCaw5sFQDiszrZuIz0SipSnaC8QyuW5Qk=\n\
        trusted comment: muster-agent 0.2.0 aarch64\n\
        oIDZerGVnU6m7qpj7XGxp3RCUegN8k1nYleFODSo3hhSFitHMH52kXg9/VwrhTz7RLuXK7QoHcsh7Je7GIsTCA==";

    #[test]
    fn signature_holds_only_for_its_key_content_version_and_architecture() {
        let stated = Statement::unverified(SIGNED).unwrap();
        assert_eq!(stated.verify(b"agent", SIGNED, &format!("invalid {KEY}")), Ok(()));
        let newer = Statement { version: "0.3.0".into(), ..stated.clone() };
        let foreign = Statement { architecture: "x86_64".into(), ..stated.clone() };
        for (result, expected) in [
            (stated.verify(b"agent", SIGNED, ""), "release keys"),
            (stated.verify(b"agent", "", KEY), "format"),
            (stated.verify(b"other", SIGNED, KEY), "altered"),
            (newer.verify(b"agent", &SIGNED.replace("0.2.0", "0.3.0"), KEY), "altered"),
            (newer.verify(b"agent", SIGNED, KEY), "not as 0.3.0"),
            (foreign.verify(b"agent", SIGNED, KEY), "not as 0.2.0 for x86_64"),
        ] {
            assert!(result.as_ref().is_err_and(|why| why.contains(expected)), "{result:?}");
        }
    }

    #[test]
    fn versions_are_ordered_without_their_revision() {
        assert!(compare("0.10.0", "0.9.0+abc").unwrap().is_gt() && compare("0.2.0-rc.1", "0.2.0").unwrap().is_lt());
        assert!(compare("0.2.0", "0.2.0+abc").unwrap().is_eq());
    }
}
