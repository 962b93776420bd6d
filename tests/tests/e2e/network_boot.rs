//! Tests network boot of a machine with an empty disk. The machine gets its address and boot script
//! by DHCP, an unmodified Debian by HTTP, and the agent from the Muster server. It then waits for
//! approval and shows its key fingerprint on the console.

use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use muster_tests::network::{Firmware, Network, boot_files};
use muster_tests::{Server, ServerSettings};

/// Serializes the tests, because an emulated machine keeps 2 cores busy.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

fn check_network_boot(firmware: Firmware) -> Result<()> {
    let _lock = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let files = boot_files()?;
    let network = Network::new(1)?;
    let settings = ServerSettings {
        network_host: Some(network.network_host(0)),
        boot_files: Some(files.release.clone()),
        ..ServerSettings::default()
    };
    let mut server = Server::prepared_with(&settings)?;
    server.start()?;
    server.wait_ready()?;
    let script = format!(
        "http://{}:9080/boot/ipxe?kernel={{files}}/vmlinuz&initrd={{files}}/image.cpio.zst&args=console=ttyS0%20panic=-1",
        server.address()
    );
    let started_at = Instant::now();
    let machine = network.power_on(firmware, &files, &script, server.home())?;
    let node = machine.wait_for("a machine that waits for approval", || {
        let nodes = server.nodes().map_err(|error| error.to_string())?;
        nodes.into_iter().next().ok_or_else(|| "no node".to_owned())
    })?;
    eprintln!("{firmware:?}: waits for approval {} s after power on", started_at.elapsed().as_secs());
    ensure!(node["phase"] == "PendingApproval" && node["facts"]["uuid"] == machine.uuid, "{node:#}");
    ensure!(node["facts"]["ephemeralState"] == true, "{node:#}");
    let key = node["keyFingerprint"].as_str().context("no key")?.to_owned();
    machine.wait_for("the same key on its console", || {
        let console = machine.console();
        if console.contains(&key) && console.contains("waiting for approval") {
            Ok(())
        } else {
            Err(format!("no {key}"))
        }
    })
}

#[test]
#[ignore = "e2e: needs root and QEMU"]
fn machine_booted_over_the_network_with_bios_enrols_and_waits_for_approval() -> Result<()> {
    check_network_boot(Firmware::Bios)
}

#[test]
#[ignore = "e2e: needs root and QEMU"]
fn machine_booted_over_the_network_with_uefi_enrols_and_waits_for_approval() -> Result<()> {
    check_network_boot(Firmware::Uefi)
}
