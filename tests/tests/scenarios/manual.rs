//! Checks that the generated parts of the manual are current, and that the files in `examples/`
//! work with the real binaries. `MUSTER_BLESS=1` rewrites the generated parts.

mod outputs;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;

use anyhow::{Context as _, Result, ensure};
use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use muster_agent::settings::{FileSettings, SAVED_SETTINGS_FILE};
use muster_model::release::minor;
use muster_model::release::versions::{EXAMPLE_RELEASE, MINOR_VERSIONS, MinorVersion, NEWEST_MINOR, Series};
use muster_tests::repository::root;
use muster_tests::{Server, Shell, binaries};
use regex::Regex;

/// The line that separates the handwritten start of a page from its generated rest.
const MARKER: &str =
    "<!-- Generated from here on. Update with: MUSTER_BLESS=1 cargo test --workspace --test scenarios manual:: -->\n";

/// Checks that `generated` follows the marker in `docs/PAGE`, or writes it there.
fn check_generated(page: &str, generated: &str) -> Result<()> {
    let path = root().join("docs").join(page);
    let current = fs::read_to_string(&path)?;
    let (handwritten, _) = current.split_once(MARKER).with_context(|| format!("docs/{page} lacks {MARKER}"))?;
    let expected = format!("{handwritten}{MARKER}\n{}\n", generated.trim());
    check_content(&path, &current, &expected)
}

/// Checks that the `current` content of the file at `path` is `expected`, or writes that.
fn check_content(path: &Path, current: &str, expected: &str) -> Result<()> {
    if current != expected && std::env::var_os("MUSTER_BLESS").is_some_and(|value| value == "1") {
        return Ok(fs::write(path, expected)?);
    }
    let difference = current.lines().zip(expected.lines()).find(|(current, expected)| current != expected);
    ensure!(
        current == expected,
        "{} is stale; MUSTER_BLESS=1 updates it. First difference: {difference:?}",
        path.display()
    );
    Ok(())
}

/// Runs a binary and returns its standard output without trailing whitespace. The empty environment
/// and the lack of a terminal make the output the same on every host.
fn output(binary: &Path, args: &[&str]) -> Result<String> {
    let output = Command::new(binary).args(args).env_clear().stdin(Stdio::null()).output()?;
    ensure!(output.status.success(), "{args:?} failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?.lines().map(str::trim_end).collect::<Vec<_>>().join("\n"))
}

/// Returns the files in a directory of the repository, sorted by name.
fn files(directory: &str) -> Result<Vec<PathBuf>> {
    let mut files: Vec<_> =
        fs::read_dir(root().join(directory))?.map(|entry| Ok(entry?.path())).collect::<Result<_>>()?;
    ensure!(!files.is_empty(), "{directory} is empty");
    files.sort();
    Ok(files)
}

/// Returns the subcommands that a help text lists, under `Commands:` or a group heading.
fn subcommands(help: &str) -> Vec<&str> {
    let lists = help.split("\n\n").filter_map(|paragraph| paragraph.split_once('\n'));
    let lists = lists
        .filter(|(heading, _)| heading.ends_with(':') && !["Arguments:", "Options:", "Examples:"].contains(heading));
    let names = lists.flat_map(|(_, list)| list.lines()).filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    names.filter(|name| !name.is_empty() && *name != "help").collect()
}

/// Renders the help of a command and of all its subcommands. `command` starts with the binary's
/// name.
fn render_help(binary: &Path, command: &[&str]) -> Result<String> {
    let help = output(binary, &[&command[1..], &["--help"]].concat())?;
    let heading = if command.len() > 2 { "###" } else { "##" };
    let mut page = format!("{heading} {}\n\n```text\n{help}\n```\n\n", command.join(" "));
    for name in subcommands(&help) {
        page += &render_help(binary, &[command, &[name]].concat())?;
    }
    Ok(page)
}

#[test]
fn cli_reference_is_current() -> Result<()> {
    let muster = &binaries()?.muster;
    let mut page = render_help(muster, &["muster"])?;
    ensure!(page.contains("\n### muster cluster snapshot export\n"), "nested subcommands were not found");
    for topic in ["options", "exit-codes"] {
        page += &format!("## muster help {topic}\n\n```text\n{}\n```\n\n", output(muster, &["help", topic])?);
    }
    check_generated("reference/muster.md", &page)
}

#[test]
fn agent_cli_reference_is_current() -> Result<()> {
    check_generated("reference/muster-agent.md", &render_help(&binaries()?.agent, &["muster-agent"])?)
}

#[test]
fn server_settings_reference_is_current() -> Result<()> {
    let defaults = output(&binaries()?.muster, &["server", "run", "--config", "/dev/null", "--print-config"])?;
    let advertise = defaults.lines().find(|line| line.starts_with("# advertise = ")).context("no advertise key")?;
    let defaults = defaults.replace(advertise, "# advertise = …   (not set; default: this host's address)");
    check_generated("reference/server-settings.md", &format!("```toml\n{defaults}\n```"))
}

#[test]
fn agent_settings_reference_is_current() -> Result<()> {
    let help = output(&binaries()?.agent, &["run", "--help"])?;
    let keys: BTreeMap<String, serde_json::Value> =
        serde_json::from_value(serde_json::to_value(FileSettings::default())?)?;
    let mut table = String::from("| Key | Flag | Description |\n| --- | --- | --- |\n");
    for key in keys.keys() {
        let flag = format!("--{}", key.replace('_', "-"));
        let lines = help.lines().skip_while(|line| line.split_whitespace().next() != Some(flag.as_str())).skip(1);
        let summary: Vec<_> = lines.map(str::trim).take_while(|line| !line.is_empty()).collect();
        ensure!(!summary.is_empty(), "the setting {key} has no flag {flag}");
        table += &format!("| `{key}` | `{flag}` | {} |\n", summary.join(" ").replace('<', "&lt;"));
    }
    check_generated("reference/agent-settings.md", &table)
}

/// Collects metric descriptions as table rows. A scrape would omit metrics that have no value yet.
#[derive(Default)]
struct MetricRows(Mutex<BTreeMap<String, String>>);

impl MetricRows {
    fn add(&self, name: &KeyName, kind: &str, help: &str) {
        let name = name.as_str();
        self.0.lock().unwrap().insert(name.to_owned(), format!("| `{name}` | {kind} | {help} |\n"));
    }
}

impl Recorder for MetricRows {
    fn describe_counter(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.add(&name, "counter", &help);
    }

    fn describe_gauge(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.add(&name, "gauge", &help);
    }

    fn describe_histogram(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.add(&name, "histogram", &help);
    }

    fn register_counter(&self, _: &Key, _: &Metadata<'_>) -> Counter {
        Counter::noop()
    }

    fn register_gauge(&self, _: &Key, _: &Metadata<'_>) -> Gauge {
        Gauge::noop()
    }

    fn register_histogram(&self, _: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::noop()
    }
}

#[test]
fn metrics_reference_is_current() -> Result<()> {
    let rows = MetricRows::default();
    metrics::with_local_recorder(&rows, muster_server::telemetry::metrics::describe);
    let rows: String = rows.0.into_inner()?.into_values().collect();
    check_generated("reference/metrics.md", &format!("| Metric | Type | Description |\n| --- | --- | --- |\n{rows}"))
}

#[test]
fn getting_started_guide_matches_the_readme_quick_start() -> Result<()> {
    let readme = fs::read_to_string(root().join("README.md"))?;
    let section = readme.split("\n## ").find_map(|section| section.strip_prefix("Quick start\n"));
    let section = section.context("the README has no quick start")?;
    check_generated("getting-started/first-cluster.md", &section.replace("](docs/", "](../"))
}

#[test]
fn support_matrix_has_the_table_of_kubernetes_versions() -> Result<()> {
    let mut lines = vec![
        "| Kubernetes | End of life | Read | Has run | Installs etcd | Oldest etcd | Oldest containerd |".to_owned(),
        format!("|{}", " --- |".repeat(7)),
    ];
    for row in MINOR_VERSIONS.iter().rev() {
        let MinorVersion { minor, end_of_life, source, .. } = row;
        let (has_run, installs) = (if row.has_run { "yes" } else { "no" }, row.etcd.installs);
        let limit = |oldest: Option<Series>| oldest.map_or("any".to_owned(), |series| series.to_string());
        let (etcd, containerd) = (limit(row.oldest_etcd), limit(row.oldest_containerd));
        lines
            .push(format!("| 1.{minor} | {end_of_life} | {source} | {has_run} | {installs} | {etcd} | {containerd} |"));
    }
    check_generated("reference/support-matrix.md", &lines.join("\n"))
}

#[test]
fn workflow_runs_the_three_newest_kubernetes_versions() -> Result<()> {
    let expected = format!("minor: {:?}", [NEWEST_MINOR - 2, NEWEST_MINOR - 1, NEWEST_MINOR]);
    let workflow = fs::read_to_string(root().join(".github/workflows/kubernetes.yml"))?;
    ensure!(workflow.contains(&expected), "kubernetes.yml lacks `{expected}`");
    Ok(())
}

#[test]
fn readme_manual_and_examples_use_one_kubernetes_release_that_has_run() -> Result<()> {
    let number = EXAMPLE_RELEASE.trim_start_matches('v');
    let matrix = fs::read_to_string(root().join("docs/reference/support-matrix.md"))?;
    let has_run = minor(EXAMPLE_RELEASE).and_then(MinorVersion::known).is_some_and(|row| row.has_run);
    ensure!(has_run && matrix.contains(number), "the support matrix has no run of {EXAMPLE_RELEASE}");

    let release = Regex::new(
        r#"((?:--kubernetes(?:-version)? |--to |version: |version="?|bundle create |and kubelet )v?)1\.[2-9]\d\.\d+"#,
    )?;
    let mut paths = Vec::from(
        ["README.md", "docs/reference/cluster-file.md", "server/cli/src/args/examples.txt"].map(|it| root().join(it)),
    );
    for directory in ["docs/clusters", "docs/provisioning", "examples", "examples/clusters"] {
        paths.extend(files(directory)?.into_iter().filter(|path| path.is_file()));
    }
    for path in paths {
        let current = fs::read_to_string(&path)?;
        check_content(&path, &current, &release.replace_all(&current, format!("${{1}}{number}")))?;
    }
    Ok(())
}

#[test]
fn index_lists_every_decision_record() -> Result<()> {
    let mut list = String::new();
    for path in files("docs/decisions")?.into_iter().filter(|path| !path.ends_with("README.md")) {
        let text = fs::read_to_string(&path)?;
        let title = text.lines().next().and_then(|line| line.strip_prefix("# ")?.split_once(". "));
        let (number, title) = title.with_context(|| format!("{} must start with `# N. Title`", path.display()))?;
        list += &format!("- [ADR {number}: {title}]({})\n", path.file_name().unwrap().to_string_lossy());
    }
    check_generated("decisions/README.md", &list)
}

/// Returns the Markdown files in a directory of the repository and in its subdirectories.
fn pages(directory: &str) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for path in files(directory)? {
        if path.is_dir() {
            found.extend(pages(&path.strip_prefix(root())?.to_string_lossy())?);
        } else if path.extension().is_some_and(|extension| extension == "md") {
            found.push(path);
        }
    }
    Ok(found)
}

#[test]
fn table_of_contents_lists_every_page_except_those_for_contributors() -> Result<()> {
    let docs = root().join("docs");
    let summary = fs::read_to_string(docs.join("SUMMARY.md"))?;
    for path in pages("docs")?.iter().filter(|path| !path.ends_with("SUMMARY.md")) {
        let page = path.strip_prefix(&docs)?;
        let is_listed = summary.contains(&format!("]({})", page.display()));
        if page.starts_with("development") || page.starts_with("decisions") {
            ensure!(!is_listed, "{} is for contributors; remove it from docs/SUMMARY.md", page.display());
        } else {
            ensure!(is_listed, "add {} to docs/SUMMARY.md", page.display());
        }
    }
    Ok(())
}

fn readme_and_task_pages() -> Result<Vec<PathBuf>> {
    let mut paths = vec![root().join("README.md")];
    for section in ["getting-started", "provisioning", "clusters", "admin", "troubleshooting"] {
        paths.extend(pages(&format!("docs/{section}"))?);
    }
    Ok(paths)
}

#[test]
fn readme_and_task_pages_are_short() -> Result<()> {
    /// The number of words, as `wc -w` counts them, from which a page is too long.
    const WORD_LIMIT: usize = 900;

    let mut too_long = Vec::new();
    for path in readme_and_task_pages()? {
        let words = fs::read_to_string(&path)?.split_whitespace().count();
        if words >= WORD_LIMIT {
            too_long.push(format!("{} ({words})", path.display()));
        }
    }
    ensure!(
        too_long.is_empty(),
        "these pages have {WORD_LIMIT} words or more; move their edge cases to docs/reference: {}",
        too_long.join(", ")
    );
    Ok(())
}

/// Copies the example cluster files into `directory`, and returns their paths. Adds the encryption key
/// that users generate for `hardened.yaml`.
pub(crate) fn copy_example_clusters(directory: &Path) -> Result<Vec<PathBuf>> {
    let copy = |path: &PathBuf| -> Result<PathBuf> {
        let target = directory.join(path.strip_prefix(root().join("examples/clusters"))?);
        fs::copy(path, &target)?;
        Ok(target)
    };
    fs::create_dir(directory.join("files"))?;
    for path in files("examples/clusters/files")? {
        copy(&path)?;
    }
    let encryption = format!(
        "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n\
         resources: [{{ resources: [secrets], providers: [{{ secretbox: {{ keys: [{{ name: key1, secret: {}= }}] }} }}] }}]\n",
        "A".repeat(43)
    );
    fs::write(directory.join("files/encryption.yaml"), encryption)?;
    files("examples/clusters")?.iter().filter(|path| path.is_file()).map(copy).collect()
}

#[test]
fn example_cluster_files_and_inventory_are_accepted() -> Result<()> {
    let (server, copies) = (Server::bootstrap()?, tempfile::tempdir()?);
    for file in copy_example_clusters(copies.path())? {
        server.done(&["cluster", "apply", "-f", &file.to_string_lossy()])?;
    }
    let inventory = root().join("examples/inventory.csv");
    let changes = server.done(&["node", "import", &inventory.to_string_lossy(), "--cluster", "prod"])?;
    ensure!(changes.contains("worker-17") && changes.contains("worker-18"), "{changes}");
    Ok(())
}

#[test]
fn example_server_settings_are_accepted() -> Result<()> {
    let file = root().join("examples/settings/server.toml");
    let effective =
        output(&binaries()?.muster, &["server", "run", "--config", &file.to_string_lossy(), "--print-config"])?;
    ensure!(effective.contains("advertise = \"muster1.example.org\""), "{effective}");
    Ok(())
}

#[test]
fn example_agent_settings_enrol_a_machine() -> Result<()> {
    let server = Server::bootstrap()?;
    let endpoint = server.endpoint()?;
    let mut settings: FileSettings = toml::from_str(&fs::read_to_string(root().join("examples/settings/agent.toml"))?)?;
    (settings.server, settings.ca_hash) = (vec![endpoint.server], Some(endpoint.pin));
    let mut machine = server.machine("w1")?;
    fs::create_dir_all(machine.state_dir())?;
    fs::write(machine.state_dir().join(SAVED_SETTINGS_FILE), toml::to_string(&settings)?)?;
    machine.run_with_saved_config()?;
    server.done(&["wait", "node/w1", "--for", "phase=PendingApproval", "--timeout", "1m"])?;
    Ok(())
}

#[test]
fn example_pipeline_forms_a_cluster_and_is_idempotent() -> Result<()> {
    let server = Server::bootstrap()?;
    let mut machines = [server.machine("cp1")?, server.machine("w1")?];
    let mut fingerprints = String::new();
    for machine in &mut machines {
        machine.run(&server.endpoint()?, None, &[])?;
        let node = format!("node/{}", machine.name());
        server.done(&["wait", &node, "--for", "phase=PendingApproval", "--timeout", "1m"])?;
        fingerprints += &format!("{} {}\n", machine.name(), machine.wait_for_fingerprint()?);
    }
    fs::write(server.home().join("fingerprints"), fingerprints)?;
    std::os::unix::fs::symlink(root().join("examples"), server.home().join("examples"))?;
    for result in ["cluster/test created", "cluster/test unchanged"] {
        let command = "timeout 120 examples/pipeline.sh test examples/clusters/single-control-plane.yaml fingerprints";
        let run = Shell::at(server.home()).run_line(command)?;
        ensure!(run.code == 0 && run.stdout.contains(result) && run.stdout.contains("workers 1/1"), "{run:?}");
    }
    Ok(())
}
