//! Tests bundles and OS images on real servers: upload, replication, repair, download and deletion.

use std::fs;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use muster_proto::admin::v1::UploadArtifactFileRequest;
use muster_proto::join::v1::{GetArtifactFileRequest, join_service_client::JoinServiceClient};
use muster_tests::raw::{self, Applicant, Certified, Listener};
use muster_tests::{Archive, ClusterFile, Fleet, MEDIUM_TIMEOUT, Server, ServerSettings, eventually, write_bundle};
use serde_json::json;
use sha2::{Digest as _, Sha256};
use tokio::runtime::Runtime;

/// Returns the content of a file. `images.tar` takes several chunks of every transfer.
fn content(name: &str) -> Vec<u8> {
    let lines = if name == "images.tar" { 150_000 } else { 1 };
    (0..lines).map(|line| format!("{name} {line}\n")).collect::<String>().into_bytes()
}

fn digest(name: &str) -> String {
    hex::encode(Sha256::digest(content(name)))
}

fn stored(server: &Server, name: &str) -> PathBuf {
    server.data_dir().join("artifacts").join(digest(name))
}

/// Waits until each server has `images.tar`, and is listed as having the bundle.
fn wait_for_copies(fleet: &Fleet) -> Result<()> {
    let expected = content("images.tar");
    eventually("every server has the bundle", MEDIUM_TIMEOUT, || {
        let listed = fleet.run_ok(&["get", "bundles"]).map_err(|error| format!("{error:#}"))?;
        let has_file = |server: &Server| fs::read(stored(server, "images.tar")).is_ok_and(|found| found == expected);
        let is_done = listed.contains(&format!(" {0}/{0} ", fleet.servers.len())) && fleet.servers.iter().all(has_file);
        if is_done { Ok(()) } else { Err(listed) }
    })
}

/// Downloads `images.tar` from `offset` as the agent of `node` does.
async fn download(server: &Server, node: &Certified, offset: u64) -> Result<Vec<u8>> {
    let mut client = JoinServiceClient::new(raw::connect(server, Listener::Nodes, Some(node.tls())).await?);
    let request = GetArtifactFileRequest { sha256: digest("images.tar"), offset };
    let (mut chunks, mut received) = (client.get_artifact_file(request).await?.into_inner(), Vec::new());
    while let Some(chunk) = chunks.message().await? {
        received.extend(chunk.data);
    }
    Ok(received)
}

fn assert_refused(server: &Server, args: &[&str], expected: &str) -> Result<()> {
    let refused = server.muster(args)?;
    ensure!(refused.code != 0 && refused.stderr.contains(expected), "{args:?}: {refused:?}");
    Ok(())
}

/// Checks that damaged archives and users without the right change nothing.
fn check_refusals(server: &Server, bundle: &str) -> Result<()> {
    let (whole, damaged) = (fs::read(bundle)?, format!("{bundle}.damaged"));
    let mut flipped = whole.clone();
    flipped[whole.len() / 2] ^= 1;
    for (bytes, expected) in
        [(&flipped[..], "images.tar does not match"), (&whole[..whole.len() / 2], "images.tar has")]
    {
        fs::write(&damaged, bytes)?;
        assert_refused(server, &["fleet", "bundle", "upload", &damaged], expected)?;
    }
    let config = server.home().join("ann.toml").display().to_string();
    server.done(&["user", "add", "ann", "--role=approver", "--to-file", &config])?;
    assert_refused(server, &["fleet", "bundle", "upload", bundle, "--config", &config], "may not do this")?;
    ensure!(server.json(&["get", "bundles", "--config", &config])?["items"] == json!([]));
    ensure!(!server.data_dir().join("artifacts").exists(), "a refused upload wrote a file");
    Ok(())
}

#[test]
fn bundle_is_verified_resumed_replicated_repaired_and_deleted() -> Result<()> {
    let (mut fleet, runtime, directory) = (Fleet::of(2)?, Runtime::new()?, tempfile::tempdir()?);
    let (bundle, images) = (write_bundle(directory.path(), content)?, content("images.tar"));
    let first = &fleet.servers[0];
    check_refusals(first, &bundle)?;
    let url = format!("https://{}:9445", first.address());
    let upload = ["fleet", "bundle", "upload", &bundle, "--server", &url];

    runtime.block_on(async {
        let client =
            muster_proto::AdminClient::new(raw::connect(first, Listener::Users, Some(raw::user(first)?)).await?);
        let (sha256, size, data) = (digest("images.tar"), images.len() as u64, images[..1024].to_vec());
        client.artifacts().upload_artifact_file(UploadArtifactFileRequest { sha256, size, offset: 0, data }).await?;
        anyhow::Ok(())
    })?;
    let uploaded = first.muster(&upload)?;
    ensure!(uploaded.code == 0 && uploaded.stderr.contains("images.tar: resuming at 1.00 KiB"), "{uploaded:?}");
    ensure!(first.done(&upload)?.contains("unchanged"));
    ensure!(first.done(&["fleet", "audit", "list"])?.matches("bundle v1.36.2 (x86_64)").count() == 1);
    let late = fleet.add_learner(&ServerSettings::default())?;
    fleet.promote(late)?;
    wait_for_copies(&fleet)?;

    let first = &fleet.servers[0];
    ClusterFile::new("prod")
        .pool("cp", "control-plane", "bound", &["cp1"])
        .pool("w", "worker", "token", &[])
        .apply(first)?;
    let token = first.done(&["token", "create", "--pool=w", "-q"])?;
    let node = runtime.block_on(Applicant::new("w1")?.admitted(first, token.trim()))?;
    let fetch = |server: usize, offset| runtime.block_on(download(&fleet.servers[server], &node, offset));
    ensure!(fetch(late, 1000)? == images[1000..]);
    fs::write(stored(first, "images.tar"), vec![0; images.len()])?;
    ensure!(fetch(0, 0).ok().is_none_or(|received| received == images), "a damaged file was served");
    wait_for_copies(&fleet)?;

    // A restore from a backup also leaves the record without files.
    fleet.servers.iter().try_for_each(|server| fs::remove_file(stored(server, "images.tar")))?;
    first.done(&upload)?;
    ensure!(fetch(0, 0)? == images);
    first.done(&["node", "lock", &node.node_id, "--reason=test"])?;
    let refused = fetch(0, 0).err().context("a locked node downloaded a file")?;
    ensure!(format!("{refused:#}").contains("not locked"), "{refused:#}");

    fleet.run_ok(&["fleet", "bundle", "delete", "v1.36.2", "--yes"])?;
    eventually("the files are deleted", MEDIUM_TIMEOUT, || {
        let files = fleet.servers.iter().flat_map(|server| fs::read_dir(server.data_dir().join("artifacts")).unwrap());
        files.into_iter().next().map_or(Ok(()), |left| Err(format!("{left:?}")))
    })
}

#[test]
fn bandwidth_limit_applies_to_agents_and_to_network_boot() -> Result<()> {
    let (mut server, runtime, directory) = (Server::bootstrap()?, Runtime::new()?, tempfile::tempdir()?);
    let settings = fs::read_to_string(server.settings_file())?;
    fs::write(server.settings_file(), settings.replace("[server]\n", "[server]\ntransfer_mib_per_second = 1\n"))?;
    server.kill_and_restart()?;
    let images = content("images.tar");
    for name in ["vmlinuz", "initrd.img", "disk.raw.zst"] {
        fs::write(directory.path().join(name), &images)?;
    }
    server.done(&["fleet", "os-image", "upload", "debian", directory.path().to_str().unwrap(), "--arch=x86_64"])?;
    ClusterFile::new("prod")
        .pool("cp", "control-plane", "bound", &["cp1"])
        .pool("w", "worker", "token", &[])
        .apply(&server)?;
    let token = server.done(&["token", "create", "--pool=w", "-q"])?;
    let node = runtime.block_on(Applicant::new("w1")?.admitted(&server, token.trim()))?;

    let started = Instant::now();
    ensure!(runtime.block_on(download(&server, &node, 0))? == images);
    ensure!(server.http("/boot/images/debian/x86_64/initrd.img")?.1.into_bytes() == images);
    ensure!(started.elapsed() > Duration::from_secs(4), "5 MiB took {:?}", started.elapsed());
    Ok(())
}

#[test]
fn os_image_is_served_for_network_boot_and_uploading_it_again_restores_lost_files() -> Result<()> {
    let (server, directory) = (Server::bootstrap()?, tempfile::tempdir()?);
    let kernel = format!("{}HdrS", " ".repeat(0x202));
    for (name, bytes) in
        [("vmlinuz", kernel.clone().into_bytes()), ("initrd.img", content("initrd.img")), ("disk.raw.zst", vec![1])]
    {
        fs::write(directory.path().join(name), bytes)?;
    }
    let upload = ["fleet", "os-image", "upload", "debian", directory.path().to_str().unwrap()];
    assert_refused(&server, &[&upload[..], &["--arch=arm64"]].concat(), "is a kernel for x86_64")?;
    ensure!(server.json(&upload)?["items"][0]["servers"] == json!(["1"]));
    assert_eq!(server.http("/boot/images/debian/i386/vmlinuz")?, (200, kernel));
    for path in ["debian/x86_64/disk.raw.zst", "debian/arm64/vmlinuz", "other/x86_64/vmlinuz"] {
        assert_eq!(server.http(&format!("/boot/images/{path}"))?.0, 404, "{path}");
    }

    fs::write(stored(&server, "initrd.img"), "damaged")?;
    let (status, text) = server.http("/boot/images/debian/x86_64/initrd.img")?;
    ensure!(status == 503 && text.contains("upload it again with `muster fleet os-image upload`"), "{status}: {text}");
    eventually("the list shows the loss", MEDIUM_TIMEOUT, || {
        let listed = server.muster(&["get", "os-images"]).map_err(|error| format!("{error:#}"))?;
        if listed.stdout.contains(" 0/1 ") && listed.stderr.contains("again") {
            Ok(())
        } else {
            Err(format!("{listed:?}"))
        }
    })?;
    ensure!(server.done(&upload)?.contains("files restored"));
    assert_eq!(server.http("/boot/images/debian/x86_64/initrd.img")?.1.into_bytes(), content("initrd.img"));

    fs::write(directory.path().join("initrd.img"), "new")?;
    assert_refused(&server, &upload, "--replace")?;
    server.done(&[&upload[..], &["--replace"]].concat())?;
    assert_eq!(server.http("/boot/images/debian/x86_64/initrd.img")?.1, "new");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn boot_files_are_available_as_soon_as_the_server_is_ready() -> Result<()> {
    /// Much longer than the rest of the startup.
    const READ_DELAY: Duration = Duration::from_secs(5);
    let archive = Archive::new(16)?;
    let [sums, original] = ["SHA256SUMS", "original"].map(|name| archive.directory().join(name));
    // A named pipe stands for a slow disk during the first read.
    fs::rename(&sums, &original)?;
    ensure!(Command::new("mkfifo").arg(&sums).status()?.success());
    std::thread::spawn(move || -> std::io::Result<()> {
        let mut pipe = fs::File::options().write(true).open(&sums)?;
        fs::rename(original, &sums)?;
        std::thread::sleep(READ_DELAY);
        pipe.write_all(&fs::read(sums)?)
    });
    let settings = ServerSettings { boot_files: Some(archive.directory().to_owned()), ..ServerSettings::default() };
    let fleet = Fleet::with(1, &settings)?;
    fleet.run_ok(&["snippet", "ipxe"])?;
    assert_eq!(fleet.servers[0].http("/boot/current/SHA256SUMS")?.0, 200);
    Ok(())
}
