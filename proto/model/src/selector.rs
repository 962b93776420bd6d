//! Selects machines by the facts that they report.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, de::Error as _};
use serde_json::Value;

use crate::{check::Faults, is_default};

/// Valid link-layer address lengths in octets: Ethernet, EUI-64 and InfiniBand.
const MAC_OCTETS: [usize; 3] = [6, 8, 20];
/// Maximum number of MAC addresses, or of labels, in one selector.
const LIST_MAX: usize = 64;
/// The maximum length of a selector value, in bytes.
const TEXT_MAX: usize = 2048;
/// The valid keys of a machine selector, separated by commas.
const KEYS: &str = "uuid, mac, hostname, serial, asset, product, manufacturer, board-serial, label.NAME";

/// Selects machines by the hardware details that they report, such as a serial number or MAC
/// address. A machine must match every field that is set.
///
/// If a pool's selector is empty, no machine is assigned to the pool automatically. A machine then
/// needs a user's approval or the pool's token.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct Selector {
    /// SMBIOS UUID.
    #[serde(skip_serializing_if = "is_default")]
    pub uuid: String,
    /// Product serial number.
    #[serde(skip_serializing_if = "is_default")]
    pub serial: String,
    /// MAC addresses, at least one of which the machine must have. The cluster file may give a
    /// single string instead of a list.
    #[serde(rename = "mac", skip_serializing_if = "is_default", deserialize_with = "one_or_several")]
    #[schemars(extend("type" = ["array", "string"]))]
    pub macs: Vec<String>,
    /// Host name.
    #[serde(skip_serializing_if = "is_default")]
    pub hostname: String,
    /// Asset tag.
    #[serde(skip_serializing_if = "is_default")]
    pub asset: String,
    /// Product name.
    #[serde(skip_serializing_if = "is_default")]
    pub product: String,
    /// Manufacturer.
    #[serde(skip_serializing_if = "is_default")]
    pub manufacturer: String,
    /// Board serial number.
    #[serde(skip_serializing_if = "is_default")]
    pub board_serial: String,
    /// Labels that the machine must report with these values.
    #[serde(skip_serializing_if = "is_default")]
    pub labels: BTreeMap<String, String>,
}

fn one_or_several<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    let text = |value: Value| match value {
        Value::String(mac) => Ok(mac),
        other => Err(D::Error::custom(format!(
            "{other} is not a string, so YAML may have changed its value; put the MAC address in quotes"
        ))),
    };
    match Value::deserialize(deserializer)? {
        Value::Array(macs) => macs.into_iter().map(text).collect(),
        one => text(one).map(|mac| vec![mac]),
    }
}

impl Selector {
    /// Returns whether no field is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        is_default(self)
    }

    /// Converts the UUID, host name and MAC addresses to the form that machines report: lower case,
    /// with colons. InfiniBand addresses are reduced to their last 8 octets, the port GUID.
    pub fn normalise(&mut self) {
        for text in [&mut self.uuid, &mut self.hostname].into_iter().chain(&mut self.macs) {
            *text = text.trim().to_ascii_lowercase();
        }
        for mac in &mut self.macs {
            let octets: Vec<&str> = mac.split([':', '-']).collect();
            *mac = octets[if octets.len() == 20 { 12 } else { 0 }..].join(":");
        }
    }

    /// Records errors for values that are too long or can never match. `field` is the selector's
    /// path.
    pub fn check(&self, field: &str, faults: &mut Faults) {
        let Self { uuid, serial, macs, hostname, asset, product, manufacturer, board_serial, labels } = self;
        if macs.len().max(labels.len()) > LIST_MAX {
            faults.add(field, format!("has a list of more than {LIST_MAX} entries"));
        }
        let texts = [uuid, serial, hostname, asset, product, manufacturer, board_serial];
        let mut texts = texts.into_iter().chain(labels.iter().flat_map(|(key, value)| [key, value]));
        if texts.any(|text| text.len() > TEXT_MAX) {
            faults.add(field, format!("has a value of more than {TEXT_MAX} bytes"));
        }
        for mac in macs.iter().filter(|mac| !is_mac(mac)) {
            faults
                .add(&format!("{field}.mac"), format!("{mac:?} is not a MAC address; write it like 52:54:00:12:34:56"));
        }
    }

    /// Formats the selector as `KEY=VALUE` terms, which [`Selector::from_terms`] parses.
    #[must_use]
    pub fn terms(&self) -> Vec<String> {
        let mut own = self.clone();
        let single = own.texts().into_iter().filter(|(_, value)| !value.is_empty());
        let single = single.map(|(key, value)| format!("{key}={value}"));
        let macs = self.macs.iter().map(|mac| format!("mac={mac}"));
        let labels = self.labels.iter().map(|(key, value)| format!("label.{key}={value}"));
        single.chain(macs).chain(labels).collect()
    }

    /// Parses a selector from `KEY=VALUE` terms.
    ///
    /// # Errors
    /// Returns a message if a term is malformed or has an unknown key.
    pub fn from_terms<T: AsRef<str>>(terms: &[T]) -> Result<Self, String> {
        let mut selector = Self::default();
        for term in terms.iter().map(AsRef::as_ref) {
            let wrong = || format!("{term:?} is not KEY=VALUE with one of the keys {KEYS}");
            let (key, value) = term.split_once('=').filter(|(_, value)| !value.is_empty()).ok_or_else(wrong)?;
            if let Some((_, text)) = selector.texts().into_iter().find(|(name, _)| *name == key) {
                value.clone_into(text);
            } else if key == "mac" {
                selector.macs.push(value.to_owned());
            } else {
                let label = key.strip_prefix("label.").filter(|label| !label.is_empty()).ok_or_else(wrong)?;
                selector.labels.insert(label.to_owned(), value.to_owned());
            }
        }
        selector.normalise();
        Ok(selector)
    }

    /// Returns the selector's string fields as `(key, value)` pairs. Excludes the MAC addresses and
    /// labels.
    fn texts(&mut self) -> [(&'static str, &mut String); 7] {
        [
            ("uuid", &mut self.uuid),
            ("serial", &mut self.serial),
            ("hostname", &mut self.hostname),
            ("asset", &mut self.asset),
            ("product", &mut self.product),
            ("manufacturer", &mut self.manufacturer),
            ("board-serial", &mut self.board_serial),
        ]
    }
}

/// Returns whether `text` is a MAC address, with colons or hyphens and in either case.
fn is_mac(text: &str) -> bool {
    let octets: Vec<&str> = text.trim().split([':', '-']).collect();
    let is_octet = |octet: &&str| octet.len() == 2 && octet.bytes().all(|byte| byte.is_ascii_hexdigit());
    MAC_OCTETS.contains(&octets.len()) && octets.iter().all(is_octet)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_macs(macs: &[&str]) -> Selector {
        Selector { macs: macs.iter().map(|mac| (*mac).to_owned()).collect(), ..Selector::default() }
    }

    fn faults(selector: &Selector) -> Vec<String> {
        let mut faults = Faults::default();
        selector.check("spec.pools[0].match", &mut faults);
        faults.0.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn macs_are_normalised_to_lower_case_with_colons() {
        let mut selector = mk_macs(&["52-54-00-AB-CD-EF", " 52:54:00:ab:cd:01 "]);
        assert_eq!(faults(&selector), Vec::<String>::new());
        selector.normalise();
        assert_eq!(selector.macs, ["52:54:00:ab:cd:ef", "52:54:00:ab:cd:01"]);
    }

    #[test]
    fn error_for_a_non_string_mac_address_suggests_quoting_it() {
        for bad in ["{\"mac\":1122334455}", "{\"mac\":[\"52:54:00:12:34:56\",1122334455]}", "{\"mac\":null}"] {
            let error_text = serde_json::from_str::<Selector>(bad).unwrap_err().to_string();
            assert!(error_text.contains("in quotes"), "{error_text}");
        }
    }

    #[test]
    fn malformed_mac_is_rejected_with_field_path() {
        for bad in ["", "52:54:00:ab:cd", "52:54:00:ab:cd:eg", "525400abcdef", "52:54:0:ab:cd:ef"] {
            let error_text = faults(&mk_macs(&[bad])).concat();
            assert!(
                error_text.starts_with("spec.pools[0].match.mac: ") && error_text.contains("52:54:00:12:34:56"),
                "{error_text}"
            );
        }
    }

    #[test]
    fn selector_round_trips_through_key_value_terms() {
        let terms = ["uuid=u", "serial=S1", "board-serial=b=1", "mac=52:54:00:12:34:ab", "label.rack=r1"];
        assert_eq!(Selector::from_terms(&terms).unwrap().terms(), terms);
        assert_eq!(Selector::from_terms(&["mac=52-54-00-12-34-AB"]).unwrap().macs, ["52:54:00:12:34:ab"]);
        for wrong in ["colour=red", "serial", "serial=", "=x", "label.=x"] {
            assert!(Selector::from_terms(&[wrong]).unwrap_err().contains("board-serial"), "{wrong}");
        }
    }

    #[test]
    fn oversized_selector_is_rejected() {
        assert_eq!(faults(&mk_macs(&["52:54:00:ab:cd:ef"; LIST_MAX + 1])).len(), 1);
        assert_eq!(faults(&Selector { serial: "x".repeat(TEXT_MAX + 1), ..Selector::default() }).len(), 1);
    }
}
