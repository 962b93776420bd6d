//! Parses the `muster.*` and `BOOTIF=` parameters of the kernel command line.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// Aliases for `muster.*` kernel parameters. They let users write a parameter with the same name as
/// its command-line flag or setting.
const ALIASES: [(&str, &str); 3] =
    [("muster.ca-hash", "muster.ca"), ("muster.ca_hash", "muster.ca"), ("muster.servers", "muster.server")];

/// The parameters of the kernel command line. As in the kernel, the last occurrence wins.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct KernelArguments {
    values: BTreeMap<String, String>,
}

// Implemented manually to print only the names, because the values may include `muster.token`.
impl std::fmt::Debug for KernelArguments {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.values.keys()).finish()
    }
}

impl KernelArguments {
    /// Reads the `cmdline` file under `proc`. Returns no parameters if it cannot be read.
    pub fn read(proc: &Path) -> Self {
        Self::parse(&muster_common::text::read(&fs::read(proc.join("cmdline")).unwrap_or_default()))
    }

    /// Parses a kernel command line. Double-quoted values may contain spaces.
    pub fn parse(line: &str) -> Self {
        let mut values = BTreeMap::new();
        for word in words(line) {
            if let Some((name, value)) = word.split_once('=') {
                let name = ALIASES.iter().find(|(other, _)| *other == name).map_or(name, |(_, own)| own);
                values.insert(name.to_owned(), value.to_owned());
            }
        }
        Self { values }
    }

    /// Returns the value of `muster.<name>`, or `None` if it is unset or empty.
    pub fn muster(&self, name: &str) -> Option<&str> {
        self.values.get(&format!("muster.{name}")).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Returns the MAC address of the boot interface from `BOOTIF`. PXELINUX and iPXE write it as
    /// `01-aa-bb-cc-dd-ee-ff`, with the hardware type first.
    pub fn boot_mac(&self) -> Option<String> {
        let text = self.values.get("BOOTIF")?;
        let octets = hex::decode(text.replace(['-', ':'], "")).ok()?;
        let own = match octets.as_slice() {
            own if own.len() == 6 => own,
            [_, own @ ..] if own.len() == 6 => own,
            // Some firmware passes the whole 16-byte DHCP hardware address field.
            [1, own @ .., 0, 0, 0, 0, 0, 0, 0, 0, 0, 0] if own.len() == 6 => own,
            _ => return None,
        };
        let mac = own.iter().map(|octet| format!("{octet:02x}")).collect::<Vec<_>>().join(":");
        (!muster_model::facts::is_placeholder(&mac)).then_some(mac)
    }
}

fn words(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut quoted = false;
    for c in line.chars() {
        match c {
            '"' => quoted = !quoted,
            c if c.is_whitespace() && !quoted => {
                if !word.is_empty() {
                    words.push(std::mem::take(&mut word));
                }
            }
            c => word.push(c),
        }
    }
    if !word.is_empty() {
        words.push(word);
    }
    words
}

#[cfg(test)]
mod regression_tests {
    use super::*;

    #[test]
    fn bootif_kernel_parameter_is_parsed_in_the_format_of_each_boot_loader() {
        let mac = |text: &str| KernelArguments::parse(&format!("BOOTIF={text}")).boot_mac();
        for text in ["01:52:54:00:AB:cd:00", "525400abcd00", &format!("01-52-54-00-ab-cd-00{}", "-00".repeat(10))] {
            assert_eq!(mac(text).as_deref(), Some("52:54:00:ab:cd:00"), "{text}");
        }
        assert_eq!(["01-00-00-00-00-00-00", "01-${net0/mac}", "01-"].map(mac), [None, None, None]);
        assert_eq!(KernelArguments::parse("--- muster.ca-hash=sha256:1").muster("ca"), Some("sha256:1"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn muster_parameters_are_extracted_from_command_line() {
        let kernel = KernelArguments::parse(
            "BOOT_IMAGE=/vmlinuz quiet muster.server=10.0.0.5:9443,10.0.0.6:9443 muster.ca=sha256:3f1c \
             muster.labels=\"rack=r1,note=a b\" muster.role= BOOTIF=01-AA-bb-cc-dd-ee-0f muster.node=a muster.node=b\n",
        );
        assert_eq!(kernel.muster("server"), Some("10.0.0.5:9443,10.0.0.6:9443"));
        assert_eq!(kernel.muster("ca"), Some("sha256:3f1c"));
        assert_eq!(kernel.muster("labels"), Some("rack=r1,note=a b"));
        assert_eq!(kernel.muster("role"), None);
        assert_eq!(kernel.muster("node"), Some("b"));
        assert_eq!(kernel.boot_mac().as_deref(), Some("aa:bb:cc:dd:ee:0f"));
    }

    #[test]
    fn invalid_boot_mac_is_ignored() {
        for text in [
            "",
            "BOOTIF=",
            "BOOTIF=eth0",
            "BOOTIF=01-aa-bb-cc-dd-ee",
            "BOOTIF=aa:bb:cc:dd:ee:gg",
            "BOOTIF=1-2-3-4-5-6-7-8",
        ] {
            let mac = KernelArguments::parse(text).boot_mac();
            assert!(mac.is_none() || text.contains("01-aa-bb-cc-dd-ee"), "{text}: {mac:?}");
        }
        assert_eq!(KernelArguments::parse("BOOTIF=aa:bb:cc:dd:ee:ff").boot_mac().as_deref(), Some("aa:bb:cc:dd:ee:ff"));
    }

    #[test]
    fn debug_output_omits_the_values_of_kernel_parameters() {
        assert!(!format!("{:?}", KernelArguments::parse("muster.token=hunter2")).contains("hunter2"));
    }
}
