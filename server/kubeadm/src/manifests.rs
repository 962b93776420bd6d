//! User-supplied Kubernetes manifests for a cluster, such as a network plugin.
//!
//! They may contain Secrets, so errors never quote them and [`Objects`] can't be printed.

use std::io::{self, Read as _, Write as _};

use flate2::{Compression, read::DeflateDecoder, write::DeflateEncoder};
use muster_secrets::seal::SECRET_BYTES_MAX;
use serde_json::Value;
use zeroize::Zeroizing;

/// The maximum total size of a cluster's manifest files, in bytes. They must fit in one 4 MiB
/// message to a server.
pub const FILES_BYTES_MAX: usize = 3 << 20;
/// The maximum size of the objects as JSON, in bytes. It bounds the memory used for decompression.
const JSON_BYTES_MAX: usize = 2 << 20;

/// The maximum number of keys and values in one YAML document, including those that aliases repeat.
/// A parsed document takes up to 100 times the memory of its text. Large CustomResourceDefinitions
/// have about 25,000.
const DOCUMENT_NODES_MAX: usize = 60_000;
/// The maximum number of YAML documents in all files. With the limit on aliases, it bounds the time to
/// parse them.
const DOCUMENTS_MAX: usize = 1_024;

const ADVICE: &str = "keep the network plugin here, and apply the rest with kubectl";

/// Kubernetes objects in file order. Each has an `apiVersion`, a `kind` and a name.
///
/// They are kept as lines of JSON, so that only one at a time is held in parsed form.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Objects(Zeroizing<String>);

impl Objects {
    /// Parses manifest files, each given as its name and its YAML or JSON content. Lists are
    /// flattened into their items.
    ///
    /// # Errors
    /// Returns a message with the file name and position if a file is invalid, or if the files are
    /// too large.
    pub fn read<'a>(files: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<Self, String> {
        let (mut objects, mut bytes, mut documents) = (Self::default(), 0, 0);
        for (name, text) in files {
            bytes += text.len();
            if bytes > FILES_BYTES_MAX {
                return Err(format!(
                    "adding {name} makes the manifests larger than {} MiB in total: {ADVICE}",
                    FILES_BYTES_MAX >> 20
                ));
            }
            objects.read_file(text, &mut documents).map_err(|problem| format!("{name}: {problem}"))?;
        }
        Ok(objects)
    }

    fn read_file(&mut self, text: &str, documents: &mut usize) -> Result<(), String> {
        let (mut reader, mut number) = (text.as_bytes(), 0);
        for document in serde_saphyr::read_with_options::<_, Value>(&mut reader, parser_options()) {
            *documents += 1;
            if *documents > DOCUMENTS_MAX {
                return Err(format!("the manifests exceed the limit of {DOCUMENTS_MAX} YAML documents: {ADVICE}"));
            }
            for object in list_items(document.map_err(|error| describe(&error))?) {
                number += 1;
                check_object(&object).map_err(|problem| format!("object {number} {problem}"))?;
                self.push(&object)?;
            }
        }
        if number == 0 { Err("it holds no Kubernetes object".to_owned()) } else { Ok(()) }
    }

    fn push(&mut self, object: &Value) -> Result<(), String> {
        let line = Zeroizing::new(object.to_string());
        if self.0.len() + line.len() >= JSON_BYTES_MAX {
            return Err(format!("the manifests take more than {} KiB as JSON: {ADVICE}", JSON_BYTES_MAX / 1024));
        }
        self.0.extend([line.as_str(), "\n"]);
        Ok(())
    }

    /// Returns the number of objects.
    #[must_use]
    pub fn count(&self) -> usize {
        self.0.lines().count()
    }

    /// Parses the objects, which may contain Secrets, one at a time.
    pub fn expose(&self) -> impl Iterator<Item = Value> + Clone + Send + '_ {
        // Each line was written from a value. The parser's limit on nesting is below serde_json's.
        self.0.lines().filter_map(|line| serde_json::from_str(line).ok())
    }

    /// Returns the images of the DaemonSets that run on every Linux node, such as a network plugin,
    /// in order and without duplicates. Omits those that must never be pulled.
    #[must_use]
    pub fn node_images(&self) -> Vec<String> {
        let is_linux = |(label, value): (&String, &Value)| label == "kubernetes.io/os" && value == "linux";
        let (mut seen, mut images) = (std::collections::BTreeSet::new(), Vec::new());
        for daemon_set in self.expose().filter(|it| it["kind"] == "DaemonSet") {
            let pod = &daemon_set["spec"]["template"]["spec"];
            if pod["nodeSelector"].as_object().into_iter().flatten().all(is_linux) {
                images.extend(pulled_images(pod).map(|(image, _policy)| image).filter(|it| seen.insert(it.clone())));
            }
        }
        images
    }

    /// Returns the image and the `imagePullPolicy`, if set, of each container that may run on a Linux
    /// node of `architecture`, such as `amd64`. Omits images that must never be pulled.
    #[must_use]
    pub fn images(&self, architecture: &str) -> Vec<(String, Option<String>)> {
        let places = ["/spec", "/spec/template/spec", "/spec/jobTemplate/spec/template/spec"];
        let allows =
            |pod: &Value, label: &str, value: &str| pod["nodeSelector"].get(label).is_none_or(|it| it == value);
        let may_run =
            |pod: &&Value| allows(pod, "kubernetes.io/os", "linux") && allows(pod, "kubernetes.io/arch", architecture);
        let mut images = Vec::new();
        for object in self.expose() {
            images.extend(
                places.iter().filter_map(|place| object.pointer(place)).filter(may_run).flat_map(pulled_images),
            );
        }
        images
    }

    /// Compresses the objects, so that they can be encrypted and stored.
    ///
    /// # Errors
    /// Returns a message if the compressed data exceeds its size limit.
    pub fn pack(&self) -> Result<Zeroizing<Vec<u8>>, String> {
        let mut packer = DeflateEncoder::new(Vec::new(), Compression::default());
        let packed = packer.write_all(self.0.as_bytes()).and_then(|()| packer.finish());
        let packed = Zeroizing::new(packed.map_err(|error| error.to_string())?);
        if packed.len() > SECRET_BYTES_MAX {
            let (size, max) = (packed.len().div_ceil(1024), SECRET_BYTES_MAX / 1024);
            return Err(format!("the manifests take {size} KiB compressed, but the limit is {max} KiB: {ADVICE}"));
        }
        Ok(packed)
    }

    /// Decompresses the output of [`Objects::pack`].
    ///
    /// # Errors
    /// Returns an error if the data is corrupt.
    pub fn unpack(packed: &[u8]) -> io::Result<Self> {
        let mut text = Zeroizing::new(String::new());
        DeflateDecoder::new(packed).take(JSON_BYTES_MAX as u64).read_to_string(&mut text)?;
        Ok(Self(text))
    }

    /// Returns the values of all Secrets, so that they can be redacted from kubectl and API server
    /// output.
    #[must_use]
    pub fn secret_values(&self) -> Vec<Zeroizing<String>> {
        let mut values = Vec::new();
        for object in self.expose() {
            values.extend(secret_values(&object).filter_map(Value::as_str).map(|it| Zeroizing::new(it.to_owned())));
        }
        values
    }
}

/// Returns the image and pull policy of each container in a Pod spec, unless the policy is `Never`.
fn pulled_images(pod: &Value) -> impl Iterator<Item = (String, Option<String>)> + '_ {
    let containers =
        ["initContainers", "containers"].map(|field| pod[field].as_array()).into_iter().flatten().flatten();
    let images = containers.filter_map(|it| Some((it["image"].as_str()?, it["imagePullPolicy"].as_str())));
    images.filter(|(_, policy)| *policy != Some("Never")).map(|(image, policy)| (image.into(), policy.map(Into::into)))
}

fn parser_options() -> serde_saphyr::Options {
    // Match kubectl: `defaultMode: 0400` is octal, and the last of duplicate keys wins.
    serde_saphyr::options! {
        with_snippet: false,
        emit_comments: false,
        legacy_octal_numbers: true,
        duplicate_keys: serde_saphyr::DuplicateKeyPolicy::LastWins,
        alias_limits: serde_saphyr::alias_limits! { max_total_replayed_events: 4_096 },
        budget: serde_saphyr::budget! {
            max_nodes: DOCUMENT_NODES_MAX,
            max_total_scalar_bytes: FILES_BYTES_MAX,
            max_recorded_anchor_events: DOCUMENT_NODES_MAX,
            max_recorded_anchor_bytes: FILES_BYTES_MAX,
        },
    }
}

/// Describes a parser error by its line only, because the parser's message may quote the file.
fn describe(error: &serde_saphyr::Error) -> String {
    let line = error.location().map(|at| format!(" at line {}", at.line())).unwrap_or_default();
    if matches!(error, serde_saphyr::Error::Budget { .. }) {
        format!(
            "the YAML document{line} exceeds the limit of {DOCUMENT_NODES_MAX} keys and values, or has too many \
             aliases or levels: split a List into documents, or {ADVICE}"
        )
    } else {
        format!("it can't be read as YAML{line}")
    }
}

fn list_items(mut document: Value) -> Vec<Value> {
    let is_list = document["kind"].as_str().is_some_and(|kind| kind.ends_with("List"));
    match document.get_mut("items") {
        Some(Value::Array(items)) if is_list => std::mem::take(items),
        _ => vec![document],
    }
}

fn check_object(object: &Value) -> Result<(), String> {
    let lacks = |field: &&str| object.pointer(field).and_then(Value::as_str).is_none_or(str::is_empty);
    if let Some(field) = ["/apiVersion", "/kind", "/metadata/name"].into_iter().find(lacks) {
        return Err(format!("has no {}; render a chart or a kustomization first", field[1..].replace('/', ".")));
    }
    // The API server would quote a non-string value in its error.
    if secret_values(object).any(|value| !value.is_string() && !value.is_null()) {
        return Err("is a Secret with a non-string value: put it in quotes".to_owned());
    }
    Ok(())
}

fn secret_values(object: &Value) -> impl Iterator<Item = &Value> {
    let fields = ["data", "stringData"].into_iter().filter(|_| object["kind"] == "Secret");
    fields.filter_map(|field| object[field].as_object()).flat_map(serde_json::Map::values)
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;

    use base64::{Engine as _, engine::general_purpose::STANDARD};
    use serde_json::json;

    use super::*;

    const SECRET: &str = "apiVersion: v1\nkind: Secret\nmetadata: { name: a }\nstringData: { key: hunter2 }\n";

    fn read(text: &str) -> Result<Objects, String> {
        Objects::read([("cni.yaml", text)])
    }

    fn mk_objects(values: &[Value]) -> Objects {
        let mut objects = Objects::default();
        values.iter().for_each(|value| objects.push(value).unwrap());
        objects
    }

    #[test]
    fn limit_on_values_applies_to_each_document() {
        let object = |count| format!("{SECRET}list: [{}]\n---\n", "1,".repeat(count));
        assert_eq!(read(&object(DOCUMENT_NODES_MAX / 2).repeat(2)).unwrap().count(), 2);
        let error = read(&object(DOCUMENT_NODES_MAX)).err().unwrap();
        assert!(error.starts_with("cni.yaml: the YAML document at line 5 exceeds the limit of 60000"), "{error}");
        let error = read(&"{kind: List, items: []}\n---\n".repeat(DOCUMENTS_MAX + 1)).err().unwrap();
        assert!(error.contains("limit of 1024 YAML documents"), "{error}");
    }

    #[test]
    fn node_images_are_those_of_daemon_sets_for_all_linux_nodes() {
        let workload = |kind: &str, pod: Value| json!({ "kind": kind, "spec": { "template": { "spec": pod } } });
        let containers =
            json!([{ "image": "cni" }, { "image": "node" }, { "image": "local", "imagePullPolicy": "Never" }]);
        let linux = json!({ "kubernetes.io/os": "linux" });
        let objects = mk_objects(&[
            workload(
                "DaemonSet",
                json!({ "nodeSelector": linux, "initContainers": [{ "image": "cni" }], "containers": containers }),
            ),
            workload("DaemonSet", json!({ "nodeSelector": { "gpu": "true" }, "containers": [{ "image": "driver" }] })),
            workload("Deployment", json!({ "containers": [{ "image": "operator" }] })),
        ]);
        assert_eq!(objects.node_images(), ["cni", "node"]);
    }

    #[test]
    fn images_are_those_of_all_workloads_that_may_run_on_the_architecture() {
        let pod =
            |image: &str, selector: Value| json!({ "nodeSelector": selector, "containers": [{ "image": image }] });
        let template = |pod: Value| json!({ "spec": { "template": { "spec": pod } } });
        let objects = mk_objects(&[
            json!({ "spec": { "containers": [{ "image": "pod", "imagePullPolicy": "Always" }] } }),
            template(pod("driver", json!({ "gpu": "true", "kubernetes.io/arch": "amd64" }))),
            template(pod("arm", json!({ "kubernetes.io/arch": "arm64" }))),
            template(pod("windows", json!({ "kubernetes.io/os": "windows" }))),
            json!({ "spec": { "jobTemplate": template(pod("cron", Value::Null)) } }),
        ]);
        let expected = [("pod", Some("Always")), ("driver", None), ("cron", None)];
        assert_eq!(objects.images("amd64"), expected.map(|(image, policy)| (image.into(), policy.map(Into::into))));
    }

    #[test]
    fn manifests_are_parsed_the_same_way_as_kubectl_parses_them() {
        let comments = "# a licence\n".repeat(200);
        let list = r#"{"kind":"List","items":[{"apiVersion":"v1","kind":"Pod","metadata":{"name":"b"}}]}"#;
        let text =
            format!("{comments}---\n---\n{SECRET}{comments}mode: 0400\nword: '0400'\na: 1\na: 2\n---\n{list}\n---\n");
        let objects = read(&text).unwrap();
        let [secret, pod] = <[Value; 2]>::try_from(Vec::from_iter(objects.expose())).unwrap();
        assert_eq!([&secret["mode"], &secret["word"], &secret["a"]], [&json!(256), &json!("0400"), &json!(2)]);
        assert_eq!(pod["kind"], "Pod");
        assert_eq!(objects.secret_values(), [Zeroizing::new("hunter2".to_owned())]);
        assert!(Objects::unpack(&objects.pack().unwrap()).unwrap() == objects);
    }

    #[test]
    fn errors_give_the_file_and_position_but_do_not_quote_the_content() {
        for (text, why) in [
            (SECRET.replace("hunter2 }", "[hunter2 }"), "cni.yaml: it can't be read as YAML at line 4"),
            (SECRET.replace("hunter2", "[hunter2]"), "cni.yaml: object 1 is a Secret with a non-string value"),
            (format!("{SECRET}---\nhunter2"), "cni.yaml: object 2 has no apiVersion"),
            (SECRET.replace("name:", "generateName:"), "cni.yaml: object 1 has no metadata.name"),
            ("# hunter2\n".to_owned(), "cni.yaml: it holds no Kubernetes object"),
        ] {
            let message = read(&text).err().unwrap();
            assert!(message.starts_with(why) && !message.contains("hunter2"), "{message}");
        }
    }

    #[test]
    #[ignore = "e2e: slow"]
    fn manifests_are_accepted_up_to_the_size_limit_and_rejected_above_it() {
        let mut text = "apiVersion: v1\nkind: CustomResourceDefinition\nmetadata: { name: a }\n".to_owned();
        (0..40).for_each(|depth| writeln!(text, "{:depth$}properties:", "").unwrap());
        for field in 0..9_000 {
            writeln!(
                text,
                "{:40}f{field}: {{ type: string, description: Field {field} is described at some length here just as the fields of real definitions are described. }}",
                ""
            )
            .unwrap();
        }
        assert!(text.len() > 1_400_000 && read(&text).unwrap().pack().is_ok());
        assert!(read(&"#".repeat(FILES_BYTES_MAX + 1)).err().unwrap().contains("larger than 3 MiB"));
        let secret = json!({ "kind": "Secret", "data": { "key": "a".repeat(JSON_BYTES_MAX) } });
        assert!(Objects::default().push(&secret).err().unwrap().contains("KiB as JSON"));
        let mut noise = vec![0; SECRET_BYTES_MAX + 1];
        aws_lc_rs::rand::fill(&mut noise).unwrap();
        let refused = mk_objects(&[STANDARD.encode(noise).into()]).pack().err().unwrap();
        assert!(refused.contains("the limit is 512 KiB"), "{refused}");
    }
}
