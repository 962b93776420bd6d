//! User-supplied Kubernetes manifests for a cluster, such as a network plugin.
//!
//! They may contain Secrets, so errors never quote them and [`Objects`] can't be printed.

use std::io::{self, Read as _, Write as _};

use flate2::{Compression, read::DeflateDecoder, write::DeflateEncoder};
use muster_secrets::seal::SECRET_BYTES_MAX;
use serde_json::{Value, json};
use zeroize::Zeroizing;

/// The maximum total size of a cluster's manifest files, in bytes. They must fit in one 4 MiB
/// message to a server.
pub const FILES_BYTES_MAX: usize = 3 << 20;
/// The maximum size of the objects as JSON, in bytes. It bounds the memory used for decompression.
const JSON_BYTES_MAX: usize = 2 << 20;

const ADVICE: &str = "keep the network plugin here, and apply the rest with kubectl";

/// Kubernetes objects in file order. Each has an `apiVersion`, a `kind` and a name.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Objects(Vec<Value>);

impl Objects {
    /// Parses manifest files, each given as its name and its YAML or JSON content. Lists are
    /// flattened into their items.
    ///
    /// # Errors
    /// Returns a message with the file name and position if a file is invalid, or if the files are
    /// too large.
    pub fn read<'a>(files: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<Self, String> {
        let (mut objects, mut bytes) = (Vec::new(), 0);
        for (name, text) in files {
            bytes += text.len();
            if bytes > FILES_BYTES_MAX {
                return Err(format!(
                    "adding {name} makes the manifests larger than {} MiB in total: {ADVICE}",
                    FILES_BYTES_MAX >> 20
                ));
            }
            objects.extend(read_file(text).map_err(|problem| format!("{name}: {problem}"))?);
        }
        Ok(Self(objects))
    }

    /// Returns the objects, which may contain Secrets.
    #[must_use]
    pub fn expose(&self) -> &[Value] {
        &self.0
    }

    /// Returns the images of the DaemonSets that run on every Linux node, such as a network plugin,
    /// in order and without duplicates. Omits those that must never be pulled.
    #[must_use]
    pub fn node_images(&self) -> Vec<String> {
        let is_linux = |(label, value): (&String, &Value)| label == "kubernetes.io/os" && value == "linux";
        let pods = self.0.iter().filter(|it| it["kind"] == "DaemonSet").map(|it| &it["spec"]["template"]["spec"]);
        let pods = pods.filter(|pod| pod["nodeSelector"].as_object().into_iter().flatten().all(is_linux));
        let mut seen = std::collections::BTreeSet::new();
        let images = pods.flat_map(pulled_images).map(|(image, _policy)| image);
        images.filter(|image| seen.insert(*image)).map(str::to_owned).collect()
    }

    /// Returns the image and the `imagePullPolicy`, if set, of each container that may run on a Linux
    /// node of `architecture`, such as `amd64`. Omits images that must never be pulled.
    #[must_use]
    pub fn images(&self, architecture: &str) -> Vec<(&str, Option<&str>)> {
        let places = ["/spec", "/spec/template/spec", "/spec/jobTemplate/spec/template/spec"];
        let pods = self.0.iter().flat_map(|object| places.map(|place| object.pointer(place))).flatten();
        let allows =
            |pod: &Value, label: &str, value: &str| pod["nodeSelector"].get(label).is_none_or(|it| it == value);
        pods.filter(|pod| allows(pod, "kubernetes.io/os", "linux") && allows(pod, "kubernetes.io/arch", architecture))
            .flat_map(pulled_images)
            .collect()
    }

    /// Serializes and compresses the objects, so that they can be encrypted and stored.
    ///
    /// # Errors
    /// Returns a message if the JSON or the compressed data exceeds its size limit.
    pub fn pack(&self) -> Result<Zeroizing<Vec<u8>>, String> {
        let too_large = |form: &str, bytes: usize, max: usize| {
            format!(
                "the manifests take {} KiB {form}, but the limit is {} KiB: {ADVICE}",
                bytes.div_ceil(1024),
                max / 1024
            )
        };
        let text = Zeroizing::new(json!(self.0).to_string());
        if text.len() > JSON_BYTES_MAX {
            return Err(too_large("as JSON", text.len(), JSON_BYTES_MAX));
        }
        let mut packer = DeflateEncoder::new(Vec::new(), Compression::default());
        let packed = packer.write_all(text.as_bytes()).and_then(|()| packer.finish());
        let packed = Zeroizing::new(packed.map_err(|error| error.to_string())?);
        if packed.len() > SECRET_BYTES_MAX {
            return Err(too_large("compressed", packed.len(), SECRET_BYTES_MAX));
        }
        Ok(packed)
    }

    /// Decompresses and parses the output of [`Objects::pack`].
    ///
    /// # Errors
    /// Returns an error if the data is corrupt.
    pub fn unpack(packed: &[u8]) -> io::Result<Self> {
        let mut text = Zeroizing::new(Vec::new());
        DeflateDecoder::new(packed).take(JSON_BYTES_MAX as u64).read_to_end(&mut text)?;
        serde_json::from_slice(&text).map(Self).map_err(|_| io::Error::other("stored manifests can't be read"))
    }

    /// Returns the values of all Secrets, so that they can be redacted from kubectl and API server
    /// output.
    #[must_use]
    pub fn secret_values(&self) -> Vec<Zeroizing<String>> {
        let values = self.0.iter().flat_map(secret_values).filter_map(Value::as_str);
        values.map(|value| Zeroizing::new(value.to_owned())).collect()
    }
}

/// Returns the image and pull policy of each container in a Pod spec, unless the policy is `Never`.
fn pulled_images(pod: &Value) -> impl Iterator<Item = (&str, Option<&str>)> {
    let containers =
        ["initContainers", "containers"].map(|field| pod[field].as_array()).into_iter().flatten().flatten();
    let images = containers.filter_map(|it| Some((it["image"].as_str()?, it["imagePullPolicy"].as_str())));
    images.filter(|(_, policy)| *policy != Some("Never"))
}

fn read_file(text: &str) -> Result<Vec<Value>, String> {
    // Match kubectl: `defaultMode: 0400` is octal, and the last of duplicate keys wins.
    let options = serde_saphyr::options! {
        with_snippet: false,
        emit_comments: false,
        legacy_octal_numbers: true,
        duplicate_keys: serde_saphyr::DuplicateKeyPolicy::LastWins,
    };
    let documents: Vec<Value> = serde_saphyr::from_multiple_with_options(text, options).map_err(|error| {
        // The parser's message may quote the file, so report only the line.
        let line = error.location().map(|at| format!(" at line {}", at.line())).unwrap_or_default();
        format!("it can't be read as YAML{line}")
    })?;
    let items = |mut document: Value| {
        let is_list = document["kind"].as_str().is_some_and(|kind| kind.ends_with("List"));
        match document.get_mut("items") {
            Some(Value::Array(items)) if is_list => std::mem::take(items),
            _ => vec![document],
        }
    };
    let objects: Vec<Value> = documents.into_iter().filter(|document| !document.is_null()).flat_map(items).collect();
    if objects.is_empty() {
        return Err("it holds no Kubernetes object".to_owned());
    }
    for (number, object) in (1_usize..).zip(&objects) {
        let lacks = |field: &&str| object.pointer(field).and_then(Value::as_str).is_none_or(str::is_empty);
        if let Some(field) = ["/apiVersion", "/kind", "/metadata/name"].into_iter().find(lacks) {
            let field = field[1..].replace('/', ".");
            return Err(format!("object {number} has no {field}; render a chart or a kustomization first"));
        }
        // The API server would quote a non-string value in its error.
        if secret_values(object).any(|value| !value.is_string() && !value.is_null()) {
            return Err(format!("object {number} is a Secret with a non-string value: put it in quotes"));
        }
    }
    Ok(objects)
}

fn secret_values(object: &Value) -> impl Iterator<Item = &Value> {
    let fields = ["data", "stringData"].into_iter().filter(|_| object["kind"] == "Secret");
    fields.filter_map(|field| object[field].as_object()).flat_map(serde_json::Map::values)
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;

    use base64::{Engine as _, engine::general_purpose::STANDARD};

    use super::*;

    const SECRET: &str = "apiVersion: v1\nkind: Secret\nmetadata: { name: a }\nstringData: { key: hunter2 }\n";

    fn read(text: &str) -> Result<Objects, String> {
        Objects::read([("cni.yaml", text)])
    }

    #[test]
    fn node_images_are_those_of_daemon_sets_for_all_linux_nodes() {
        let workload = |kind: &str, pod: Value| json!({ "kind": kind, "spec": { "template": { "spec": pod } } });
        let containers =
            json!([{ "image": "cni" }, { "image": "node" }, { "image": "local", "imagePullPolicy": "Never" }]);
        let linux = json!({ "kubernetes.io/os": "linux" });
        let objects = Objects(vec![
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
        let objects = Objects(vec![
            json!({ "spec": { "containers": [{ "image": "pod", "imagePullPolicy": "Always" }] } }),
            template(pod("driver", json!({ "gpu": "true", "kubernetes.io/arch": "amd64" }))),
            template(pod("arm", json!({ "kubernetes.io/arch": "arm64" }))),
            template(pod("windows", json!({ "kubernetes.io/os": "windows" }))),
            json!({ "spec": { "jobTemplate": template(pod("cron", Value::Null)) } }),
        ]);
        assert_eq!(objects.images("amd64"), [("pod", Some("Always")), ("driver", None), ("cron", None)]);
    }

    #[test]
    fn manifests_are_parsed_the_same_way_as_kubectl_parses_them() {
        let comments = "# a licence\n".repeat(200);
        let list = r#"{"kind":"List","items":[{"apiVersion":"v1","kind":"Pod","metadata":{"name":"b"}}]}"#;
        let text =
            format!("{comments}---\n---\n{SECRET}{comments}mode: 0400\nword: '0400'\na: 1\na: 2\n---\n{list}\n---\n");
        let objects = read(&text).unwrap();
        let [secret, pod] = objects.expose() else { panic!("{} objects", objects.expose().len()) };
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
        for field in 0..12_000 {
            writeln!(
                text,
                "{:40}f{field}: {{ type: string, description: Field {field} is described at some length here. }}",
                ""
            )
            .unwrap();
        }
        assert!(text.len() > 1_400_000 && read(&text).unwrap().pack().is_ok());
        assert!(read(&"#".repeat(FILES_BYTES_MAX + 1)).err().unwrap().contains("larger than 3 MiB"));
        let secret = json!({ "kind": "Secret", "data": { "key": "a".repeat(JSON_BYTES_MAX) } });
        assert!(Objects(vec![secret]).pack().err().unwrap().contains("KiB as JSON"));
        let mut noise = vec![0; SECRET_BYTES_MAX + 1];
        aws_lc_rs::rand::fill(&mut noise).unwrap();
        let refused = Objects(vec![STANDARD.encode(noise).into()]).pack().err().unwrap();
        assert!(refused.contains("the limit is 512 KiB"), "{refused}");
    }
}
