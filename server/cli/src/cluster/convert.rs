//! `muster cluster convert`: converts an adopted cluster, such as Kubespray's, to kubeadm's layout.

use std::path::{Path, PathBuf};

use clap::Args;
use muster_proto::admin::v1::{ConversionPlan, ConvertClusterRequest, PkiFile};
use muster_secrets::pki::file;

use crate::client::{Session, first_message, request_id};
use crate::console::{Console, plain, read_file};
use crate::exit::{Exit, Failure};
use crate::maintenance::{output::plan_with_goal, rollout::check_blockers};
use crate::{operation, show};

/// The maximum size of a CA's certificate or key, in bytes.
const PEM_BYTES_MAX: u64 = 64 * 1024;
/// The names of an etcd CA's certificate and key, as Kubespray and as kubeadm write them.
const CA_FILES: [[&str; 2]; 2] = [["ca.pem", "ca-key.pem"], ["ca.crt", "ca.key"]];

/// Arguments of `muster cluster convert`.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "independent flags")]
pub struct ConvertArgs {
    /// Cluster name or ID; optional if there is only one cluster
    pub name: Option<String>,
    /// Directory with etcd's CA, such as a copy of /etc/ssl/etcd/ssl; only ca.pem and ca-key.pem are read
    #[arg(long, value_name = "DIR")]
    pub etcd_ca: Option<PathBuf>,
    /// Move the nodes to this free address, which the control planes then hold
    #[arg(long, value_name = "ADDRESS")]
    pub virtual_ip: Option<std::net::IpAddr>,
    /// Move the nodes to this load balancer or name
    #[arg(long, value_name = "HOST:6443")]
    pub endpoint: Option<String>,
    /// Image of etcd's running version, which upgrades then keep [default: kubeadm's]
    #[arg(long, value_name = "REPOSITORY/etcd:TAG")]
    pub etcd_image: Option<String>,
    /// Discard local changes to the static Pods and to kubeadm's configuration
    #[arg(long)]
    pub overwrite_drift: bool,
    /// Ignore the cluster's maintenance windows
    #[arg(long)]
    pub now: bool,
    /// Print the plan without starting it
    #[arg(long)]
    pub dry_run: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
    /// Return immediately; the operation continues on the servers
    #[arg(long)]
    pub no_wait: bool,
}

pub(super) async fn run(
    args: &ConvertArgs,
    chosen: Option<&str>,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let etcd_ca = args.etcd_ca.as_deref().map(|directory| read_ca(directory, console)).transpose()?;
    let cluster = session.chosen_cluster(args.name.as_deref().or(chosen)).await?;
    let name = plain(&show::cluster_name(&cluster));
    let request = ConvertClusterRequest {
        request_id: request_id(),
        cluster: cluster.id.clone(),
        dry_run: true,
        digest: String::new(),
        etcd_ca: etcd_ca.unwrap_or_default(),
        endpoint: args.endpoint.clone().unwrap_or_default(),
        virtual_ip: args.virtual_ip.map(|address| address.to_string()).unwrap_or_default(),
        etcd_image: args.etcd_image.clone().unwrap_or_default(),
        now: args.now,
        overwrite_drift: args.overwrite_drift,
    };
    let spinner = console.spinner("inspecting the cluster");
    let planned = Box::pin(send(&request, session)).await?;
    drop(spinner);
    let (rollout, resource) = (planned.rollout.clone().unwrap_or_default(), format!("cluster/{name}"));
    let text = describe(&name, &planned);
    if args.dry_run || !rollout.blockers.is_empty() {
        console.print_result("ConversionPlan", &planned, &resource, &text)?;
        return check_blockers(&rollout);
    } else if !rollout.unchanged {
        console.warn(&text);
        console.confirm("Begin?", args.yes)?;
    }
    // Send an unchanged request too, because it returns the operation of a running conversion.
    let request = ConvertClusterRequest { request_id: request_id(), dry_run: false, digest: planned.digest, ..request };
    let started = Box::pin(send(&request, session)).await?;
    if started.operations.is_empty() {
        return console.print_result("Cluster", &cluster, &resource, &format!("{resource} has nothing to convert"));
    }
    Box::pin(operation::finish(&started.operations, args.no_wait, session, console)).await?;
    console.next(&format!("once it is converted, replace your cluster file: muster cluster export {name}"));
    Ok(())
}

async fn send(request: &ConvertClusterRequest, session: &Session) -> Result<ConversionPlan, Failure> {
    let responses = session.call_slow(async |client| client.clusters().convert_cluster(request.clone()).await).await?;
    let plan = first_message(responses).await?;
    plan.ok_or_else(|| Failure::new(Exit::Unreachable, "the server ended the call without sending a plan"))
}

/// Formats a plan for display before the confirmation prompt. Blockers are not included.
fn describe(name: &str, planned: &ConversionPlan) -> String {
    let rollout = planned.rollout.clone().unwrap_or_default();
    if rollout.steps.is_empty() && !rollout.unchanged {
        return format!("{name}: the conversion cannot be planned");
    }
    let heading = planned.changes.first().map(|_| "The cluster file changes:".to_owned());
    let changes = planned.changes.iter().map(|line| format!("  {}", plain(line)));
    let plan = plan_with_goal(name, "conversion to kubeadm's layout", &rollout);
    let notes = planned.notes.iter().map(|note| format!("  note: {}", plain(note)));
    heading.into_iter().chain(changes).chain([plan]).chain(notes).collect::<Vec<_>>().join("\n")
}

/// Reads the CA in `directory`. The keys of the members and clients beside it stay on this machine.
fn read_ca(directory: &Path, console: &mut Console) -> Result<Vec<PkiFile>, Failure> {
    let names = CA_FILES.into_iter().find(|names| names.iter().all(|name| directory.join(name).exists()));
    let [certificate, key] = names.ok_or_else(|| {
        Failure::new(Exit::Invalid, format!("{} has no readable ca.pem and ca-key.pem", directory.display()))
            .with_next("copy them from /etc/ssl/etcd/ssl on a control plane")
    })?;
    let read = |(name, own): (&str, &str)| {
        Ok(PkiFile { name: name.to_owned(), content: read_file(&directory.join(own), PEM_BYTES_MAX, console)? })
    };
    [(file::ETCD_CA_CRT, certificate), (file::ETCD_CA_KEY, key)].into_iter().map(read).collect()
}
