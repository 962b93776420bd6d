//! `muster kubeconfig`: generates a kubeconfig and merges it into the user's existing one. The
//! generated kubeconfig runs `muster` as an `exec` credential plugin to obtain client certificates.

pub(crate) mod args;
mod credential;
pub(crate) mod file;

use std::path::Path;
use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_kubeadm::{endpoint::Endpoint, user_rbac};
use muster_proto::admin::v1::Cluster;
use serde::Serialize;
use serde_json::{Value, json};

use crate::client::Session;
use crate::common_args::{Format, Globals};
use crate::console::{Console, plain};
use crate::context::{self, Context};
use crate::environment::Environment;
use crate::exit::{Exit, Failure};
use crate::kubeconfig::args::KubeconfigArgs;
use crate::show;
use credential::Source;

/// Timeout for the API server reachability check.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Written<'a> {
    file: &'a Path,
    context: &'a str,
    user: &'a str,
    cluster_role: &'a str,
}

pub(super) async fn run(
    args: &KubeconfigArgs,
    (globals, environment): (&Globals, &Environment),
    context: &Context,
    session: &Session,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let named = args.name.as_deref().or(globals.cluster.as_deref());
    if args.credential {
        let source = Source { context, session, cluster: named.unwrap_or_default(), ttl: args.ttl };
        return source.print(console).await.map(|()| Exit::Done);
    }
    let cluster = session.chosen_cluster(named).await?;
    let spec = show::spec(&cluster);
    let endpoint = parse_address(&show::endpoint(&cluster))?;
    let address = args.address.as_deref().map_or_else(|| Ok(endpoint.clone()), parse_address)?;
    let fleet = context::name(globals, environment)?;
    let name = plain(&format!("muster-{fleet}-{}", spec.name));
    let user = exec_entry(args, globals, (&context::file(globals, environment)?, &fleet), &cluster)?;
    let own = kubeconfig(&name, &cluster, (&endpoint, &address), &user);
    // Request a certificate now, so that problems surface immediately.
    let source = Source { context, session, cluster: &cluster.id, ttl: args.ttl };
    let issued = source.renew().await?;
    let (user, cluster_role) = (plain(&issued.user), plain(&issued.cluster_role));
    credential::warn_unless_bound(&issued, console);
    warn_unless_reached(&address, console).await;
    if args.print {
        console.data(&if console.format == Format::Json { format!("{own:#}") } else { file::yaml(&own)? })?;
        return Ok(Exit::Done);
    }
    let file = file::add(environment, &own)?;
    let message = format!("{}: the current context is {name}; you are {user} ({cluster_role})", file.display());
    let written = Written { file: &file, context: &name, user: &user, cluster_role: &cluster_role };
    console.print_result("Kubeconfig", &written, &name, &message)?;
    // The `view` ClusterRole does not cover Nodes.
    let may_see_nodes = cluster_role == user_rbac::ADMINISTRATORS.cluster_role;
    let sudo = if environment.is_sudo { "sudo " } else { "" };
    console.next(&format!("{sudo}kubectl get {}", if may_see_nodes { "nodes" } else { "pods -A" }));
    Ok(Exit::Done)
}

/// Returns a kubeconfig, in YAML, for any machine on which `muster` is installed. It contains no secrets.
pub fn for_download(cluster: &Cluster) -> Result<String, Failure> {
    let endpoint = parse_address(&show::endpoint(cluster))?;
    let user = json!({ "exec": {
        "apiVersion": credential::API_VERSION,
        "command": "muster",
        "args": ["kubeconfig", cluster.id, "--credential", "--timeout=10s"],
        "interactiveMode": "Never",
        "installHint": "install muster, and add it to PATH",
    } });
    let name = plain(&format!("muster-{}", show::cluster_name(cluster)));
    file::yaml(&kubeconfig(&name, cluster, (&endpoint, &endpoint), &user))
}

fn parse_address(text: &str) -> Result<Endpoint, Failure> {
    text.parse::<Endpoint>().map_err(|error| Failure::new(Exit::Invalid, plain(&error.to_string())))
}

/// Builds the kubeconfig's `user` entry. It uses absolute paths and an explicit context and
/// cluster, so that it works from any directory and after `muster context use`.
fn exec_entry(
    args: &KubeconfigArgs,
    globals: &Globals,
    (config, fleet): (&Path, &str),
    cluster: &Cluster,
) -> Result<Value, Failure> {
    let unknown =
        |error: std::io::Error| Failure::new(Exit::Failed, format!("cannot locate muster or its config: {error}"));
    let program = std::env::current_exe().map_err(unknown)?;
    let config = std::path::absolute(config).map_err(unknown)?;
    let mut arguments = vec!["kubeconfig".to_owned(), cluster.id.clone(), "--credential".to_owned()];
    arguments.extend([format!("--config={}", config.display()), format!("--context={fleet}")]);
    arguments.extend(globals.server.iter().map(|server| format!("--server={server}")));
    arguments.extend(args.ttl.map(|ttl| format!("--ttl={}s", ttl.as_secs())));
    arguments.push("--timeout=10s".to_owned());
    Ok(json!({ "exec": {
        "apiVersion": credential::API_VERSION,
        "command": program.display().to_string(),
        "args": arguments,
        "interactiveMode": "Never",
        "installHint": "muster has moved or is gone: run `muster kubeconfig` again",
    } }))
}

/// Builds a kubeconfig with one cluster, user and context, all named `name`. It contains no
/// secrets.
fn kubeconfig(name: &str, cluster: &Cluster, (endpoint, address): (&Endpoint, &Endpoint), user: &Value) -> Value {
    let authority = STANDARD.encode(&cluster.ca_certificate_pem);
    let mut server = json!({ "server": format!("https://{address}"), "certificate-authority-data": authority });
    if address.host() != endpoint.host() {
        // Every API server certificate includes the endpoint's name, whichever address is used to
        // reach it.
        server["tls-server-name"] = endpoint.host().into();
    }
    json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{ "name": name, "cluster": server }],
        "users": [{ "name": name, "user": user }],
        "contexts": [{ "name": name, "context": { "cluster": name, "user": name } }],
        "current-context": name,
    })
}

async fn warn_unless_reached(address: &Endpoint, console: &mut Console) {
    let Err(why) = muster_dial::tcp(&address.to_string(), CONNECT_TIMEOUT).await else { return };
    console.warn(&format!(
        "warning: this machine cannot reach {address} ({why})\nIf a control plane is reachable at another address, \
         run this again with --address HOST:PORT"
    ));
}
