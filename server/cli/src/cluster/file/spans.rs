//! Maps the values of a YAML document to their source locations.

use std::{collections::BTreeMap, fmt};

use serde::{
    Deserialize, Deserializer,
    de::{MapAccess, SeqAccess, Visitor},
};
use serde_saphyr::{Location, Spanned};

/// The source spans of a value's children: by key for a mapping, by index for a sequence. Empty for
/// a scalar.
#[derive(Debug, Default)]
pub(super) struct Spans(BTreeMap<String, Child>);

#[derive(Debug)]
struct Child {
    /// The location of its key. `None` in a sequence.
    key: Option<Location>,
    value: Spanned<Spans>,
}

/// Returns the spans of all values in `text`, or no spans if it cannot be parsed.
pub(super) fn parse_spans(text: &str) -> Spans {
    serde_saphyr::from_str(text).unwrap_or_default()
}

impl Spans {
    /// Returns the location of the value at a path such as `spec.pools[0].name`, falling back to
    /// its nearest ancestor. For a value that starts below its key, returns that of the key.
    pub(super) fn find(&self, path: &str) -> Option<Location> {
        let (mut inside, mut found, mut rest) = (self, None, path);
        while !rest.is_empty() {
            // A key may contain dots, as a sysctl or the name of a VLAN does.
            let splits = rest.rmatch_indices(['.', '[']).map(|(at, _)| (&rest[..at], &rest[at + 1..]));
            let child = |(part, after): (&str, _)| Some((inside.0.get(part.trim_end_matches(']'))?, after));
            let Some((Child { key, value }, after)) = [(rest, "")].into_iter().chain(splits).find_map(child) else {
                break;
            };
            let location = key.filter(|key| key.line() < value.referenced.line()).unwrap_or(value.referenced);
            (inside, found, rest) = (&value.value, Some(location), after);
        }
        found
    }
}

impl<'de> Deserialize<'de> for Spans {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(SpansVisitor)
    }
}

struct SpansVisitor;

impl<'de> Visitor<'de> for SpansVisitor {
    type Value = Spans;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Spans, A::Error> {
        let mut key_spans = Spans::default();
        while let Some((key, value)) = map.next_entry::<Spanned<String>, _>()? {
            key_spans.0.insert(key.value, Child { key: Some(key.referenced), value });
        }
        Ok(key_spans)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Spans, A::Error> {
        let mut key_spans = Spans::default();
        while let Some(value) = items.next_element()? {
            key_spans.0.insert(key_spans.0.len().to_string(), Child { key: None, value });
        }
        Ok(key_spans)
    }

    fn visit_str<E>(self, _: &str) -> Result<Spans, E> {
        Ok(Spans::default())
    }

    fn visit_bool<E>(self, _: bool) -> Result<Spans, E> {
        Ok(Spans::default())
    }

    fn visit_i64<E>(self, _: i64) -> Result<Spans, E> {
        Ok(Spans::default())
    }

    fn visit_u64<E>(self, _: u64) -> Result<Spans, E> {
        Ok(Spans::default())
    }

    fn visit_f64<E>(self, _: f64) -> Result<Spans, E> {
        Ok(Spans::default())
    }

    fn visit_unit<E>(self) -> Result<Spans, E> {
        Ok(Spans::default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_leads_to_its_line_also_if_the_last_key_has_dots() {
        let spans = parse_spans("pools:\n- sysctls:\n    vm.swappiness: 1\n    net.ipv4.ip_forward: 0\n");
        let line = |path| spans.find(path).map(|location| location.line());
        assert_eq!(line("pools[0].sysctls.net.ipv4.ip_forward"), Some(4));
        assert_eq!(line("pools[0].sysctls.unknown"), line("pools[0].sysctls"));
    }

    #[test]
    fn path_of_a_block_leads_to_its_key() {
        let spans = parse_spans("vlans:\n  eno1: {}\n  eno1.20:\n    id: 20\n    auth:\n      method: tls\n    7: x\n");
        let position = |path| spans.find(path).map(|location| (location.line(), location.column()));
        assert_eq!(position("vlans"), Some((1, 1)));
        assert_eq!(position("vlans.eno1.20.id"), Some((4, 9)));
        assert_eq!(position("vlans.eno1.20.auth"), Some((5, 5)));
    }
}
