use clap::Parser;

use super::*;
use crate::cli::{Cli, Command};

const PIN_A: &str = "sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";
const PIN_B: &str = "sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb";

fn mk_args(line: &str) -> RunArgs {
    let words = ["muster-agent", "run"].into_iter().chain(line.split_whitespace());
    let Command::Run(mut args) = Cli::try_parse_from(words).unwrap().command else { panic!("not run") };
    if !line.contains("--state-dir") {
        // The test host may run a real agent, whose state must not be used.
        args.place.state_dir = "/does/not/exist".into();
    }
    *args
}

fn mk_sources(environment: &[(&str, &str)], kernel: &str, file: &str) -> SettingsSources {
    SettingsSources {
        environment: environment.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
        kernel: KernelArguments::parse(kernel),
        credentials: None,
        firmware: BTreeMap::new(),
        credential_stores: Vec::new(),
        file: toml::from_str(file).unwrap(),
    }
}

#[test]
fn settings_precedence_is_flags_then_environment_then_kernel_command_line_then_file() {
    let kernel = format!("muster.server=kernel muster.ca={PIN_B}");
    let file = format!("server = [\"file\"]\nca_hash = \"{PIN_B}\"\n");
    let full = mk_sources(&[("server", "env"), ("ca_hash", PIN_A)], &kernel, &file);
    let host =
        |line: &str, sources: &SettingsSources| settings(&mk_args(line), sources).unwrap().servers[0].host().to_owned();
    assert_eq!(host("--server flag", &full), "flag");
    assert_eq!(host("", &full), "env");
    assert_eq!(host("", &mk_sources(&[], &kernel, &file)), "kernel");
    assert_eq!(host("", &mk_sources(&[], "", &file)), "file");
    assert_eq!(settings(&mk_args(""), &full).unwrap().pin.to_string(), PIN_A);
}

#[test]
fn by_default_only_a_diskless_machine_looks_for_a_key_in_the_tpm_or_uefi() {
    let root = tempfile::tempdir().unwrap();
    let [tpm, variables] = ["dev/tpmrm0", "sys/firmware/efi/efivars"].map(|path| root.path().join(path));
    let locations = |line: &str, kernel: &str, is_ephemeral: fn(&Path) -> bool| {
        let args = mk_args(&format!("--root {} {line}", root.path().display()));
        device_key_locations(&args, &mk_sources(&[], kernel, ""), is_ephemeral)
    };
    assert_eq!(locations("", "", |_| true), DeviceKeyLocations::default());
    [&tpm, &variables].into_iter().for_each(|path| std::fs::create_dir_all(path).unwrap());
    assert_eq!(locations("", "", |_| true), DeviceKeyLocations { tpm: Some(tpm), variables: Some(variables) });
    assert_eq!(locations("", "", |_| false), DeviceKeyLocations::default());
    assert_eq!(locations("--simulate --simulate-as w1", "", |_| true), DeviceKeyLocations::default());
    assert_eq!(locations("", "muster.tpm=none", |_| true).tpm, None);
    assert_eq!(
        locations("--tpm /tpm", "", |_| false),
        DeviceKeyLocations { tpm: Some("/tpm".into()), variables: None }
    );
}

#[test]
fn kernel_command_line_overrides_systemd_credential() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("muster.token"), "from-credential\n").unwrap();
    std::fs::write(dir.path().join("muster.ca"), format!("{PIN_B}\n")).unwrap();
    let mut sources = mk_sources(&[], "muster.server=a", "");
    sources.credentials = Some(dir.path().to_owned());
    let from_credential = settings(&mk_args(""), &sources).unwrap();
    assert_eq!(from_credential.token, Token::new("from-credential"));
    assert_eq!(from_credential.pin.to_string(), PIN_B);
    sources.kernel = KernelArguments::parse("muster.server=a muster.token=from-kernel");
    assert_eq!(settings(&mk_args(""), &sources).unwrap().token, Token::new("from-kernel"));
}

#[test]
fn agent_detects_a_server_address_that_is_provided_as_a_systemd_credential() {
    let (store, state) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let sources = SettingsSources { credential_stores: vec![store.path().to_owned()], ..SettingsSources::default() };
    assert!(!sources.has_server(state.path()));
    std::fs::write(store.path().join("muster.server"), "a:9443").unwrap();
    assert!(sources.has_server(state.path()));
}

#[test]
fn server_list_is_comma_separated() {
    let sources = mk_sources(&[("ca_hash", PIN_A)], "muster.server=10.0.0.5:9443,10.0.0.6:9443", "");
    assert_eq!(settings(&mk_args(""), &sources).unwrap().servers.len(), 2);
}

#[test]
fn passing_the_token_as_a_command_line_argument_is_rejected_with_a_hint() {
    let sources = mk_sources(&[("ca_hash", PIN_A), ("server", "a")], "", "");
    let error = settings(&mk_args("--token secret-token"), &sources).unwrap_err();
    assert!(matches!(error, SettingsError::TokenArgument));
    assert_eq!(error.exit_code(), 2);
    assert!(error.to_string().contains("--token-file -") && !error.to_string().contains("secret-token"));
}

#[test]
fn token_is_read_from_file_and_redacted_in_debug() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("token");
    std::fs::write(&path, " the-token\n").unwrap();
    let sources = mk_sources(&[("ca_hash", PIN_A), ("server", "a"), ("token", "other")], "", "");
    let line = format!("--token-file {}", path.display());
    let read = settings(&mk_args(&line), &sources).unwrap();
    assert_eq!(read.token, Token::new("the-token"));
    assert!(!format!("{read:?}").contains("the-token"));
    std::fs::write(&path, "\n").unwrap();
    assert!(matches!(settings(&mk_args(&line), &sources), Err(SettingsError::Token { .. })));
}

#[test]
fn enrolled_machine_starts_without_token_file() {
    let dir = tempfile::tempdir().unwrap();
    let sources = mk_sources(&[("ca_hash", PIN_A), ("server", "a")], "", "");
    let line = format!("--state-dir {} --token-file /does/not/exist", dir.path().display());
    assert!(settings(&mk_args(&line), &sources).is_err());
    std::fs::write(dir.path().join("identity.json"), "{}").unwrap();
    assert_eq!(settings(&mk_args(&line), &sources).unwrap().token, None);
}

#[test]
fn missing_or_invalid_settings_map_to_exit_codes() {
    let good = [("ca_hash", PIN_A), ("server", "a")];
    for (environment, line, code) in [
        (&good[..1], "", 2),
        (&good[1..], "", 2),
        (&good[..], "--role king", 3),
        (&good[..], "--labels rack", 3),
        (&good[..], "--ca-hash sha256:short", 3),
        (&good[..], "--server http://a", 3),
        (&good[..], "--token-file /does/not/exist", 3),
    ] {
        let error = settings(&mk_args(line), &mk_sources(environment, "", "")).unwrap_err();
        assert_eq!(error.exit_code(), code, "{line}: {error}");
    }
    assert!(toml::from_str::<FileSettings>("sever = []").is_err());
}

#[test]
fn agent_has_no_default_connect_timeout_unless_it_is_run_with_the_once_flag() {
    let sources = mk_sources(&[("ca_hash", PIN_A), ("server", "a")], "", "");
    let limit = |line: &str| settings(&mk_args(line), &sources).unwrap().connect_timeout;
    assert_eq!(limit(""), None);
    assert_eq!(limit("--once"), Some(Duration::from_secs(600)));
    assert_eq!(limit("--once --connect-timeout 5"), Some(Duration::from_secs(5)));
}

#[test]
fn etcd_tunnel_can_be_disabled_by_flag_environment_kernel_parameter_or_config_file() {
    let dir = tempfile::tempdir().unwrap();
    let read = |flags: &str, sources: SettingsSources| {
        settings(&mk_args(&format!("--state-dir {} {flags}", dir.path().display())), &sources)
    };
    let (fleet, none) = (format!("--server a --ca-hash {PIN_A}"), SettingsSources::default);
    let file = || mk_sources(&[], "", "no_etcd_tunnel = true");
    let environment = |value| mk_sources(&[("no_etcd_tunnel", value)], "", "");
    for sources in [environment("true"), mk_sources(&[], "muster.no-etcd-tunnel=1", ""), file()] {
        assert!(read(&fleet, sources).unwrap().no_etcd_tunnel);
    }
    assert!(matches!(read(&fleet, environment("ture")), Err(SettingsError::NotBoolean(..))));

    read(&fleet, none()).unwrap().save().unwrap();
    assert!(!read("", none()).unwrap().no_etcd_tunnel && read("", file()).unwrap().no_etcd_tunnel);
    read(&format!("{fleet} --no-etcd-tunnel"), none()).unwrap().save().unwrap();
    assert!(read("", none()).unwrap().no_etcd_tunnel);
}
