//! A machine with nothing on its disk: it takes its address and a script by DHCP, an untouched
//! Debian by HTTP and the agent from Muster's own server, and waits for an operator, who compares
//! the key on its console.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use muster_tests::network::{Firmware, Network, boot_files};
use muster_tests::{Server, ServerSettings, eventually};

/// From power on to the queue. It bounds a boot that hangs, and says nothing about speed: the
/// machine is emulated, and takes 90 s beside two busy cores.
const BOOT_WITHIN: Duration = Duration::from_secs(600);

/// An emulated machine keeps two cores busy.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

fn boots_by(firmware: Firmware) -> Result<()> {
    let _turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let files = boot_files()?;
    let network = Network::new(1)?;
    let settings = ServerSettings {
        place: Some(network.place(0)),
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
    let began = Instant::now();
    let machine = network.power_on(firmware, &files, &script, server.home())?;
    let node = eventually("a machine that waits for approval", BOOT_WITHIN, || {
        let nodes = server.nodes().map_err(|error| error.to_string())?;
        nodes.into_iter().next().ok_or_else(|| {
            let console = machine.console();
            let last: Vec<&str> = console.lines().rev().take(20).collect();
            format!("the end of its console, the last line first:\n{}", last.join("\n"))
        })
    })?;
    eprintln!("{firmware:?}: waits for approval {} s after power on", began.elapsed().as_secs());
    ensure!(node["phase"] == "PendingApproval" && node["facts"]["uuid"] == machine.uuid, "{node:#}");
    ensure!(node["facts"]["ephemeralState"] == true, "{node:#}");
    let key = node["keyFingerprint"].as_str().context("no key")?.to_owned();
    eventually("the same key on its console", BOOT_WITHIN, || {
        let console = machine.console();
        if console.contains(&key) && console.contains("waiting for approval") { Ok(()) } else { Err(console) }
    })
}

#[test]
#[ignore = "long: needs root and QEMU"]
fn a_machine_that_starts_by_bios_waits_for_approval() -> Result<()> {
    boots_by(Firmware::Bios)
}

#[test]
#[ignore = "long: needs root and QEMU"]
fn a_machine_that_starts_by_uefi_waits_for_approval() -> Result<()> {
    boots_by(Firmware::Uefi)
}
