//! Parses taints in the syntax of `kubectl taint`: `key=value:Effect` or `key:Effect`.

use std::str::FromStr;

use muster_model::names;

use super::inputs::Taint;

const EFFECTS: [&str; 3] = ["NoSchedule", "PreferNoSchedule", "NoExecute"];

/// The error returned when a string is not a valid taint.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a valid taint; write it like dedicated=gpu:NoSchedule (or PreferNoSchedule, NoExecute)")]
pub struct TaintError(String);

impl Taint {
    /// Returns the taint that kubeadm puts on control-plane nodes.
    #[must_use]
    pub fn control_plane_default() -> Self {
        Self { key: "node-role.kubernetes.io/control-plane".into(), value: None, effect: "NoSchedule".into() }
    }
}

impl FromStr for Taint {
    type Err = TaintError;

    fn from_str(text: &str) -> Result<Self, TaintError> {
        let bad = || TaintError(text.to_owned());
        let (what, effect) = text.rsplit_once(':').ok_or_else(bad)?;
        let (key, value) = what.split_once('=').map_or((what, None), |(key, value)| (key, Some(value)));
        if EFFECTS.contains(&effect) && names::is_label_key(key) && value.is_none_or(names::is_label_value) {
            let value = value.filter(|value| !value.is_empty()).map(str::to_owned);
            return Ok(Self { key: key.to_owned(), value, effect: effect.to_owned() });
        }
        Err(bad())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn taint_parsing_matches_kubectl() {
        let taint = |key: &str, value: Option<&str>, effect: &str| Taint {
            key: key.into(),
            value: value.map(str::to_owned),
            effect: effect.into(),
        };
        assert_eq!("dedicated=gpu:NoSchedule".parse(), Ok(taint("dedicated", Some("gpu"), "NoSchedule")));
        assert_eq!("example.com/x:NoExecute".parse(), Ok(taint("example.com/x", None, "NoExecute")));
        assert_eq!("x=:PreferNoSchedule".parse(), Ok(taint("x", None, "PreferNoSchedule")));
        for bad in [
            "",
            "x",
            "x:Never",
            ":NoSchedule",
            "a b:NoSchedule",
            "x=a,b:NoSchedule",
            "X Y/z:NoSchedule",
            "-x:NoSchedule",
        ] {
            assert!(bad.parse::<Taint>().is_err(), "{bad}");
        }
    }
}
