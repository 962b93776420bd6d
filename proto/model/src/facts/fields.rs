//! The `fields!` macro, which generates a struct with its JSON form, size limits and display rows.

use std::collections::BTreeMap;

use super::{Dropped, Finding};
use crate::certificates::CertificateValidity;
use crate::claim::{CLAIM_MAX, TEXT_MAX, clip_to};
use crate::configuration::config_map::Flag;
use crate::configuration::difference::Difference;
use crate::configuration::encryption::KeyFingerprint;
use crate::conversion::{EtcdLayout, KUBELET_CONFIGURATION_MAX, Layout};
use crate::document::INTEGER_MAX;
use crate::install::disk::Disk;

/// The maximum length of a flag's value in a [`Layout`], in bytes. A list of cipher suites has about 800.
const FLAG_VALUE_MAX: usize = 1024;
/// The maximum number of obstacles in a [`Layout`].
const OBSTACLES_MAX: usize = 8;

/// A label and a value for display. The value is untrusted, so callers must escape control and
/// invisible characters before printing it.
pub type Row = (&'static str, String);

/// Defines a struct of values that a machine reports about itself.
///
/// Write each field as `name: Type = label`. `label` is the field's display name, and an empty label
/// hides the field. With `label => words`, the fixed text `words` is displayed instead of the value.
macro_rules! fields {
    ($(#[$doc:meta])* pub struct $name:ident {
        $($(#[$field_doc:meta])* $field:ident: $type:ty = $label:literal $(=> $words:literal)?,)*
    }) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
        #[serde(deny_unknown_fields, rename_all = "camelCase", default)]
        pub struct $name {
            $(
                $(#[$field_doc])*
                #[serde(skip_serializing_if = "is_default")]
                pub $field: $type,
            )*
        }

        impl $name {
            /// Returns the display rows in field order, omitting empty fields.
            #[must_use]
            pub fn rows(&self) -> Vec<Row> {
                let mut rows: Vec<Row> = Vec::new();
                $(if !is_default(&self.$field) {
                    rows.extend(self.$field.display_rows().into_iter()$(.map(|_| $words.to_owned()))?.map(|text| ($label, text)));
                })*
                rows.retain(|(label, _)| !label.is_empty());
                rows
            }

            /// Truncates lists and strings to the limits of the replicated state, so that a machine
            /// cannot exhaust the servers' memory.
            #[must_use]
            pub fn bounded(self) -> Self {
                self.cut(STORED_LIST_MAX)
            }

            fn cut(mut self, list_max: usize) -> Self {
                $(self.$field.cut(list_max);)*
                self
            }

            /// Returns the value of each field.
            #[allow(dead_code, reason = "only the facts are refused, rather than truncated, if a value is too large")]
            fn values(&self) -> impl Iterator<Item = &dyn Value> {
                [$(&self.$field as &dyn Value),*].into_iter()
            }
        }
    };
}
pub(super) use fields;

/// A type that can be used for a field in `fields!`.
pub(super) trait Value {
    /// Returns the text of each display row. Most types have one row.
    fn display_rows(&self) -> Vec<String>;

    /// Returns all strings in the value.
    fn texts(&self) -> Vec<&str>;

    /// Returns the number of entries in a collection, or 1 for other types.
    fn entries(&self) -> usize {
        1
    }

    /// Truncates lists to `list_max` entries and strings to their length limits, and clamps numbers.
    fn cut(&mut self, list_max: usize);
}

impl Value for String {
    fn display_rows(&self) -> Vec<String> {
        vec![self.clone()]
    }

    fn texts(&self) -> Vec<&str> {
        vec![self.as_str()]
    }

    fn cut(&mut self, _: usize) {
        if self.len() > CLAIM_MAX {
            *self = clip_to(self, CLAIM_MAX);
        }
    }
}

/// Implements `Value` for fixed-size types that contain no strings.
macro_rules! fixed_size {
    ($($type:ty: $display_rows:expr $(=> $clamp:expr)?),*) => {$(
        impl Value for $type {
            fn display_rows(&self) -> Vec<String> {
                vec![$display_rows(self)]
            }

            fn texts(&self) -> Vec<&str> {
                Vec::new()
            }

            fn cut(&mut self, _: usize) {
                $(*self = $clamp(*self);)?
            }
        }
    )*};
}
fixed_size!(bool: yes_or_no, u16: u16::to_string, u32: u32::to_string, u64: u64::to_string => clamp_unsigned, i64: i64::to_string => clamp_signed);

fn clamp_unsigned(number: u64) -> u64 {
    number.min(INTEGER_MAX)
}

/// Limits a number to the range that every client can decode from a `google.protobuf.Struct`.
pub(super) fn clamp_signed(number: i64) -> i64 {
    number.clamp(-INTEGER_MAX.cast_signed(), INTEGER_MAX.cast_signed())
}

fn yes_or_no(is: &bool) -> String {
    if *is { "yes" } else { "no" }.to_owned()
}

impl<T: Value> Value for Vec<T> {
    fn display_rows(&self) -> Vec<String> {
        vec![self.iter().flat_map(T::display_rows).collect::<Vec<_>>().join(", ")]
    }

    fn texts(&self) -> Vec<&str> {
        self.iter().flat_map(T::texts).collect()
    }

    fn entries(&self) -> usize {
        self.len()
    }

    fn cut(&mut self, list_max: usize) {
        self.truncate(list_max);
        self.iter_mut().for_each(|entry| entry.cut(list_max));
    }
}

impl<T: Value> Value for BTreeMap<String, T> {
    fn display_rows(&self) -> Vec<String> {
        let entries = self.iter().map(|(key, value)| format!("{key}={}", value.display_rows().concat()));
        entries.collect::<Vec<_>>().display_rows()
    }

    fn texts(&self) -> Vec<&str> {
        self.keys().map(String::as_str).chain(self.values().flat_map(T::texts)).collect()
    }

    fn entries(&self) -> usize {
        self.len()
    }

    fn cut(&mut self, list_max: usize) {
        let entries = std::mem::take(self).into_iter().take(list_max);
        *self = entries.map(|(key, value)| (clip_to(&key, CLAIM_MAX), value)).collect();
        self.values_mut().for_each(|value| value.cut(list_max));
    }
}

impl Value for Dropped {
    fn display_rows(&self) -> Vec<String> {
        vec![format!("{} {:?}", self.field, self.value)]
    }

    fn texts(&self) -> Vec<&str> {
        vec![self.field.as_str(), &self.value]
    }

    fn cut(&mut self, list_max: usize) {
        self.field.cut(list_max);
        self.value.cut(list_max);
    }
}

impl Value for Difference {
    fn display_rows(&self) -> Vec<String> {
        vec![self.to_string()]
    }

    fn texts(&self) -> Vec<&str> {
        std::iter::once(self.name.as_str()).chain(self.value.as_deref()).collect()
    }

    fn cut(&mut self, _: usize) {
        self.enforce_limits();
    }
}

/// Displays nothing. Truncation adds an obstacle, because a conversion must not copy a truncated setting.
impl Value for Layout {
    fn display_rows(&self) -> Vec<String> {
        Vec::new()
    }

    fn texts(&self) -> Vec<&str> {
        Vec::new()
    }

    fn cut(&mut self, list_max: usize) {
        let cut_flags = |flags: &mut Vec<Flag>| {
            flags.truncate(list_max);
            for Flag { name, value } in flags {
                name.cut(list_max);
                *value = clip_to(value, FLAG_VALUE_MAX);
            }
        };
        let before = self.clone();
        self.pki_directory.cut(list_max);
        if let Some(kubelet) = &mut self.kubelet {
            kubelet.configuration = clip_to(&kubelet.configuration, KUBELET_CONFIGURATION_MAX);
            cut_flags(&mut kubelet.flags);
        }
        if let Some(EtcdLayout { name, version, data_directory, peer_url, ca_pins, flags }) = self.etcd.as_deref_mut() {
            [name, version, data_directory, peer_url].into_iter().for_each(|text| text.cut(list_max));
            ca_pins.cut(list_max);
            cut_flags(flags);
        }
        if *self != before {
            self.obstacles.insert(0, "the settings of the kubelet or of etcd are too large: shorten them".to_owned());
        }
        self.obstacles.truncate(OBSTACLES_MAX);
        self.obstacles.iter_mut().for_each(|text| *text = clip_to(text, TEXT_MAX));
    }
}

impl Value for KeyFingerprint {
    fn display_rows(&self) -> Vec<String> {
        self.name.display_rows()
    }

    fn texts(&self) -> Vec<&str> {
        vec![self.resources.as_str(), &self.provider, &self.name, &self.fingerprint]
    }

    fn cut(&mut self, list_max: usize) {
        self.resources = clip_to(&self.resources, TEXT_MAX);
        [&mut self.provider, &mut self.name, &mut self.fingerprint].into_iter().for_each(|text| text.cut(list_max));
    }
}

impl Value for crate::virtual_ip::Status {
    fn display_rows(&self) -> Vec<String> {
        let state = match (self.held, self.running) {
            (true, _) => "held",
            (false, true) => "standby",
            (false, false) => "not running",
        };
        let problem = if self.problem.is_empty() { String::new() } else { format!(": {}", self.problem) };
        vec![format!("{} ({state}{problem})", self.address)]
    }

    fn texts(&self) -> Vec<&str> {
        vec![self.mac.as_str(), &self.problem]
    }

    fn cut(&mut self, list_max: usize) {
        self.mac.cut(list_max);
        self.peers.truncate(list_max);
        self.problem = clip_to(&self.problem, TEXT_MAX);
    }
}

impl Value for CertificateValidity {
    fn display_rows(&self) -> Vec<String> {
        self.name.display_rows()
    }

    fn texts(&self) -> Vec<&str> {
        self.name.texts()
    }

    fn cut(&mut self, list_max: usize) {
        self.name.cut(list_max);
        self.ends_ms.cut(list_max);
        self.life_ms.cut(list_max);
    }
}

/// Displays each disk on its own row.
impl Value for Vec<Disk> {
    fn display_rows(&self) -> Vec<String> {
        self.iter().map(ToString::to_string).collect()
    }

    fn texts(&self) -> Vec<&str> {
        self.iter().flat_map(|it| [it.id.as_str(), &it.name, &it.model, &it.serial, &it.signature]).collect()
    }

    fn entries(&self) -> usize {
        self.len()
    }

    fn cut(&mut self, list_max: usize) {
        self.truncate(list_max);
        for Disk { id, name, model, serial, signature, size, .. } in self {
            size.cut(list_max);
            [id, name, model, serial, signature].into_iter().for_each(|text| text.cut(list_max));
        }
    }
}

/// Displays each failed preflight check on its own row. Limits each check's message and fix to `TEXT_MAX`
/// bytes.
impl Value for Vec<Finding> {
    fn display_rows(&self) -> Vec<String> {
        let severity = |finding: &Finding| if finding.fatal { "blocks the join" } else { "warning" };
        self.iter().map(|finding| format!("{}: {} ({})", finding.check, finding, severity(finding))).collect()
    }

    fn texts(&self) -> Vec<&str> {
        self.iter().flat_map(|finding| [finding.check.as_str(), &finding.message, &finding.fix]).collect()
    }

    fn cut(&mut self, list_max: usize) {
        // Keep the fatal findings first, so that warnings can't push them out.
        if self.len() > list_max {
            self.sort_by_key(|finding| !finding.fatal);
            self.truncate(list_max);
        }
        for finding in self {
            finding.check.cut(list_max);
            finding.fix = clip_to(&finding.fix, TEXT_MAX / 2);
            finding.message = clip_to(&finding.message, TEXT_MAX - finding.fix.len());
        }
    }
}
