//! Limits on free-form JSON and YAML documents, such as the kubeadm fields of a cluster file and the
//! content of kubeadm's ConfigMaps.
//!
//! Comparing documents copies the path of each value, and protobuf decoders limit nesting. Within
//! these limits, all paths together take at most 2 MiB, and every response can be decoded.

use serde_json::Value;

use crate::{ClusterSpec, Fault, claim::clip_to};

/// The maximum nesting of objects and lists. kubeadm's deepest field has 6 levels. Each level takes
/// up to 3 of the 100 that protobuf decoders allow.
pub const DEPTH_MAX: usize = 16;
/// The maximum length of a key, in bytes. The longest Kubernetes label key has 317. The `name` or
/// `path` of a list item counts as its key.
pub const KEY_BYTES_MAX: usize = 320;
/// The maximum length of all keys on the way to a value, in bytes.
pub const PATH_BYTES_MAX: usize = 512;
/// The maximum number of values, including objects and lists. A complete `KubeletConfiguration` has
/// about 200.
pub const VALUES_MAX: usize = 4_096;
/// The maximum size of all keys and strings, in bytes.
pub const TEXT_BYTES_MAX: usize = 256 * 1024;
/// The maximum number of values in a whole cluster spec. 10,000 named nodes need about 50,000.
pub const SPEC_VALUES_MAX: usize = 100_000;
/// The largest integer that survives a `google.protobuf.Struct`, whose numbers are doubles.
pub const INTEGER_MAX: u64 = 1 << 53;
/// The length at which a key is truncated in an error, in bytes.
const SHOWN_KEY_BYTES_MAX: usize = 64;

/// The size of the documents that share [`VALUES_MAX`] and [`TEXT_BYTES_MAX`].
#[derive(Default)]
struct Usage {
    values: usize,
    text_bytes: usize,
}

impl Usage {
    /// Counts `value`, which is inside `depth` containers whose keys take `path_bytes`. The field of
    /// an error is relative to `value`.
    fn add(&mut self, value: &Value, depth: usize, path_bytes: usize) -> Result<(), Fault> {
        self.values += 1;
        self.text_bytes += value.as_str().map_or(0, str::len);
        let fault = |problem| Err(Fault { field: String::new(), problem });
        if depth > DEPTH_MAX {
            return fault(format!("exceeds the limit of {DEPTH_MAX} levels of nesting"));
        } else if path_bytes > PATH_BYTES_MAX {
            return fault(format!("exceeds the limit of {PATH_BYTES_MAX} bytes for the path of a field"));
        } else if self.values > VALUES_MAX {
            return fault(format!("exceeds the limit of {VALUES_MAX} values for all free-form fields together"));
        } else if self.text_bytes > TEXT_BYTES_MAX {
            return fault(format!("exceeds the limit of {TEXT_BYTES_MAX} bytes for all free-form fields together"));
        }
        for (key, child) in value.as_object().into_iter().flatten() {
            self.text_bytes += key.len();
            let added = self.add_child(key, child, depth, path_bytes);
            added.map_err(|fault| within(&format!(".{}", clip_to(key, SHOWN_KEY_BYTES_MAX)), fault))?;
        }
        for (at, item) in value.as_array().into_iter().flatten().enumerate() {
            let key = item_key(item).unwrap_or_default();
            self.add_child(key, item, depth, path_bytes).map_err(|fault| within(&format!("[{at}]"), fault))?;
        }
        Ok(())
    }

    fn add_child(&mut self, key: &str, child: &Value, depth: usize, path_bytes: usize) -> Result<(), Fault> {
        if key.len() > KEY_BYTES_MAX {
            let problem = format!("exceeds the limit of {KEY_BYTES_MAX} bytes for a key or a name");
            return Err(Fault { field: String::new(), problem });
        }
        self.add(child, depth + 1, path_bytes + key.len())
    }
}

fn within(parent: &str, fault: Fault) -> Fault {
    Fault { field: format!("{parent}{}", fault.field), ..fault }
}

/// Returns the `name` or `path` that identifies a list item in a diff.
pub(crate) fn item_key(item: &Value) -> Option<&str> {
    item.get("name").or(item.get("path"))?.as_str()
}

/// Checks a document against the limits, in time that is linear in its size.
///
/// # Errors
/// Returns the first limit that is exceeded, with a path that starts with `root`.
pub fn check(root: &str, document: &Value) -> Result<(), Fault> {
    Usage::default().add(document, 0, 0).map_err(|fault| within(root, fault))
}

fn count_values(value: &Value) -> usize {
    let fields = value.as_object().into_iter().flat_map(serde_json::Map::values);
    1 + fields.chain(value.as_array().into_iter().flatten()).map(count_values).sum::<usize>()
}

impl ClusterSpec {
    /// Checks the spec's size and its free-form fields against the limits. Call this before any other
    /// work on an untrusted spec.
    ///
    /// # Errors
    /// Returns the first limit that is exceeded, with its path.
    pub fn check_size(&self) -> Result<(), Fault> {
        let mut usage = Usage::default();
        for (name, fields) in self.kubeadm.trees() {
            usage.add(fields, 0, 0).map_err(|fault| within(&format!("spec.kubeadm.{name}"), fault))?;
        }
        for (at, pool) in self.pools.iter().enumerate() {
            for (name, fields) in [("kubelet", &pool.kubelet), ("maxUnavailable", &pool.max_unavailable)] {
                usage.add(fields, 0, 0).map_err(|fault| within(&format!("spec.pools[{at}].{name}"), fault))?;
            }
        }
        if count_values(&self.to_json()) > SPEC_VALUES_MAX {
            let problem = format!("exceeds the limit of {SPEC_VALUES_MAX} values");
            return Err(Fault { field: "spec".to_owned(), problem });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{Pool, Role};

    fn mk_fields(count: usize) -> Value {
        (0..count).map(|number| (format!("f{number}"), json!(1))).collect()
    }

    #[test]
    fn each_limit_is_exact_and_its_error_names_the_limit_and_the_path() {
        type Build = fn(usize) -> Value;
        let cases: [(usize, Build, &str); 6] = [
            (DEPTH_MAX, |depth| (0..depth).fold(json!(1), |inner, _| json!([inner])), "root[0][0]"),
            (KEY_BYTES_MAX, |bytes| json!({ "a": { "k".repeat(bytes): 1 } }), "root.a.kkk"),
            (KEY_BYTES_MAX, |bytes| json!({ "a": [{ "name": "k".repeat(bytes) }] }), "root.a[0]"),
            (PATH_BYTES_MAX, |bytes| json!({ "a".repeat(300): { "b".repeat(bytes - 300): 1 } }), "root.aaa"),
            (VALUES_MAX, |count| mk_fields(count - 1), "root.f"),
            (TEXT_BYTES_MAX, |bytes| json!({ "a": "x".repeat(bytes - 1) }), "root.a"),
        ];
        for (limit, build, path) in cases {
            assert_eq!(check("root", &build(limit)), Ok(()));
            let error = check("root", &build(limit + 1)).unwrap_err().to_string();
            assert!(error.starts_with(path) && error.contains(&format!("limit of {limit} ")), "{error}");
            assert!(error.len() < 300, "{error}");
        }
    }

    #[test]
    fn all_free_form_fields_of_a_spec_share_one_limit() {
        let pool = Pool { kubelet: mk_fields(VALUES_MAX / 2), ..Pool::new("w", Role::Worker) };
        let mut spec = ClusterSpec { name: "prod".into(), pools: vec![pool], ..ClusterSpec::default() };
        assert_eq!(spec.faults(), []);
        spec.kubeadm.proxy = mk_fields(VALUES_MAX / 2);
        assert!(spec.faults()[0].field.starts_with("spec.pools[0].kubelet.f"));
        assert_eq!(ClusterSpec::from_json(&spec.to_json().to_string()).err(), spec.faults().pop());
    }

    #[test]
    fn typed_fields_count_towards_the_size_of_a_spec() {
        let spec = ClusterSpec { maintenance: vec![String::new(); SPEC_VALUES_MAX], ..ClusterSpec::default() };
        assert_eq!(spec.check_size().unwrap_err().to_string(), "spec: exceeds the limit of 100000 values");
    }
}
