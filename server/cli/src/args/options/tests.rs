//! Tests of every command with every global option.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use super::*;

fn parse_line(line: &str) -> Result<Cli, clap::Error> {
    parse(line.split_whitespace())
}

/// The help examples as (command name, command line) pairs. Every command has at least one.
static EXAMPLES: LazyLock<Vec<(String, String)>> = LazyLock::new(|| {
    let example = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().take_while(|word| !["|", ">", "#"].contains(word)).collect();
        let matches = definition().get_matches_from(&words);
        let path = std::iter::successors(matches.subcommand(), |(_, below)| below.subcommand());
        (path.map(|(name, _)| name).collect::<Vec<_>>().join(" "), words.join(" "))
    };
    include_str!("../examples.txt").lines().map(example).collect()
});

/// Asserts that exactly the `expected` commands have an example that accepts `option` (or rejects
/// it, if `is_accepted` is false).
#[track_caller]
fn check(option: &str, is_accepted: bool, expected: &str) {
    let flag = option.split(' ').next().unwrap();
    let has_outcome = |line: &str| match parse_line(&format!("{line} {option}")) {
        Ok(_) => is_accepted,
        Err(error) => {
            assert!(error.exit_code() == 2 && error.to_string().contains(flag), "{line}: {error}");
            !is_accepted
        }
    };
    let repeats = |line: &str| line.contains(flag) || (flag == "--output" && line.contains(" -o "));
    let found = EXAMPLES.iter().filter(|(_, line)| !repeats(line) && has_outcome(line)).map(|(name, _)| name.as_str());
    let expected: BTreeSet<&str> = expected.split(',').map(str::trim).collect();
    assert_eq!(found.collect::<BTreeSet<_>>(), expected, "{option}");
}

#[test]
fn cluster_option_is_accepted_only_by_commands_that_it_affects() {
    let selecting = "describe, events, get, node inspect, node join-command, logs, node adopt, node approve, \
        node deny, node drain, node import, node lock, node patch, node reboot, node remove, \
        node replace, node restart-kubelet, node retry, node skip, node cordon, node uncordon, node unlock, \
        node wipe-disk, node bmc bind, node bmc import, node bmc unbind, node power status, node power on, node power off, \
        node power cycle, node provision, node reinstall, node release, node fence, node unfence, \
        fleet agent upgrade, node release-lock, token create, wait";
    check("--cluster other", true, selecting);
}

#[test]
fn offline_commands_reject_client_options() {
    let without_config = "fleet bundle create, cluster import, cluster schema, cluster validate, completion, help, \
        cluster ca-pin, demo, server init";
    let without_context = format!(
        "{without_config}, context add, context list, context use, fleet restore, server run, server join, \
         fleet storage backup, fleet storage force-new-cluster"
    );
    let without_server =
        format!("{without_context}, fleet audit verify, fleet backup key, fleet backup list, fleet backup verify");
    check("--config c.toml", false, without_config);
    check("--context lab", false, &without_context);
    check("--server https://192.0.2.1:9445", false, &without_server);
    check("--verbose", false, &format!("{without_server}, dashboard, doctor, login, logout, fleet support"));
    check("--timeout 1s", false, "server run");
}

#[test]
fn commands_reject_unsupported_output_options() {
    let without_console = "help, demo, server run, server init, server join, fleet storage force-new-cluster";
    check("--quiet", false, without_console);
    check("--no-color", false, without_console);
    let text = without_console.replace(" server join,", "")
        + ", fleet backup key, completion, dashboard, logout, fleet restore";
    check("--output json", false, &format!("{text}, cluster export, cluster import, cluster rbac"));
    check("--output yaml", false, &format!("{text}, fleet audit export, cluster schema, server join"));
    let tables = "cluster snapshot take, cluster snapshot pin, cluster snapshot unpin, events, get, node inspect, logs";
    check("--output wide", true, tables);
}

#[test]
fn option_is_rejected_if_it_would_have_no_effect_on_the_command() {
    for (line, option) in [
        ("user add team --role admin --to team", "--cluster dev"),
        ("cluster delete prod", "--cluster dev"),
        ("cluster upgrade prod --to v1.34.3", "--cluster dev"),
        ("wait cluster/prod --for workers=1", "--cluster dev"),
        ("describe server 2", "--cluster dev"),
        ("get tokens k3x9", "--cluster dev"),
        ("node remove --waiting", "--cluster dev"),
        ("node drain n1", "--skip-drain"),
        ("cluster pause prod", "--cluster dev"),
        ("cluster pause -l env=prod", "--cluster dev"),
        ("get clusters -l env=prod", "--cluster dev"),
        ("node unlock n1", "--reason found"),
        ("get nodes n1", "--phase Ready"),
        ("get events 7", "--watch"),
        ("cluster import --kubeadm k.yaml", "--pod-subnet 10.0.0.0/16"),
        ("version --client", "--context lab"),
        ("fleet seal status", "--output name"),
        ("get users", "--cluster dev"),
        ("get jobs", "--watch"),
        ("describe op-1", "--cluster dev"),
    ] {
        parse_line(&format!("muster {line}")).unwrap();
        let error = parse_line(&format!("muster {line} {option}")).unwrap_err().to_string();
        assert!(error.contains(&format!("does not accept this {}", option.split(' ').next().unwrap())), "{error}");
    }
    assert!(parse_line("muster --cluster dev get users").is_err(), "also rejected before the subcommand");
    parse_line("muster --cluster prod cluster delete prod").unwrap();
}

#[test]
fn empty_name_or_filter_is_rejected() {
    for line in [
        "muster cluster delete VALUE --yes",
        "muster node remove VALUE --yes",
        "muster token revoke VALUE",
        "muster node approve --all --cluster VALUE",
        "muster --cluster VALUE node approve --all",
        "muster node approve --all --pool=VALUE",
        "muster cluster restore prod --on n1,VALUE",
    ] {
        parse_line(&line.replace("VALUE", "a")).unwrap();
        let error = parse(line.split(' ').map(|word| word.replace("VALUE", ""))).unwrap_err();
        assert!(error.exit_code() == 2 && error.to_string().contains("got an empty value"), "{line}: {error}");
    }
}
