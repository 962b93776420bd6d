//! Parses, checks and packs the Kubernetes objects of an add-on.
//!
//! They may contain Secrets, so errors never quote them and [`Objects`] can't be printed.

pub mod apis;
pub mod image;
pub mod object;
pub mod placeholders;
pub mod warnings;

use std::io::{self, Read as _, Write as _};

use flate2::{Compression, read::DeflateDecoder, write::DeflateEncoder};
use muster_model::{addon::ObjectId, names::check_label};
use muster_secrets::seal::SECRET_BYTES_MAX;
use serde_json::Value;
use zeroize::Zeroizing;

use self::object::{Hook, Object};

/// The maximum size of an add-on's files, in bytes. kube-prometheus-stack has over 5 MiB.
pub const YAML_BYTES_MAX: usize = 8 << 20;
/// The maximum size of an add-on's objects as JSON, in bytes. It bounds the memory for decompression.
/// kube-prometheus-stack has over 3 MiB.
const JSON_BYTES_MAX: usize = 5 << 20;
/// The maximum size of all add-ons of a cluster, in bytes. It bounds the time to parse a request.
const TOTAL_YAML_BYTES_MAX: usize = 16 << 20;
/// The maximum size of all add-ons of a cluster as JSON, in bytes.
const TOTAL_JSON_BYTES_MAX: usize = 8 << 20;
/// The maximum size of all add-ons of a cluster after compression, in bytes. They are part of the
/// cluster's record, which each server hashes after every change.
pub const TOTAL_PACKED_BYTES_MAX: usize = 1 << 20;

/// The maximum number of keys and values in one YAML document, including those that aliases repeat.
/// A parsed document takes up to 100 times the memory of its text. Large CustomResourceDefinitions
/// have about 25,000.
const DOCUMENT_NODES_MAX: usize = 60_000;
/// The maximum number of YAML documents, and of objects, in an add-on. With the limit on aliases, it
/// bounds the time to parse them.
const DOCUMENTS_MAX: usize = 1_024;

/// The Kubernetes objects of an add-on, in file order.
///
/// They are kept as lines of JSON, so that only one at a time is held in parsed form.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Objects(Zeroizing<String>);

/// An add-on that has been parsed and is within the limits.
pub struct Parsed {
    /// The add-on's name.
    pub name: String,
    /// The objects.
    pub objects: Objects,
    /// The compressed objects, for [`Objects::unpack`].
    pub packed: Zeroizing<Vec<u8>>,
    /// The delete, rollback and test hooks, which are not among the objects.
    pub skipped_hooks: Vec<ObjectId>,
}

/// Parses the add-ons of one cluster, and enforces the limits on their total size.
#[derive(Default)]
pub struct Parser {
    yaml_bytes: usize,
    json_bytes: usize,
    packed_bytes: usize,
}

/// The state of parsing one add-on.
struct Reader<'a> {
    namespace: &'a str,
    documents: usize,
    parsed: Parsed,
}

impl Parser {
    /// Parses the add-on `name`. Each of `files` yields a file name and its YAML or JSON content.
    /// Lists are flattened into their items. Objects without a namespace get `namespace`.
    ///
    /// # Errors
    /// Returns a message with the add-on, the file and the position if a file is invalid or too large.
    pub fn parse(
        &mut self,
        name: &str,
        namespace: &str,
        files: impl IntoIterator<Item = Result<(String, Zeroizing<String>), String>>,
    ) -> Result<Parsed, String> {
        let (objects, packed, skipped_hooks) = Default::default();
        let parsed = Parsed { name: name.to_owned(), objects, packed, skipped_hooks };
        let mut reader = Reader { namespace, documents: 0, parsed };
        let (mut bytes, named) = (0, |problem: String| format!("add-on {name}: {problem}"));
        for file in files {
            let (file, text) = file.map_err(named)?;
            (bytes, self.yaml_bytes) = (bytes + text.len(), self.yaml_bytes + text.len());
            check_size(bytes, YAML_BYTES_MAX, "").map_err(named)?;
            check_total(self.yaml_bytes, TOTAL_YAML_BYTES_MAX, "")?;
            reader.read_file(&file, &text).map_err(|problem| named(format!("{file}: {problem}")))?;
        }
        let mut parsed = reader.parsed;
        placeholders::check(&parsed.objects.0).map_err(named)?;
        parsed.packed = parsed.objects.pack().map_err(named)?;
        self.json_bytes += parsed.objects.0.len();
        self.packed_bytes += parsed.packed.len();
        check_total(self.json_bytes, TOTAL_JSON_BYTES_MAX, " as JSON")?;
        check_total(self.packed_bytes, TOTAL_PACKED_BYTES_MAX, " compressed")?;
        Ok(parsed)
    }
}

fn check_size(bytes: usize, max: usize, form: &str) -> Result<(), String> {
    let advice = "split it into several add-ons, for example with its CRDs apart";
    if bytes > max { Err(format!("it takes more than {} KiB{form}: {advice}", max / 1024)) } else { Ok(()) }
}

fn check_total(bytes: usize, max: usize, form: &str) -> Result<(), String> {
    let advice = "keep those that the cluster needs to start, and install the rest with Helm or Flux";
    if bytes > max { Err(format!("the add-ons take more than {} KiB{form}: {advice}", max / 1024)) } else { Ok(()) }
}

impl Reader<'_> {
    fn read_file(&mut self, file: &str, text: &str) -> Result<(), String> {
        let (mut reader, mut number) = (text.as_bytes(), 0);
        for document in serde_saphyr::read_with_options::<_, Value>(&mut reader, parser_options()) {
            let items = list_items(document.map_err(|error| describe(&error))?);
            self.documents += items.len().max(1);
            if self.documents > DOCUMENTS_MAX {
                return Err(format!("the add-on exceeds the limit of {DOCUMENTS_MAX} YAML documents: split it"));
            }
            for value in items {
                number += 1;
                check_object(&value).map_err(|problem| format!("object {number} {problem}"))?;
                self.push(Object::new(file.to_owned(), self.namespace, value))?;
            }
        }
        if number == 0 { Err("it holds no Kubernetes object".to_owned()) } else { Ok(()) }
    }

    fn push(&mut self, object: Object) -> Result<(), String> {
        if Hook::of(&object.value).is_some_and(|hook| !hook.may_run()) {
            self.parsed.skipped_hooks.push(object.id);
            return Ok(());
        }
        let text = &mut self.parsed.objects.0;
        // `json!` would copy the object, which doubles the peak memory.
        let line = serde_json::to_string(&(&object.file, self.namespace, &object.value));
        let line = Zeroizing::new(line.map_err(|error| error.to_string())?);
        check_size(text.len() + line.len() + 1, JSON_BYTES_MAX, " as JSON")?;
        text.extend([line.as_str(), "\n"]);
        Ok(())
    }
}

impl Objects {
    /// Returns the number of objects.
    #[must_use]
    pub fn count(&self) -> usize {
        self.0.lines().count()
    }

    /// Parses the objects, which may contain Secrets, one at a time.
    pub fn expose(&self) -> impl Iterator<Item = Object> + Clone + Send + '_ {
        (0..self.count()).filter_map(|at| self.get(at))
    }

    /// Parses the object at index `at`.
    #[must_use]
    pub fn get(&self, at: usize) -> Option<Object> {
        // Each line was written from a value. The parser's limit on nesting is below serde_json's.
        let (file, namespace, value): (String, String, Value) = serde_json::from_str(self.0.lines().nth(at)?).ok()?;
        Some(Object::new(file, &namespace, value))
    }

    /// Returns the text that determines the objects, for hashing. It may contain Secrets.
    #[must_use]
    pub fn expose_text(&self) -> &str {
        &self.0
    }

    /// Returns the identities of the objects, in order.
    #[must_use]
    pub fn ids(&self) -> Vec<ObjectId> {
        self.expose().map(|object| object.id).collect()
    }

    fn pack(&self) -> Result<Zeroizing<Vec<u8>>, String> {
        let mut packer = DeflateEncoder::new(Vec::new(), Compression::default());
        let packed = packer.write_all(self.0.as_bytes()).and_then(|()| packer.finish());
        let packed = Zeroizing::new(packed.map_err(|error| error.to_string())?);
        check_size(packed.len(), SECRET_BYTES_MAX, " compressed").map(|()| packed)
    }

    /// Decompresses [`Parsed::packed`].
    ///
    /// # Errors
    /// Returns an error if the data is corrupt.
    pub fn unpack(packed: &[u8]) -> io::Result<Self> {
        let mut text = Zeroizing::new(String::new());
        DeflateDecoder::new(packed).take(JSON_BYTES_MAX as u64).read_to_string(&mut text)?;
        Ok(Self(text))
    }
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
            max_total_scalar_bytes: YAML_BYTES_MAX,
            max_recorded_anchor_events: DOCUMENT_NODES_MAX,
            max_recorded_anchor_bytes: YAML_BYTES_MAX,
        },
    }
}

/// Describes a parser error by its line only, because the parser's message may quote the file.
fn describe(error: &serde_saphyr::Error) -> String {
    let line = error.location().map(|at| format!(" at line {}", at.line())).unwrap_or_default();
    if matches!(error, serde_saphyr::Error::Budget { .. }) {
        format!(
            "the YAML document{line} exceeds the limit of {DOCUMENT_NODES_MAX} keys and values, or has too many \
             aliases or levels: split a List into documents"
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
    let text = |field: &str| object.pointer(field).and_then(Value::as_str).unwrap_or_default();
    // These fields become parts of request paths and of the cluster's record.
    for (field, punctuation) in [("/apiVersion", "./-"), ("/kind", "-"), ("/metadata/name", ".:@_+=-")] {
        let (value, name) = (text(field), field[1..].replace('/', "."));
        let is_plain = |c: char| c.is_ascii_alphanumeric() || punctuation.contains(c);
        if value.is_empty() {
            return Err(format!("has no {name}; name a chart under `chart`, or build a kustomization first"));
        } else if value.len() > 253 || !value.chars().all(is_plain) || value.split('/').any(|it| it.starts_with('.')) {
            return Err(format!("has an invalid {name}: use up to 253 letters, digits and {punctuation}"));
        }
    }
    if !text("/metadata/namespace").is_empty() && check_label(text("/metadata/namespace")).is_err() {
        return Err("has an invalid metadata.namespace: use a DNS-1123 label".to_owned());
    }
    // The API server would quote a non-string value in its error.
    let is_map = |field: &&str| object[*field].is_object() || object[*field].is_null();
    if let Some(field) = ["data", "stringData"].iter().find(|it| object["kind"] == "Secret" && !is_map(it)) {
        return Err(format!("is a Secret whose {field} is not a mapping: write `KEY: VALUE`"));
    } else if object::secret_values(object).any(|value| !value.is_string() && !value.is_null()) {
        return Err("is a Secret with a non-string value: put it in quotes".to_owned());
    }
    Ok(())
}

#[cfg(test)]
mod tests;
