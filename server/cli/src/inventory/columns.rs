//! Maps inventory column names and keys, including those of other tools, to their meaning.

/// Maximum number of column names in one message.
const NAMED_MAX: usize = 12;
/// Maximum length of a column name in a message, in characters.
const NAME_MAX: usize = 40;

/// The machine attribute that a column holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ColumnKind {
    Name,
    Pool,
    /// A role or group from a third-party inventory, used to choose the machine's pool.
    Role,
    Address,
    ProviderId,
    /// The serial numbers of the disks for the OS image.
    DiskSerial,
    Mac,
    /// A hardware identifier, such as a serial number or UUID. Contains the machine selector key,
    /// such as `serial`.
    Identifier(&'static str),
    /// A descriptive hardware attribute, such as the manufacturer, whose value may not match the
    /// firmware's exactly. Contains the machine selector key, such as `manufacturer`.
    Detail(&'static str),
    /// A `label.NAME` column.
    Label,
    /// The machine's location. Contains the key of the Node label that it becomes.
    Location(&'static str),
    /// A `nodeLabel.KEY` column.
    NodeLabel,
}

/// The prefix of a column that holds a Node label.
pub(super) const NODE_LABEL: &str = "nodeLabel.";

/// The recognised column names for each [`ColumnKind`], in order of precedence and normalised by
/// [`normalise_key`]. Each list starts with the name used in Muster's native format.
const NAMES: [(ColumnKind, &str); 15] = [
    (
        ColumnKind::Name,
        "name metadataname nodename inventoryhostname hostname host node servername server machine devicename device \
         systemname computername rechnername fqdn networkinterfacesdhcphostname",
    ),
    (ColumnKind::Pool, "pool"),
    (ColumnKind::Role, "role roles roleslug deviceroleslug devicerole noderole groups group labels metadatalabelstype"),
    (
        ColumnKind::Address,
        "address ip ipv4 ipv4address ip4 primaryip4 primaryip4address primaryipv4 ipaddress ipaddr ipadresse primaryip \
         primaryipaddress nodeip specinterfacesdhcpipaddress networkinterfacesdhcpipaddress ipaddresses ipv6 ipv6address \
         primaryip6 primaryip6address primaryipv6",
    ),
    (ColumnKind::ProviderId, "providerid"),
    (ColumnKind::DiskSerial, "diskserial"),
    (
        ColumnKind::Identifier("serial"),
        "serial serialnumber serialno sn servicetag systemserial systemserialnumber productserial seriennummer \
         ansibleproductserial hardwareinfosystemserial statushardwaresystemvendorserialnumber",
    ),
    (
        ColumnKind::Identifier("uuid"),
        "uuid systemuuid hardwareuuid smbiosuuid productuuid ansibleproductuuid statusnodeinfosystemuuid",
    ),
    (ColumnKind::Identifier("board-serial"), "boardserial"),
    (ColumnKind::Detail("asset"), "asset"),
    (ColumnKind::Detail("product"), "product"),
    (ColumnKind::Detail("manufacturer"), "manufacturer"),
    (ColumnKind::Location("rack"), "rack rackname"),
    (ColumnKind::Location("topology.kubernetes.io/zone"), "zone"),
    (ColumnKind::Location("topology.kubernetes.io/region"), "region"),
];

/// Suffixes of MAC address column names, ignoring a trailing number.
const MAC_COLUMN_SUFFIXES: &str =
    "mac macs macaddress macaddresses macaddr macadresse hwaddr hwaddress hardwareaddress ethernetaddress";
/// Prefixes of words in a column or interface name that indicate a device other than the machine
/// itself, usually its BMC.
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

/// Returns the machine attribute that the column named `key` holds, and the column's rank. If
/// several columns hold the same attribute, the one with the lowest rank is used.
pub(super) fn column_kind(key: &str) -> Option<(ColumnKind, usize)> {
    for (prefix, kind) in [("label.", ColumnKind::Label), (NODE_LABEL, ColumnKind::NodeLabel)] {
        if key.get(..prefix.len()).is_some_and(|head| head.eq_ignore_ascii_case(prefix)) {
            return Some((kind, 0));
        }
    }
    let squashed = normalise_key(key);
    let rank = |names: &str| names.split_whitespace().position(|name| name == squashed);
    if let Some(known) = NAMES.iter().find_map(|(column_kind, names)| Some((*column_kind, rank(names)?))) {
        return Some(known);
    }
    let stem = squashed.trim_end_matches(|it: char| it.is_ascii_digit());
    let is_mac = MAC_COLUMN_SUFFIXES.split(' ').any(|end| stem.ends_with(end)) || stem == "portsaddress";
    // Prefer the boot interface, because a list of all interfaces may include a MAC that many
    // machines share.
    let is_nested = key.trim_end_matches('.').contains('.');
    let rank = usize::from(is_nested && !squashed.contains("boot"));
    (is_mac && !refers_to_other_device(key)).then_some((ColumnKind::Mac, rank))
}

/// Checks whether the column belongs to Muster's native inventory format.
pub(super) fn is_native_column(key: &str) -> bool {
    match column_kind(key) {
        Some((ColumnKind::Mac, _)) => normalise_key(key) == "mac",
        Some((ColumnKind::Role, _)) | None => false,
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
