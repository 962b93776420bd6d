use std::collections::BTreeSet;

use super::*;

const FILE: &str = "server.toml";
const RECIPIENT: &str = "age1nkkp7vjuqa90ttka5uq3a85sv46293da4q3vm3m9usnjyjngu92q4mr06n";

fn parse(text: &str) -> Result<Config, String> {
    Config::parse(Path::new(FILE), text).map_err(|error| error.to_string())
}

fn mk_full() -> Config {
    let mut config = Config::default();
    config.server.id = NonZeroU64::new(3);
    config.server.advertise = Some("boot.prod".to_owned());
    config.server.enrolment_urls = vec!["a.prod:9443".to_owned(), "[2001:db8::1]:9443".to_owned()];
    config.server.node_urls = vec!["10.0.0.5:9444".to_owned()];
    config.server.user_urls = vec!["a.prod:9445".to_owned()];
    config.server.transfer_mib_per_second = 50;
    config.discovery = Https {
        port: Some(9447),
        url: Some("join.prod:443".to_owned()),
        certificate: Some(PathBuf::from("/etc/muster/web.crt")),
        key: Some(PathBuf::from("/etc/muster/web.key")),
    };
    config.dashboard = Https { port: Some(9448), ..config.discovery.clone() };
    config.boot = Boot { files: PathBuf::from("/srv/boot"), urls: vec!["boot.prod:80".to_owned()], ..Boot::default() };
    config.snapshots = Snapshots { max_size_mib: 100, min_free_mib: 7 };
    config.backups = Backups {
        destination: Some("s3://backups/muster?endpoint=https://s3.prod:9000&region=r1".parse().unwrap()),
        recipient: Some(RECIPIENT.to_owned()),
        s3_credentials_file: Some(PathBuf::from("/etc/muster/s3")),
        s3_ca_file: Some(PathBuf::from("/etc/muster/s3.crt")),
        ..Backups::default()
    };
    config.seal = Seal {
        kind: SealKind::Command,
        command: vec!["vault".into(), "read".into()],
        path: Some(PathBuf::from("/run/a \"quoted\" path")),
        previous: Some(PathBuf::from("/run/b")),
    };
    config.log.format = LogFormat::Json;
    config
}

#[test]
fn empty_file_yields_defaults() {
    assert_eq!(parse(""), Ok(Config::default()));
}

#[test]
fn invalid_backup_settings_are_rejected_without_quoting_secrets() {
    let recipient = format!("recipient = {RECIPIENT:?}");
    for (settings, expected) in [
        ("destination = \"/srv/backups\"".to_owned(), "needs backups.recipient"),
        ("recipient = \"AGE-SECRET-KEY-hunter2\"".to_owned(), "must be the public key"),
        (format!("{recipient}\ndestination = \"s3://id:hunter2@bucket\""), "must not contain credentials"),
        (format!("{recipient}\ndestination = \"/var/lib/muster/backups\""), "must not be in the data directory"),
        ("interval = \"0s\"".to_owned(), "at least 1s"),
        ("keep = 0".to_owned(), "nonzero"),
    ] {
        let error = parse(&format!("[backups]\n{settings}")).unwrap_err();
        assert!(error.contains(expected) && !error.contains("hunter2"), "{error}");
    }
}

#[test]
fn printed_config_round_trips() {
    for config in [Config::default(), mk_full()] {
        let printed = config.print();
        assert_eq!(parse(&printed), Ok(config), "{printed}");
    }
}

#[test]
fn printed_config_includes_every_key() {
    let printed = Config::default().print();
    for (section, keys) in keys::KNOWN {
        assert!(printed.contains(&format!("[{section}]")), "{section}");
        for key in keys.iter().filter(|key| **key != "ports") {
            assert!(printed.contains(&format!("{key} = ")), "{section}.{key}");
        }
    }
}

#[test]
fn list_of_known_keys_matches_the_fields_of_the_config_structs() {
    let toml::Value::Table(sections) = toml::Value::try_from(mk_full()).unwrap() else { panic!("a table") };
    let mut of_types = BTreeSet::new();
    for (section, value) in sections {
        for (key, value) in value.as_table().unwrap() {
            of_types.insert(format!("{section}.{key}"));
            for inner in value.as_table().into_iter().flat_map(|table| table.keys()) {
                of_types.insert(format!("{section}.{key}.{inner}"));
            }
        }
    }
    let known: BTreeSet<String> =
        keys::KNOWN.iter().flat_map(|(section, keys)| keys.iter().map(move |key| format!("{section}.{key}"))).collect();
    assert_eq!(known, of_types);
}

#[test]
fn unknown_key_error_has_location_and_suggestion() {
    assert_eq!(
        parse("[server]\nid = 2\ndatadir = \"/x\"\n").unwrap_err(),
        "server.toml:3: unknown key server.datadir; did you mean server.data_dir?"
    );
    assert_eq!(parse("\n[sevrer]\nid = 2\n").unwrap_err(), "server.toml:2: unknown key sevrer; did you mean server?");
    assert_eq!(
        parse("[server]\nlevel = \"debug\"\n").unwrap_err(),
        "server.toml:2: unknown key server.level; did you mean log.level?"
    );
    assert_eq!(
        parse("[server.ports]\nnode = 1\n").unwrap_err(),
        "server.toml:2: unknown key server.ports.node; did you mean server.ports.nodes?"
    );
    assert_eq!(
        parse("[otel]\nendpoint = \"\"\n").unwrap_err(),
        "server.toml:1: unknown key otel; `muster server run --print-config` lists all keys"
    );
}

#[test]
fn duplicate_port_is_rejected() {
    assert_eq!(
        parse("[server.ports]\nusers = 9443\n").unwrap_err(),
        "server.toml:2: server.ports.users: port 9443 is already used by enrolment"
    );
    assert_eq!(
        parse("[discovery]\nurl = \"a.example:9080\"\nport = 9080\n").unwrap_err(),
        "server.toml:3: discovery.port: port 9080 is already used by http"
    );
}

#[test]
fn wrong_type_error_has_line_number() {
    let error = parse("[server]\nid = 1\n\nlisten = \"everywhere\"\n").unwrap_err();
    assert!(error.starts_with("server.toml:4: "), "{error}");
    let error = parse("[server]\nid = 0\n").unwrap_err();
    assert!(error.starts_with("server.toml:2: "), "{error}");
    let error = parse("[server\n").unwrap_err();
    assert!(error.starts_with("server.toml:1: "), "{error}");
}

#[test]
fn invalid_hosts_and_urls_are_rejected() {
    let error = parse("[server]\nadvertise = \"https://boot.prod\"\n").unwrap_err();
    assert!(error.starts_with("server.toml:2: server.advertise: must be"), "{error}");
    for url in ["boot.prod", "https://boot.prod:9443", "boot.prod:0", "boot.prod:x", "::1:9443", "-a:1", ""] {
        let error = parse(&format!("[server]\nnode_urls = [\"{url}\"]\n")).unwrap_err();
        assert!(error.starts_with("server.toml:2: server.node_urls: "), "{url}: {error}");
    }
}

#[test]
fn incomplete_or_malformed_discovery_settings_are_rejected() {
    let server = Server { advertise: Some("boot.prod".to_owned()), ..Server::default() };
    let authority = |text: &str| parse(text).unwrap().discovery.authority(&server);
    assert_eq!(authority(""), None);
    assert_eq!(authority("[discovery]\nport = 9447\n").as_deref(), Some("boot.prod:9447"));
    let balanced = authority("[discovery]\nport = 9447\nurl = \"join.prod:443\"\n");
    assert_eq!(balanced.as_deref(), Some("join.prod:443"));
    for (text, expected) in [
        ("port = 9447\nkey = \"/k\"", "server.toml:3: discovery.key: needs its certificate"),
        ("port = 9447\ncertificate = \"/c\"", "server.toml:3: discovery.certificate: needs its private key"),
        ("url = \"join.prod:443\"", "server.toml:2: discovery.url: requires `port`"),
        ("port = 9447\nurl = \"https://join.prod\"", "server.toml:3: discovery.url: \"https://join.prod\" must be"),
    ] {
        let error = parse(&format!("[discovery]\n{text}\n")).unwrap_err();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn dashboard_requires_web_certificate() {
    let files = "certificate = \"/c\"\nkey = \"/k\"";
    let config = parse(&format!("[dashboard]\nport = 9448\n{files}\n")).unwrap();
    assert!(config.dashboard.port == Some(9448) && config.dashboard.files().is_some());
    for (text, expected) in [
        ("port = 9448", "server.toml:2: dashboard.port: needs a web certificate that browsers trust"),
        ("port = 9448\nkey = \"/k\"", "server.toml:3: dashboard.key: needs its certificate"),
        (files, "server.toml:2: dashboard.certificate: requires `port`"),
    ] {
        let error = parse(&format!("[dashboard]\n{text}\n")).unwrap_err();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn missing_explicit_config_file_is_error() {
    let error = Config::read(Path::new("/nonexistent/server.toml")).unwrap_err();
    assert_eq!(error.to_string(), "/nonexistent/server.toml: cannot be read");
}

#[test]
fn non_empty_environment_variables_override_file() {
    let lookup = |name: &str| match name {
        "MUSTER_DATA_DIR" => Some("/data".to_owned()),
        "MUSTER_LISTEN" => Some("127.0.0.1".to_owned()),
        "MUSTER_ADVERTISE" => Some(String::new()),
        "MUSTER_LOG" => Some("debug".to_owned()),
        _ => None,
    };
    let config = mk_full().overridden_by(lookup).unwrap();
    assert_eq!(config.server.data_dir, Path::new("/data"));
    assert_eq!(config.server.listen, IpAddr::V4(Ipv4Addr::LOCALHOST));
    assert_eq!(config.server.advertise.as_deref(), Some("boot.prod"));
    assert_eq!(config.log.level, "debug");
}

#[test]
fn error_for_an_invalid_environment_variable_includes_its_name() {
    let error =
        Config::default().overridden_by(|name| (name == "MUSTER_LISTEN").then(|| "localhost".to_owned())).unwrap_err();
    assert_eq!(error.to_string(), "MUSTER_LISTEN: \"localhost\" is not an IP address");
}

#[test]
fn seal_key_is_stored_outside_the_data_directory_by_default() {
    let mut config = Config::default();
    assert_eq!(config.seal_path(), Path::new("/var/lib/muster-seal/key"));
    assert!(!config.seal_path().starts_with(&config.server.data_dir));
    for directory in ["/srv/muster/", "data", "data/.", ".", ".."] {
        config.server.data_dir = PathBuf::from(directory);
        let path = config.seal_path();
        let inside = path.starts_with(directory) && !path.starts_with(Path::new(directory).join(".."));
        assert!(!inside, "{directory}: {}", path.display());
    }
    config.seal.path = Some(PathBuf::from("/etc/muster/seal.key"));
    assert_eq!(config.seal_path(), Path::new("/etc/muster/seal.key"));
}

#[test]
fn seal_key_in_data_directory_is_rejected() {
    let error = parse("[server]\ndata_dir = \"/d\"\n[seal]\npath = \"/d/key\"\n").unwrap_err();
    assert!(error.starts_with("server.toml:4: seal.path: the seal key must not be in the data directory"), "{error}");
    let config = parse("[seal]\npath = \"/d/key\"\n").unwrap();
    let error = config.overridden_by(|name| (name == "MUSTER_DATA_DIR").then(|| "/d".to_owned())).unwrap_err();
    assert!(error.to_string().starts_with("MUSTER_DATA_DIR: "), "{error}");
}

#[test]
fn urls_default_to_advertised_address() {
    let mut server = Server { listen: "10.0.0.5".parse().unwrap(), ..Server::default() };
    assert_eq!(server.urls().enrolment, ["https://10.0.0.5:9443"]);
    server.advertise = Some("boot.prod".to_owned());
    assert_eq!(server.urls().nodes, ["https://boot.prod:9444"]);
    server.advertise = Some("2001:db8::7".to_owned());
    assert_eq!(server.urls().users, ["https://[2001:db8::7]:9445"]);
    server.node_urls = vec!["a:9444".to_owned(), "b:9444".to_owned()];
    assert_eq!(server.urls().nodes, ["https://a:9444", "https://b:9444"]);
}

#[test]
fn server_advertises_a_specific_address_when_listening_on_the_wildcard_address() {
    let host = Server::default().advertised_host();
    assert!(!host.parse::<IpAddr>().unwrap().is_unspecified(), "{host}");
}
