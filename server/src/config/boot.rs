//! What machines fetch that boot over the network, and what they boot.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The longest kernel command line is 2,048 bytes, and Muster's own arguments need some of them.
const ARGS_MAX: usize = 1536;

/// The section `[boot]`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Boot {
    /// The folder of this release's files, as its package brings them. It may be missing.
    pub files: PathBuf,
    /// `HOST:PORT` of every voter's HTTP listener, as written into boot scripts; empty: the hosts
    /// where machines enrol, with this server's port.
    pub urls: Vec<String>,
    /// URL of the kernel that `/boot/ipxe` boots; empty: the request must name one.
    pub kernel: String,
    /// URL of its image, an initramfs.
    pub initrd: String,
    /// Its further kernel arguments.
    pub args: String,
    /// What `/boot/ipxe/NAME` boots, by name.
    pub profiles: BTreeMap<String, BootProfile>,
}

/// What a machine boots. iPXE expands its variables in these texts, such as `${buildarch}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct BootProfile {
    /// URL of the kernel.
    pub kernel: String,
    /// URL of the image, an initramfs.
    pub initrd: String,
    /// Further kernel arguments.
    pub args: String,
}

impl Default for Boot {
    fn default() -> Self {
        let BootProfile { kernel, initrd, args } = BootProfile::default();
        let files = PathBuf::from("/usr/lib/muster/boot");
        Self { files, urls: Vec::new(), kernel, initrd, args, profiles: BTreeMap::new() }
    }
}

impl Boot {
    /// The profile of that name. Without a name, the section's own keys, which may be empty.
    #[must_use]
    pub fn profile(&self, name: Option<&str>) -> Option<BootProfile> {
        let own = || BootProfile { kernel: self.kernel.clone(), initrd: self.initrd.clone(), args: self.args.clone() };
        name.map_or_else(|| Some(own()), |name| self.profiles.get(name).cloned())
    }

    /// The key that is wrong, and why.
    pub(super) fn check(&self) -> Result<(), (&'static str, String)> {
        let own = self.profile(None).unwrap_or_default();
        if own.kernel.is_empty() && own.initrd.is_empty() { own.check_args() } else { own.check() }?;
        for (name, profile) in &self.profiles {
            muster_cluster::names::check_subdomain(name).map_err(|why| ("profiles", why))?;
            profile.check().map_err(|(key, why)| ("profiles", format!("{name}: {key} {why}")))?;
        }
        Ok(())
    }
}

impl BootProfile {
    fn check(&self) -> Result<(), (&'static str, String)> {
        let images = self.initrd.split_whitespace().chain(self.initrd.trim().is_empty().then_some(""));
        for (key, url) in [("kernel", self.kernel.as_str())].into_iter().chain(images.map(|url| ("initrd", url))) {
            if !url.contains("://") || !url.bytes().all(|byte| byte.is_ascii_graphic()) {
                return Err((key, "must be a URL without spaces, such as http://files.example.org/NAME".to_owned()));
            }
        }
        self.check_args()
    }

    fn check_args(&self) -> Result<(), (&'static str, String)> {
        let mut words = self.args.split_whitespace();
        let why = if self.args.len() > ARGS_MAX {
            format!("is longer than {ARGS_MAX} bytes: the kernel would cut Muster's own arguments off")
        } else if !self.args.bytes().all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace()) {
            "must be ASCII".to_owned()
        } else if self.args.contains("muster.token=") {
            "must not hold a token: everybody who reaches the port can read the script".to_owned()
        } else if words.any(|word| ["||", "&&", ";"].contains(&word) || word.starts_with('#')) {
            "has one of || && ; # as a word: Muster's own arguments, which follow, would be lost".to_owned()
        } else {
            return Ok(());
        };
        Err(("args", why))
    }
}
