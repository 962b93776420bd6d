//! Renders the iPXE script. Query parameters are copied into it, so only characters that iPXE takes
//! literally are allowed.

use muster_common::boot::ipxe;
use serde::Deserialize;

/// Longest of each, bytes: a DHCP option holds 255, a file name of iPXE some thousand.
const BYTES_MAX: usize = 1024;

/// The query of `/boot/ipxe`: the operator's own kernel, image and further kernel arguments.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct ScriptQuery {
    /// URL of the kernel.
    pub(super) kernel: String,
    /// URL of the image, an initramfs.
    pub(super) initrd: String,
    /// Further kernel arguments.
    pub(super) args: String,
}

/// What the fleet puts into a script.
pub(super) struct Script {
    /// `https://HOST:PORT` of all servers.
    pub(super) enrolment: Vec<String>,
    /// `http://HOST:PORT` of all voters.
    pub(super) boot: Vec<String>,
    /// Of the fleet root.
    pub(super) pin: String,
}

impl Script {
    /// A script that boots the operator's kernel and image with the agent beside them.
    ///
    /// # Errors
    /// What is wrong with the question, in a sentence.
    pub(super) fn answer(&self, asked: &ScriptQuery) -> Result<String, String> {
        check("kernel", &asked.kernel, is_of_url)?;
        check("initrd", &asked.initrd, is_of_url)?;
        check("args", &asked.args, |byte| byte == b' ' || is_of_argument(byte))?;
        if asked.kernel.is_empty() || asked.initrd.is_empty() {
            return Err(
                "say what to boot: /boot/ipxe?kernel=URL&initrd=URL, and &args=ARGUMENTS if the image wants some"
                    .to_owned(),
            );
        }
        let servers: Vec<&str> = self.enrolment.iter().map(|url| url.trim_start_matches("https://")).collect();
        let arguments = format!("{} muster.server={} muster.ca={}", asked.args, servers.join(","), self.pin);
        Ok(format!("#!ipxe\n{}\n", ipxe(&asked.kernel, &asked.initrd, arguments.trim_start(), &self.boot)))
    }
}

/// Whether the byte is allowed in a URL. Excludes what iPXE interprets: spaces, `${…}`, `||`,
/// quotes, `#`.
fn is_of_url(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-._~:/?[]@!*+,;=%&".contains(&byte)
}

/// Whether the byte is allowed in a kernel argument.
fn is_of_argument(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-._~:/?[]@!*+,;=%".contains(&byte)
}

fn check(name: &str, text: &str, is_good: fn(u8) -> bool) -> Result<(), String> {
    if text.len() > BYTES_MAX {
        return Err(format!("{name} is longer than {BYTES_MAX} bytes"));
    }
    match text.chars().find(|letter| !u8::try_from(*letter).is_ok_and(is_good)) {
        Some(letter) => Err(format!("{name} has {letter:?} in it, which iPXE would not take literally")),
        None if text.contains("&&") => Err(format!("{name} has \"&&\" in it, which iPXE would not take literally")),
        None => Ok(()),
    }
}
