//! Tests the API and the cluster file with tools that know nothing of Muster's source.

use std::{fs, path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};
use muster_proto::AdminClient;
use muster_proto::admin::v1::{
    ApproveNodeRequest, ApproveNodesRequest, CreateTokenRequest, ListEventsRequest, ListNodesRequest, ListTokensRequest,
};
use muster_tests::raw::{self, Listener};
use muster_tests::repository::root;
use muster_tests::{ClusterFile, LONG_TIMEOUT, Server, binaries, eventually};

/// Returns a command of the Python environment that `tests/run` installs.
fn python(program: &str, directory: &Path) -> Result<Command> {
    let path = root().join("target/python/bin").join(program);
    ensure!(path.exists(), "{} is missing; run this test with `tests/run`", path.display());
    let mut command = Command::new(path);
    command.current_dir(directory).env_clear().env("PYTHONPATH", directory);
    Ok(command)
}

#[test]
#[ignore = "e2e: needs grpcio-tools"]
fn example_python_client_forms_a_cluster() -> Result<()> {
    let server = Server::bootstrap()?;
    let (home, endpoint) = (server.home(), server.endpoint()?);
    let generate =
        "\"$0\" -m grpc_tools.protoc -I \"$1\" --python_out=. --grpc_python_out=. \"$1\"/muster/*/v1/*.proto";
    let interpreter = python("python", home)?.get_program().to_owned();
    ensure!(
        Command::new("sh")
            .args(["-c", generate])
            .arg(interpreter)
            .arg(root().join("proto"))
            .current_dir(home)
            .status()?
            .success()
    );
    server.done(&["user", "add", "ci", "--role=admin", "--to-file", &home.join("ci.toml").to_string_lossy()])?;
    fs::write(home.join("root.pem"), server.done(&["server", "ca"])?)?;
    let (mut plane, mut worker) = (server.machine("cp1")?, server.machine("w1")?);
    plane.run(&endpoint, None, &[])?;
    let address = format!("{}:9445", server.address());
    let mut client = python("python", home)?;
    client.arg(root().join("examples/client.py")).args([&address, "root.pem", "ci.toml", "token", "--timeout=120"]);
    let client = client.arg(plane.wait_for_fingerprint()?).stdout(std::process::Stdio::piped()).spawn()?;
    let token = eventually("the client has written the token", LONG_TIMEOUT, || {
        fs::read_to_string(home.join("token")).ok().filter(|text| text.ends_with('\n')).ok_or_else(String::new)
    });
    let started = token.and_then(|token| worker.run(&endpoint, Some(token.trim()), &[]));
    let output = client.wait_with_output()?;
    ensure!(output.status.success() && String::from_utf8_lossy(&output.stdout).contains("is Ready"), "{output:?}");
    started?;
    server.done(&["wait", "cluster/example", "--for=control-planes=1,workers=1", "--timeout=10s"]).map(drop)
}

#[test]
#[ignore = "e2e: needs check-jsonschema"]
fn examples_pass_an_independent_validator_and_a_misspelt_field_fails() -> Result<()> {
    let (here, muster) = (tempfile::tempdir()?, &binaries()?.muster);
    fs::write(here.path().join("schema.json"), Command::new(muster).args(["cluster", "schema"]).output()?.stdout)?;
    let check = |files: &[std::path::PathBuf]| {
        Ok::<_, anyhow::Error>(
            python("check-jsonschema", here.path())?.arg("--schemafile=schema.json").args(files).output()?,
        )
    };
    let validate =
        |file: &Path| Command::new(muster).env_clear().args(["cluster", "validate", "-f"]).arg(file).output();
    let examples = crate::manual::copy_example_clusters(here.path())?;
    let checked = check(&examples)?;
    ensure!(examples.len() > 5 && checked.status.success(), "{checked:?}");
    for example in &examples {
        let validated = validate(example)?;
        ensure!(validated.status.success(), "{validated:?}");
    }
    let wrong = here.path().join("wrong.yaml");
    fs::write(
        &wrong,
        ClusterFile::new("prod").pool("w", "worker", "token", &[]).text().replace("admission", "admision"),
    )?;
    let (checked, validated) = (check(std::slice::from_ref(&wrong))?, validate(&wrong)?);
    ensure!(
        !checked.status.success() && String::from_utf8_lossy(&checked.stdout).contains("'admision'"),
        "{checked:?}"
    );
    let message = String::from_utf8_lossy(&validated.stderr);
    ensure!(
        validated.status.code() == Some(3) && message.contains("wrong.yaml:10:7: unknown key \"admision\""),
        "{message}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_add_up_to_the_list_and_a_bulk_approval_refuses_machines_one_by_one() -> Result<()> {
    let server = Server::bootstrap()?;
    ClusterFile::new("prod").pool("w", "worker", "approve", &[]).apply(&server)?;
    let client = AdminClient::new(raw::connect(&server, Listener::Users, Some(raw::user(&server)?)).await?);
    let request = |at| CreateTokenRequest { request_id: format!("r{at}"), pool: "w".into(), ..Default::default() };
    let mut machines = Vec::new();
    for at in 0..3 {
        let secret = client.tokens().generate_token(request(at)).await?.into_inner().secret;
        let mut machine = server.machine(&format!("w{at}"))?;
        machine.run(&server.endpoint()?, Some(&secret), &[])?;
        server.done(&["wait", &format!("node/w{at}"), "--for=phase=PendingApproval", "--timeout=1m"])?;
        machines.push(machine);
    }
    let repeated = client.tokens().generate_token(request(0)).await.err().context("a second token was created")?;
    let details = String::from_utf8_lossy(repeated.details());
    ensure!(repeated.code() == tonic::Code::AlreadyExists && details.contains("google.rpc.ErrorInfo"), "{repeated:?}");

    macro_rules! check_pages {
        ($service:ident.$list:ident($request:ident), $key:ident) => {{
            let all = client.$service().$list($request::default()).await?.into_inner().items;
            let (mut paged, mut page_token) = (Vec::new(), String::new());
            while paged.is_empty() || !page_token.is_empty() {
                let page = client
                    .$service()
                    .$list($request { page_size: 2, page_token, ..Default::default() })
                    .await?
                    .into_inner();
                ensure!(page.items.len() <= 2 && (!page.items.is_empty() || !paged.is_empty()));
                paged.extend(page.items);
                page_token = page.next_page_token;
            }
            ensure!(all.len() >= 3 && all.iter().all(|one| paged.iter().filter(|it| it.$key == one.$key).count() == 1));
            all
        }};
    }
    check_pages!(tokens.list_tokens(ListTokensRequest), id);
    check_pages!(fleet.list_events(ListEventsRequest), sequence);
    let nodes = check_pages!(nodes.list_nodes(ListNodesRequest), id);
    let approvals = nodes.into_iter().enumerate().map(|(at, node)| ApproveNodeRequest {
        request_id: format!("a{at}"),
        node: node.id,
        key_fingerprint: node.key_fingerprint,
        facts_revision: node.facts_revision + u64::from(at == 1),
        ..Default::default()
    });
    let approved = client.nodes().approve_nodes(ApproveNodesRequest { approvals: approvals.collect() }).await?;
    let outcomes: Vec<_> =
        approved.get_ref().approvals.iter().map(|it| (it.node.is_some(), it.refusal.is_empty())).collect();
    assert_eq!(outcomes, [(true, true), (false, false), (true, true)]);
    Ok(())
}
