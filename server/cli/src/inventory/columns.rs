//! Maps inventory column names and keys, including those of other tools, to their meaning.

/// Maximum number of column names in one message.
const NAMED_MAX: usize = 12;
/// Maximum length of a column name in a message, in characters.
const NAME_MAX: usize = 40;

/// The machine attribute that a column holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Meaning {
    Name,
    Pool,
    /// A role or group in another tool, which may map to a pool.
    Role,
    Address,
    ProviderId,
    Mac,
    /// A selector key whose value is spelled the same in firmware and in inventories.
    Mark(&'static str),
    /// A selector key whose value other tools may spell differently, such as `Dell` for `Dell
    /// Inc.`.
    Detail(&'static str),
    /// A `label.NAME` column.
    Label,
}

/// Known column names for each meaning, normalised by [`normalise_key`]. The first is Muster's own name.
/// If a machine has several of these columns, the earliest in the list wins.
const NAMES: [(Meaning, &str); 11] = [
    (
        Meaning::Name,
        "name metadataname nodename inventoryhostname hostname host node servername server machine devicename device \
         systemname computername rechnername fqdn networkinterfacesdhcphostname",
    ),
    (Meaning::Pool, "pool"),
    (Meaning::Role, "role roles roleslug deviceroleslug devicerole noderole groups group labels metadatalabelstype"),
    (
        Meaning::Address,
        "address ip ipv4 ipv4address ip4 primaryip4 primaryip4address primaryipv4 ipaddress ipaddr ipadresse primaryip \
         primaryipaddress nodeip specinterfacesdhcpipaddress networkinterfacesdhcpipaddress ipaddresses ipv6 ipv6address \
         primaryip6 primaryip6address primaryipv6",
    ),
    (Meaning::ProviderId, "providerid"),
    (
        Meaning::Mark("serial"),
        "serial serialnumber serialno sn servicetag systemserial systemserialnumber productserial seriennummer \
         ansibleproductserial hardwareinfosystemserial statushardwaresystemvendorserialnumber",
    ),
    (
        Meaning::Mark("uuid"),
        "uuid systemuuid hardwareuuid smbiosuuid productuuid ansibleproductuuid statusnodeinfosystemuuid",
    ),
    (Meaning::Mark("board-serial"), "boardserial"),
    (Meaning::Detail("asset"), "asset"),
    (Meaning::Detail("product"), "product"),
    (Meaning::Detail("manufacturer"), "manufacturer"),
];

/// Suffixes of MAC address column names, ignoring a trailing number.
const MAC_COLUMN_SUFFIXES: &str =
    "mac macs macaddress macaddresses macaddr macadresse hwaddr hwaddress hardwareaddress ethernetaddress";
/// Word prefixes that mark an address as belonging to another device, usually a BMC.
const OTHER_DEVICE_PREFIXES: &str = "bmc ipmi idrac drac ilo imm xcc cimc irmc oob redfish mgmt management power switch gateway peer \
                         lldp connected sp_ pm_";

/// Normalises a key to lower-case ASCII letters and digits.
pub(super) fn normalise_key(key: &str) -> String {
    key.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_ascii_lowercase()
}

/// Checks whether a column or interface name refers to another device, such as a BMC.
pub(super) fn refers_to_other_device(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let mut words = name.split_inclusive(|it: char| !it.is_ascii_alphanumeric());
    words.any(|word| OTHER_DEVICE_PREFIXES.split_whitespace().any(|other| word.starts_with(other)))
}

/// Returns a column's meaning and its rank among columns with the same meaning. The lowest rank
/// wins.
pub(super) fn meaning(key: &str) -> Option<(Meaning, usize)> {
    if key.get(.."label.".len()).is_some_and(|head| head.eq_ignore_ascii_case("label.")) {
        return Some((Meaning::Label, 0));
    }
    let squashed = normalise_key(key);
    let rank = |names: &str| names.split_whitespace().position(|name| name == squashed);
    if let Some(known) = NAMES.iter().find_map(|(meaning, names)| Some((*meaning, rank(names)?))) {
        return Some(known);
    }
    let stem = squashed.trim_end_matches(|it: char| it.is_ascii_digit());
    let is_mac = MAC_COLUMN_SUFFIXES.split(' ').any(|end| stem.ends_with(end)) || stem == "portsaddress";
    // Prefer the boot interface, because a list of all interfaces may include a MAC that many
    // machines share.
    let is_nested = key.trim_end_matches('.').contains('.');
    let rank = usize::from(is_nested && !squashed.contains("boot"));
    (is_mac && !refers_to_other_device(key)).then_some((Meaning::Mac, rank))
}

/// Checks whether the column belongs to Muster's native inventory format.
pub(super) fn is_native_column(key: &str) -> bool {
    match meaning(key) {
        Some((Meaning::Mac, _)) => normalise_key(key) == "mac",
        Some((Meaning::Role, _)) | None => false,
        Some((_, rank)) => rank == 0 || normalise_key(key) == "hostname",
    }
}

/// Formats a truncated list of column names for a message.
pub(super) fn format_column_names<'a>(keys: impl IntoIterator<Item = &'a str>) -> String {
    let keys: Vec<&str> = keys.into_iter().filter(|key| !key.is_empty()).collect();
    let named: Vec<String> = keys.iter().take(NAMED_MAX).map(|key| key.chars().take(NAME_MAX).collect()).collect();
    let more = keys.len() - named.len();
    if more == 0 { named.join(", ") } else { format!("{} and {more} more", named.join(", ")) }
}
