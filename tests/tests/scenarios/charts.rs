//! Renders charts with the real Helm 3 and 4, which are beside `K8S_LAB`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use muster_tests::{ClusterFile, Server};
use serde_json::{Value, json};

const MONITORS: &str = "monitoring.example.org/v1";

/// A directory with a cluster file and its add-ons, and a server.
struct Site {
    server: Server,
    helm: &'static str,
}

/// Returns a CRD of `kind` with about `fields` KiB of descriptions.
fn definition(kind: &str, fields: usize) -> String {
    let field = json!({ "type": "string", "description": "some text ".repeat(98) });
    let properties: serde_json::Map<_, _> = (0..fields).map(|at| (format!("field{at}"), field.clone())).collect();
    let schema = json!({ "openAPIV3Schema": { "type": "object", "properties": properties } });
    let spec = json!({
        "group": "monitoring.example.org",
        "names": { "kind": kind },
        "versions": [{ "name": "v1", "served": true, "schema": schema }],
    });
    let metadata = json!({ "name": format!("{}s.monitoring.example.org", kind.to_lowercase()) });
    let kind = "CustomResourceDefinition";
    json!({ "apiVersion": "apiextensions.k8s.io/v1", "kind": kind, "metadata": metadata, "spec": spec }).to_string()
}

/// Returns a template that fails unless the chart sees `api`.
fn requires(api: &str) -> String {
    format!(r#"{{{{ if not (.Capabilities.APIVersions.Has "{api}") }}}}{{{{ fail "no {api}" }}}}{{{{ end }}}}"#)
}

impl Site {
    fn new(helm: &'static str) -> Result<Self> {
        Ok(Self { server: Server::bootstrap()?, helm })
    }

    fn write(&self, name: &str, text: &str) -> Result<()> {
        let path = self.server.home().join(name);
        std::fs::create_dir_all(path.parent().context("a directory")?)?;
        Ok(std::fs::write(path, text)?)
    }

    /// Writes a chart with a Secret that differs in each rendering, and `template`.
    fn chart(&self, name: &str, template: &str) -> Result<()> {
        self.write(&format!("{name}/Chart.yaml"), &format!("{{ apiVersion: v2, name: {name}, version: 1.0.0 }}"))?;
        let key = "apiVersion: v1\nkind: Secret\nmetadata: { name: {{ .Release.Name }} }\n\
                   stringData: { key: a{{ randAlpha 9 }} }";
        self.write(&format!("{name}/templates/key.yaml"), key)?;
        self.write(&format!("{name}/templates/own.yaml"), template)
    }

    /// Runs `muster cluster VERB` on a file with `addons`. Returns whether it succeeded, and its output.
    fn run(&self, verb: &str, addons: &Value) -> Result<(bool, String)> {
        let head = ClusterFile::new("dev").pool("cp", "control-plane", "bound", &[]).text();
        self.write("cluster.yaml", &format!("{head}  addons: {addons}\n"))?;
        let lab = std::env::var("K8S_LAB").context("K8S_LAB is not set; run this test with `tests/run`")?;
        let mut muster = Command::new(muster_tests::binaries()?.muster.as_path());
        muster.env("PATH", Path::new(&lab).join("../helm").join(self.helm)).env("HOME", self.server.home());
        muster.env("MUSTER_CONFIG", self.server.user_config());
        let output = muster.args(["cluster", verb, "-f"]).arg(self.server.home().join("cluster.yaml")).output()?;
        Ok((output.status.success(), String::from_utf8([output.stdout, output.stderr].concat())?))
    }

    fn accepts(&self, verb: &str, addons: &Value) -> Result<String> {
        let (is_accepted, output) = self.run(verb, addons)?;
        ensure!(is_accepted, "Helm {}, {addons}: {output}", self.helm);
        Ok(output)
    }

    /// Returns the revision and the number of objects of the first stored add-on.
    fn first_addon(&self) -> Result<(Value, Value)> {
        let addon = self.server.json(&["get", "clusters"])?["items"][0]["addons"][0].clone();
        Ok((addon["revision"].clone(), addon["objects"].clone()))
    }
}

#[test]
#[ignore = "e2e: needs Helm"]
fn chart_sees_the_built_in_kinds_the_files_definitions_and_the_listed_apis() -> Result<()> {
    for helm in ["3", "4"] {
        let (site, app) = (Site::new(helm)?, json!({ "name": "app", "chart": "app" }));
        site.chart("app", &(requires("policy/v1/PodDisruptionBudget") + &requires("apiregistration.k8s.io/v1")))?;
        site.accepts("validate", &json!([app]))?;

        let kind = format!("{MONITORS}/Monitor");
        site.chart("app", &(requires(MONITORS) + &requires(&kind)))?;
        let (is_accepted, output) = site.run("validate", &json!([app]))?;
        ensure!(!is_accepted && output.contains("spec.addons[0].apiVersions"), "{output}");
        site.accepts("validate", &json!([{ "name": "app", "chart": "app", "apiVersions": [kind] }]))?;

        site.write("crd.json", &definition("Monitor", 0))?;
        site.accepts("validate", &json!([app, { "name": "crds", "files": ["crd.json"] }]))?;
        site.chart("operator", &definition("Monitor", 0))?;
        site.accepts("validate", &json!([app, { "name": "operator", "chart": "operator" }]))?;
    }
    Ok(())
}

#[test]
#[ignore = "e2e: needs Helm"]
fn chart_changes_only_when_a_definition_gives_it_another_kind() -> Result<()> {
    for helm in ["3", "4"] {
        let (site, app) = (Site::new(helm)?, json!({ "name": "app", "chart": "app" }));
        let monitor = json!({ "apiVersion": MONITORS, "kind": "Monitor", "metadata": { "name": "app" } });
        let if_served = format!(r#"{{{{ if .Capabilities.APIVersions.Has "{MONITORS}/Monitor" }}}}"#);
        site.chart("app", &format!("{if_served}{monitor}{{{{ end }}}}"))?;
        site.accepts("apply", &json!([app]))?;
        let before = site.first_addon()?;
        ensure!(before.1 == 1, "{before:?}");

        let with_crds = json!([app, { "name": "crds", "files": ["crd.json"] }]);
        site.write("crd.json", &definition("Other", 0))?;
        site.accepts("apply", &with_crds)?;
        ensure!(site.first_addon()? == before, "the chart has generated a new key");
        site.write("crd.json", &definition("Monitor", 0))?;
        site.accepts("apply", &with_crds)?;
        ensure!(site.first_addon()?.1 == 2, "the chart has no Monitor");

        // Helm installs a chart's `crds` before it renders the templates, which therefore see only those.
        site.write("app/crds/monitor.json", &definition("Monitor", 0))?;
        let unless_served = format!(r#"{{{{ if not (.Capabilities.APIVersions.Has "{MONITORS}/Other") }}}}"#);
        site.write("app/templates/crd.yaml", &format!("{unless_served}{}{{{{ end }}}}", definition("Other", 0)))?;
        site.accepts("apply", &json!([app]))?;
        ensure!(site.first_addon()?.1 == 4, "Helm {helm}: {:?}", site.first_addon()?);
    }
    Ok(())
}

#[test]
#[ignore = "e2e: needs Helm"]
fn chart_that_is_larger_than_kube_prometheus_stack_is_stored() -> Result<()> {
    let site = Site::new("4")?;
    site.chart("stack", "")?;
    for kind in ["One", "Two", "Three", "Four", "Five", "Six"] {
        site.write(&format!("stack/crds/{kind}.json"), &definition(kind, 700))?;
    }
    site.accepts("apply", &json!([{ "name": "stack", "chart": "stack" }]))?;
    ensure!(site.first_addon()?.1 == 7);
    Ok(())
}
