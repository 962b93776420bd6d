//! Arguments of `muster snippet`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use crate::snippet::dnsmasq::DnsmasqArgs;

/// The kinds of configuration that `muster snippet` prints.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum SnippetKind {
    /// Shell command that installs the agent on a machine that already runs Linux
    Shell,
    /// Kernel parameters for an image that includes the agent
    KernelArgs,
    /// Complete dnsmasq configuration for network boot, as DHCP or proxyDHCP server
    Dnsmasq,
    /// Lines for an iPXE script
    Ipxe,
    /// Lines for a GRUB network boot menu entry
    Grub,
    /// Cloud-config for NoCloud, or for MAAS and Metal3 user data
    CloudInit,
    /// Ignition configuration
    Ignition,
    /// Commands that build an initramfs containing the agent
    Dracut,
    /// QEMU options that pass the settings to a VM as systemd credentials
    Credentials,
    /// Ansible playbook tasks
    Ansible,
    /// Matchbox profile
    Matchbox,
    /// User data for a Tinkerbell Hardware object
    Tinkerbell,
    /// Foreman provisioning snippet
    Foreman,
    /// Terraform locals for resources that boot machines
    Terraform,
}

/// Arguments of `muster snippet`.
#[derive(Debug, Args)]
pub struct SnippetArgs {
    /// Kind of snippet to print
    #[arg(value_enum)]
    pub kind: SnippetKind,
    /// File with an enrolment token to embed; - for standard input
    ///
    /// Without a token, machines wait for approval.
    #[arg(long, value_name = "FILE")]
    pub token_file: Option<PathBuf>,
    /// Not supported, because other local users can read command-line arguments; use --token-file
    #[arg(long, hide = true, value_name = "TOKEN")]
    pub token: Option<String>,
    /// Role that the machine requests; requesting a role does not grant it
    #[arg(long, value_parser = ["worker", "control-plane"])]
    pub role: Option<String>,
    /// The options of the `dnsmasq` snippet.
    #[command(flatten)]
    pub dnsmasq: DnsmasqArgs,
}
