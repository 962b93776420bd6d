//! `muster node join-command`: prints a `kubeadm join` command for a machine without an agent.

use std::time::Duration;

use clap::Args;
use muster_model::names::check_subdomain;
use muster_proto::admin::v1::CreateJoinCommandRequest;

use crate::client::{Session, request_id};
use crate::common_args::{Format, values};
use crate::console::{Console, Document, format_timestamp, plain};
use crate::exit::{Exit, Failure};
use crate::show;

/// Arguments of `muster node join-command`.
#[derive(Debug, Args)]
pub struct JoinCommandArgs {
    /// Node role [default: the node's role in the cluster file, otherwise worker]
    #[arg(long, value_parser = ["worker", "control-plane"])]
    pub role: Option<String>,
    /// Name of the joining node; Muster approves a CSR for this name only
    #[arg(long, value_name = "NAME")]
    pub node_name: Option<String>,
    /// How the machine discovers the cluster
    ///
    /// `token` uses the cluster-info ConfigMap. `https` and `https-embedded` use a discovery file
    /// served by Muster (see `[discovery]` in the server configuration). `https` passes the token
    /// separately, and `https-embedded` embeds it in the URL.
    #[arg(long, default_value = "token", value_parser = ["token", "https", "https-embedded"])]
    pub discovery: String,
    /// Lifetime of the join command
    #[arg(long, default_value = "2h", value_parser = values::duration, value_name = "DURATION")]
    pub ttl: Duration,
    /// Write the command to this new file (mode 0600) instead of printing it
    #[arg(long, value_name = "FILE")]
    pub to: Option<std::path::PathBuf>,
}

pub(crate) async fn run(
    args: &JoinCommandArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    if let Some(name) = &args.node_name {
        check_subdomain(name).map_err(|message| Failure::new(Exit::Invalid, message))?;
    }
    let to = args.to.as_deref().map(crate::new_file::SecretFile::prepare).transpose()?;
    let cluster = session.chosen_cluster(cluster).await?;
    let request = CreateJoinCommandRequest {
        request_id: request_id(),
        cluster: show::cluster_name(&cluster),
        role: args.role.clone().unwrap_or_default(),
        ttl_seconds: args.ttl.as_secs(),
        node_name: args.node_name.clone().unwrap_or_default(),
        discovery: args.discovery.clone(),
    };
    let mut join = session.call(async |client| client.tokens().create_join_command(request.clone()).await).await?;
    if let Some(file) = to {
        let path = file.write(&plain(&std::mem::take(&mut join.line)))?;
        console.info(&format!("The command is in {}.", path.display()));
    }
    match console.format {
        Format::Json | Format::Yaml => console.document(&Document::new("JoinCommand", &join))?,
        Format::Table | Format::Wide | Format::Name => {
            if args.to.is_none() {
                console.data(&plain(&join.line))?;
            }
            let works = match &join.expires {
                Some(expires) => format!("It expires at {}", format_timestamp(Some(expires))),
                None => format!(
                    "You can run it now: the machine waits up to a day for the cluster. The command is valid for \
                     {} after the first control plane is up",
                    muster_model::duration::format(Duration::from_secs(join.ttl_seconds))
                ),
            };
            console.info(&format!("This command contains a secret. {works}; its token is {}.", plain(&join.token_id)));
        }
    }
    if let Some(note) = approval(&join.approval, args.node_name.as_deref()) {
        console.info(&note);
    }
    if join.embeds_root_ca {
        console.info(
            "The server's certificate is issued by the fleet's CA, so the command includes that root CA, trusted \
             for this call only. `muster server ca` prints it.",
        );
    }
    for replaced in &join.replaced_token_ids {
        console
            .info(&format!("The previous join command for this node (token {}) is no longer valid.", plain(replaced)));
    }
    console.next("run the command as root on the machine, then: muster get tokens");
    Ok(Exit::Done)
}

/// Returns a note for the user on who will approve the joining machine's CSR, or `None` if no note
/// is needed.
fn approval(word: &str, name: Option<&str>) -> Option<String> {
    match (word, name) {
        ("person", _) => Some(
            "Its certificate request needs manual approval within 5 minutes: `muster events -w` shows CsrWaiting \
             with the command to run. Use --node-name for automatic approval."
                .to_owned(),
        ),
        ("muster", Some(name)) => Some(format!(
            "Muster approves the first certificate request made with this token, for node {name} only; a second \
             request revokes the token."
        )),
        ("cluster", Some(name)) => Some(format!(
            "The cluster itself approves its certificate request, for any name: the command is not restricted to \
             node {name}."
        )),
        _ => None,
    }
}
