//! Tests device keys on diskless QEMU machines that lose power. The agent reaches the TPM or the
//! UEFI variables through a real kernel. All machines have the same UUID, serial number, MAC
//! address and image.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use muster_tests::network::{Board, Network, SmallImage, VirtualMachine};
use muster_tests::{ClusterFile, Server, ServerSettings, Swtpm};
use serde_json::Value;

/// A server, a boot image and a network. The field order determines the drop order.
struct Fixture {
    server: Server,
    image: SmallImage,
    network: Network,
}

impl Fixture {
    fn new() -> Result<Self> {
        let image = SmallImage::new()?;
        let network = Network::new(1)?;
        let mut server = Server::prepared_with(&ServerSettings {
            network_host: Some(network.network_host(0)),
            ..ServerSettings::default()
        })?;
        server.start()?;
        server.wait_ready()?;
        pool().apply(&server)?;
        Ok(Self { server, image, network })
    }

    fn power_on(&self, name: &str, board: Board<'_>) -> Result<VirtualMachine> {
        self.image.power_on(name, board, &self.network.network_host(0), &self.server.endpoint()?)
    }

    /// Waits until the machine's node satisfies the predicate `is`. The node is identified by the
    /// first key fingerprint on the machine's console.
    fn wait_for_node_of(&self, machine: &VirtualMachine, is: impl Fn(&Value) -> bool) -> Result<Value> {
        let key = wait_for_console_line(machine, "key=sha256:")?;
        self.node(machine, |node| node["keyFingerprint"].as_str().is_some_and(|own| key.contains(own)) && is(node))
    }

    fn node(&self, machine: &VirtualMachine, is: impl Fn(&Value) -> bool) -> Result<Value> {
        machine.wait_for("the expected node record", || {
            let nodes = self.server.nodes().map_err(|error| error.to_string())?;
            nodes.iter().find(|node| is(node)).cloned().ok_or_else(|| format!("{nodes:?}"))
        })
    }

    /// Approves the machine and waits until it is connected.
    fn approve(&self, machine: &VirtualMachine) -> Result<Value> {
        let waiting = self.wait_for_node_of(machine, |node| node["phase"] == "PendingApproval")?;
        self.server.done(&["node", "approve", waiting["id"].as_str().context("no id")?, "--pool", "w", "--yes"])?;
        self.wait_for_node_of(machine, |node| node["connected"] == true)
    }

    fn expect_readmitted(&self, machine: &VirtualMachine, before: &Value) -> Result<()> {
        wait_for_console_line(machine, " attached ")?;
        let after = self.wait_for_node_of(machine, |node| node["connected"] == true)?;
        let is_same = |field: &str| after[field] == before[field];
        ensure!(["id", "name", "pool", "deviceKey"].into_iter().all(is_same) && !is_same("bootId"), "{before} {after}");
        Ok(())
    }
}

fn pool() -> ClusterFile {
    ClusterFile::new("prod").pool("w", "worker", "approve", &[])
}

/// Waits for a complete console line that contains `words`, and returns it.
fn wait_for_console_line(machine: &VirtualMachine, words: &str) -> Result<String> {
    machine.wait_for(words, || {
        let console = machine.console();
        let line = console.split_inclusive('\n').find(|line| line.contains(words) && line.ends_with('\n'));
        line.map(str::to_owned).ok_or_else(|| "no such line".to_owned())
    })
}

fn field_contains(node: &Value, field: &str, words: &str) -> bool {
    node[field].as_str().is_some_and(|text| text.contains(words))
}

#[test]
#[ignore = "e2e: needs root and QEMU"]
fn machine_is_readmitted_after_a_reboot_by_its_tpm_key_but_a_copy_of_the_machine_is_not() -> Result<()> {
    let fixture = Fixture::new()?;
    let (mut own, mut other) = (Swtpm::new()?, Swtpm::new()?);
    let machine = fixture.power_on("first", Board::Tpm(&mut own))?;
    let before = fixture.approve(&machine)?;
    ensure!(field_contains(&before, "deviceKey", "in its TPM"), "{before}");
    drop(machine);

    // A machine with the same hardware identifiers but another TPM enrols while the node is
    // disconnected.
    let impostor = fixture.power_on("double", Board::Tpm(&mut other))?;
    let waits = fixture.wait_for_node_of(&impostor, |node| node["phase"] == "PendingApproval")?;
    ensure!(waits["rejoinsAutomatically"] != true && waits["deviceKey"] != before["deviceKey"], "{waits}");
    let mut copy = own.copy()?;
    let machine = fixture.power_on("again", Board::Tpm(&mut own))?;
    fixture.expect_readmitted(&machine, &before)?;

    let clone = fixture.power_on("clone", Board::Tpm(&mut copy))?;
    fixture.wait_for_node_of(&clone, |node| field_contains(node, "message", "that key was copied"))?;
    fixture.wait_for_node_of(&impostor, |node| node["phase"] == "PendingApproval")?;
    fixture.wait_for_node_of(&machine, |node| node["id"] == before["id"] && node["connected"] == true).map(drop)
}

#[test]
#[ignore = "e2e: needs root and QEMU"]
fn diskless_machine_rejoins_after_a_reboot_using_a_key_stored_in_uefi() -> Result<()> {
    let fixture = Fixture::new()?;
    let variables = fixture.server.home().join("variables.fd");
    let name: Vec<u8> = "MusterDeviceKey".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let is_written = || fs::read(&variables).is_ok_and(|all| all.windows(name.len()).any(|part| part == name));
    let machine = fixture.power_on("first", Board::Uefi(&variables))?;
    fixture.approve(&machine)?;
    wait_for_console_line(&machine, "phase=WaitingForInit")?;
    ensure!(!is_written(), "the pool does not allow it yet");

    pool().with_firmware_keys().apply(&fixture.server)?;
    let is_bound = |node: &Value| field_contains(node, "deviceKey", "in its firmware") && node["generation"] == "2";
    let before = fixture.node(&machine, |node| is_bound(node) && node["connected"] == true)?;
    ensure!(is_written());
    drop(machine);

    let machine = fixture.power_on("again", Board::Uefi(&variables))?;
    fixture.expect_readmitted(&machine, &before)?;
    let mode = wait_for_console_line(&machine, "MusterDeviceKey")?;
    ensure!(mode.starts_with("mode 600 "), "other accounts can read it: {mode}");
    Ok(())
}
