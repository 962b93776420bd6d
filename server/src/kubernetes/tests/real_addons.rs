//! Tests applying add-ons to a real API server, through a cluster that was imported with a kubeconfig.

use std::{cell::Cell, io::Write as _};

use muster_kubeadm::addons::apis;
use muster_proto::admin::v1::{AddonFile, AddonSource, AddonSources};
use muster_secrets::pki::kubeconfig::ClusterLogin;
use muster_state::{
    ClusterId, Request,
    record::{AddonPhase, Cluster, LinkCondition, UserScope},
    testing::CLUSTER,
};
use serde_json::{Value, json};

use super::{
    fixture::{World, pki_of, until},
    real::{Lab, lab_at},
};
use crate::addons::{api::Plan, wire};

const DEFINITION: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: pools.example.com }
spec:
  group: example.com
  scope: Namespaced
  names: { kind: Pool, plural: pools }
  versions:
  - name: v1
    served: true
    storage: true
    schema: { openAPIV3Schema: { type: object, properties: { spec: { type: object, properties: { size: { type: integer } } } } } }
";

struct Fixture {
    lab: Lab,
    world: World,
    requests: Cell<u8>,
}

impl Fixture {
    async fn start(port: u16) -> Self {
        let lab = lab_at(port);
        let text = std::fs::read_to_string(lab.home().join("kube/super-admin.conf")).unwrap();
        let world = World::imported(&pki_of(&lab.home().join("pki")), &ClusterLogin::parse(&text).unwrap(), "").await;
        world.until_condition(LinkCondition::Connected).await;
        Self { lab, world, requests: Cell::new(0) }
    }

    fn cluster(&self) -> Cluster {
        self.world.state(|state| state.clusters[&ClusterId::from(CLUSTER)].clone())
    }

    /// Plans a cluster file whose only add-on has `documents`.
    async fn plan(&self, mode: &str, documents: &[&str]) -> Plan {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(documents.join("\n---\n").as_bytes()).unwrap();
        let files = vec![AddonFile { name: "a.yaml".into(), gzip: encoder.finish().unwrap() }];
        let source =
            AddonSource { name: "a".into(), namespace: "net".into(), mode: mode.into(), files, ..Default::default() };
        let addons = wire::parse(AddonSources { items: vec![source] }, wire::Content::Parse).unwrap();
        let cluster = Box::new(self.cluster());
        Box::pin(Plan::new(&self.world.server, &cluster, &cluster.spec, addons)).await.unwrap()
    }

    /// Stores `plan`, and returns the add-on's error once the leader has tried to apply it.
    async fn store(&self, plan: Plan) -> String {
        let number = self.requests.replace(self.requests.get() + 1);
        let (id, digest) = (number.to_string(), muster_state::Digest([number; 32]));
        let request = Request { caller: "ann".into(), id, digest, scope: UserScope::Fleet };
        Box::pin(plan.store(&self.world.server, &request, &CLUSTER.into(), self.cluster().addons_revision))
            .await
            .unwrap();
        let addon = || self.cluster().addons.remove(0);
        let is_untried = || addon().phase == AddonPhase::Pending && addon().message.is_empty();
        until("the add-on", async || if is_untried() { Err("it is pending") } else { Ok(()) }).await;
        if matches!(addon().phase, AddonPhase::Failed | AddonPhase::Pending) { addon().message } else { String::new() }
    }

    /// Applies `documents`, which must succeed without a deletion.
    async fn apply(&self, documents: &[&str]) {
        let plan = self.plan("managed", documents).await;
        assert_eq!((&plan.deletions, &plan.notes), (&Vec::new(), &Vec::new()));
        assert_eq!(self.store(plan).await, "");
    }

    /// Returns an object, or null if it does not exist.
    fn get(&self, name: &str) -> Value {
        let found = self.kubectl(&["get", name, "--ignore-not-found", "-o", "json"]);
        if found.is_object() { found } else { Value::Null }
    }

    fn kubectl(&self, arguments: &[&str]) -> Value {
        self.lab.kubectl(None, &[&["-n", "net"], arguments].concat(), &Value::Null).unwrap()
    }
}

fn object(version_and_kind: &str, name: &str, fields: &str) -> String {
    let (version, kind) = version_and_kind.split_once(' ').unwrap();
    format!("{{ apiVersion: {version}, kind: {kind}, metadata: {{ name: {name} }}, {fields} }}")
}

fn deployment(label: &str, of_spec: &str, of_pod: &str) -> String {
    let template =
        format!("metadata: {{ labels: {{ a: {label} }} }}, spec: {{ {of_pod} containers: [{{ name: a, image: a }}] }}");
    let spec =
        format!("spec: {{ {of_spec} selector: {{ matchLabels: {{ a: {label} }} }}, template: {{ {template} }} }}");
    object("apps/v1 Deployment", "a", &spec)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs an API server"]
async fn real_addon_converges_where_server_side_apply_alone_does_not() {
    let it = Box::pin(Fixture::start(17_503)).await;
    it.lab.apply(&json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "net" } }));
    let (metadata, ports) = (json!({ "name": "a", "namespace": "net" }), json!([{ "name": "web", "port": 80 }]));
    it.lab.apply(&json!({ "apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": { "ports": ports } }));
    let selectors = "aggregationRule: { clusterRoleSelectors: [{ matchLabels: { a: b } }] }";
    let role = |labels| {
        object(
            "rbac.authorization.k8s.io/v1 ClusterRole",
            &format!("a, labels: {labels}"),
            &format!("rules: [], {selectors}"),
        )
    };
    it.apply(&[
        &object("example.com/v1 Pool", "a", "spec: { size: 1 }"),
        &object("v1 Secret", "a", "stringData: { kept: one, dropped: two }"),
        &deployment("b", "", "serviceAccountName: own,"),
        &role("{}"),
        DEFINITION,
    ])
    .await;
    it.kubectl(&["scale", "deployment/a", "--replicas=5"]);
    it.kubectl(&["patch", "clusterrole/a", "-p", r#"{"rules":[{"nonResourceURLs":["/a"],"verbs":["get"]}]}"#]);
    let before = ["deployment/a", "service/a", "pool/a"].map(|name| it.get(name)["metadata"]["uid"].clone());
    it.apply(&[
        &object("example.com/v1 Pool", "a", "spec: { size: null }"),
        &object("v1 Secret", "a", "stringData: { kept: one }"),
        &deployment("b", "strategy: { type: Recreate },", ""),
        &role("{ changed: a }"),
        &object("v1 Service", "a", "spec: { ports: [{ name: web, port: 8080 }] }"),
        DEFINITION,
    ])
    .await;
    assert_eq!(["deployment/a", "service/a", "pool/a"].map(|name| it.get(name)["metadata"]["uid"].clone()), before);
    let spec = &it.get("deployment/a")["spec"];
    assert_eq!([&spec["strategy"], &spec["replicas"]], [&json!({ "type": "Recreate" }), &json!(5)]);
    assert_eq!(spec["template"]["spec"]["serviceAccountName"], Value::Null);
    assert_eq!([&it.get("pool/a")["spec"], &it.get("secret/a")["data"]], [&json!({}), &json!({ "kept": "b25l" })]);
    assert_eq!(
        it.get("service/a")["spec"]["ports"].as_array().map(|it| (it.len(), &it[0]["port"])),
        Some((1, &json!(8080)))
    );
    let managers =
        it.kubectl(&["get", "clusterrole/a", "--show-managed-fields", "-o", "json"])["metadata"]["managedFields"]
            .clone();
    assert!(
        managers.as_array().unwrap().iter().all(|it| it["manager"] != "muster" || it["fieldsV1"]["f:rules"].is_null())
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs an API server"]
async fn real_addon_deletes_only_what_the_plan_names_and_never_data() {
    let it = Box::pin(Fixture::start(17_513)).await;
    let claim = |class| {
        let spec = format!(
            "storageClassName: {class}, accessModes: [ReadWriteOnce], resources: {{ requests: {{ storage: 1Gi }} }}"
        );
        object("v1 PersistentVolumeClaim", "a", &format!("spec: {{ {spec} }}"))
    };
    let maps = ["old", "adopted"].map(|name| object("v1 ConfigMap", name, "data: {}"));
    let (pool, namespace) =
        (object("example.com/v1 Pool", "a", "spec: {}"), object("v1 Namespace", "other", "spec: {}"));
    it.apply(&[&deployment("b", "", ""), &maps[0], &maps[1], &claim("one"), &pool, &namespace, DEFINITION]).await;
    let uid = |name| it.get(name)["metadata"]["uid"].clone();
    let before = uid("deployment/a");

    let plan = it.plan("managed", &[&deployment("c", "", ""), &claim("two")]).await;
    let expected = ["delete and recreate Deployment net/a", "delete ConfigMap net/adopted, ConfigMap net/old"];
    assert_eq!(plan.deletions, expected.map(|text| format!("add-on a will {text}")));
    assert_eq!(plan.changes.iter().filter(|line| line.contains(": leave ")).count(), 3, "{:?}", plan.changes);
    assert!(plan.notes[0].contains("PersistentVolumeClaim net/a is refused"), "{:?}", plan.notes);
    let error = it.store(plan).await;
    assert!(error.starts_with("a.yaml: PersistentVolumeClaim net/a: spec cannot be changed"), "{error}");
    assert!(uid("deployment/a") != before && it.get("configmap/old").is_object(), "a failed revision prunes nothing");

    let plan = it.plan("managed", &[&deployment("c", "", ""), &claim("one")]).await;
    assert_eq!(plan.deletions.len(), 1, "the unfinished deletions are confirmed again");
    it.kubectl(&["annotate", "configmap/adopted", "muster/applied-"]);
    assert_eq!(it.store(plan).await, "");
    assert_eq!(it.get("configmap/old"), Value::Null);
    for name in ["configmap/adopted", "pool/a", "crd/pools.example.com", "namespace/other", "pvc/a"] {
        assert!(it.get(name).is_object() && it.get(name)["metadata"]["deletionTimestamp"].is_null(), "{name}");
    }

    // An invalid object must not cost the existing one.
    let (before, plan) =
        (uid("deployment/a"), it.plan("managed", &[&deployment("d", "replicas: -1,", ""), &claim("one")]).await);
    assert_eq!(plan.deletions, [""; 0]);
    let error = it.store(plan).await;
    assert!(error.contains("must be greater than or equal to 0") && uid("deployment/a") == before, "{error}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs an API server"]
async fn real_addon_waits_for_a_hook_and_leaves_existing_objects_in_bootstrap_mode() {
    let it = Box::pin(Fixture::start(17_523)).await;
    let hook = |name: &str, event: &str| {
        let spec = "spec: { ttlSecondsAfterFinished: 0, template: { spec: { restartPolicy: Never, containers: [{ name: a, image: a }] } } }";
        object("batch/v1 Job", &format!("{name}, annotations: {{ helm.sh/hook: {event} }}"), spec)
    };
    it.lab.apply(&json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "net" } }));
    it.kubectl(&["create", "configmap", "existing", "--from-literal=a=own"]);
    let maps = ["existing", "new"].map(|name| object("v1 ConfigMap", name, "data: { a: rendered }"));
    let hooks = [hook("setup", "pre-install"), hook("migrate", "pre-upgrade"), hook("uninstall", "pre-delete")];
    let plan = it.plan("bootstrap", &[&maps[0], &maps[1], &hooks[0], &hooks[1], &hooks[2]]).await;
    assert_eq!(it.store(plan).await, "the hook Job net/setup has not completed");
    assert_eq!(it.get("configmap/new"), Value::Null);
    // This is what the TTL does to a Job that has completed.
    it.kubectl(&["delete", "job/setup"]);
    until("the hand-over", async || if it.cluster().addons[0].is_handed_over { Ok(()) } else { Err("it is pending") })
        .await;
    assert_eq!(it.get("jobs")["items"].as_array().map_or(0, Vec::len), 0);
    assert_eq!(
        ["existing", "new"].map(|name| it.get(&format!("configmap/{name}"))["data"]["a"].clone()),
        ["own", "rendered"]
    );
    let plan = it.plan("bootstrap", &[&object("v1 ConfigMap", "new", "data: { a: later }")]).await;
    assert!(plan.changes.is_empty() && plan.notes[0].contains("has been handed over"), "{:?}", plan.notes);
}

#[test]
#[ignore = "e2e: needs an API server"]
fn built_in_apis_are_those_of_the_real_api_server() {
    let lab = lab_at(17_533);
    let get = |path: &str| lab.kubectl(None, &["get", "--raw", path], &Value::Null).unwrap();
    let items = |list: &Value| list.as_array().unwrap().clone();
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let groups = items(&get("/apis")["groups"]);
    let versions = groups.iter().flat_map(|group| items(&group["versions"])).map(|it| text(&it["groupVersion"]));
    let mut served = apis::Apis::new();
    for version in versions.chain(["v1".to_owned()]) {
        let resources =
            items(&get(&format!("/{}/{version}", if version == "v1" { "api" } else { "apis" }))["resources"]);
        let kinds = resources.iter().filter(|it| !text(&it["name"]).contains('/')).map(|it| text(&it["kind"]));
        served.extend(kinds.map(|kind| format!("{version}/{kind}")));
        served.insert(version);
    }
    let listed = apis::built_in(muster_model::release::minor(&text(&get("/version")["gitVersion"])).unwrap());
    assert!(listed == served, "missing: {:?}; not served: {:?}", &served - &listed, &listed - &served);
}
