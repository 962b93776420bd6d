//! What a machine gets that boots, and what somebody gets who asks for more.

use axum::body::Body;
use http_body_util::BodyExt as _;
use sha2::{Digest as _, Sha256};

use super::*;
use crate::operations::{
    founded::Founded,
    urls::{BootPlace, UrlSettings, Urls},
};

const AGENT: &[u8] = b"an agent";

async fn get(pages: &BootPages, path: &str) -> (u16, String) {
    let request = Request::builder().uri(path).body(Body::empty()).unwrap();
    let router = pages.clone().router().layer(Extension(Download::default()));
    let answer = router.oneshot(request).await.unwrap();
    let status = answer.status().as_u16();
    (status, String::from_utf8(answer.into_body().collect().await.unwrap().to_bytes().to_vec()).unwrap())
}

fn mk_places() -> UrlSettings {
    let own = Urls { enrolment: vec!["https://192.0.2.5:9443".into()], ..Urls::default() };
    UrlSettings { own, boot: BootPlace { port: 9080, ..BootPlace::default() }, ..UrlSettings::default() }
}

/// The folder of a package with one agent and one archive.
fn mk_package() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let digest = hex::encode(Sha256::digest(AGENT));
    for name in ["muster-agent-x86_64", "x86_64.cpio.gz"] {
        std::fs::write(folder.path().join(name), AGENT).unwrap();
    }
    let sums = format!("{digest}  muster-agent-x86_64\n{digest}  x86_64.cpio.gz\n");
    std::fs::write(folder.path().join("SHA256SUMS"), sums).unwrap();
    folder
}

#[tokio::test]
async fn a_machine_gets_its_script_and_its_agent_by_the_name_that_its_firmware_has_for_it() {
    let (fleet, package, kept) = (Founded::start(mk_places()).await, mk_package(), tempfile::tempdir().unwrap());
    let pages = BootPages::default();
    assert_eq!(get(&pages, "/boot/ipxe").await.0, 503);
    assert_eq!(get(&pages, "/boot/current/x86_64.cpio.gz").await.0, 404);
    fleet.server.releases.open(package.path(), &kept.path().join("boot")).unwrap();
    let _ = pages.0.set(fleet.server.clone());

    for file in ["x86_64.cpio.gz", "i386.cpio.gz", "muster-agent-amd64"] {
        assert_eq!(get(&pages, &format!("/boot/current/{file}")).await, (200, "an agent".to_owned()), "{file}");
    }
    let (status, listed) = get(&pages, "/boot/").await;
    assert_eq!((status, listed.lines().count()), (200, 3));
    let named = listed.lines().next().unwrap().split("  ").nth(1).unwrap();
    assert_eq!(get(&pages, named).await.0, 200, "{named}");

    let (status, script) = get(&pages, "/boot/ipxe?kernel=http://a/vmlinuz&initrd=http://a/root&args=quiet%20ro").await;
    assert_eq!(status, 200, "{script}");
    assert!(
        script.starts_with("#!ipxe\nkernel http://a/vmlinuz ") && script.contains(" quiet ro muster.server="),
        "{script}"
    );
    let files = format!(
        " muster.ca={}\ninitrd --name image http://a/root\ninitrd --name muster http://192.0.2.5:9080/boot/current/",
        fleet.server.root_pin()
    );
    assert!(script.contains(&files), "{script}");
    fleet.stop().await;
}

#[tokio::test]
async fn nothing_but_the_files_of_a_release_is_handed_out() {
    let (fleet, package, kept) = (Founded::start(mk_places()).await, mk_package(), tempfile::tempdir().unwrap());
    let pages = BootPages::default();
    std::fs::write(kept.path().join("secret"), "a secret").unwrap();
    fleet.server.releases.open(package.path(), &kept.path().join("boot")).unwrap();
    let _ = pages.0.set(fleet.server.clone());
    for path in [
        "/boot/current/..%2f..%2fsecret",
        "/boot/..%2fsecret/x",
        "/boot/../secret",
        "/boot/current/.",
        "/boot/1.0-old/x86_64.cpio.gz",
    ] {
        let (status, answer) = get(&pages, path).await;
        assert!(status == 404 && !answer.contains("a secret"), "{path}: {status} {answer}");
    }
    fleet.stop().await;
}

#[test]
fn what_ipxe_would_not_take_literally_never_reaches_a_script() {
    let script = || Script {
        enrolment: vec!["https://a:9443".into()],
        boot: vec!["http://a:9080".into()],
        pin: "sha256:00".into(),
    };
    let asked = |kernel: &str, initrd: &str, args: &str| ScriptQuery {
        kernel: kernel.into(),
        initrd: initrd.into(),
        args: args.into(),
    };
    assert!(script().answer(&asked("http://a/k?x=1&y=2", "http://a/i", "quiet console=ttyS0,115200n8")).is_ok());
    for bad in ["a\nshell", "a b", "${net0/mac}", "a#b", "a\"b", "a'b", "a\\b", "a&&b", "a|b", "é", "a\0"] {
        assert!(script().answer(&asked(bad, "http://a/i", "")).is_err(), "kernel {bad:?}");
        assert!(script().answer(&asked("http://a/k", bad, "")).is_err(), "initrd {bad:?}");
        assert!(bad == "a b" || script().answer(&asked("http://a/k", "http://a/i", bad)).is_err(), "args {bad:?}");
    }
    let why = script().answer(&asked("", "", "")).unwrap_err();
    assert!(why.contains("/boot/ipxe?kernel=URL&initrd=URL"), "{why}");
    assert!(script().answer(&asked(&"a".repeat(1025), "b", "")).is_err());
}
