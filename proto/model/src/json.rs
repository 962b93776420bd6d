//! JSON encoding of cluster specs, and tolerant parsing of JSON written by newer versions.

use serde::de::{
    DeserializeOwned, Deserializer, IntoDeserializer, Visitor,
    value::{MapDeserializer, SeqDeserializer},
};
use serde::forward_to_deserialize_any;
use serde_json::{Error, Value};

use crate::document::{Document, Limits};
use crate::{ClusterSpec, check::Fault};

impl ClusterSpec {
    /// Parses a user-written spec. Unknown fields are rejected so that typos are not silently
    /// ignored.
    ///
    /// # Errors
    /// Returns the first field that cannot be parsed or exceeds a [size limit](crate::document), with the reason.
    pub fn from_json(text: &str) -> Result<Self, Fault> {
        let value = serde_json::from_str(text);
        Self::from_value(value.map_err(|error| Fault { field: "spec".to_owned(), problem: error.to_string() })?)
    }

    /// Converts a user-written spec, as [`Self::from_json`] does for text.
    ///
    /// # Errors
    /// Returns the errors of [`Self::from_json`].
    pub fn from_value(value: Value) -> Result<Self, Fault> {
        let document = Document::new("spec", value, Limits::SPEC)?;
        let spec: Self = serde_path_to_error::deserialize(document.into_value())
            .map_err(|error| Fault { field: format!("spec.{}", error.path()), problem: error.inner().to_string() })?;
        spec.check_free_form_fields().map(|()| spec)
    }

    /// Returns the JSON form in which the spec is sent and stored.
    #[must_use]
    pub fn to_json(&self) -> Value {
        // Cannot fail: every field is a string, a number, a list or already JSON.
        serde_json::to_value(self).unwrap_or_default()
    }
}

/// Converts a value that a newer version may have written, ignoring unknown fields at any depth.
///
/// # Errors
/// Fails if a known field has the wrong type.
pub fn from_newer_value<T: DeserializeOwned>(value: Value) -> Result<T, Error> {
    T::deserialize(Tolerant(value))
}

/// A JSON deserializer that skips unknown fields, even for structs marked `deny_unknown_fields`.
struct Tolerant(Value);

impl<'de> Deserializer<'de> for Tolerant {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0 {
            Value::Object(fields) => {
                visitor.visit_map(MapDeserializer::new(fields.into_iter().map(|(name, value)| (name, Self(value)))))
            }
            Value::Array(items) => visitor.visit_seq(SeqDeserializer::new(items.into_iter().map(Self))),
            single => single.deserialize_any(visitor),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        mut self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        if let Value::Object(found) = &mut self.0 {
            found.retain(|name, _| fields.contains(&name.as_str()));
        }
        self.deserialize_any(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.0.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0.deserialize_enum(name, variants, visitor)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit unit_struct newtype_struct seq tuple
        tuple_struct map identifier ignored_any
    }
}

impl IntoDeserializer<'_, Error> for Tolerant {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{Admission, Certificates, KeyAlgorithm};

    /// Returns a spec with every field set.
    fn whole() -> Value {
        json!({
            "name": "prod",
            "kubernetes": {
                "version": "v1.36.2", "endpoint": "k8s.prod:6443", "podSubnet": "10.244.0.0/16", "serviceSubnet": "10.96.0.0/12",
                "dnsDomain": "cluster.local", "csrApproval": "strict", "clusterInfo": "closed",
            },
            "keyAlgorithm": "ECDSA-P256",
            "admission": "bound",
            "pools": [{
                "name": "w", "role": "worker", "count": 3, "admission": "token", "match": { "mac": ["52:54:00:12:34:ab"] },
                "labels": { "rack": "7" }, "taints": ["a=b:NoSchedule"],
                "nodes": [{ "name": "w1", "address": "192.0.2.1", "match": { "board-serial": "007" } }],
                "certificates": "direct", "discovery": "token-unsafe", "unsafeSkipCAVerification": true,
            }],
            "kubeadm": { "cluster": { "apiServer": { "timeout": 4 } }, "kubelet": { "maxPods": 200 } },
        })
    }

    #[test]
    fn spec_round_trips_through_json() {
        let spec = ClusterSpec::from_json(&whole().to_string()).unwrap();
        assert_eq!(spec.to_json(), whole());
        assert_eq!(spec.key_algorithm, Some(KeyAlgorithm::EcdsaP256));
        let pool = &spec.pools[0];
        assert_eq!((spec.admission(pool), pool.certificates), (Admission::Token, Certificates::Direct));
    }

    #[test]
    fn parse_errors_mention_the_field_and_its_valid_values() {
        let refused = |change: fn(&mut Value)| {
            let mut spec = whole();
            change(&mut spec);
            ClusterSpec::from_json(&spec.to_string()).unwrap_err().to_string()
        };
        type Change = fn(&mut Value);
        let cases: [(Change, &str, &str); 6] = [
            (|spec| spec["pools"][0]["role"] = "master".into(), "spec.pools[0].role: ", "`control-plane` or `worker`"),
            (
                |spec| spec["pools"][0]["admission"] = "auto".into(),
                "spec.pools[0].admission: ",
                "`approve`, `token`, `bound`",
            ),
            (|spec| spec["pools"][0]["nodes"][0]["name"] = "W2".into(), "spec.pools[0].nodes[0].name: ", "upper-case"),
            (|spec| spec["pools"][0]["flavour"] = 3.into(), "spec.pools[0].flavour: ", "unknown field `flavour`"),
            (|spec| spec["kubernetes"]["csrApproval"] = "lax".into(), "spec.kubernetes.csrApproval: ", "`strict`"),
            (|spec| *spec = 3.into(), "spec", "invalid type"),
        ];
        for (change, field, words) in cases {
            let error_text = refused(change);
            assert!(error_text.starts_with(field) && error_text.contains(words), "{error_text}");
        }
        assert!(ClusterSpec::from_json("{").unwrap_err().to_string().starts_with("spec: EOF"));
    }

    #[test]
    fn unknown_fields_of_a_newer_version_are_ignored() {
        let mut newer = whole();
        newer["flavour"] = "new".into();
        newer["kubernetes"]["flavour"] = json!({ "deep": [1] });
        newer["pools"][0]["nodes"][0]["flavour"] = 3.into();
        assert!(ClusterSpec::from_json(&newer.to_string()).is_err());
        assert_eq!(from_newer_value::<ClusterSpec>(newer).unwrap().to_json(), whole());
    }
}
