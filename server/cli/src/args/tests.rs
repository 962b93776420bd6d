//! Parsing tests for every command.

mod dry_run;

use std::time::Duration;

use clap::CommandFactory as _;

use super::*;
use crate::common_args::values;

fn parse(line: &str) -> Result<Cli, clap::Error> {
    Cli::try_parse_from(std::iter::once("muster").chain(line.split_whitespace()))
}

fn command(line: &str) -> Command {
    match parse(line) {
        Ok(cli) => cli.command,
        Err(error) => panic!("{line}: {error}"),
    }
}

fn check_refused(line: &str, expected: &str) {
    let error = parse(line).err().unwrap_or_else(|| panic!("{line} was accepted"));
    assert_eq!(error.exit_code(), 2, "{line}");
    assert!(error.to_string().contains(expected), "{line}: {error}");
}

#[test]
fn clap_definition_is_valid() {
    Cli::command().debug_assert();
}

#[test]
fn config_flag_selects_the_server_config_file_for_the_serve_and_storage_commands() {
    let Command::Server(ServerCommand::Run(args)) = command("server run --config /etc/x.toml --print-config") else {
        panic!()
    };
    assert_eq!((args.config.unwrap().to_str(), args.print_config), (Some("/etc/x.toml"), true));
    let Command::Server(ServerCommand::Run(args)) = command("server run") else { panic!() };
    assert_eq!((args.config, args.print_config), (None, false));
    let Command::Fleet(FleetCommand::Storage(StorageCommand::ForceNewCluster(args))) =
        command("fleet storage force-new-cluster --config /etc/x.toml")
    else {
        panic!()
    };
    assert_eq!(args.server.config.unwrap().to_str(), Some("/etc/x.toml"));
}

#[test]
fn demo_command_applies_defaults_and_rejects_conflicting_options() {
    let Command::Demo(args) = command("demo") else { panic!() };
    assert_eq!((args.nodes, args.control_planes, args.servers, args.fault), (11, 3, 3, None));
    let Command::Demo(args) = command("demo --nodes 1000 --on-fleet --fault machines-restart") else { panic!() };
    assert_eq!((args.nodes, args.on_fleet, args.fault), (1000, true, Some(Fault::MachinesRestart)));
    check_refused("demo --nodes 0", "0 is not in 1..=20000");
    check_refused("demo --on-fleet --servers 3", "cannot be used with");
}

#[test]
fn cluster_subcommands_parse() {
    let line = "cluster create prod --endpoint k8s.prod:6443 --kubernetes v1.36.2 --key-algorithm ECDSA-P256 --pod-subnet 10.244.0.0/16";
    let Command::Cluster(ClusterCommand::Create(args)) = command(line) else { panic!() };
    assert_eq!(
        (args.name.as_str(), args.endpoint.as_str(), args.kubernetes.as_str()),
        ("prod", "k8s.prod:6443", "v1.36.2")
    );
    assert_eq!(
        (args.key_algorithm.as_deref(), args.pod_subnet.as_deref()),
        (Some("ECDSA-P256"), Some("10.244.0.0/16"))
    );

    let line = "cluster import old --pki /etc/kubernetes/pki --endpoint a:1 --kubernetes v1.31.0";
    let Command::Cluster(ClusterCommand::Import(args)) = command(line) else { panic!() };
    assert_eq!((args.pki.unwrap().to_str(), args.kubeconfig), (Some("/etc/kubernetes/pki"), None));
    let line = "cluster import old --kubeconfig admin.conf";
    let Command::Cluster(ClusterCommand::Import(args)) = command(line) else { panic!() };
    assert_eq!((args.kubeconfig.unwrap().to_str(), args.endpoint, args.kubernetes), (Some("admin.conf"), None, None));
    check_refused("cluster import old --pki p --csr-approval auto", "--kubeconfig");
    check_refused("cluster credentials old", "--kubeconfig");

    let Command::Cluster(ClusterCommand::Apply(args)) = command("cluster apply -f c.yaml --dry-run") else { panic!() };
    assert_eq!((args.file[0].to_str(), args.dry_run, args.new_tokens), (Some("c.yaml"), true, false));
    assert_eq!(args.ttl, Duration::from_secs(24 * 3600));
    check_refused("cluster apply", "--file");
    check_refused("cluster apply -f a --dry-run --new-tokens", "cannot be used with");

    check_refused("cluster pause prod -l env=prod", "cannot be used with");
    check_refused("cluster upgrade -l env=prod prod --to v1.36.3", "cannot be used with");
    check_refused("cluster reboot -l =prod", "must be a label selector");
    check_refused("cluster create prod --kubernetes v1.36.2", "--endpoint");
}

#[test]
fn join_command_applies_defaults_and_parses_its_options() {
    let Command::Node(NodeCommand::JoinCommand(args)) = command("node join-command") else { panic!() };
    assert_eq!((args.role.as_deref(), args.ttl), (None, Duration::from_secs(7200)));
    let Command::Node(NodeCommand::JoinCommand(args)) =
        command("node join-command --role control-plane --ttl 30m --cluster prod")
    else {
        panic!()
    };
    assert_eq!((args.role.as_deref(), args.ttl), (Some("control-plane"), Duration::from_secs(1800)));
    check_refused("node join-command --role master", "control-plane");
    let Command::Node(NodeCommand::JoinCommand(args)) = command("node join-command --discovery https") else {
        panic!()
    };
    assert_eq!(args.discovery, "https");
    check_refused("node join-command --discovery http", "https-embedded");
}

#[test]
fn token_subcommands_parse() {
    let line =
        "token create --pool worker --ttl 1h30m --uses 5 --selector mac=52-54-00-12-34-AB --selector label.rack=r1";
    let Command::Token(TokenCommand::Create(args)) = command(line) else { panic!() };
    assert_eq!((args.pool.as_deref(), args.ttl, args.uses), (Some("worker"), Duration::from_secs(5400), Some(5)));
    let selector = muster_model::Selector::from_terms(&args.selector).unwrap();
    assert_eq!((selector.macs, selector.labels["rack"].as_str()), (vec!["52:54:00:12:34:ab".to_owned()], "r1"));

    check_refused("token create --uses 0", "1..");
    check_refused("token create --selector colour=red", "board-serial");

    assert!(
        matches!(command("token revoke ab -y"), Command::Token(TokenCommand::Revoke(args)) if args.yes && args.ids == ["ab"])
    );
    let Command::Token(TokenCommand::Renew(args)) = command("token renew ab --ttl 2d") else { panic!() };
    assert_eq!(args.ttl, Duration::from_secs(2 * 24 * 3600));
}

#[test]
fn get_command_accepts_singular_and_plural_resource_names() {
    let kinds = [
        ("nodes", "node", Kind::Nodes),
        ("clusters", "cluster", Kind::Clusters),
        ("pools", "pool", Kind::Pools),
        ("tokens", "token", Kind::Tokens),
        ("locks", "lock", Kind::Locks),
        ("events", "event", Kind::Events),
    ];
    for (plural, singular, kind) in kinds {
        for word in [plural, singular] {
            assert!(matches!(command(&format!("get {word}")), Command::Get(args) if args.kind == kind), "{word}");
        }
    }
    let Command::Get(args) = command("get nodes 7f3c -l rack=r1,zone!=b,disk -w -o json") else { panic!() };
    assert!(args.watch && args.id.as_deref() == Some("7f3c"));
    let labels = |pairs: &[(&str, &str)]| pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
    let query = args.selector.unwrap();
    assert!(query.matches(&labels(&[("rack", "r1"), ("disk", "")])));
    assert!(!query.matches(&labels(&[("rack", "r1"), ("disk", ""), ("zone", "b")])));
    assert!(!query.matches(&labels(&[("rack", "r2"), ("disk", "")])));
    assert!(!query.matches(&labels(&[("rack", "r1")])));
    check_refused("get machines", "possible values");
    check_refused("get nodes -l =x", "expected a label selector");
}

#[test]
fn describe_command_accepts_every_kind_and_recognises_an_operation_by_its_id() {
    let resource = |line: &str| {
        let Command::Describe(args) = command(&format!("describe {line}")) else { panic!("{line}") };
        args.resource().map(|(kind, id)| (kind, id.to_owned()))
    };
    for kind in <Kind as clap::ValueEnum>::value_variants() {
        let plural = kind.to_string();
        for line in [format!("{plural} x"), format!("{}/x", plural.trim_end_matches('s'))] {
            assert_eq!(resource(&line), Some((*kind, "x".to_owned())), "{line}");
        }
    }
    assert_eq!(resource("op-1"), Some((Kind::Operations, "op-1".to_owned())));
    assert_eq!(resource("op-server"), None);
}

#[test]
fn wait_command_accepts_a_resource_and_a_condition() {
    let Command::Wait(args) = command("wait node/7f3c --for phase=Ready --timeout 30m") else { panic!() };
    assert_eq!((args.subject, args.condition), (Subject::Node("7f3c".into()), Condition::Phase("Ready".into())));
    let cli = parse("wait cluster/prod --for control-planes=3,workers=40 --timeout 45m").unwrap();
    assert_eq!(cli.globals.timeout, Some(Duration::from_secs(45 * 60)));
    let Command::Wait(args) = cli.command else { panic!() };
    assert_eq!(args.condition, Condition::Ready { control_planes: Some(3), workers: Some(40) });
    for condition in ["", "phase", "phase=", "phase=Ready,workers=1", "workers=x", "workers=1,workers=2", "pods=3"] {
        check_refused(&format!("wait cluster/prod --for={condition}"), "expected condition=TYPE");
    }
    check_refused("wait prod --for workers=1", "node/ID or cluster/NAME");
    check_refused("wait pool/prod --for workers=1", "expected node or cluster");
    check_refused("wait node/ --for phase=Ready", "needs an id");
}

#[test]
fn options_of_the_events_and_logs_commands_are_parsed() {
    let Command::Events(args) = command("events -w --since 1h --node 7f") else { panic!() };
    assert_eq!(
        (args.watch, args.since, args.node.as_deref()),
        (true, Some(values::Since::Ago(Duration::from_secs(3600))), Some("7f"))
    );
    let Command::Logs(args) = command("logs node/7f3c -f") else { panic!() };
    assert_eq!((args.node.as_str(), args.follow), ("node/7f3c", true));
}

#[test]
fn node_subcommands_parse() {
    let Command::Node(NodeCommand::Approve(args)) =
        command("node approve 7f --fingerprint sha256:00 --role worker --name n1 --replace")
    else {
        panic!()
    };
    assert_eq!((args.nodes[0].as_str(), args.fingerprint.as_deref()), ("7f", Some("sha256:00")));
    assert_eq!(
        (args.role.as_deref(), args.name.as_deref(), args.replace, args.yes),
        (Some("worker"), Some("n1"), true, false)
    );
    check_refused("node approve 7f --role worker --pool w", "cannot be used with");
    check_refused("node approve 7f --matching", "cannot be used with");
    check_refused("node approve", "required");
    check_refused("node remove", "required");
    check_refused("node remove 7f --waiting", "cannot be used with");
    check_refused("node remove --waiting --from rack7", "192.0.2.0/24");
    let Command::Node(NodeCommand::Remove(args)) = command("node remove 7f --reason broken --yes") else { panic!() };
    assert_eq!(
        (args.nodes[0].as_str(), args.removal.reason.as_deref(), args.removal.yes),
        ("7f", Some("broken"), true)
    );
    for action in ["deny", "lock", "unlock"] {
        use crate::node::args::UnlockArgs;
        let line = format!("node {action} 7f --reason broken --yes");
        let (Command::Node(NodeCommand::Deny(args))
        | Command::Node(NodeCommand::Lock(args))
        | Command::Node(NodeCommand::Unlock(UnlockArgs { nodes: args, .. }))) = command(&line)
        else {
            panic!("{line}")
        };
        assert_eq!((args.nodes[0].as_str(), args.reason.as_deref(), args.yes), ("7f", Some("broken"), true));
    }
}

#[test]
fn drain_options_accept_the_syntax_of_kubectl_and_are_absent_unless_given() {
    use muster_proto::admin::v1::DrainOptions;

    let options = |flags: &str| match command(&format!("node reboot {flags} w1")) {
        Command::Node(NodeCommand::Maintain(MaintenanceCommand::Reboot(args))) => args.nodes.drain.options(),
        other => panic!("{other:?}"),
    };
    assert_eq!(options("--ignore-daemonsets"), DrainOptions::default());
    assert_eq!(options("--delete-emptydir-data").delete_emptydir_data, Some(true));
    let all = "--force --disable-eviction --delete-emptydir-data=false --grace-period=0 --drain-timeout 5m \
        --skip-wait-for-delete-timeout 60 --pod-selector app!=db --skip-drain --ignore-daemonsets=true";
    let expected = DrainOptions {
        skip: Some(true),
        force: Some(true),
        disable_eviction: Some(true),
        delete_emptydir_data: Some(false),
        grace_period_seconds: Some(0),
        timeout_seconds: Some(300),
        skip_wait_for_delete_timeout_seconds: Some(60),
        pod_selector: Some("app!=db".into()),
    };
    assert_eq!(options(all), expected);
    check_refused("node drain w1 --grace-period -1", "omit it for the default");
    check_refused("node drain w1 --ignore-daemonsets=false", "invalid value");
}

#[test]
fn node_retry_takes_either_names_or_a_selection() {
    let Command::Node(NodeCommand::Retry(args)) = command("node retry w1 w2") else { panic!() };
    assert_eq!(args.nodes, ["w1", "w2"]);
    check_refused("node retry", "required");
    check_refused("node retry w1 --all", "cannot be used with");
    check_refused("node retry w1 --reason fixed", "--reason");
}

#[test]
fn server_subcommands_parse_and_do_not_conflict_with_the_global_server_option() {
    let Command::Server(ServerCommand::Remove(args)) =
        command("server remove server/3 --force --reason burned --yes --server https://a:9445")
    else {
        panic!()
    };
    assert_eq!((args.id, args.reason.as_deref(), args.force, args.yes), (3, Some("burned"), true, true));
    let Command::Server(ServerCommand::Approve(args)) = command("server approve 2 --fingerprint sha256:00") else {
        panic!()
    };
    assert_eq!((args.id, args.fingerprint.as_deref(), args.yes), (2, Some("sha256:00"), false));
    assert!(matches!(command("server promote 2"), Command::Server(ServerCommand::Promote(args)) if args.id == 2));
    assert!(
        matches!(command("server transfer-leader"), Command::Server(ServerCommand::TransferLeader(args)) if args.id.is_none())
    );
    assert!(matches!(command("server snapshot"), Command::Server(ServerCommand::Snapshot)));
    let Command::Get(args) = command("get servers --stale --all") else { panic!() };
    assert!(args.stale && args.all);
    let Command::Server(ServerCommand::Token(ServerTokenCommand::Create(args))) = command("server token create") else {
        panic!()
    };
    assert_eq!(args.ttl, Duration::from_secs(3600));
    for bad in ["server promote", "server promote 0", "server promote two", "server promote node/2"] {
        assert!(parse(bad).is_err(), "{bad}");
    }
}

#[test]
fn arguments_of_the_informational_commands_are_parsed() {
    assert!(
        matches!(command("cluster ca-pin ca.crt"), Command::Cluster(ClusterCommand::CaPin { file }) if file.to_str() == Some("ca.crt"))
    );
    assert!(matches!(command("status"), Command::Status(_)));
    assert!(matches!(command("describe node 7f"), Command::Describe(args) if args.id.as_deref() == Some("7f")));
    assert!(matches!(command("version --client"), Command::Version(args) if args.client));
    assert!(matches!(command("help exit-codes"), Command::Help(args) if args.topic == ["exit-codes"]));
    for shell in ["bash", "zsh", "fish"] {
        assert!(matches!(command(&format!("completion {shell}")), Command::Completion(_)));
    }
    assert!(matches!(command("help --man-pages man1"), Command::Help(args) if args.man_pages == Some("man1".into())));
    check_refused("completion tcsh", "one of bash, zsh, fish");
    let Command::Snippet(args) = command("snippet cloud-init --token-file t --role worker") else { panic!() };
    assert_eq!((args.kind, args.role.as_deref()), (SnippetKind::CloudInit, Some("worker")));
    check_refused("snippet nothing", "possible values");
}

#[test]
fn global_options_parse_before_and_after_subcommand() {
    let options =
        "--context lab --cluster prod --server https://a,https://b --config c.toml -o yaml --no-color -q --timeout 5s";
    for line in [format!("{options} get nodes"), format!("get nodes {options}"), format!("get {options} nodes")] {
        let globals = parse(&line).unwrap().globals;
        assert_eq!((globals.context.as_deref(), globals.cluster.as_deref()), (Some("lab"), Some("prod")), "{line}");
        assert_eq!(globals.server, ["https://a", "https://b"], "{line}");
        assert_eq!(globals.config.unwrap().to_str(), Some("c.toml"), "{line}");
        assert_eq!((globals.output, globals.no_color, globals.quiet), (Format::Yaml, true, true), "{line}");
        assert_eq!(globals.timeout, Some(Duration::from_secs(5)), "{line}");
    }
    check_refused("get nodes -o xml", "possible values");
    check_refused("get nodes -q -v", "cannot be used with");
}

#[test]
fn durations_use_kubectl_syntax() {
    for (text, ms) in [("500ms", 500), ("30s", 30_000), ("1h30m", 5_400_000), ("7d", 604_800_000), ("1m1s", 61_000)] {
        assert_eq!(values::duration(text), Ok(Duration::from_millis(ms)), "{text}");
    }
    for text in ["", "30", "s", "-5s", "0s", "1h30", "99999999999s", "40000d"] {
        assert!(values::duration(text).is_err(), "{text:?}");
    }
}

#[test]
fn options_of_the_doctor_and_support_commands_are_parsed() {
    let cli = parse("doctor --settings /etc/x.toml --config /c.toml").unwrap();
    assert_eq!(cli.globals.config.unwrap().to_str(), Some("/c.toml"));
    let Command::Doctor(args) = cli.command else { panic!() };
    assert_eq!(args.settings.unwrap().to_str(), Some("/etc/x.toml"));
    let Command::Fleet(FleetCommand::Support(args)) = command("fleet support a.tar.gz --log-file l") else { panic!() };
    assert_eq!((args.file.to_str(), args.log_file.is_some()), (Some("a.tar.gz"), true));
    check_refused("fleet support", "FILE");
}

#[test]
fn upgrade_accepts_only_full_versions() {
    for options in ["--to latest", "--to v1.36", "--to v1.36.3 --via stable"] {
        check_refused(&format!("cluster upgrade prod {options}"), "expected a full version");
    }
    parse("cluster upgrade prod --to 1.36.3").unwrap();
}
