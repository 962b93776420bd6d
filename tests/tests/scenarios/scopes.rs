//! Tests that the administrator of one cluster can neither read nor change another, nor the fleet.

use std::{fs, path::Path, time::Duration};

use anyhow::{Context as _, Result, ensure};
use muster_tests::raw::{self, Listener};
use muster_tests::{ClusterFile, MEDIUM_TIMEOUT, Machine, Server, WebCa, eventually};
use prost::{
    Message as _,
    bytes::{Buf as _, BufMut as _},
    encoding,
};
use prost_types::{DescriptorProto, FileDescriptorSet, field_descriptor_proto::Type};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::{Code, Status, client::Grpc, transport::Channel};

/// The RPCs that answer for the caller's clusters, or skip what is outside them.
const FILTERED: &str = "GetStatus Watch ListClusters ListNodes ListTokens ListJobs ListLocks ListEvents WatchEvents \
                        ApproveNodes RemovePendingNodes ListOperations ListArtifacts";
/// The RPCs that act only on the caller's own account.
const OWN_ACCOUNT: &str = "RenewUser CreateDashboardLink SignOut";

/// Sends and receives encoded messages.
struct Bytes;

impl Codec for Bytes {
    type Encode = Vec<u8>;
    type Decode = Vec<u8>;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Bytes {
    type Item = Vec<u8>;
    type Error = Status;

    fn encode(&mut self, item: Vec<u8>, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        out.put_slice(&item);
        Ok(())
    }
}

impl Decoder for Bytes {
    type Item = Vec<u8>;
    type Error = Status;

    fn decode(&mut self, input: &mut DecodeBuf<'_>) -> Result<Option<Vec<u8>>, Status> {
        Ok(Some(input.copy_to_bytes(input.remaining()).to_vec()))
    }
}

/// Returns the text in the responses to a call. A stream is read until it pauses.
async fn call(channel: Channel, path: &str, request: Vec<u8>) -> Result<String, Status> {
    let (mut grpc, mut received) = (Grpc::new(channel), Vec::new());
    grpc.ready().await.unwrap();
    let mut stream =
        grpc.server_streaming(tonic::Request::new(request), path.parse().unwrap(), Bytes).await?.into_inner();
    while let Ok(message) = tokio::time::timeout(Duration::from_secs(1), stream.message()).await {
        let Some(message) = message? else { break };
        received.extend(message);
    }
    Ok(String::from_utf8_lossy(&received).into_owned())
}

/// Encodes a message of the type `name` in which each string field that `values` lists is set, at any
/// depth. Returns it, and the names of those fields.
fn fill(set: &FileDescriptorSet, name: &str, values: &[(&str, &str)]) -> (Vec<u8>, Vec<String>) {
    fn find<'a>(messages: &'a [DescriptorProto], path: &str) -> Option<&'a DescriptorProto> {
        let (first, rest) = path.split_once('.').unwrap_or((path, ""));
        let found = messages.iter().find(|message| message.name() == first)?;
        if rest.is_empty() { Some(found) } else { find(&found.nested_type, rest) }
    }
    let mut files = set.file.iter().filter(|file| file.package().starts_with("muster."));
    let message = files.find_map(|file| find(&file.message_type, name.strip_prefix(&format!(".{}.", file.package()))?));
    let (mut bytes, mut filled) = (Vec::new(), Vec::new());
    for field in message.into_iter().flat_map(|message| &message.field) {
        // The name of a spec is the name of a cluster.
        let key = if name.ends_with(".ClusterSpec") && field.name() == "name" { "cluster" } else { field.name() };
        let (content, inner) = match (field.r#type(), values.iter().find(|(name, _)| *name == key)) {
            (Type::String, Some((_, value))) => (value.as_bytes().to_vec(), vec![key.to_owned()]),
            (Type::Message, _) => fill(set, field.type_name(), values),
            _ => continue,
        };
        if !inner.is_empty() {
            encoding::bytes::encode(field.number().cast_unsigned(), &content, &mut bytes);
            filled.extend(inner);
        }
    }
    (bytes, filled)
}

/// Forms the clusters `own` and `victim`, and adds a machine without a token that a selector of `own`
/// matches. Writes the credentials of the administrator of `own` to `team`.
fn two_clusters(server: &Server, team: &Path) -> Result<Vec<Machine>> {
    let mut machines = Vec::new();
    for name in ["own", "victim"] {
        let node = format!("{name}-cp");
        let lines = ClusterFile::new(name).pool("cp", "control-plane", "bound", &[&node]).apply(server)?;
        machines.push(server.machine(&node)?);
        machines.last_mut().unwrap().paste(&lines[0].line, "")?;
    }
    server.done(&["user", "add", "team", "--role=admin", "--clusters=own", "--to-file", &team.to_string_lossy()])?;
    let claiming =
        ClusterFile::new("own").pool("cp", "control-plane", "bound", &["own-cp"]).pool("w", "worker", "approve", &[]);
    let text = claiming.text() + "      match: { hostname: unassigned }\n";
    let applied = server.muster_with(&["cluster", "apply", "-f", "-", "--config", &team.to_string_lossy()], &text)?;
    ensure!(applied.code == 0, "{applied:?}");
    machines.push(server.machine("unassigned")?);
    machines.last_mut().unwrap().run(&server.endpoint()?, None, &[])?;
    for (node, phase) in [("own-cp", "Ready"), ("victim-cp", "Ready"), ("unassigned", "PendingApproval")] {
        server.done(&["wait", &format!("node/{node}"), &format!("--for=phase={phase}"), "--timeout=2m"])?;
    }
    Ok(machines)
}

#[test]
fn cluster_administrator_reaches_nothing_else_through_any_rpc() -> Result<()> {
    let (server, runtime) = (Server::bootstrap()?, tokio::runtime::Runtime::new()?);
    let team = server.home().join("team.toml");
    let _machines = two_clusters(&server, &team)?;
    let text = |args: &[&str], at: &str| -> Result<String> {
        let found = server.json(args)?;
        let value = found.pointer(at).or(found.pointer(&format!("/items/0{at}"))).and_then(|it| it.as_str());
        Ok(value.with_context(|| format!("{args:?}: {found}"))?.to_owned())
    };
    let id = |kind, name| text(&["get", kind, name], "/id");
    let (cluster, node, unassigned) =
        (id("clusters", "victim")?, id("nodes", "victim-cp")?, id("nodes", "unassigned")?);
    let token = text(&["token", "create", "--cluster=victim", "--pool=cp", "--node=victim-2"], "/stored/id")?;
    let operation = text(&["node", "uncordon", "victim-cp", "--no-wait"], "/id")?;
    let actions = || Ok::<_, anyhow::Error>(server.done(&["fleet", "audit", "export"])?.matches("/user/team").count());
    let actions_before = actions()?;

    let chain = CertificateDer::pem_file_iter(&team)?.collect::<Result<_, _>>()?;
    let identity = muster_trust::TlsIdentity { chain, key: PrivateKeyDer::from_pem_file(&team)? };
    let channel = runtime.block_on(raw::connect(&server, Listener::Users, Some(identity)))?;
    let set = FileDescriptorSet::decode(muster_proto::FILE_DESCRIPTOR_SET)?;
    let services = set.file.iter().filter(|file| file.package() == "muster.admin.v1").flat_map(|file| &file.service);
    // Not the unassigned machine's hostname, which the caller's own selector contains.
    let secret = ["victim", &cluster, &node, &unassigned, &token, ":9446"];
    let targets = [("victim", "victim-cp"), (&cluster, &node), ("own", &node), ("own", &unassigned), ("", "")];
    let (mut calls, mut faults) = (0, Vec::new());
    for (service, rpc) in services.flat_map(|service| service.method.iter().map(move |rpc| (service, rpc))) {
        let is_in = |list: &str| list.split_whitespace().any(|name| name == rpc.name());
        for (cluster, node) in targets.into_iter().filter(|_| !is_in(OWN_ACCOUNT)) {
            let request_id = format!("r{calls}");
            let named = [("request_id", &*request_id), ("cluster", cluster), ("node", node), ("nodes", node)];
            let values = [&named[..], &[("id", &*token), ("operation", &*operation)]].concat();
            let (request, filled) = fill(&set, rpc.input_type(), &values);
            // These would be requests for the caller's own cluster.
            // The node of an applied token is a new name in that cluster.
            let names_node = filled.iter().any(|field| field.starts_with("node")) && !is_in("ApplyCluster");
            if (cluster == "own" && !names_node) || (cluster.is_empty() && !is_in(FILTERED)) {
                continue;
            }
            let path = format!("/muster.admin.v1.{}/{}", service.name(), rpc.name());
            let response = match runtime.block_on(call(channel.clone(), &path, request)) {
                Ok(response) if is_in(FILTERED) => response,
                Err(status) if matches!(status.code(), Code::NotFound | Code::PermissionDenied) => {
                    status.message().to_owned()
                }
                other => {
                    faults.push(format!("{path} for {cluster}/{node}: {other:?}"));
                    continue;
                }
            };
            // A refusal quotes what the request named.
            let response =
                [cluster, node, &token].iter().fold(response, |text, sent| text.replace(&format!("{sent:?}"), ""));
            let leaked = secret.iter().find(|secret| response.contains(*secret));
            faults.extend(leaked.map(|leaked| format!("{path} for {cluster}/{node} reveals {leaked}: {response}")));
            let is_unfiltered_list =
                cluster.is_empty() && is_in("ListClusters ListNodes ListTokens ListEvents GetStatus");
            ensure!(!is_unfiltered_list || response.contains("own"), "{path} omits the caller's cluster: {response}");
            calls += 1;
        }
    }
    ensure!(faults.is_empty(), "{faults:#?}");
    ensure!(calls > 150, "only {calls} calls were made");
    ensure!(actions()? == actions_before, "a call changed something: {}", server.done(&["fleet", "audit", "list"])?);
    server.done(&["wait", "node/unassigned", "--for=phase=PendingApproval", "--timeout=10s"]).map(drop)
}

#[test]
fn cluster_administrator_manages_its_cluster_and_sees_only_it_in_the_dashboard() -> Result<()> {
    let (mut server, ca) = (Server::prepared("info")?, WebCa::new()?);
    server.enable_dashboard(&ca)?;
    server.start()?;
    server.wait_ready()?;
    let team = server.home().join("team.toml");
    let _machines = two_clusters(&server, &team)?;
    let credentials = fs::read(&team)?;
    let as_team = |args: &[&str]| server.done(&[args, &["--config", &team.to_string_lossy()]].concat());
    let token = as_team(&["token", "create", "--pool=w", "-q"])?;
    let mut worker = server.machine("own-w")?;
    worker.run(&server.endpoint()?, Some(token.trim()), &[])?;
    as_team(&["wait", "node/own-w", "--for=phase=PendingApproval", "--timeout=1m"])?;
    as_team(&["node", "approve", "--all", "--pool=w", "--yes"])?;
    as_team(&["wait", "cluster/own", "--for=control-planes=1,workers=1", "--timeout=2m"])?;
    as_team(&["cluster", "snapshot", "take", "own"])?;
    let status = as_team(&["status"])?;
    ensure!(status.contains("own") && !status.contains("victim") && !status.contains("unassigned"), "{status}");

    for node in ["own-cp", "victim-cp"] {
        server.done(&["node", "restart-kubelet", node, "--no-wait"])?;
    }
    // The fleet's administrator signs in first, so that a shared cache would hold everything.
    let mut browsers = Vec::new();
    for (config, sees_all) in [(server.user_config(), true), (team.clone(), false)] {
        let (mut browser, _, code) = server.link(&ca, &config)?;
        browser.post("/sign-in", &[("code", &code)])?;
        let page = eventually("the cluster on the page", MEDIUM_TIMEOUT, || {
            let page = browser.get("/").map_err(|error| format!("{error:#}"))?.body;
            if page.contains("own-cp") && (!sees_all || page.contains("victim")) { Ok(page) } else { Err(page) }
        })?;
        ensure!(sees_all || !page.contains("victim") && !page.contains("unassigned"), "{page}");
        browsers.push(browser);
    }
    // The limited user also requests every page that the administrator can reach.
    let all = browsers[0].crawl(&["/", "/upgrade?cluster=victim&to=v1.36.3"])?;
    for start in
        ["/audit", "/clusters", "/machines", "/operations", "/operation/", "/logs/", "/patch", "/cluster/victim/"]
    {
        ensure!(
            all.iter().any(|(path, it)| path.starts_with(start) && it.body.contains("victim")),
            "{start}: {:?}",
            all.keys()
        );
    }
    let own = browsers[1].crawl(&all.keys().map(String::as_str).collect::<Vec<_>>())?;
    ensure!(own["/operations"].body.contains("restart of own-cp"), "{:?}", own["/operations"]);
    for (path, reply) in own {
        // The links of a filtered table repeat the filter that the user has sent.
        let page = if path.contains("cluster=victim") { reply.body.replace("cluster=victim", "") } else { reply.body };
        ensure!(!page.contains("victim") && !page.contains("unassigned"), "{path}: {page}");
    }
    ensure!(fs::read(&team)? == credentials, "the credentials file was modified");
    // The last administrator of the fleet cannot leave it to the administrator of one cluster.
    ensure!(server.muster(&["user", "revoke", "server-1", "--force", "--yes"])?.code == 3);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn cluster_administrator_cannot_take_the_hardware_of_another_clusters_node() -> Result<()> {
    let server = Server::bootstrap()?;
    let team = server.home().join("team.toml");
    let mut machines = two_clusters(&server, &team)?;
    let as_team = |args: &[&str]| server.muster(&[args, &["--config", &team.to_string_lossy()]].concat());
    let token = as_team(&["token", "create", "--pool=w", "-q"])?.stdout;
    machines[1].kill()?;
    let mut copy = server.machine("copy")?.with_hardware_of(&machines[1]);
    copy.run(&server.endpoint()?, Some(token.trim()), &[])?;
    let fingerprint = copy.wait_for_fingerprint()?;
    let id = eventually("the copy is pending", MEDIUM_TIMEOUT, || {
        let nodes = server.json(&["get", "nodes"]).map_err(|error| format!("{error:#}"))?;
        let copy = nodes["items"].as_array().into_iter().flatten().find(|it| it["keyFingerprint"] == *fingerprint);
        copy.and_then(|it| it["id"].as_str()).map(str::to_owned).ok_or_else(|| nodes.to_string())
    })?;
    let approve = |option| {
        let place = ["--cluster=own", "--pool=w", "--name=w1", "--fingerprint", &fingerprint, "--force", "--yes"];
        as_team(&[&["node", "approve", &id, option], &place[..]].concat())
    };
    let approval = approve("--replace")?;
    ensure!(approval.code != 0 && approval.stderr.contains("outside your clusters"), "{approval:?}");
    // The approval keeps the record that keeps the removed machine out of its cluster.
    server.done(&["node", "remove", "victim-cp", "--forget", "--force", "--yes"])?;
    let approval = approve("--alongside")?;
    ensure!(approval.code == 0, "{approval:?}");
    machines[1].run(&server.endpoint()?, None, &[])?;
    eventually("the removal is still recorded", MEDIUM_TIMEOUT, || {
        let nodes = server.done(&["get", "nodes", "-o", "wide"]).map_err(|error| format!("{error:#}"))?;
        if nodes.contains("was removed as victim-cp") { Ok(()) } else { Err(nodes) }
    })
}
