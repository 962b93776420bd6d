//! Stores the device key in a UEFI variable. This key identifies a diskless machine across reboots.
//! It is created only with a Muster server's permission. Unlike a key in a TPM, it can be copied by
//! root.

use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as P256, EcdsaKeyPair, KeyPair as _};
use rustix::fs::{IFlags, ioctl_getflags, ioctl_setflags};
use zeroize::Zeroizing;

use super::Proof;

/// The variable's file name in efivarfs: its name followed by Muster's vendor GUID.
pub(super) const VARIABLE: &str = "MusterDeviceKey-6b1f0c5e-7d52-4c8a-9e34-2f8a51d7c0b9";
/// The attribute header of the efivarfs file: non-volatile, with boot service and runtime access.
const ATTRIBUTES: [u8; 4] = 7_u32.to_le_bytes();

/// Checks whether a device key is stored in a UEFI variable.
pub(super) fn has_key(variables: &Path) -> bool {
    fs::metadata(variables.join(VARIABLE)).is_ok_and(|file| file.len() > 0)
}

/// Signs `message` with the device key stored in a UEFI variable. `may_make` allows a missing key
/// to be created. Returns `None` if there is no key.
pub(super) fn sign(variables: &Path, message: &[u8], may_make: bool) -> io::Result<Option<Proof>> {
    let path = variables.join(VARIABLE);
    let mut stored = match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Zeroizing::default(),
        read => Zeroizing::new(read?),
    };
    // A write that the firmware rejected leaves an empty file.
    if stored.is_empty() {
        if !may_make {
            return Ok(None);
        }
        create_key(&path)?;
        // Read the key back, so that only a key that the firmware has stored is bound to the node.
        stored = Zeroizing::new(fs::read(&path)?);
    }
    let damaged =
        || io::Error::other(format!("the key is damaged; delete it with `chattr -i {0}; rm {0}`", path.display()));
    let pkcs8 = stored.get(ATTRIBUTES.len()..).ok_or_else(damaged)?;
    let key = EcdsaKeyPair::from_pkcs8(&P256, pkcs8).map_err(|_| damaged())?;
    let signature = key.sign(&SystemRandom::new(), message).map_err(|_| damaged())?.as_ref().to_vec();
    Ok(Some(Proof { public_key: key.public_key().as_ref().to_vec(), signature, in_firmware: true }))
}

fn create_key(path: &Path) -> io::Result<()> {
    let key = EcdsaKeyPair::generate_pkcs8(&P256, &SystemRandom::new())
        .map_err(|_| io::Error::other("key generation failed"))?;
    let mut file = File::options().write(true).create(true).truncate(false).mode(0o600).open(path)?;
    // efivarfs requires the attributes and the value in a single write.
    file.write_all(&Zeroizing::new([&ATTRIBUTES, key.as_ref()].concat()))?;
    tracing::info!(path = %path.display(), "wrote a device key to the firmware, as allowed by this node's pool");
    Ok(())
}

/// Makes the key's efivarfs file accessible only to root. This is needed after each boot, because
/// efivarfs makes all variables world-readable and immutable. The firmware is not modified.
pub(super) fn restrict_permissions(variables: &Path) {
    let Ok(file) = File::open(variables.join(VARIABLE)) else { return };
    let flags = ioctl_getflags(&file).ok();
    // An error here also makes `set_permissions` fail, which is logged.
    let _unlocked = flags.map(|flags| ioctl_setflags(&file, flags - IFlags::IMMUTABLE));
    if let Err(error) = file.set_permissions(Permissions::from_mode(0o600)) {
        tracing::warn!(%error, "cannot restrict permissions: every local user can read the device key in the firmware");
    }
    let _locked = flags.map(|flags| ioctl_setflags(&file, flags));
}
