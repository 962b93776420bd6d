//! Tests for the network boot endpoints, including invalid and malicious requests.

use axum::body::Body;
use http_body_util::BodyExt as _;
use sha2::{Digest as _, Sha256};

use super::*;
use crate::context::{
    testing::TestServer,
    urls::{BootLocation, UrlSettings, Urls},
};
use crate::releases::Releases;

const AGENT: &[u8] = b"an agent";

async fn get(pages: &BootPages, path: &str) -> (u16, String) {
    let request = Request::builder().uri(path).body(Body::empty()).unwrap();
    let router = pages.clone().router().layer(Extension(Download::default()));
    let answer = router.oneshot(request).await.unwrap();
    let status = answer.status().as_u16();
    (status, String::from_utf8(answer.into_body().collect().await.unwrap().to_bytes().to_vec()).unwrap())
}

fn mk_url_settings() -> UrlSettings {
    let own = Urls { enrolment: vec!["https://192.0.2.5:9443".into()], ..Urls::default() };
    UrlSettings { own, boot: BootLocation { port: 9080, ..BootLocation::default() }, ..UrlSettings::default() }
}

/// Creates a package directory with one agent binary and one archive.
fn mk_package() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let digest = hex::encode(Sha256::digest(AGENT));
    for name in ["muster-agent-x86_64", "x86_64.cpio.gz"] {
        std::fs::write(directory.path().join(name), AGENT).unwrap();
    }
    let sums = format!("{digest}  muster-agent-x86_64\n{digest}  x86_64.cpio.gz\n");
    std::fs::write(directory.path().join("SHA256SUMS"), sums).unwrap();
    directory
}

/// Opens the endpoints of `server` with the files of `package`.
fn mk_pages(server: &Server, settings: &Boot, package: &std::path::Path, store_dir: &std::path::Path) -> BootPages {
    let (pages, releases) = (BootPages::default(), Releases::open(package, &store_dir.join("boot")).unwrap());
    pages.open(&Server { releases, ..server.clone() }, settings);
    pages
}

#[tokio::test]
async fn starting_server_does_not_report_files_as_missing() {
    for path in ["", "/ipxe", "/installed", "/current/x86_64.cpio.gz", "/images/debian/x86_64/vmlinuz"] {
        assert_eq!(get(&BootPages::default(), &format!("/boot{path}")).await.0, 503, "{path}");
    }
}

#[tokio::test]
async fn boot_endpoints_serve_the_ipxe_script_and_the_agent_files() {
    let (fleet, package, store_dir) =
        (TestServer::start(mk_url_settings()).await, mk_package(), tempfile::tempdir().unwrap());
    let pages = mk_pages(&fleet.server, &Boot::default(), package.path(), store_dir.path());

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
async fn paths_outside_the_boot_files_of_a_release_return_not_found() {
    let (fleet, package, store_dir) =
        (TestServer::start(mk_url_settings()).await, mk_package(), tempfile::tempdir().unwrap());
    std::fs::write(store_dir.path().join("secret"), "a secret").unwrap();
    let pages = mk_pages(&fleet.server, &Boot::default(), package.path(), store_dir.path());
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

#[tokio::test]
async fn unknown_machine_is_not_told_to_boot_from_its_disk() {
    let (fleet, pages) = (TestServer::start(mk_url_settings()).await, BootPages::default());
    pages.open(&fleet.server, &Boot::default());
    for query in ["", "?mac=52-54-00-00-00-01&uuid="] {
        let answer = get(&pages, &format!("/boot/installed{query}")).await;
        assert_eq!(answer, (200, script::installed_script(false).to_owned()));
    }
    fleet.stop().await;
}

#[test]
fn ipxe_metacharacters_in_query_are_rejected() {
    let script = || Script {
        enrolment: vec!["https://a:9443".into()],
        boot: vec!["http://a:9080".into()],
        pin: "sha256:00".into(),
    };
    let none = crate::config::BootProfile::default();
    let mk_query = |kernel: &str, initrd: &str, args: &str| ScriptQuery {
        kernel: kernel.into(),
        initrd: initrd.into(),
        args: args.into(),
        ..ScriptQuery::default()
    };
    assert!(
        script().answer(&none, &mk_query("http://a/k?x=1&y=2", "http://a/i", "quiet console=ttyS0,115200n8")).is_ok()
    );
    for bad in ["a\nshell", "a b", "${net0/mac}", "a#b", "a\"b", "a'b", "a\\b", "a&&b", "a|b", "é", "a\0"] {
        assert!(script().answer(&none, &mk_query(bad, "http://a/i", "")).is_err(), "kernel {bad:?}");
        assert!(script().answer(&none, &mk_query("http://a/k", bad, "")).is_err(), "initrd {bad:?}");
        assert!(
            bad == "a b" || script().answer(&none, &mk_query("http://a/k", "http://a/i", bad)).is_err(),
            "args {bad:?}"
        );
    }
    let why = script().answer(&none, &mk_query("", "", "")).unwrap_err();
    assert!(why.contains("/boot/ipxe?kernel=URL&initrd=URL"), "{why}");
    assert!(script().answer(&none, &mk_query(&"a".repeat(1025), "b", "")).is_err());
}

mod regression_tests {
    use super::*;
    use crate::config::Config;

    const SETTINGS: &str = r#"
        [boot]
        kernel = "http://images.provisioning.site.example/debian-12/vmlinuz"
        initrd = "http://images.provisioning.site.example/debian-12/image.cpio.zst"
        args = """console=ttyS0,115200 ip=dhcp
                  rd.neednet=1"""
        [boot.profiles.mixed]
        kernel = "http://images/${buildarch}/vmlinuz"
        initrd = "http://images/${buildarch}/image"
        args = "ds=nocloud;s=http://seed/?mac=${netX/mac}&os=1"
    "#;

    fn parse(text: &str) -> Result<Config, String> {
        Config::parse("server.toml".as_ref(), text).map_err(|error| error.to_string())
    }

    async fn start(package: &std::path::Path, store_dir: &std::path::Path) -> (TestServer, BootPages) {
        let fleet = TestServer::start(mk_url_settings()).await;
        let pages = mk_pages(&fleet.server, &parse(SETTINGS).unwrap().boot, package, store_dir);
        (fleet, pages)
    }

    #[test]
    fn boot_guide_lists_ipxe_binaries_for_bios_and_uefi() {
        let guide = include_str!("../../../docs/provisioning/network-boot.md");
        assert!(guide.contains("`undionly.kpxe` to BIOS, `snponly.efi` to UEFI"));
    }

    #[tokio::test]
    async fn ipxe_script_is_built_from_the_boot_profile_and_the_url_query_parameters() {
        let guide = include_str!("../../../docs/provisioning/network-boot.md");
        assert!(guide.contains("127 characters") && guide.contains("255"));
        assert!(guide.contains(":9080/boot/ipxe` to clients that send option 175"));

        let (package, store_dir) = (mk_package(), tempfile::tempdir().unwrap());
        let (fleet, pages) = start(package.path(), store_dir.path()).await;
        for (path, status, expected) in [
            ("", 200, "kernel http://images.provisioning.site.example/debian-12/vmlinuz "),
            ("", 200, " console=ttyS0,115200 ip=dhcp rd.neednet=1 muster.server=192.0.2.5:9443 "),
            ("?args=debug", 200, " rd.neednet=1 debug muster.server="),
            ("?kernel=http://a/k&initrd=http://a/i", 200, ":hexhyp} muster.server="),
            ("?kernel=http://a/cut", 400, "127 characters"),
            (
                "?kernel=http://a/k&initrd=http://a/i&initrd=http://a/r",
                200,
                "k initrd=image initrd=image2 initrd=muster ",
            ),
            ("?kernel=http://a/k&initrd=http://a/i%20http://a/r", 200, "http://a/i\ninitrd --name image2 http://a/r\n"),
            ("?args=one&mac=1&args=two&mac=2", 200, " one two muster.server="),
            ("/mixed", 200, "initrd --name image http://images/${buildarch}/image\n"),
            ("/mixed", 200, " ds=nocloud;s=http://seed/?mac=${netX/mac}&os=1 muster.server="),
            ("/other", 404, "[boot.profiles.NAME]"),
            ("/?mac=52-54-00-00-00-01&uuid=", 200, "debian-12/vmlinuz "),
            ("?args=initrd=flatcar.cpio.gz%20debug", 200, " rd.neednet=1 debug muster.server="),
            ("?kernel=http://a/k?os=1&version=2", 400, "%26"),
        ] {
            let answer = get(&pages, &format!("/boot/ipxe{path}")).await;
            assert!(answer.0 == status && answer.1.contains(expected), "{path}: {answer:?}");
        }
        // iPXE shows only a code for HTTP errors, so the message is sent as a script.
        let request = Request::builder().uri("/boot/ipxe?args=$").header(header::USER_AGENT, "iPXE/1.21.1");
        let answer = pages.router().oneshot(request.body(Body::empty()).unwrap()).await.unwrap();
        assert_eq!(answer.status(), 200);
        let script = answer.into_body().collect().await.unwrap().to_bytes();
        assert!(script.starts_with(b"#!ipxe\necho Muster: args contains") && !script.contains(&b'$'), "{script:?}");
        fleet.stop().await;
    }

    #[test]
    fn invalid_boot_settings_are_rejected_at_startup() {
        let config = parse(SETTINGS).unwrap();
        assert_eq!(parse(&config.print()), Ok(config));
        let long = format!("args = '{}'", "a".repeat(2000));
        for (keys, why) in [
            ("kernel = 'http://a/k'", "boot.initrd"),
            ("kernel = '/srv/vmlinuz'\ninitrd = 'http://a/i'", "must be a URL"),
            ("kernel = 'http://a/my kernel'\ninitrd = 'http://a/i'", "without spaces"),
            ("args = 'quiet muster.token=mst-a-b'", "must not hold a token"),
            ("args = 'quiet # later'", "would be lost"),
            (&long, "longer than"),
            ("profiles.gpu.kernel = 'http://a/k'", "gpu: initrd must be"),
            ("profiles.gpu.kernal = 'http://a/k'", "kernal"),
        ] {
            let message = parse(&format!("[boot]\n{keys}\n")).unwrap_err();
            assert!(message.contains(why) && !message.contains("mst-"), "{keys}: {message}");
        }
    }

    #[tokio::test]
    async fn architecture_aliases_resolve_to_same_file() {
        let (package, store_dir) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let write_file = |name: &str| {
            std::fs::write(package.path().join(format!("{name}.cpio.gz")), name).unwrap();
            format!("{}  {name}.cpio.gz\n", hex::encode(Sha256::digest(name)))
        };
        std::fs::write(package.path().join("SHA256SUMS"), write_file("aarch64") + &write_file("x86_64")).unwrap();
        let (fleet, pages) = start(package.path(), store_dir.path()).await;
        for (own, names) in [("aarch64", "aarch64 arm64 aa64"), ("x86_64", "x86_64 amd64 i386 x64")] {
            for name in names.split(' ') {
                assert_eq!(
                    get(&pages, &format!("/boot/current/{name}.cpio.gz")).await,
                    (200, own.to_owned()),
                    "{name}"
                );
            }
        }
        assert_eq!(get(&pages, "/boot/current/arm32.cpio.gz").await.0, 404);
        fleet.stop().await;
    }
}

#[tokio::test]
async fn uploaded_os_image_is_booted_by_name_and_by_default_while_it_is_the_only_one() {
    use muster_model::artifact::{Artifact, ArtifactFile, ArtifactKind};

    let fleet = TestServer::start(mk_url_settings()).await;
    let add = async |name: &str, architecture: &str| {
        let file = |name: &&str| ArtifactFile {
            name: (*name).into(),
            sha256: "0".repeat(64),
            size: 1,
            ..ArtifactFile::default()
        };
        let (kind, name, architecture) = (ArtifactKind::OsImage, name.into(), architecture.into());
        let artifact = Artifact {
            kind,
            name,
            architecture,
            files: kind.file_names().iter().map(file).collect(),
            images: Vec::new(),
        };
        let command = muster_state::command::AddArtifact { artifact, replace: false, server: 1 };
        fleet.server.store.propose(command).await.unwrap();
    };
    let mut settings = Boot { args: "quiet".into(), ..Boot::default() };
    let kernel = |settings: &Boot, name| images::profile(&fleet.server, settings, name).map(|it| it.kernel);
    let uploaded = Some("/boot/images/debian/${buildarch}/vmlinuz".to_owned());
    add("debian", "x86_64").await;
    add("debian", "aarch64").await;
    assert_eq!((kernel(&settings, None), kernel(&settings, Some("other"))), (uploaded.clone(), None));
    assert!(images::profile(&fleet.server, &settings, Some("debian")).unwrap().args.ends_with(" quiet"));
    settings.kernel = "http://a/vmlinuz".into();
    assert_eq!(kernel(&settings, None).as_ref(), Some(&settings.kernel));
    add("other", "x86_64").await;
    assert_eq!(
        (kernel(&Boot::default(), None), kernel(&settings, Some("debian"))),
        (Some(String::new()), uploaded.clone())
    );
    let mut spec = muster_state::testing::mk_spec();
    spec.pools[0].install.os_image = "other".into();
    let (id, digest, scope) = ("r1".into(), muster_state::Digest([0; 32]), muster_state::record::UserScope::Fleet);
    let request = muster_state::Request { caller: "ann".into(), id, digest, scope };
    let pki = crate::clusters::create::PkiSource::Generated;
    crate::clusters::create::run(&fleet.server, request, spec, Default::default(), pki).await.unwrap();
    assert_eq!(kernel(&Boot::default(), None), Some(String::new()), "a cluster file chose the default");
    assert_eq!(kernel(&Boot { image: "debian".into(), ..Boot::default() }, None), uploaded);
    fleet.stop().await;
}
