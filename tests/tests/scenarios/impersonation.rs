//! Tests an attacker who holds the fleet's CA key, such as a removed voter, and issues a server
//! certificate for their own key.

use anyhow::{Context as _, Result, ensure};
use muster_secrets::pki::LeafParams;
use muster_secrets::seal::{KeySource, ProcessEnvironment};
use muster_server::{clock::now_ms, context::keyring, identity::Identity};
use muster_tests::raw::{self, Outcome};
use muster_tests::{Fleet, MEDIUM_TIMEOUT, ServerSettings, eventually, secrets::state_of};

#[test]
fn peer_certificate_is_rejected_if_its_key_is_not_registered_for_that_server() -> Result<()> {
    const ASK: &str = "/muster.internal.raft.v1.PeerService/Invoke";
    let (mut fleet, runtime) = (Fleet::of(1)?, tokio::runtime::Runtime::new()?);
    let voter = &mut fleet.servers[0];
    voter.stop()?;
    let mut process_env = ProcessEnvironment { environment: &|_| None, input: &mut std::io::empty() };
    let seal_key = KeySource::File(voter.seal_key()).load(&mut process_env)?;
    let own = Identity::read(&voter.data_dir())?.context("no identity")?.open(seal_key)?.own;
    let state = runtime.block_on(state_of(&voter.data_dir(), 1))?;
    let keys = keyring::open(state.fleet.as_ref().context("no fleet")?, &own, 1, now_ms())?.context("no keys")?;
    let forged = keys.pki.issue(&LeafParams::voter("2", Vec::new()), now_ms())?;
    voter.start()?;
    voter.wait_ready()?;

    // No key is recorded for server 2 yet.
    let early = runtime.block_on(raw::connect_to_peers(voter, forged.to_tls()))?;
    ensure!(matches!(runtime.block_on(raw::call(early.clone(), ASK))?, Outcome::Served(_)));
    fleet.add_learner(&ServerSettings::default())?;
    eventually("that connection to be closed", MEDIUM_TIMEOUT, || {
        match runtime.block_on(raw::call(early.clone(), ASK)) {
            Ok(Outcome::Rejected(_)) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })?;
    if let Ok(late) = runtime.block_on(raw::connect_to_peers(&fleet.servers[0], forged.to_tls())) {
        ensure!(matches!(runtime.block_on(raw::call(late, ASK))?, Outcome::Rejected(_)));
    }
    ensure!(fleet.servers[0].log().contains("names server 2 but has another key"));
    Ok(())
}
