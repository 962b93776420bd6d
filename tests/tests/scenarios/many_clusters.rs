//! Tests cluster labels, selectors, and commands that change several clusters of simulated machines.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use muster_tests::repository::root;
use muster_tests::runbook::{self, Action};
use muster_tests::{ClusterFile, LONG_TIMEOUT, Machine, Output, Server, Shell, eventually};
use serde_json::{Value, json};

/// The clusters of the manual's page, each with the value of its label `env`.
const CLUSTERS: [(&str, &str); 3] = [("staging", "staging"), ("prod-b", "prod"), ("prod-a", "prod")];

/// Returns the file of a cluster with the nodes `cp1` and `w1`. `labels` is the content of a flow mapping.
fn cluster_file(name: &str, labels: &str) -> String {
    let file =
        ClusterFile::new(name).pool("cp", "control-plane", "bound", &["cp1"]).pool("w", "worker", "bound", &["w1"]);
    file.text().replace("metadata: { name", &format!("metadata: {{ labels: {{ {labels} }}, name"))
}

/// Writes `text` as the file of the cluster `name`, and returns the directory of all such files.
fn write_file(server: &Server, name: &str, text: &str) -> Result<String> {
    let directory = server.home().join("clusters");
    fs::create_dir_all(&directory)?;
    fs::write(directory.join(format!("{name}.yaml")), text)?;
    Ok(directory.display().to_string())
}

/// Writes the files of [`CLUSTERS`] with the labels that `labels_of` returns for their `env`.
fn write_files(server: &Server, labels_of: fn(&str) -> String) -> Result<String> {
    let mut directory = String::new();
    for (name, env) in CLUSTERS {
        directory = write_file(server, name, &cluster_file(name, &labels_of(env)))?;
    }
    Ok(directory)
}

fn env_label(env: &str) -> String {
    format!("env: {env}")
}

/// Creates [`CLUSTERS`] with one command, and waits until their machines, named `CLUSTER-NODE`, are Ready.
fn form_clusters(server: &Server, labels_of: fn(&str) -> String) -> Result<Vec<Machine>> {
    let applied = server.json(&["cluster", "apply", "-f", &write_files(server, labels_of)?])?;
    let mut machines = Vec::new();
    for item in items(&applied) {
        for enrolment in item["result"]["enrolments"].as_array().context("no enrolments")? {
            let mut machine = server.machine(&format!("{}-{}", text(&item["cluster"]), text(&enrolment["node"])))?;
            machine.paste(text(&enrolment["command"]), "")?;
            machines.push(machine);
        }
    }
    for (name, _) in CLUSTERS {
        server.done(&["wait", &format!("cluster/{name}"), "--for", "ready", "--timeout", "2m"])?;
    }
    server.wait_for_output(&["status"], &["No problems: 6 machines Ready"])?;
    Ok(machines)
}

fn machine<'a>(machines: &'a [Machine], name: &str) -> &'a Machine {
    machines.iter().find(|machine| machine.name() == name).unwrap()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(list: &Value) -> &[Value] {
    list["items"].as_array().map(Vec::as_slice).unwrap_or_default()
}

/// Runs `muster` with the words of `line`.
fn run(server: &Server, line: &str) -> Result<Output> {
    server.muster(&line.split(' ').collect::<Vec<_>>())
}

/// Runs a command that must exit with `code`, and returns each `CLUSTER OUTCOME` of its report.
fn outcomes(server: &Server, line: &str, code: i32) -> Result<Vec<String>> {
    let output = run(server, &format!("{line} -o json"))?;
    ensure!(output.code == code, "{line}: {output:?}");
    let report: Value = serde_json::from_str(&output.stdout).with_context(|| format!("{line}: {output:?}"))?;
    Ok(items(&report).iter().map(|it| format!("{} {}", text(&it["cluster"]), text(&it["outcome"]))).collect())
}

/// Returns the value at `pointer` of each cluster, in the order of their names.
fn of_clusters(server: &Server, pointer: &str) -> Result<Vec<Value>> {
    let list = server.json(&["get", "clusters"])?;
    Ok(items(&list).iter().map(|cluster| cluster.pointer(pointer).cloned().unwrap_or_default()).collect())
}

/// Returns the `CLUSTER TYPE` of each operation that a user has requested, sorted.
fn operations(server: &Server) -> Result<Vec<String>> {
    let list = server.json(&["get", "operations"])?;
    let requested = items(&list).iter().filter(|it| !text(&it["requester"]).is_empty());
    let mut all: Vec<String> = requested.map(|it| format!("{} {}", text(&it["cluster"]), text(&it["type"]))).collect();
    all.sort();
    Ok(all)
}

/// Returns the `console` blocks of the manual's page.
fn manual_commands() -> Result<String> {
    let page = fs::read_to_string(root().join("docs/clusters/many-clusters.md"))?;
    let blocks = page.split("```").filter(|block| block.starts_with("console\n"));
    Ok(blocks.map(|block| ["```", block, "```\n"].concat()).collect())
}

#[test]
#[ignore = "e2e: slow"]
fn commands_of_the_manual_print_what_it_shows() -> Result<()> {
    let server = Server::bootstrap()?;
    let _machines = form_clusters(&server, |_| String::new())?;
    write_files(&server, env_label)?;
    let (shell, steps) = (Shell::at(server.home()), runbook::steps(&manual_commands()?)?);
    ensure!(steps.len() >= 10, "{steps:?}");
    for step in steps {
        let Action::Command { text: line, expected_output, .. } = step.does else { continue };
        let check = || {
            let output = shell.run_line(&format!("timeout 300 {line}")).map_err(|error| format!("{error:#}"))?;
            let is_as_shown = output.code == 0 && runbook::output_matches(&output.stdout, &expected_output);
            if is_as_shown { Ok(output.stdout) } else { Err(format!("exit code {}:\n{}", output.code, output.stdout)) }
        };
        let printed = if line.starts_with("muster status") {
            eventually(&line, LONG_TIMEOUT, check)?
        } else {
            check().map_err(|printed| anyhow::anyhow!("{line}: {printed}"))?
        };
        muster_tests::report(&format!("$ {line}\n{printed}"));
    }
    for name in ["prod-a", "prod-b"] {
        server.done(&["wait", &format!("cluster/{name}"), "--for", "version=v1.36.3", "--timeout", "2m"])?;
    }
    assert_eq!(operations(&server)?, ["prod-a upgrade", "prod-b upgrade", "staging patch", "staging upgrade"]);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn files_directories_and_streams_are_applied_only_if_all_clusters_are_valid() -> Result<()> {
    let server = Server::bootstrap()?;
    let directory = write_files(&server, env_label)?;
    fs::write(server.home().join("clusters/README.md"), "Not a cluster file.")?;
    write_file(&server, "x", &cluster_file("x", "env: not a label"))?;
    write_file(&server, "z", &cluster_file("z", "").replace("pools:", "pols:"))?;
    for verb in ["validate", "apply"] {
        let refused = run(&server, &format!("cluster {verb} -f {directory}"))?;
        let errors = ["x.yaml:3:", "is not a valid label", "z.yaml:7:", "unknown key \"pols\""];
        ensure!(refused.code == 3 && errors.iter().all(|it| refused.stderr.contains(it)), "{refused:?}");
    }
    assert!(of_clusters(&server, "/id")?.is_empty());

    let [staging, prod] = ["staging", "prod-a"].map(|name| format!("{directory}/{name}.yaml"));
    let twice = run(&server, &format!("cluster apply -f {staging} -f {prod} {staging}"))?;
    ensure!(twice.code == 3 && twice.stderr.contains("two clusters have the name staging"), "{twice:?}");
    let tokens = server.home().join("tokens");
    let both = format!("cluster apply -f {staging} -f {prod}");
    assert_eq!(outcomes(&server, &format!("{both} --dry-run"), 0)?, ["prod-a Planned", "staging Planned"]);
    assert!(of_clusters(&server, "/id")?.is_empty());
    let created = outcomes(&server, &format!("{both} --tokens-to {}", tokens.display()), 0)?;
    assert_eq!(created, ["prod-a Succeeded", "staging Succeeded"]);
    ensure!(fs::read(tokens.join("prod-a/cp1"))? != fs::read(tokens.join("staging/cp1"))?);

    // Only a server knows that staging's key algorithm cannot change.
    let revisions = of_clusters(&server, "/revision")?;
    let stream =
        |staging: &str| format!("{}---\n{}---\n{staging}", cluster_file("new", ""), cluster_file("prod-a", "a: b"));
    let (valid, apply) = (cluster_file("staging", "a: b"), ["cluster", "apply", "-f", "-", "--yes"]);
    let refused = server.muster_with(&apply, &stream(&valid.replace("ECDSA-P256", "RSA-2048")))?;
    let errors = ["nothing was changed, because the plan has failed for 1 of 3 clusters", "spec.keyAlgorithm"];
    ensure!(refused.code == 3 && errors.iter().all(|it| refused.stderr.contains(it)), "{refused:?}");
    let refused = server.muster_with(&apply, &stream(&valid.replace("pools:", "pols:")))?;
    let line = stream("").lines().count() + 7;
    ensure!(refused.code == 3 && refused.stderr.contains(&format!("standard input:{line}:")), "{refused:?}");
    let follower = |name: &str, other: &str| {
        cluster_file(name, &format!("env: {name}")) + &format!("  after: {{ clusters: env={other}, soak: 1h }}\n")
    };
    let refused = server.muster_with(&apply, &format!("{}---\n{}", follower("a", "b"), follower("b", "a")))?;
    ensure!(refused.code == 3 && refused.stderr.contains("b would follow itself"), "{refused:?}");
    let unconfirmed = server.muster_with(&apply[..4], &stream(&valid))?;
    ensure!(unconfirmed.code == 2 && unconfirmed.stderr.contains("Change 2 clusters?"), "{unconfirmed:?}");
    assert_eq!(of_clusters(&server, "/revision")?, revisions);

    let checked = server.muster_with(&["cluster", "validate", "-f", "-", "-o", "name"], &stream(&valid))?;
    assert_eq!(checked.stdout, "cluster/new\ncluster/prod-a\ncluster/staging\n");
    let applied = server.muster_with(&apply, &stream(&valid))?;
    ensure!(applied.code == 0, "{applied:?}");
    assert_eq!(of_clusters(&server, "/spec/labels/a")?, [Value::Null, json!("b"), json!("b")]);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn cluster_administrator_can_neither_change_labels_nor_select_other_clusters() -> Result<()> {
    let server = Server::bootstrap()?;
    server.done(&["cluster", "apply", "-f", &write_files(&server, env_label)?])?;
    let config = server.home().join("team.toml").display().to_string();
    server.done(&["user", "add", "team", "--role=admin", "--clusters=prod-a", "--to-file", &config])?;
    let as_team = |line: &str, input: &str| {
        let words: Vec<&str> = line.split(' ').chain(["--config", config.as_str()]).collect();
        server.muster_with(&words, input)
    };
    for labels in ["env: staging", "env: prod, more: x", ""] {
        for option in ["--yes", "--dry-run"] {
            let refused = as_team(&format!("cluster apply -f - {option}"), &cluster_file("prod-a", labels))?;
            ensure!(refused.code == 8 && refused.stderr.contains("only a fleet administrator"), "{refused:?}");
        }
    }
    let exported = as_team("cluster export", "")?.stdout;
    let applied = as_team("cluster apply -f -", &exported.replace("prod-a.example", "moved.example"))?;
    ensure!(applied.code == 0 && applied.stdout.contains("cluster/prod-a configured"), "{applied:?}");
    assert_eq!(of_clusters(&server, "/spec/labels/env")?, ["prod", "prod", "staging"]);

    assert_eq!(as_team("get clusters -l env -o name", "")?.stdout, "cluster/prod-a\n");
    for command in ["status", "cluster pause --yes"] {
        let hidden = as_team(&format!("{command} -l env=staging"), "")?;
        ensure!(hidden.code == 4 && hidden.stderr.contains("no cluster matches the selector"), "{hidden:?}");
    }
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn selector_changes_only_the_matching_clusters_and_reports_each_outcome() -> Result<()> {
    let server = Server::bootstrap()?;
    let machines = form_clusters(&server, env_label)?;
    let changes = ["upgrade --to v1.36.9", "patch", "reboot", "pause", "resume", "snapshot take"];
    for change in changes.map(|change| format!("cluster {change}")) {
        assert_eq!(
            outcomes(&server, &format!("{change} -l env=prod --dry-run"), 0)?,
            ["prod-a Planned", "prod-b Planned"]
        );
        let of_all = outcomes(&server, &format!("{change} --all --dry-run"), 0)?;
        assert_eq!(of_all, outcomes(&server, &format!("{change} -l env --dry-run"), 0)?, "{change}");
        let unconfirmed = run(&server, &format!("{change} -l env=prod"))?;
        ensure!(unconfirmed.code == 2 && unconfirmed.stderr.matches("2 clusters?").count() == 1, "{unconfirmed:?}");
        let empty = run(&server, &format!("{change} -l env=test --yes"))?;
        ensure!(empty.code == 4 && empty.stderr.contains("no cluster matches the selector \"env=test\""), "{empty:?}");
    }
    for list in ["get clusters", "get snapshots", "status"] {
        let empty = run(&server, &format!("{list} -l env=test"))?;
        ensure!(empty.code == 4 && empty.stderr.contains("no cluster matches the selector"), "{empty:?}");
    }
    assert_eq!(outcomes(&server, "cluster pause staging --dry-run", 0)?, ["staging Planned"]);
    assert_eq!(outcomes(&server, "cluster reboot -l env=staging --pool gpu --yes", 4)?, ["staging Skipped"]);
    let relabelled = write_files(&server, |env| format!("env: {env}, site: ams"))?;
    assert_eq!(outcomes(&server, &format!("cluster apply -f {relabelled} --yes"), 0)?.len(), 3);
    assert_eq!(of_clusters(&server, "/spec/labels/site")?, ["ams"; 3]);
    assert!(of_clusters(&server, "/maintenance/rollout")?.iter().all(Value::is_null));
    assert!(!of_clusters(&server, "/maintenance/paused")?.contains(&json!(true)));

    machine(&machines, "prod-b-cp1").report_fault(&server, "Unavailable=cp1")?;
    let upgrade = "cluster upgrade -l env=prod --to v1.36.9 --yes --timeout 3m";
    assert_eq!(outcomes(&server, upgrade, 3)?, ["prod-a Planned", "prod-b Blocked"]);
    assert_eq!(operations(&server)?, [""; 0]);
    machine(&machines, "prod-b-cp1").report_fault(&server, "")?;
    assert_eq!(outcomes(&server, upgrade, 0)?, ["prod-a Succeeded", "prod-b Succeeded"]);
    for node in items(&server.json(&["get", "nodes"])?) {
        ensure!((node["preflight"]["kubeletVersion"] == "v1.36.9") == (node["cluster"] != "staging"), "{node}");
    }

    // The paused cluster would keep a command waiting that followed one cluster after another.
    assert_eq!(outcomes(&server, "cluster pause -l env=prod --yes", 0)?, ["prod-a Succeeded", "prod-b Succeeded"]);
    server.done(&["cluster", "resume", "prod-b"])?;
    machine(&machines, "prod-b-w1").report_fault(&server, "Fails=reboot")?;
    let reboot = "cluster reboot -l env=prod --pool w --yes --timeout 3m";
    assert_eq!(outcomes(&server, reboot, 1)?, ["prod-a Running", "prod-b Failed"]);
    assert_eq!(operations(&server)?, ["prod-a reboot", "prod-a upgrade", "prod-b reboot", "prod-b upgrade"]);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn lists_and_problems_name_the_cluster() -> Result<()> {
    let server = Server::bootstrap()?;
    let _machines = form_clusters(&server, env_label)?;
    let status = server.done(&["status"])?;
    let table =
        status.lines().skip_while(|line| !line.starts_with("CLUSTER ")).skip(1).take_while(|line| !line.is_empty());
    let rows: Vec<Vec<&str>> = table.map(|row| row.split_whitespace().take(2).collect()).collect();
    assert_eq!(rows, [["prod-a", "v1.36.2"], ["prod-b", "v1.36.2"], ["staging", "v1.36.2"]], "{status}");
    ensure!(status.lines().filter(|line| line.contains(".crt")).count() <= 1, "{status}");
    let selected = server.done(&["get", "clusters", "-l", "env in (staging,test)", "-o", "name"])?;
    assert_eq!(selected, "cluster/staging\n");

    server.done(&["node", "inspect", "w1", "--cluster", "prod-b"])?;
    server.done(&["cluster", "snapshot", "take", "prod-b"])?;
    for list in ["get nodes", "events", "get jobs", "get snapshots -l env"] {
        let table = run(&server, list)?.stdout;
        ensure!(table.starts_with("CLUSTER ") && table.contains("\nprod-b "), "{list}: {table}");
    }
    ensure!(server.done(&["get", "nodes", "--cluster", "prod-b"])?.starts_with("NAME "));
    let ambiguous = run(&server, "logs w1")?;
    let advice = ["in the clusters prod-a, prod-b, staging", "--cluster"];
    ensure!(ambiguous.code == 4 && advice.iter().all(|it| ambiguous.stderr.contains(it)), "{ambiguous:?}");

    server.done(&["node", "lock", "w1", "--cluster", "staging", "--yes"])?;
    for (line, code) in [("status", 9), ("status -l env=staging", 9), ("status -l env=prod", 0)] {
        let status = run(&server, line)?;
        let names_problem = status.stdout.contains("w1 is locked (cluster staging)");
        ensure!(status.code == code && names_problem == (code == 9), "{line}: {status:?}");
    }
    Ok(())
}
