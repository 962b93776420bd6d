//! The validated type of untrusted JSON and YAML documents: cluster files, the content of kubeadm's
//! ConfigMaps, and machines' reports.
//!
//! Comparing documents copies the path of each value, and protobuf decoders limit nesting. Within
//! [`Limits::FREE_FORM`], all paths together take at most 2 MiB, and every response can be decoded.

use std::ops::Deref;

use serde_json::Value;

use crate::{ClusterSpec, Fault, claim::clip_to};

/// The largest integer that survives a `google.protobuf.Struct`, whose numbers are doubles.
pub const INTEGER_MAX: u64 = 1 << 53;
/// The maximum length of a key, in bytes. The longest Kubernetes label key has 317. The `name` or
/// `path` of a list item counts as its key.
const KEY_BYTES_MAX: usize = 320;
/// The length at which a key is truncated in an error, in bytes.
const SHOWN_KEY_BYTES_MAX: usize = 64;

/// The maximum size of one kind of document.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// What the limits apply to, for errors.
    subject: &'static str,
    /// The levels of nested objects and lists.
    pub depth: usize,
    /// The length of all keys on the way to a value, in bytes.
    pub path_bytes: usize,
    /// The number of values, including objects and lists.
    pub values: usize,
    /// The number of objects. Each takes about 700 bytes.
    pub objects: usize,
    /// The size of all keys and strings, in bytes.
    pub text_bytes: usize,
}

impl Limits {
    /// Limits one of kubeadm's documents, or all free-form fields of a cluster file together.
    ///
    /// kubeadm's deepest field has 6 levels, and each level takes up to 3 of the 100 that protobuf
    /// decoders allow. A complete `KubeletConfiguration` has about 200 values.
    pub const FREE_FORM: Self = Self {
        subject: "all free-form fields together",
        depth: 16,
        path_bytes: 512,
        values: 4_096,
        objects: 4_096,
        text_bytes: 256 << 10,
    };
    /// Limits a whole cluster spec. Kubernetes supports 5,000 nodes, and a listed node takes 2 objects and up
    /// to 10 values. Only free-form fields can be nested deeply.
    pub const SPEC: Self = Self {
        subject: "a cluster file",
        depth: usize::MAX,
        path_bytes: usize::MAX,
        values: 50_000,
        objects: 11_000,
        text_bytes: 1 << 20,
    };
    /// Limits a machine's facts or its preflight report. It is far above what an agent sends.
    pub const REPORT: Self = Self {
        subject: "a machine's report",
        depth: 8,
        path_bytes: 1_024,
        values: 16_384,
        objects: 4_096,
        text_bytes: 1 << 20,
    };
}

/// A JSON value that is within the [`Limits`] of its kind.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Document(Value);

impl Document {
    /// Checks `value` against `limits`, in time that is linear in its size.
    ///
    /// # Errors
    /// Returns the first limit that is exceeded, with a path that starts with `root`.
    pub fn new(root: &str, value: Value, limits: Limits) -> Result<Self, Fault> {
        Usage::new(limits).add(&value, 0, 0).map_err(|fault| within(root, fault))?;
        Ok(Self(value))
    }

    /// Returns the value, to change it or to convert it to a typed form.
    #[must_use]
    pub fn into_value(self) -> Value {
        self.0
    }
}

impl Deref for Document {
    type Target = Value;

    fn deref(&self) -> &Value {
        &self.0
    }
}

/// The size of the documents that share one set of limits.
struct Usage {
    limits: Limits,
    values: usize,
    objects: usize,
    text_bytes: usize,
}

impl Usage {
    fn new(limits: Limits) -> Self {
        Self { limits, values: 0, objects: 0, text_bytes: 0 }
    }

    /// Counts `value`, which is inside `depth` containers whose keys take `path_bytes`. The field of
    /// an error is relative to `value`.
    fn add(&mut self, value: &Value, depth: usize, path_bytes: usize) -> Result<(), Fault> {
        self.values += 1;
        self.objects += usize::from(value.is_object());
        self.text_bytes += value.as_str().map_or(0, str::len);
        let (max, subject) = (self.limits, self.limits.subject);
        let fault = |limit| Err(Fault { field: String::new(), problem: format!("exceeds the limit of {limit}") });
        if depth > max.depth {
            return fault(format!("{} levels of nesting", max.depth));
        } else if path_bytes > max.path_bytes {
            return fault(format!("{} bytes for the path of a field", max.path_bytes));
        } else if self.values > max.values {
            return fault(format!("{} values for {subject}", max.values));
        } else if self.objects > max.objects {
            return fault(format!("{} objects for {subject}", max.objects));
        } else if self.text_bytes > max.text_bytes {
            return fault(format!("{} bytes for {subject}", max.text_bytes));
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

impl ClusterSpec {
    /// Checks a spec that did not come from [`Self::from_value`] against the same limits. Call this
    /// before any other work on it.
    ///
    /// # Errors
    /// Returns the first limit that is exceeded, with its path.
    pub fn check_size(&self) -> Result<(), Fault> {
        self.check_free_form_fields()?;
        Document::new("spec", self.to_json(), Limits::SPEC).map(drop)
    }

    pub(crate) fn check_free_form_fields(&self) -> Result<(), Fault> {
        let mut usage = Usage::new(Limits::FREE_FORM);
        for (name, fields) in self.kubeadm.trees() {
            usage.add(fields, 0, 0).map_err(|fault| within(&format!("spec.kubeadm.{name}"), fault))?;
        }
        for (at, pool) in self.pools.iter().enumerate() {
            for (name, fields) in [("kubelet", &pool.kubelet), ("maxUnavailable", &pool.max_unavailable)] {
                usage.add(fields, 0, 0).map_err(|fault| within(&format!("spec.pools[{at}].{name}"), fault))?;
            }
        }
        for (field, host) in self.host_settings() {
            usage.add(&host.sysctls, 0, 0).map_err(|fault| within(&format!("{field}.sysctls"), fault))?;
            usage.add(&host.network, 0, 0).map_err(|fault| within(&format!("{field}.network"), fault))?;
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
        let (max, check) = (Limits::FREE_FORM, |value| Document::new("root", value, Limits::FREE_FORM).map(drop));
        let cases: [(usize, Build, &str); 6] = [
            (max.depth, |depth| (0..depth).fold(json!(1), |inner, _| json!([inner])), "root[0][0]"),
            (KEY_BYTES_MAX, |bytes| json!({ "a": { "k".repeat(bytes): 1 } }), "root.a.kkk"),
            (KEY_BYTES_MAX, |bytes| json!({ "a": [{ "name": "k".repeat(bytes) }] }), "root.a[0]"),
            (max.path_bytes, |bytes| json!({ "a".repeat(300): { "b".repeat(bytes - 300): 1 } }), "root.aaa"),
            (max.values, |count| mk_fields(count - 1), "root.f"),
            (max.text_bytes, |bytes| json!({ "a": "x".repeat(bytes - 1) }), "root.a"),
        ];
        for (limit, build, path) in cases {
            assert_eq!(check(build(limit)), Ok(()));
            let error = check(build(limit + 1)).unwrap_err().to_string();
            assert!(error.starts_with(path) && error.contains(&format!("limit of {limit} ")), "{error}");
            assert!(error.len() < 300, "{error}");
        }
    }

    #[test]
    fn all_free_form_fields_of_a_spec_share_one_limit() {
        let pool = Pool { kubelet: mk_fields(Limits::FREE_FORM.values / 2), ..Pool::new("w", Role::Worker) };
        let mut spec = ClusterSpec { name: "prod".into(), pools: vec![pool], ..ClusterSpec::default() };
        assert_eq!(spec.faults(), []);
        spec.kubeadm.proxy = mk_fields(Limits::FREE_FORM.values / 2);
        assert!(spec.faults()[0].field.starts_with("spec.pools[0].kubelet.f"));
        assert_eq!(ClusterSpec::from_json(&spec.to_json().to_string()).err(), spec.faults().pop());
    }

    #[test]
    fn typed_fields_count_towards_the_size_of_a_spec() {
        let spec = ClusterSpec { maintenance: vec![String::new(); Limits::SPEC.values], ..ClusterSpec::default() };
        let error = spec.check_size().unwrap_err();
        assert!(error.field.starts_with("spec.maintenance[49"), "{error}");
        assert_eq!(error.problem, "exceeds the limit of 50000 values for a cluster file");
        assert_eq!(ClusterSpec::from_value(spec.to_json()).err(), Some(error));
    }
}
