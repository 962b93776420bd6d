//! Finds the container images of an add-on.

use std::{collections::BTreeSet, fmt, sync::LazyLock};

use regex::Regex;
use serde_json::Value;

use super::{Objects, object::POD_SPECS};

const DEFAULT_REGISTRY: &str = "docker.io";

/// An image reference, displayed as the name under which containerd looks it up.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reference {
    /// The registry's host, with an optional port.
    pub registry: String,
    /// The repository's path in the registry.
    pub path: String,
    /// `:TAG` or `@DIGEST`.
    pub suffix: String,
}

impl Reference {
    /// Parses a reference as containerd does: it adds Docker Hub's defaults, and ignores a tag that
    /// precedes a digest.
    ///
    /// # Errors
    /// Returns a message if `text` is not a reference.
    pub fn parse(text: &str) -> Result<Self, String> {
        static FORM: LazyLock<Regex> = LazyLock::new(|| {
            let registry = r"localhost|[A-Za-z0-9-]+(?:\.[A-Za-z0-9-]+)+|[A-Za-z0-9.-]+:[0-9]+";
            let rest = r"([a-z0-9][a-z0-9._/-]*)(:[A-Za-z0-9_][A-Za-z0-9_.-]*)?(@sha256:[0-9a-f]{64})?";
            Regex::new(&format!("^(?:({registry})/)?{rest}$")).expect("the pattern is constant and covered by a test")
        });
        let invalid = || format!("{text:?} is not an image reference such as registry.example.org/name:1.2");
        let parts = FORM.captures(text).ok_or_else(invalid)?;
        let part = |number| parts.get(number).map(|part| part.as_str());
        let registry = part(1).filter(|it| *it != "index.docker.io").unwrap_or(DEFAULT_REGISTRY);
        let prefix = if registry == DEFAULT_REGISTRY && !parts[2].contains('/') { "library/" } else { "" };
        let suffix = part(4).or(part(3)).unwrap_or(":latest").to_owned();
        Ok(Self { registry: registry.to_owned(), path: format!("{prefix}{}", &parts[2]), suffix })
    }

    /// Returns the digest, if the reference has one, such as `sha256:…`.
    pub fn digest(&self) -> Option<&str> {
        self.suffix.strip_prefix('@')
    }

    /// Returns the last component of the name, such as `etcd`.
    pub fn component(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}{}", self.registry, self.path, self.suffix)
    }
}

impl Objects {
    /// Returns the images of the DaemonSets that run on every Linux node, such as a network plugin,
    /// in order and without duplicates. Omits those that must never be pulled.
    #[must_use]
    pub fn node_images(&self) -> Vec<String> {
        let is_linux = |(label, value): (&String, &Value)| label == "kubernetes.io/os" && value == "linux";
        let (mut seen, mut images) = (BTreeSet::new(), Vec::new());
        for daemon_set in self.expose().filter(|it| it.id.kind == "DaemonSet") {
            let pod = &daemon_set.value["spec"]["template"]["spec"];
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
        let allows =
            |pod: &Value, label: &str, value: &str| pod["nodeSelector"].get(label).is_none_or(|it| it == value);
        let may_run =
            |pod: &&Value| allows(pod, "kubernetes.io/os", "linux") && allows(pod, "kubernetes.io/arch", architecture);
        let mut images = Vec::new();
        for object in self.expose() {
            let pods = POD_SPECS.iter().filter_map(|place| object.value.pointer(place));
            images.extend(pods.filter(may_run).flat_map(pulled_images));
        }
        images
    }

    /// Returns the words that look like images but are not a container's own, as in an operator's
    /// settings. The operator may start those images.
    #[must_use]
    pub fn mentioned_images(&self) -> BTreeSet<Reference> {
        let mut found = BTreeSet::new();
        for object in self.expose().filter(|it| !matches!(it.id.kind.as_str(), "Secret" | "CustomResourceDefinition")) {
            let pods = POD_SPECS.iter().filter_map(|place| object.value.pointer(place));
            let own: Vec<&str> = pods.flat_map(containers).filter_map(|it| it["image"].as_str()).collect();
            visit_strings(&object.value, &mut |text| {
                let words = text.split(|c: char| c.is_whitespace() || "\"'=,".contains(c));
                let images = words.filter(|word| word.contains('/') && word.contains(':') && !own.contains(word));
                // A version distinguishes an image from a path with a port or a name.
                let is_versioned = |it: &Reference| it.digest().is_some() || it.suffix.contains('.');
                found.extend(images.filter_map(|word| Reference::parse(word).ok()).filter(is_versioned));
            });
        }
        found
    }
}

fn visit_strings(value: &Value, visit: &mut impl FnMut(&str)) {
    match value {
        Value::String(text) => visit(text),
        Value::Array(items) => items.iter().for_each(|item| visit_strings(item, visit)),
        Value::Object(fields) => fields.values().for_each(|field| visit_strings(field, visit)),
        _ => {}
    }
}

pub(super) fn containers(pod: &Value) -> impl Iterator<Item = &Value> {
    ["initContainers", "containers"].map(|field| pod[field].as_array()).into_iter().flatten().flatten()
}

/// Returns the image and pull policy of each container in a Pod spec, unless the policy is `Never`.
fn pulled_images(pod: &Value) -> impl Iterator<Item = (String, Option<String>)> + '_ {
    let images = containers(pod).filter_map(|it| Some((it["image"].as_str()?, it["imagePullPolicy"].as_str())));
    images.filter(|(_, policy)| *policy != Some("Never")).map(|(image, policy)| (image.into(), policy.map(Into::into)))
}
