//! The `[boot]` section: files and iPXE profiles for network boot.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The maximum length of the configured kernel arguments, in bytes. It leaves room for Muster's own
/// arguments in the 2,048-byte kernel command line.
const ARGS_MAX: usize = 1536;

/// The `[boot]` section, which configures network boot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Boot {
    /// The directory with the boot files of this Muster release, as installed by its package. It
    /// may be missing.
    pub files: PathBuf,
    /// The addresses (`HOST:PORT`) from which machines download boot files. By default, each
    /// enrolment address is used, with its port replaced by this server's HTTP port.
    pub urls: Vec<String>,
    /// The name of the uploaded OS image that `/boot/ipxe` boots. If empty, it boots the only one.
    pub image: String,
    /// The URL of the kernel that `/boot/ipxe` boots instead of an uploaded OS image.
    pub kernel: String,
    /// The URL of the initramfs that `/boot/ipxe` boots.
    pub initrd: String,
    /// Additional kernel arguments for `/boot/ipxe`, and for uploaded OS images.
    pub args: String,
    /// The profiles that `/boot/ipxe/NAME` boots, by name.
    pub profiles: BTreeMap<String, BootProfile>,
}

/// A kernel, initramfs and arguments to boot. iPXE expands variables such as `${buildarch}` in
/// these values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct BootProfile {
    /// The URL of the kernel.
    pub kernel: String,
    /// The URL of the initramfs.
    pub initrd: String,
    /// Additional kernel arguments.
    pub args: String,
}

impl Default for Boot {
    fn default() -> Self {
        let BootProfile { kernel, initrd, args } = BootProfile::default();
        let files = PathBuf::from("/usr/lib/muster/boot");
        Self { files, urls: Vec::new(), image: String::new(), kernel, initrd, args, profiles: BTreeMap::new() }
    }
}

impl Boot {
    /// Returns the boot profile called `name`. If `name` is `None`, returns the default profile,
    /// which is set directly under `[boot]` and may be empty.
    #[must_use]
    pub fn profile(&self, name: Option<&str>) -> Option<BootProfile> {
        let own = || BootProfile { kernel: self.kernel.clone(), initrd: self.initrd.clone(), args: self.args.clone() };
        name.map_or_else(|| Some(own()), |name| self.profiles.get(name).cloned())
    }

    /// Validates the `[boot]` section. An error contains the name of the invalid setting and the
    /// reason.
    pub(super) fn check(&self) -> Result<(), (&'static str, String)> {
        if !self.image.is_empty() && !self.kernel.is_empty() {
            return Err(("image", "cannot be combined with kernel: remove one of them".to_owned()));
        }
        let own = self.profile(None).unwrap_or_default();
        if own.kernel.is_empty() && own.initrd.is_empty() { own.check_args() } else { own.check() }?;
        for (name, profile) in &self.profiles {
            muster_model::names::check_subdomain(name).map_err(|why| ("profiles", why))?;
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
        let mut arguments = self.args.split_whitespace();
        let why = if self.args.len() > ARGS_MAX {
            format!("is longer than {ARGS_MAX} bytes: the kernel would drop the arguments that Muster appends")
        } else if !self.args.bytes().all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace()) {
            "must be ASCII".to_owned()
        } else if self.args.contains("muster.token=") {
            "must not hold a token: anyone who can reach the port can read the script".to_owned()
        } else if arguments.any(|argument| ["||", "&&", ";"].contains(&argument) || argument.starts_with('#')) {
            "must not contain ||, &&, ; or a # comment: the arguments that Muster appends would be lost".to_owned()
        } else {
            return Ok(());
        };
        Err(("args", why))
    }
}
