//! `muster snippet`: prints configuration for the boot loaders and provisioning tools that start
//! machines.

pub(crate) mod args;
mod boot;
pub(crate) mod dnsmasq;
mod system;

use clap::ValueEnum as _;
use muster_proto::admin::v1::ListClustersRequest;
use serde::Serialize;
use zeroize::Zeroizing;

use crate::client::Session;
use crate::console::{Console, read_file};
use crate::enrolment::EnrolmentEndpoint;
use crate::exit::{Exit, Failure};
use crate::muster_token::MusterToken;
use crate::show;
use crate::snippet::args::{SnippetArgs, SnippetKind};
use crate::snippet::dnsmasq::DnsmasqArgs;

/// Maximum token file size in bytes.
const TOKEN_FILE_MAX: u64 = 4096;

pub(super) fn validate_args(args: &SnippetArgs) -> Result<(), Failure> {
    match args.token {
        Some(_) => Err(Failure::new(
            Exit::Usage,
            "a token as an argument can be read by everyone on this machine, and stays in the shell's history",
        )
        .with_next("give it with --token-file FILE, or --token-file - for standard input")),
        None if args.kind != SnippetKind::Dnsmasq => {
            if args.dnsmasq == DnsmasqArgs::default() {
                return Ok(());
            }
            Err(Failure::new(Exit::Usage, "some of these options apply only to dnsmasq")
                .with_next("see muster snippet --help"))
        }
        None if args.token_file.is_some() || args.role.is_some() => {
            Err(Failure::new(Exit::Usage, "a dnsmasq configuration carries no token or role")
                .with_next("omit --token-file and --role, and choose each machine's role when you approve it"))
        }
        None => args.dnsmasq.validate(),
    }
}

/// The enrolment settings that `muster snippet` embeds in the configuration that it prints.
struct SnippetInputs<'a> {
    endpoint: &'a EnrolmentEndpoint,
    token: Option<&'a MusterToken>,
    role: Option<&'a str>,
    dnsmasq: &'a DnsmasqArgs,
}

impl SnippetInputs<'_> {
    /// Returns the kernel command-line parameters.
    fn kernel_args(&self) -> Vec<String> {
        let mut all = vec![
            format!("muster.server={}", self.endpoint.authorities().join(",")),
            format!("muster.ca={}", self.endpoint.pin()),
        ];
        all.extend(self.role.map(|role| format!("muster.role={role}")));
        all.extend(self.token.map(|token| format!("muster.token={}", token.expose())));
        all
    }

    /// Renders the configuration snippet of the given `kind`, without a trailing newline.
    ///
    /// # Errors
    /// Fails if the snippet downloads the agent but the Muster servers do not serve it.
    fn text(&self, kind: SnippetKind) -> Result<String, Failure> {
        if kind != SnippetKind::KernelArgs
            && kind != SnippetKind::Credentials
            && self.endpoint.boot().release.is_empty()
        {
            return Err(Failure::new(Exit::Failed, "the Muster servers have no network boot files").with_next(
                "install the server's package, or build them with deploy/boot/build.sh and set their directory in \
                 server.toml: [boot] files = …",
            ));
        }
        Ok(match kind {
            SnippetKind::KernelArgs => self.kernel_args().join(" "),
            SnippetKind::Shell => system::shell_line(self),
            SnippetKind::Dnsmasq => self.dnsmasq.render(&self.endpoint.boot().urls)?,
            SnippetKind::Ipxe => boot::ipxe(self),
            SnippetKind::Grub => boot::grub(self),
            SnippetKind::Matchbox => boot::matchbox(self),
            SnippetKind::Terraform => boot::terraform(self),
            SnippetKind::Dracut => boot::dracut(self),
            SnippetKind::Credentials => system::credentials(self),
            SnippetKind::CloudInit => system::cloud_init(self),
            SnippetKind::Ignition => system::ignition(self),
            SnippetKind::Ansible => system::ansible(self),
            SnippetKind::Tinkerbell => system::tinkerbell(self),
            SnippetKind::Foreman => system::foreman(self),
        })
    }
}

/// Returns a warning if this kind of snippet makes the enrolment token readable by non-root users.
fn token_exposure_warning(kind: SnippetKind) -> Option<&'static str> {
    match kind {
        SnippetKind::KernelArgs
        | SnippetKind::Ipxe
        | SnippetKind::Grub
        | SnippetKind::Matchbox
        | SnippetKind::Terraform
        | SnippetKind::Dracut => Some("every process of the machine can read muster.token in /proc/cmdline"),
        SnippetKind::Credentials => Some("on this host, everybody can read the arguments of the virtual machine"),
        SnippetKind::Shell
        | SnippetKind::Dnsmasq
        | SnippetKind::CloudInit
        | SnippetKind::Ignition
        | SnippetKind::Ansible
        | SnippetKind::Tinkerbell
        | SnippetKind::Foreman => None,
    }
}

pub(super) async fn run(args: &SnippetArgs, session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    let token = match &args.token_file {
        Some(path) => {
            let content = Zeroizing::new(read_file(path, TOKEN_FILE_MAX, console)?);
            Some(MusterToken::parse(&Zeroizing::new(muster_common::text::decode(&content)))?)
        }
        None => None,
    };
    let endpoint = EnrolmentEndpoint::fetch_from_server(session).await?;
    let inputs = SnippetInputs {
        endpoint: &endpoint,
        token: token.as_ref(),
        role: args.role.as_deref(),
        dnsmasq: &args.dnsmasq,
    };
    let mut text = inputs.text(args.kind)?;
    if args.dnsmasq.assigns_addresses() {
        let specs: Vec<_> = session.list(&ListClustersRequest::default()).await?.iter().map(show::spec).collect();
        text += &dnsmasq::reservations(&specs);
    }
    let name = args.kind.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default();
    console.print_result("Snippet", &Snippet { name: &name, text: &text }, &text, &text)?;
    if let Some(who) = token_exposure_warning(args.kind).filter(|_| token.is_some()) {
        console.warn(&format!("warning: {who}"));
    }
    let start = match args.kind {
        SnippetKind::Shell => "run the command as root on each machine",
        SnippetKind::Dnsmasq => "save this as /etc/dnsmasq.d/muster.conf, restart dnsmasq and boot the machines",
        _ => "boot the machines",
    };
    let approve = if token.is_some() { "" } else { ", and muster node approve ID for each" };
    console.next(&format!("{start}, then: muster get nodes -w{approve}"));
    Ok(Exit::Done)
}

/// The JSON and YAML output of `muster snippet`.
#[derive(Serialize)]
struct Snippet<'a> {
    name: &'a str,
    text: &'a str,
}

#[cfg(test)]
mod tests;
