//! Checks the exact snippet text and parses it as its consumers would. See
//! docs/provisioning/network-boot.md for the tests that boot machines with it.

use clap::Parser as _;
use serde_json::Value;

use super::*;
use crate::enrolment::testing::{PIN, mk_endpoint, mk_endpoint_with_agents};

fn mk_token() -> MusterToken {
    MusterToken::parse(&format!("mst-abcd1234-{}", "x".repeat(32))).unwrap()
}

fn text(kind: SnippetKind, token: Option<&MusterToken>) -> String {
    let endpoint = mk_endpoint_with_agents();
    SnippetInputs { endpoint: &endpoint, token, role: Some("worker"), dnsmasq: &DnsmasqArgs::default() }
        .text(kind)
        .unwrap()
}

fn json(text: &str) -> Value {
    serde_json::from_str(text).unwrap()
}

fn yaml(text: &str) -> Value {
    serde_saphyr::from_str(text).unwrap()
}

/// Returns the kernel arguments that every machine needs.
fn arguments() -> String {
    format!("muster.server=192.0.2.1:9443,192.0.2.2:9443 muster.ca={PIN} muster.role=worker")
}

/// Asserts that the agent's CLI accepts the install command in `words`.
fn check_install<'a>(words: impl Iterator<Item = &'a str>) {
    muster_agent::cli::Cli::try_parse_from(words.skip_while(|word| !word.ends_with("muster-agent"))).unwrap();
}

#[test]
fn kernel_args_include_server_addresses_and_the_pinned_ca_hash() {
    let token = mk_token();
    assert_eq!(text(SnippetKind::KernelArgs, None), arguments());
    assert_eq!(text(SnippetKind::KernelArgs, Some(&token)), format!("{} muster.token={}", arguments(), token.expose()));
}

#[test]
fn boot_loaders_load_the_current_agent_release_as_an_extra_initramfs() {
    assert_eq!(
        text(SnippetKind::Ipxe, None),
        format!(
            "kernel KERNEL initrd=image initrd=muster BOOTIF=01-${{netX/mac:hexhyp}} ARGUMENTS {}\ninitrd --name image IMAGE\n\
             initrd --name muster http://192.0.2.1:9080/boot/current/${{buildarch}}.cpio.gz || \
             initrd --name muster http://192.0.2.2:9080/boot/current/${{buildarch}}.cpio.gz\nboot",
            arguments()
        )
    );
    assert_eq!(
        text(SnippetKind::Grub, None),
        format!(
            "linux KERNEL ARGUMENTS {}\ninitrd IMAGE (http,192.0.2.1:9080)/boot/current/${{grub_cpu}}.cpio.gz",
            arguments()
        )
    );
    let profile = json(&text(SnippetKind::Matchbox, None));
    assert_eq!(profile["boot"]["initrd"][1], "http://192.0.2.1:9080/boot/current/x86_64.cpio.gz");
    assert_eq!(profile["boot"]["args"].as_array().unwrap().len(), 3);
}

#[test]
fn cloud_init_downloads_verifies_and_installs_agent() {
    let token = mk_token();
    let config = yaml(&text(SnippetKind::CloudInit, Some(&token)));
    assert_eq!(config["write_files"][0]["content"], token.expose());
    assert_eq!(config["write_files"][0]["permissions"], "0600");
    let command = config["runcmd"][0][2].as_str().unwrap();
    assert!(command.contains(&format!("{}  muster-agent-x86_64\\n", "b".repeat(64))), "{command}");
    assert!(command.contains("http://192.0.2.2:9080/boot/0.1.0-3f2a9c1b/muster-agent-$(uname -m)"), "{command}");
    assert!(!command.contains(token.expose()));
    check_install(command.rsplit("; ").next().unwrap().split(' '));
    assert!(yaml(&text(SnippetKind::CloudInit, None)).get("write_files").is_none());
}

#[test]
fn shell_snippet_is_one_valid_install_command() {
    for token in [None, Some(&mk_token())] {
        let line = text(SnippetKind::Shell, token);
        assert!(std::process::Command::new("sh").args(["-n", "-c", &line]).status().unwrap().success(), "{line}");
        assert!(!line.contains('\n') && line.contains("sha256sum -c"), "{line}");
        assert_eq!(line.matches("/run/muster-token").count(), if token.is_some() { 2 } else { 0 });
        check_install(line.trim_end_matches(')').rsplit("; ").next().unwrap().split(' '));
    }
}

/// Decodes the `data:` URL of an Ignition file, asserting that it has only characters that Ignition
/// accepts.
fn data(file: &Value) -> String {
    let text = file["contents"]["source"].as_str().unwrap().strip_prefix("data:,").unwrap();
    assert!(text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._%".contains(&byte)), "{text}");
    let mut parts = text.split('%');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        text + &char::from(u8::from_str_radix(&part[..2], 16).unwrap()).to_string() + &part[2..]
    })
}

#[test]
fn ignition_config_installs_the_agent_and_enables_its_systemd_unit() {
    let config = json(&text(SnippetKind::Ignition, Some(&mk_token())));
    let files = config["storage"]["files"].as_array().unwrap();
    assert_eq!(files[0]["contents"]["verification"]["hash"], format!("sha256-{}", "b".repeat(64)));
    assert_eq!(files[1]["contents"]["source"], "http://192.0.2.1:9080/boot/0.1.0-3f2a9c1b/muster-agent.service");
    assert_eq!((files.len(), &files[3]["mode"]), (4, &Value::from(0o600)));
    let settings: muster_agent::settings::FileSettings = toml::from_str(&data(&files[2])).unwrap();
    assert_eq!(data(&files[3]), mk_token().expose());
    assert_eq!((settings.server.len(), settings.ca_hash.as_deref()), (2, Some(PIN)));
    assert_eq!(config["systemd"]["units"][0]["enabled"], true);
    assert_eq!(files[0]["path"], "/opt/bin/muster-agent", "Flatcar's /usr is read-only");
    let place = config["systemd"]["units"][0]["dropins"][0]["contents"].as_str().unwrap();
    assert!(place.ends_with("ExecStart=\nExecStart=/opt/bin/muster-agent run\n"), "{place}");
}

#[test]
fn ansible_tasks_keep_the_token_out_of_the_ansible_log() {
    let tasks = yaml(&text(SnippetKind::Ansible, None));
    let get = &tasks[0]["ansible.builtin.get_url"];
    assert_eq!(get["url"], "http://192.0.2.1:9080/boot/0.1.0-3f2a9c1b/muster-agent-{{ ansible_architecture }}");
    assert!(get["checksum"].as_str().unwrap().contains(&format!("'aarch64': '{}'", "a".repeat(64))));
    let words =
        tasks[1]["ansible.builtin.command"]["argv"].as_array().unwrap().iter().map(|word| word.as_str().unwrap());
    check_install(words);
    let with_token = text(SnippetKind::Ansible, Some(&mk_token()));
    assert_eq!(yaml(&with_token)[0]["no_log"], true);
    let lines: Vec<&str> = with_token.lines().collect();
    for (number, _) in lines.iter().enumerate().filter(|(_, line)| line.starts_with("- ")) {
        let shown = lines[number.saturating_sub(2)..=number].concat();
        assert!(!shown.contains(mk_token().expose()), "Ansible would print the token: {shown}");
    }
}

#[test]
fn commas_are_escaped_in_credentials_passed_as_qemu_options() {
    let options = text(SnippetKind::Credentials, None);
    assert!(
        options.starts_with(
            "-smbios type=11,value=io.systemd.credential:muster.server=192.0.2.1:9443,,192.0.2.2:9443 \\\n"
        ),
        "{options}"
    );
}

#[test]
fn tinkerbell_foreman_and_terraform_snippets_are_well_formed() {
    let hardware = yaml(&text(SnippetKind::Tinkerbell, None));
    assert!(yaml(hardware["spec"]["userData"].as_str().unwrap()).get("runcmd").is_some());
    let template = text(SnippetKind::Foreman, Some(&mk_token()));
    assert!(
        template.starts_with("<%#\nkind: snippet\n") && template.contains("--token-file /run/muster-token"),
        "{template}"
    );
    assert!(
        text(SnippetKind::Terraform, None)
            .contains("muster_args   = [\"muster.server=192.0.2.1:9443,192.0.2.2:9443\", ")
    );
}

#[test]
fn dracut_snippet_verifies_download() {
    let commands = text(SnippetKind::Dracut, None);
    assert!(
        commands.contains(&format!("printf \"{}  x86_64.cpio.gz\\n\" | sha256sum -c", "d".repeat(64))),
        "{commands}"
    );
    assert!(commands.contains("/boot/0.1.0-3f2a9c1b/$(uname -m).cpio.gz"), "{commands}");
    assert!(commands.ends_with(&format!("--kernel-cmdline \"{}\")", arguments())), "{commands}");
}

#[test]
fn ipxe_snippet_cannot_be_generated_unless_the_server_serves_boot_files() {
    let endpoint = mk_endpoint(&["https://192.0.2.1:9443"]);
    let inputs = SnippetInputs { endpoint: &endpoint, token: None, role: None, dnsmasq: &DnsmasqArgs::default() };
    assert!(inputs.text(SnippetKind::KernelArgs).is_ok() && inputs.text(SnippetKind::Credentials).is_ok());
    let failure = inputs.text(SnippetKind::Ipxe).unwrap_err();
    assert!(failure.next.unwrap().contains("[boot]"));
}

#[test]
fn token_passed_as_a_command_line_argument_is_rejected() {
    let args = SnippetArgs {
        kind: SnippetKind::CloudInit,
        token_file: None,
        token: Some("mst-x".into()),
        role: None,
        dnsmasq: DnsmasqArgs::default(),
    };
    let failure = validate_args(&args).unwrap_err();
    assert_eq!(failure.exit, Exit::Usage);
    assert!(failure.next.unwrap().contains("--token-file"));
}
