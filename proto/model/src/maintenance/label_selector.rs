//! Kubernetes label selectors in the syntax of `kubectl --selector`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::names::{is_label_key, is_label_value};

/// The maximum length of a selector, which is stored with each node that it applies to.
const BYTES_MAX: usize = 512;

/// A valid label selector, such as `app=web,tier in (a,b),!canary`. The empty selector matches every
/// object.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct LabelSelector(String);

/// One comma-separated part of a selector.
struct Requirement<'a> {
    key: &'a str,
    /// The values to compare the label with, or `None` if only its existence is tested.
    values: Option<Vec<&'a str>>,
    is_negated: bool,
}

impl<'a> Requirement<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let (key, values, is_negated) = if let Some((head, list)) = text.split_once('(') {
            let (key, operator) = head.trim_end().rsplit_once(' ').filter(|it| matches!(it.1, "in" | "notin"))?;
            (key, Some(list.strip_suffix(')')?.split(',').map(str::trim).collect::<Vec<_>>()), operator == "notin")
        } else if let Some((key, value)) = text.split_once("!=") {
            (key, Some(vec![value.trim()]), true)
        } else if let Some((key, value)) = text.split_once("==").or_else(|| text.split_once('=')) {
            (key, Some(vec![value.trim()]), false)
        } else {
            (text.strip_prefix('!').unwrap_or(text), None, text.starts_with('!'))
        };
        let key = key.trim();
        let has_valid_values = values.iter().flatten().all(|value| is_label_value(value));
        (is_label_key(key) && has_valid_values).then_some(Self { key, values, is_negated })
    }
}

fn requirements(text: &str) -> Option<Vec<Requirement<'_>>> {
    if text.is_empty() {
        return Some(Vec::new());
    }
    let (mut all, mut start, mut is_in_list) = (Vec::new(), 0, false);
    for (at, ch) in text.char_indices() {
        is_in_list = (is_in_list || ch == '(') && ch != ')';
        if ch == ',' && !is_in_list {
            all.push(Requirement::parse(text[start..at].trim())?);
            start = at + 1;
        }
    }
    all.push(Requirement::parse(text[start..].trim())?);
    Some(all)
}

impl TryFrom<String> for LabelSelector {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        if text.len() > BYTES_MAX || requirements(&text).is_none() {
            return Err(format!(
                "must be a label selector of at most {BYTES_MAX} bytes, such as app=web,tier in (a,b)"
            ));
        }
        Ok(Self(text))
    }
}

impl LabelSelector {
    /// Returns the selector's text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns whether the selector matches an object's `metadata.labels`.
    #[must_use]
    pub fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        requirements(&self.0).iter().flatten().all(|requirement| {
            let is_listed = |value: &str| requirement.values.as_ref().is_none_or(|all| all.contains(&value));
            labels.get(requirement.key).map(String::as_str).is_some_and(is_listed) != requirement.is_negated
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selectors_match_labels_as_in_kubernetes() {
        let labels = BTreeMap::from(
            [("app", "web"), ("example.com/tier", "a")].map(|(key, value)| (key.to_owned(), value.to_owned())),
        );
        let matches = |text: &str| LabelSelector::try_from(text.to_owned()).unwrap().matches(&labels);
        for text in ["", "app", "app = web", "app==web,!canary", "example.com/tier in (a, b),x!=y", "x notin (y)"] {
            assert!(matches(text), "{text}");
        }
        for text in ["!app", "app=db", "app!=web", "app,x", "app notin (db,web)", "x in (y)", "x="] {
            assert!(!matches(text), "{text}");
        }
    }

    #[test]
    fn malformed_selectors_are_rejected() {
        for bad in [",", "a,", "=b", "a b", "a=b=c", "a in (b", "a of (b)", "a=b&watch=true", "a/b/c", "!!a", "é"] {
            assert!(LabelSelector::try_from(bad.to_owned()).is_err(), "{bad}");
        }
    }
}
