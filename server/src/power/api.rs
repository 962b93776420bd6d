//! RPCs that bind BMCs, read their power states, and request work on machines.

use std::net::Ipv6Addr;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use muster_model::{
    address::{Address, HTTPS_PORT},
    claim,
    host::is_host,
};
use muster_proto::admin::v1::{
    BindBmcRequest, Bmc as Wire, BmcList, BmcRequest, ListBmcsRequest, OperationList, PowerRequest,
};
use muster_state::{
    ClusterId, Digest, NodeName, Refusal, State,
    command::{PowerAction, RequestPower, SetBmc},
    power::record::{Bmc, PowerState, SystemIdentity},
    record::Cluster,
};
use tokio::time::timeout;
use tonic::{Request, Response};
use zeroize::Zeroizing;

use super::{
    connection::{self, BmcError},
    redfish::{Redfish, System, is_own_path},
};
use crate::{
    api::admin::{
        RpcResult,
        call::{read_mutation, read_request},
        page::ListRequest as _,
        resolve,
    },
    clusters::wire::parse_node_name,
    context::{OperationError, Server, sealed_secret::Secret},
    kubernetes::etcd,
    maintenance::wire::parse_drain_options,
    store::ProposeError,
};

/// The timeout for all requests of one RPC to a BMC. It is shorter than the CLI's timeout.
const BMC_TIMEOUT: Duration = Duration::from_secs(25);
/// The default number of machines that boot at once. Their inrush current fits a rack's circuit.
const BATCH_SIZE: u32 = 10;
/// The maximum number of BMCs that one RPC reads at once, which limits its sockets.
const READS_MAX: usize = 64;
/// The maximum length of `USER:PASSWORD`, in bytes.
const CREDENTIALS_MAX: usize = 512;
/// The schemes by which Metal3 and Ironic name Redfish over HTTPS.
const SCHEMES: [&str; 5] = ["https", "redfish", "redfish+https", "idrac-redfish", "ilo5-redfish"];

async fn ask<T>(requests: impl Future<Output = Result<T, BmcError>>) -> Result<T, OperationError> {
    let silent = || BmcError::Transient("the BMC does not respond in time, so the power state is unknown".to_owned());
    let answer = timeout(BMC_TIMEOUT, requests).await.unwrap_or_else(|_| Err(silent()));
    answer.map_err(|error| OperationError::FailedPrecondition(error.to_string()))
}

/// Splits a BMC's URL into `HOST:PORT` and the path of its system, which may be empty.
fn parse_url(url: &str) -> Option<(String, String)> {
    if let Ok(address) = url.parse::<Ipv6Addr>() {
        return Some((format!("[{address}]:{HTTPS_PORT}"), String::new()));
    }
    let scheme = url.split_once("://").map_or("https", |(scheme, _)| scheme);
    let (address, path) = Address::with_path(url, HTTPS_PORT).ok().filter(|_| SCHEMES.contains(&scheme))?;
    let path = if ["/redfish/v1", "/redfish/v1/Systems"].contains(&path.as_str()) { String::new() } else { path };
    let is_valid = is_host(&address.host().to_ascii_lowercase()) && (path.is_empty() || is_own_path(&path));
    is_valid.then(|| (address.to_string().to_ascii_lowercase(), path))
}

/// Parses a fingerprint as Muster, OpenSSL or a browser prints it.
fn parse_certificate(text: &str) -> Result<Digest, OperationError> {
    let (digits, mut digest) =
        (text.to_ascii_lowercase().trim_start_matches("sha256:").replace([':', ' '], ""), [0; 32]);
    let problem = "must be the SHA-256 fingerprint of the BMC's certificate: 64 hexadecimal digits";
    hex::decode_to_slice(digits, &mut digest).map_err(|_| OperationError::invalid("certificate", problem))?;
    Ok(Digest(digest))
}

fn parse_target(server: &Server, cluster: &str, name: &str) -> Result<(ClusterId, NodeName), OperationError> {
    Ok((resolve::existing_cluster_id(server, cluster)?, parse_node_name("name", name)?))
}

pub(crate) async fn bind(server: &Server, request: Request<BindBmcRequest>) -> RpcResult<Wire> {
    let (request, body) = read_mutation(server, request)?;
    let password = Zeroizing::new(body.password);
    let (cluster, name) = parse_target(server, &body.cluster, &body.name)?;
    let problem =
        "must be HOST[:PORT], or an https URL without credentials such as https://192.0.2.7/redfish/v1/Systems/1";
    let (address, path) = parse_url(&body.url).ok_or_else(|| OperationError::invalid("url", problem))?;
    if body.certificate.is_empty() {
        let certificate = ask(connection::certificate(&address, &server.bmc_networks)).await?.to_string();
        let url = format!("https://{address}{path}");
        return Ok(Response::new(Wire { name: name.to_string(), url, certificate, ..Wire::default() }));
    }
    let (certificate, credentials) =
        (parse_certificate(&body.certificate)?, Zeroizing::new(format!("{}:{}", body.username, *password)));
    if body.username.is_empty() || body.username.contains(':') || credentials.len() > CREDENTIALS_MAX {
        let problem = format!("is required, must have no colon, and with the password at most {CREDENTIALS_MAX} bytes");
        return Err(OperationError::invalid("username", problem).into());
    }
    let client = Redfish::new(server, &address, certificate, credentials.as_bytes());
    let systems = Box::pin(ask(client.systems(&path))).await?;
    let (system, identity) = server.store.read(|state| select(state, &cluster, &name, &systems))?;
    let sealer = &server.keys().map_err(OperationError::from)?.sealer;
    let credentials =
        Secret::Bmc(&cluster, &name).seal(sealer, 1, credentials.as_bytes()).map_err(OperationError::from)?;
    let bmc = Bmc { address, system, certificate, identity, credentials };
    server.store.propose_for(request, SetBmc { cluster: cluster.clone(), name: name.clone(), bmc: Some(bmc) }).await?;
    Ok(Response::new(view(server, &cluster, &name)))
}

/// Returns the path and the identity of the only system that can be the machine `name`.
fn select(
    state: &State,
    id: &ClusterId,
    name: &NodeName,
    all: &[System],
) -> Result<(String, SystemIdentity), OperationError> {
    let cluster = state.cluster(id).map_err(ProposeError::from)?;
    let is_other = |it: &&System| state.is_hardware_of(cluster, name, &it.identity()) == Some(false);
    let (others, possible): (Vec<&System>, Vec<&System>) =
        all.iter().filter(|it| it.identity() != SystemIdentity::default()).partition(is_other);
    let problem = match (&possible[..], others.first()) {
        ([only], _) => return Ok((only.path.clone(), only.identity())),
        ([], Some(other)) => other.identity().mismatch(name).to_string(),
        ([], None) => {
            "the BMC has no system with a UUID or a serial number, so its identity cannot be checked".to_owned()
        }
        (several, _) => {
            let paths: Vec<&str> = several.iter().map(|it| it.path.as_str()).collect();
            format!("the BMC has several systems: add one of these paths to its URL: {}", paths.join(", "))
        }
    };
    Err(OperationError::FailedPrecondition(claim::clip_to(&problem, claim::TEXT_MAX)))
}

pub(crate) async fn unbind(server: &Server, request: Request<BmcRequest>) -> RpcResult<Wire> {
    let (request, body) = read_mutation(server, request)?;
    let (cluster, name) = parse_target(server, &body.cluster, &body.name)?;
    server.store.propose_for(request, SetBmc { cluster: cluster.clone(), name: name.clone(), bmc: None }).await?;
    Ok(Response::new(view(server, &cluster, &name)))
}

pub(crate) fn list(server: &Server, request: Request<ListBmcsRequest>) -> RpcResult<BmcList> {
    let body = read_request(request)?;
    server.store.read(|state| {
        let cluster = resolve::cluster(state, "cluster", &body.cluster)?;
        let names = cluster.machines.keys().filter(|name| cluster.bmc(name).is_some());
        let (page, next_page_token) = body.pager()?.select(names, ToString::to_string);
        let items = page.into_iter().map(|name| render(state, cluster, name)).collect();
        Ok(Response::new(BmcList { items, next_page_token }))
    })
}

pub(crate) async fn power_state(server: &Server, request: Request<BmcRequest>) -> RpcResult<Wire> {
    let body = read_request(request)?;
    server.require_voter().map_err(OperationError::from)?;
    let (cluster, name) = parse_target(server, &body.cluster, &body.name)?;
    let bmc = server.store.read(|state| state.clusters.get(&cluster)?.bmc(&name).cloned());
    let bmc = bmc.ok_or_else(|| OperationError::NotFound(format!("{name} has no BMC; see `muster node bmc bind`")))?;
    let suspension = server.store.read(|state| state.clusters.get(&cluster)?.why_bmc_is_suspended(&name));
    let read = async {
        suspension.map_or(Ok(()), |why| Err(BmcError::Permanent(why.to_string())))?;
        Redfish::of(server, &cluster, &name, &bmc)?.system(&name, &bmc).await
    };
    let (state, problem) = match Box::pin(ask(read)).await {
        Ok(system) => match system.power_state() {
            Some(PowerState::On) => ("On", String::new()),
            Some(PowerState::Off) => ("Off", String::new()),
            None if system.is_changing_power() => ("Changing", String::new()),
            None => ("Unknown", "the BMC reports no power state".to_owned()),
        },
        Err(error) => ("Unknown", error.to_string()),
    };
    Ok(Response::new(Wire { power_state: state.to_owned(), problem, ..view(server, &cluster, &name) }))
}

pub(crate) async fn request(server: &Server, request: Request<PowerRequest>) -> RpcResult<OperationList> {
    let (request, body) = read_mutation(server, request)?;
    let dry_run = body.dry_run;
    if body.trust_boot_network && !request.scope.is_fleet() {
        let why = "trusting the boot network admits any machine that reports a row's hardware, of any cluster";
        return Err(ProposeError::from(Refusal::NeedsAdministrator(why.into())).into());
    }
    let command = RequestPower {
        cluster: resolve::existing_cluster_id(server, &body.cluster)?,
        names: body.names.iter().map(|name| parse_node_name("names", name)).collect::<Result<_, _>>()?,
        action: body.action().as_str_name().parse().map_err(|_| OperationError::invalid("action", "is required"))?,
        now: body.now,
        allows_quorum_loss: body.allow_quorum_loss,
        network_boot: body.network_boot,
        trusts_boot_network: body.trust_boot_network,
        batch_size: if body.batch_size == 0 { BATCH_SIZE } else { body.batch_size },
        drain: parse_drain_options(body.drain)?,
    };
    // A reinstall first uses the BMC after the node's removal, which cannot be undone.
    if command.action == PowerAction::Reinstall {
        let names = stream::iter(command.names.clone()).map(Ok);
        names.try_for_each_concurrent(READS_MAX, |name| check_bmc(server, &command.cluster, name)).await?;
    }
    let asks_etcd = |state: &State| {
        let cluster = state.clusters.get(&command.cluster);
        cluster.is_some_and(|cluster| command.names.iter().any(|name| state.may_hold_quorum(cluster, name)))
    };
    let cuts_power = matches!(command.action, PowerAction::Off | PowerAction::Cycle | PowerAction::Fence);
    if cuts_power && !command.allows_quorum_loss && server.store.read(asks_etcd) {
        // The state's member list may be several seconds old.
        Box::pin(etcd::refresh(server, &command.cluster)).await?;
    }
    if dry_run {
        return crate::operations::api::dry_run(server, &request, command);
    }
    server.store.propose_for(request.clone(), command).await?;
    Ok(crate::operations::api::response(server, &request))
}

/// Checks that the machine's BMC, if it has one, responds and still has its certificate, password and system.
async fn check_bmc(server: &Server, cluster: &ClusterId, name: NodeName) -> Result<(), OperationError> {
    let usable = |state: &State| {
        let cluster = state.clusters.get(cluster).filter(|it| it.why_bmc_is_suspended(&name).is_none())?;
        cluster.bmc(&name).cloned()
    };
    let Some(bmc) = server.store.read(usable) else { return Ok(()) };
    server.require_voter()?;
    let read = async { Redfish::of(server, cluster, &name, &bmc)?.system(&name, &bmc).await };
    Box::pin(ask(read)).await.map(drop).map_err(|error| OperationError::FailedPrecondition(format!("{name}: {error}")))
}

fn view(server: &Server, cluster: &ClusterId, name: &NodeName) -> Wire {
    server.store.read(|state| state.clusters.get(cluster).map(|it| render(state, it, name))).unwrap_or_default()
}

fn render(state: &State, cluster: &Cluster, name: &NodeName) -> Wire {
    let (node, bmc) = (state.node_named(&cluster.id, name), cluster.bmc(name));
    let pool = node.and_then(|it| cluster.pool_of(it)).or_else(|| Some(cluster.spec.named_node(name)?.0));
    Wire {
        cluster: cluster.spec.name.clone(),
        name: name.to_string(),
        url: bmc.map(|it| format!("https://{}{}", it.address, it.system)).unwrap_or_default(),
        certificate: bmc.map(|it| it.certificate.to_string()).unwrap_or_default(),
        uuid: bmc.map(|it| it.identity.uuid.clone()).unwrap_or_default(),
        serial: bmc.map(|it| it.identity.serial.clone()).unwrap_or_default(),
        pool: pool.map(|pool| pool.name.clone()).unwrap_or_default(),
        node: node.map(|node| node.id.to_string()).unwrap_or_default(),
        fenced: state.is_fenced(cluster, name),
        ..Wire::default()
    }
}

#[cfg(test)]
mod tests {
    use super::parse_url;

    #[test]
    fn url_is_https_without_credentials_and_stays_within_the_service() {
        for (url, address, path) in [
            ("192.0.2.7", "192.0.2.7:443", ""),
            ("2001:db8::7", "[2001:db8::7]:443", ""),
            ("https://[2001:db8::7]/redfish/v1/", "[2001:db8::7]:443", ""),
            ("BMC.example.org:8443", "bmc.example.org:8443", ""),
            (
                "redfish://192.0.2.7/redfish/v1/Systems/System.Embedded.1",
                "192.0.2.7:443",
                "/redfish/v1/Systems/System.Embedded.1",
            ),
        ] {
            assert_eq!(parse_url(url), Some((address.to_owned(), path.to_owned())), "{url}");
        }
        for url in
            ["", "http://192.0.2.7", "ipmi://192.0.2.7", "https://root:secret@192.0.2.7", "https://bmc/other", "bmc:0x"]
        {
            assert_eq!(parse_url(url), None, "{url}");
        }
    }
}
