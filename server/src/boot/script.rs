//! Renders the iPXE script. Query parameters are copied into it, so only characters that iPXE takes
//! literally are allowed. The server's own settings may use iPXE's variables.

use std::collections::BTreeMap;

use muster_common::boot::ipxe;

use crate::config::BootProfile;

/// Maximum length of each query parameter of the iPXE script URL, in bytes.
const BYTES_MAX: usize = 1024;

/// Query parameters of `/boot/ipxe`: a custom kernel, initrds and extra kernel arguments.
#[derive(Debug, Default)]
pub(super) struct ScriptQuery {
    /// URL of the kernel.
    pub(super) kernel: String,
    /// Space-separated URLs of one or more initramfs images.
    pub(super) initrd: String,
    /// Extra kernel arguments.
    pub(super) args: String,
    /// All query parameters other than `kernel`, `initrd` and `args`.
    pub(super) others: BTreeMap<String, String>,
}

/// Collects query parameters, which may repeat. Repeated `initrd` and `args` values are
/// concatenated; for `kernel`, the last value is used.
impl FromIterator<(String, String)> for ScriptQuery {
    fn from_iter<I: IntoIterator<Item = (String, String)>>(pairs: I) -> Self {
        let mut query = Self::default();
        for (name, value) in pairs {
            match name.as_str() {
                "kernel" => query.kernel = value,
                "initrd" => query.initrd = format!("{} {value}", query.initrd).trim_matches(' ').to_owned(),
                "args" => query.args = format!("{} {value}", query.args).trim_matches(' ').to_owned(),
                _ => drop(query.others.insert(name, value)),
            }
        }
        query
    }
}

/// Query parameters that are accepted and ignored. Other provisioning tools add them when they
/// chain-load Muster's iPXE script.
const IGNORED_PARAMS: [&str; 10] =
    ["arch", "asset", "buildarch", "domain", "hostname", "ip", "mac", "platform", "serial", "uuid"];

/// Renders a script that prints the error `why` and fails. iPXE does not display the body of an
/// HTTP error.
pub(super) fn error_script(why: &str) -> String {
    let is_plain = |character: &char| character.is_ascii_alphanumeric() || " .,:/[]=?_-".contains(*character);
    let why: String = why.replace('&', " and ").chars().filter(is_plain).collect();
    format!("#!ipxe\necho Muster: {why}\nsleep 30\nexit 1\n")
}

/// Makes the boot `script` return to the firmware on a machine that Muster has installed. If the
/// server does not answer, the machine boots from the network.
///
/// UEFI firmware tries the next boot device only after a failure. After a success, it opens its menu.
pub(super) fn with_local_boot(script: &str) -> String {
    const CHECK: &str = "#!ipxe\n\
        chain --autofree /boot/installed?mac=${netX/mac:hexhyp}&uuid=${uuid} ||\n\
        isset ${muster-installed} && exit 1 ||\n";
    script.replacen("#!ipxe\n", CHECK, 1)
}

/// Renders the answer to the check that [`with_local_boot`] adds.
pub(super) const fn installed_script(is_installed: bool) -> &'static str {
    if is_installed {
        "#!ipxe\necho Muster: this machine is installed, and boots from its disk\nset muster-installed 1\n"
    } else {
        "#!ipxe\nclear muster-installed\n"
    }
}

/// The fleet-specific values in an iPXE script.
pub(super) struct Script {
    /// The `https://HOST:PORT` URL of each server's enrolment listener.
    pub(super) enrolment: Vec<String>,
    /// The `http://HOST:PORT` URL at which each voter serves network boot files.
    pub(super) boot: Vec<String>,
    /// Pin of the fleet's root CA.
    pub(super) pin: String,
}

impl Script {
    /// Renders an iPXE script that boots a kernel and initrds together with the agent.
    ///
    /// Uses `profile` unless `query` names a kernel or initrd. Kernel arguments in `query` are
    /// always appended.
    ///
    /// # Errors
    /// Returns a message for the user if the query is invalid, or if the kernel or initrd is
    /// missing.
    pub(super) fn answer(&self, profile: &BootProfile, query: &ScriptQuery) -> Result<String, String> {
        if query.others.keys().any(|name| !IGNORED_PARAMS.contains(&name.as_str())) {
            return Err(
                "unknown query parameter: use kernel, initrd and args, and encode & in their values as %26".to_owned()
            );
        }
        check("kernel", &query.kernel, is_url_byte)?;
        check("initrd", &query.initrd, |byte| byte == b' ' || is_url_byte(byte))?;
        check("args", &query.args, |byte| byte == b' ' || is_argument_byte(byte))?;
        // iPXE would interpret a word such as `;` or `--timeout` as its own syntax.
        if query.initrd.split_whitespace().any(|url| !url.contains("://") || url.starts_with('-')) {
            return Err("each initrd must be a URL, such as http://files.example.org/NAME".to_owned());
        }
        let (kernel, initrd, args) = if query.kernel.is_empty() && query.initrd.is_empty() {
            (&profile.kernel, &profile.initrd, profile.args.as_str())
        } else {
            (&query.kernel, &query.initrd, "")
        };
        if kernel.is_empty() || initrd.is_empty() {
            return Err("missing kernel or initrd: upload one OS image, select one of several with /boot/ipxe/NAME, \
                 set both under [boot] in server.toml, or use /boot/ipxe?kernel=URL&initrd=URL&args=ARGUMENTS. DHCP may truncate a URL after 127 characters"
                .to_owned());
        }
        let servers: Vec<&str> = self.enrolment.iter().map(|url| url.trim_start_matches("https://")).collect();
        let own = format!("muster.server={} muster.ca={}", servers.join(","), self.pin);
        let arguments = [args, &query.args, &own].into_iter().flat_map(str::split_whitespace);
        // Guides often pass `initrd=NAME`. This script renames the image, and UEFI boot fails on a
        // missing file.
        let arguments: Vec<&str> = arguments.filter(|argument| !argument.starts_with("initrd=")).collect();
        Ok(format!("#!ipxe\n{}\n", ipxe(kernel, initrd, &arguments.join(" "), &self.boot)))
    }
}

/// Checks whether `byte` is allowed in a URL. Excludes iPXE syntax: spaces, `${…}`, `||`, quotes
/// and `#`.
fn is_url_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-._~:/?[]@!*+,;=%&".contains(&byte)
}

/// Checks whether `byte` is allowed in a kernel argument.
fn is_argument_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-._~:/?[]@!*+,;=%".contains(&byte)
}

fn check(name: &str, text: &str, is_allowed: fn(u8) -> bool) -> Result<(), String> {
    if text.len() > BYTES_MAX {
        return Err(format!("{name} is longer than {BYTES_MAX} bytes"));
    }
    match text.chars().find(|character| !u8::try_from(*character).is_ok_and(is_allowed)) {
        Some(character) => Err(format!("{name} contains {character:?}, which is not allowed in an iPXE script")),
        None if text.contains("&&") => Err(format!("{name} contains \"&&\", which is not allowed in an iPXE script")),
        None => Ok(()),
    }
}
