//! Checks that the user is root before a subcommand uses an enrolment token or writes files.

use std::path::Path;

use super::Command;

/// Returns an error message if `command` requires root and the caller is not root. The message
/// suggests `sudo`. It also suggests `--preserve-env` if `has_variables` indicates that
/// `MUSTER_AGENT_*` variables are set.
pub(super) fn missing_root_error(command: &Command, is_root: bool, has_variables: bool) -> Option<String> {
    let (subcommand, enrolment) = match command {
        _ if is_root => return None,
        Command::Run(args) if !args.simulate => ("run", Some(&args.enrolment)),
        Command::Plan(args) if !args.simulate => ("plan", None),
        Command::Install(args) if args.root == Path::new("/") => ("install", Some(&args.enrolment)),
        Command::Preflight { .. } => ("preflight", None),
        Command::Reset { .. } => ("reset", None),
        _ => return None,
    };
    let mut message = if enrolment.is_some_and(|enrolment| enrolment.token_file.as_deref() == Some(Path::new("-"))) {
        format!(
            "this command requires root; the token was not used. A sudo at the start of the line applies only to \
             echo, so put it after the pipe: `echo TOKEN | sudo muster-agent {subcommand} …`"
        )
    } else {
        format!("this command requires root: run `sudo muster-agent {subcommand} …`")
    };
    if has_variables {
        message += ". sudo drops the MUSTER_AGENT_… variables unless you pass --preserve-env";
    }
    // The PATH of sudo lacks /usr/local/bin on RHEL and SUSE, and /opt/bin nearly everywhere.
    if let Some(program) = std::env::current_exe().ok().filter(|program| !program.starts_with("/usr/bin")) {
        message += &format!(". If sudo cannot find the binary, use its full path {}", program.display());
    }
    Some(message)
}

#[cfg(test)]
mod regression_tests {
    use clap::Parser as _;

    use super::*;
    use crate::cli;

    fn error_for(line: &str, is_root: bool, has_variables: bool) -> Option<String> {
        let cli = cli::Cli::try_parse_from(format!("muster-agent {line}").split(' ')).unwrap();
        missing_root_error(&cli.command, is_root, has_variables)
    }

    #[test]
    fn running_without_root_suggests_sudo_and_does_not_consume_the_token() {
        let line = "run --server a:9443 --ca-hash sha256:ab --token-file -";
        let message = error_for(line, false, false).unwrap();
        assert!(message.contains("| sudo muster-agent run") && message.contains("not used"), "{message}");
        assert_eq!(error_for(line, true, false), None);
    }

    #[test]
    fn only_commands_that_access_host_require_root() {
        for line in ["run", "run --state-dir /tmp/own", "plan", "install", "preflight", "reset --yes"] {
            let subcommand = line.split(' ').next().unwrap();
            assert!(
                error_for(line, false, false).unwrap().contains(&format!("`sudo muster-agent {subcommand} ")),
                "{line}"
            );
        }
        for line in ["run --simulate", "install --root /tmp/image", "identify", "version", "configured"] {
            assert_eq!(error_for(line, false, false), None, "{line}");
        }
        assert!(error_for("run", false, true).unwrap().contains("--preserve-env"));
    }
}
