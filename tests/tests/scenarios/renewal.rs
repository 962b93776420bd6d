//! Checks that node certificates are renewed with new keys, and that a copied key locks its node.

use anyhow::{Context as _, Result};
use muster_tests::raw::{Applicant, Attached, Certified};
use muster_tests::{Clock, ClusterFile, MEDIUM_TIMEOUT, Machine, Server, ServerSettings, eventually};
use serde_json::Value;
use tonic::Code;

fn server() -> Result<Server> {
    let server = Server::bootstrap()?;
    ClusterFile::new("prod").pool("worker", "worker", "token", &[]).apply(&server)?;
    Ok(server)
}

async fn worker(server: &Server) -> Result<(Applicant, Certified)> {
    let machine = Applicant::new("a-worker")?;
    let node = machine.admitted(server, &server.token(&["--pool", "worker"])?).await?;
    Attached::open(server, &node, &machine).await?.instruction().await?;
    Ok((machine, node))
}

fn node(server: &Server, id: &str) -> Result<Value> {
    server.nodes()?.into_iter().find(|node| node["id"] == id).context("the node is gone")
}

#[tokio::test]
async fn node_is_quarantined_if_its_old_key_is_used_after_it_has_switched_to_a_new_key() -> Result<()> {
    let server = server()?;
    let (machine, old) = worker(&server).await?;
    let next = Applicant::new("next")?;
    let answer = old.renew(&server, &next).await??;
    assert_eq!(answer.generation, 2);
    // Renewal is idempotent, because the response may be lost.
    assert_eq!(old.renew(&server, &next).await??, answer);
    // The new key has not been used yet, so the old key still identifies the node.
    Attached::open(&server, &old, &machine).await?.instruction().await?;
    assert_eq!(node(&server, &old.node_id)?["generation"], "1");

    let new = old.renewed(&next.key, &answer);
    Attached::open(&server, &new, &machine).await?.instruction().await?;
    assert_eq!(node(&server, &old.node_id)?["generation"], "2");
    let refused = old.renew(&server, &Applicant::new("third")?).await?;
    assert_eq!(refused.err().map(|status| status.code()), Some(Code::Aborted));

    // Any further use of the old key indicates a copy.
    let opened = match Attached::open(&server, &old, &machine).await {
        Ok(mut stream) => stream.instruction().await.map(|_| ()),
        Err(error) => Err(error),
    };
    let status = opened.err().context("the old key was accepted")?.downcast::<tonic::Status>()?;
    assert_eq!(status.code(), Code::PermissionDenied, "{status:?}");
    let locked = node(&server, &old.node_id)?;
    assert_eq!((&locked["phase"], &locked["locked"]), (&"Locked".into(), &true.into()), "{locked}");
    Ok(())
}

#[tokio::test]
async fn node_is_quarantined_when_its_certificate_is_renewed_twice_with_different_keys() -> Result<()> {
    let server = server()?;
    let (machine, old) = worker(&server).await?;
    let mut stream = Attached::open(&server, &old, &machine).await?;
    stream.instruction().await?;
    let (one, other) = (Applicant::new("one")?, Applicant::new("other")?);
    let answer = old.renew(&server, &one).await??;
    let refused = old.renew(&server, &other).await?.err().context("a second key was accepted")?;
    assert_eq!(refused.code(), Code::PermissionDenied, "{refused:?}");
    let locked = node(&server, &old.node_id)?;
    assert_eq!(locked["phase"], "Locked", "{locked}");
    assert!(locked["message"].as_str().is_some_and(|text| text.contains("different new keys")), "{locked}");
    // Both the first renewed certificate and the old one are now denied.
    for identity in [old.renewed(&one.key, &answer), old] {
        let status = Attached::open(&server, &identity, &machine).await.err().context("it was admitted")?;
        assert_eq!(status.downcast::<tonic::Status>()?.code(), Code::PermissionDenied);
    }
    Ok(())
}

#[tokio::test]
async fn renewal_csr_with_another_name_is_rejected_and_its_key_is_not_recorded() -> Result<()> {
    let server = server()?;
    let (_, old) = worker(&server).await?;
    let greedy = Applicant::new("greedy")?;
    let request = greedy.request_with(|params| params.distinguished_name.push(rcgen::DnType::CommonName, "another"))?;
    let refused = old.renew_with(&server, request).await?.err().context("it was signed")?;
    assert_eq!(refused.code(), Code::InvalidArgument, "{refused:?}");
    // The next valid renewal is not treated as a second key.
    assert_eq!(old.renew(&server, &Applicant::new("next")?).await??.generation, 2);
    Ok(())
}

/// Hours to advance the clocks: more than 2/3 of a certificate's 24-hour lifetime, but before
/// expiry.
const HOURS_AHEAD: i64 = 18;

#[test]
#[ignore = "e2e: slow"]
fn agent_renews_with_new_key_before_expiry_and_stays_connected() -> Result<()> {
    let clock = Clock::new()?;
    let mut server =
        Server::prepared_with(&ServerSettings { clock: Some(clock.clone()), ..ServerSettings::default() })?;
    server.start()?;
    server.wait_ready()?;
    let lines = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1"]).apply(&server)?;
    let mut machine = server.machine("cp-1")?;
    machine.set_clock(&clock);
    machine.paste(&lines[0].line, "")?;
    server.done(&["wait", "node/cp-1", "--for", "phase=Ready", "--timeout", "1m"])?;
    let before = machine.fingerprint()?;
    machine.kill()?;

    clock.set(HOURS_AHEAD * 3600)?;
    server.kill_and_restart()?;
    machine.paste(&lines[0].line, "")?;
    machine.wait_log(MEDIUM_TIMEOUT, &["certificate renewed", "generation=2"])?;
    let renewed = eventually("the second generation", MEDIUM_TIMEOUT, || match server.nodes() {
        Ok(nodes) if nodes[0]["generation"] == "2" && nodes[0]["connected"] == true => Ok(nodes[0].clone()),
        Ok(nodes) => Err(format!("{nodes:?}")),
        Err(error) => Err(format!("{error:#}")),
    })?;
    assert_ne!(renewed["keyFingerprint"], before.as_str(), "{renewed}");
    assert_eq!((&renewed["phase"], renewed["attempt"].as_u64()), (&"Ready".into(), Some(1)), "{renewed}");
    wait_for_old_key_deletion(&machine)
}

/// Waits until the old key file is deleted and the new one exists.
fn wait_for_old_key_deletion(machine: &Machine) -> Result<()> {
    let file = |number: u32| machine.state_dir().join(format!("identity-{number}.key"));
    eventually("the old key to be rejected", MEDIUM_TIMEOUT, || {
        let (old, new) = (file(1).exists(), file(2).exists());
        if new && !old { Ok(()) } else { Err(format!("old: {old}, new: {new}")) }
    })
}
