//! Compares configuration values by meaning, because kubeadm rewrites the values that it reads.

use serde_json::Value;

use crate::duration::go_duration;

/// The suffixes of Kubernetes quantities, with their factors.
const SUFFIXES: [(&str, f64); 13] = [
    ("Ki", 1024.0),
    ("Mi", (1_u64 << 20) as f64),
    ("Gi", (1_u64 << 30) as f64),
    ("Ti", (1_u64 << 40) as f64),
    ("Pi", (1_u64 << 50) as f64),
    ("n", 1e-9),
    ("u", 1e-6),
    ("m", 1e-3),
    ("k", 1e3),
    ("M", 1e6),
    ("G", 1e9),
    ("T", 1e12),
    ("P", 1e15),
];
/// The relative difference up to which 2 numbers are equal. It only absorbs rounding errors.
const TOLERANCE: f64 = 1e-14;

/// Checks whether a value means the same as an absent field. `false` and `0` do not, because they
/// override the default of a field such as `failSwapOn`.
pub(crate) fn is_blank(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.is_empty() || (text != "0" && go_duration(text).is_some_and(|it| it.is_zero())),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.values().all(is_blank),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

/// Checks whether 2 values mean the same, such as `1m` and `1m0s`, or `1024Mi` and `1Gi`.
pub(crate) fn equivalent(one: &Value, other: &Value) -> bool {
    if one == other || (is_blank(one) && is_blank(other)) {
        return true;
    }
    match (one, other) {
        (Value::Object(fields), Value::Object(other_fields)) => {
            fields.keys().chain(other_fields.keys()).all(|name| equivalent(&one[name], &other[name]))
        }
        (Value::Array(items), Value::Array(other_items)) => {
            items.len() == other_items.len() && items.iter().zip(other_items).all(|(a, b)| equivalent(a, b))
        }
        // Without a unit, strings such as "1.1" and "1.10" may be versions.
        (Value::String(a), Value::String(b)) if a.parse::<f64>().is_ok() && b.parse::<f64>().is_ok() => false,
        (Value::String(a), Value::String(b)) if go_duration(a).is_some_and(|it| Some(it) == go_duration(b)) => true,
        _ => quantity(one).zip(quantity(other)).is_some_and(|(a, b)| (a - b).abs() <= a.abs() * TOLERANCE),
    }
}

fn quantity(value: &Value) -> Option<f64> {
    let Some(text) = value.as_str() else { return value.as_f64() };
    let with_suffix = SUFFIXES.iter().find_map(|(suffix, factor)| Some((text.strip_suffix(*suffix)?, *factor)));
    let (digits, factor) = with_suffix.unwrap_or((text, 1.0));
    digits.parse::<f64>().ok().map(|number| number * factor).filter(|number| number.is_finite())
}
