//! Checks that every command that disrupts has `--dry-run`.

use std::collections::BTreeSet;

use clap::{Command, CommandFactory as _};

use crate::args::Cli;

/// The commands that can stop or restart a workload, a node, a cluster or a server, or destroy its data.
const DISRUPTING: &str = "cluster apply, cluster convert, cluster delete, cluster etcd defragment, \
    cluster etcd remove, cluster patch, cluster reboot, cluster renew, cluster restore, \
    cluster rotate-ca, cluster upgrade, fleet agent upgrade, fleet ca finish, node drain, node fence, node patch, \
    node power cycle, node power off, node provision, node reboot, node reinstall, node remove, node replace, \
    node release-lock, node restart-kubelet, node wipe-disk, server remove";

/// The commands that prompt, although they only change records or access, or continue or end accepted work.
const NOT_DISRUPTING: &str = "cluster accept-data, fleet bundle delete, fleet issuer delete, fleet os-image delete, \
    node approve, node bmc bind, node bmc import, node deny, node lock, node retry, node skip, node uncordon, \
    node unlock, operation cancel, server approve, server finish-upgrade, token revoke, user revoke";

/// The command that is a dry run unless it has `--yes`.
const DRY_BY_DEFAULT: &str = "fleet storage force-new-cluster";

/// Returns the paths of the commands below `parent` that have the long option `option`.
fn commands_with(option: &str, parent: &Command) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for command in parent.get_subcommands() {
        let name = command.get_name();
        if command.get_arguments().any(|argument| argument.get_long() == Some(option)) {
            all.insert(name.to_owned());
        }
        all.extend(commands_with(option, command).iter().map(|below| format!("{name} {below}")));
    }
    all
}

#[test]
fn every_disrupting_command_has_a_dry_run() {
    let dry = commands_with("dry-run", &Cli::command());
    let missing: Vec<&str> = DISRUPTING.split(", ").filter(|name| !dry.contains(*name)).collect();
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn every_other_command_that_prompts_is_known_not_to_disrupt() {
    let (dry, mut others) = (commands_with("dry-run", &Cli::command()), commands_with("yes", &Cli::command()));
    others.retain(|name| !dry.contains(name));
    let known: BTreeSet<String> = NOT_DISRUPTING.split(", ").chain([DRY_BY_DEFAULT]).map(str::to_owned).collect();
    assert_eq!(others, known);
}
