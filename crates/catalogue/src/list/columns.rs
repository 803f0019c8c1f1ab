//! The keys of a catalogue, and how the columns of the usual price exports map to them.

use bigfleet_input::shown;

/// Each key, and its other spellings in lower case without punctuation.
pub(super) const KEYS: [(&str, &[&str]); 17] = [
    ("instance_type", &["instancetype", "type", "machinetype", "instance", "apiname"]),
    ("name", &[]),
    ("cpu", &["cpus", "vcpu", "vcpus", "cores"]),
    ("memory", &["mem", "ram", "instancememory"]),
    ("memory_gib", &["memorygib", "memorygb", "memorygi", "ramgib", "ramgb"]),
    ("gpu", &["gpus"]),
    ("pods", &["maxpods"]),
    (
        "price",
        &[
            "priceperhour",
            "hourlyprice",
            "ondemand",
            "ondemandprice",
            "priceusd",
            "cost",
            "costperhour",
            "linuxondemandcost",
            "priceperunit",
        ],
    ),
    ("spot_price", &["spotprice", "spot", SPOT_AVERAGE, SPOT_MINIMUM]),
    ("capacity_type", &["capacitytype"]),
    ("zones", &["zone"]),
    ("arch", &["architecture"]),
    ("count", &[]),
    ("interruption_probability", &["interruptionprobability"]),
    ("resources", &[]),
    ("allocatable", &[]),
    ("labels", &[]),
];
const SPOT_AVERAGE: &str = "linuxspotaveragecost";
const SPOT_MINIMUM: &str = "linuxspotminimumcost";
/// AWS's price list has a row for each way to buy a type. These are the cells of the row for an ordinary Linux instance.
const ORDINARY: [(&str, &str); 8] = [
    ("termtype", "ondemand"),
    ("unit", "hrs"),
    ("tenancy", "shared"),
    ("operatingsystem", "linux"),
    ("preinstalledsw", "na"),
    ("capacitystatus", "used"),
    ("marketoption", "ondemand"),
    ("locationtype", "awsregion"),
];

fn plain(text: &str) -> String {
    text.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_lowercase()
}

pub(super) fn key(text: &str) -> Option<&'static str> {
    let plain = plain(text);
    KEYS.iter().find(|(key, others)| *key == plain || others.contains(&&*plain)).map(|(key, _)| *key)
}

pub(super) fn is_header(cells: &[String]) -> bool {
    let has = |wanted: [&str; 2]| cells.iter().any(|cell| key(cell).is_some_and(|key| wanted.contains(&key)));
    has(["instance_type", "name"]) && has(["price", "spot_price"]) && !cells.concat().contains(':')
}

/// The meaning of a table's header.
pub(super) struct Columns {
    pub(super) keys: Vec<Option<&'static str>>,
    /// The names of the columns that are not read.
    pub(super) ignored: Vec<String>,
    /// Columns of AWS's price list, each with the value of the rows that count.
    filters: Vec<(usize, &'static str)>,
    currency: Option<usize>,
}

impl Columns {
    /// # Errors
    /// Two columns mean the same.
    pub(super) fn of(header: &[String]) -> Result<Self, String> {
        let position = |wanted: &str| header.iter().position(|name| plain(name) == wanted);
        let mut keys = Vec::from_iter(header.iter().map(|name| key(name)));
        if let (Some(_), Some(minimum)) = (position(SPOT_AVERAGE), position(SPOT_MINIMUM)) {
            keys[minimum] = None;
        }
        for (at, key) in keys.iter().enumerate() {
            if let Some((first, key)) = keys[..at].iter().position(|other| other == key).zip(*key) {
                let (first, second) = (shown(&header[first]), shown(&header[at]));
                return Err(format!("the columns {first} and {second} both give {key}; remove one"));
            }
        }
        let of_aws = ORDINARY.iter().filter(|_| position("priceperunit").is_some());
        let filters = Vec::from_iter(of_aws.filter_map(|(name, value)| Some((position(name)?, *value))));
        let ignored = header.iter().zip(&keys).filter(|(name, key)| !name.is_empty() && key.is_none());
        // AWS's list has 80 other columns, none of which a user has chosen.
        let ignored = ignored.filter(|_| filters.is_empty()).map(|(name, _)| shown(name)).collect();
        Ok(Self { keys, ignored, filters, currency: position("currency") })
    }

    /// Whether a row is about a machine that a cluster would use.
    ///
    /// # Errors
    /// Its price is not in US dollars.
    pub(super) fn selects(&self, cells: &[String]) -> Result<bool, String> {
        let cell = |at: usize| cells.get(at).map_or("", String::as_str);
        match self.currency.map(cell).filter(|currency| !["", "usd"].contains(&&*plain(currency))) {
            Some(other) => Err(format!("the currency is {}; convert the prices to USD", shown(other))),
            None => Ok(self.filters.iter().all(|(at, value)| plain(cell(*at)) == *value)),
        }
    }
}

/// Kubernetes' name for an architecture. `None` for one such as `64-bit`, which does not say whether it is Arm.
///
/// # Errors
/// The text is no architecture.
pub(super) fn architecture(text: &str) -> Result<Option<&'static str>, String> {
    const NAMES: [(&str, &[&str]); 5] = [
        ("arm64", &["arm", "aarch64"]),
        ("amd64", &["amd64", "x86", "x64", "i386"]),
        ("ppc64le", &["ppc64le"]),
        ("riscv64", &["riscv64"]),
        ("s390x", &["s390x"]),
    ];
    let plain = plain(text);
    match NAMES.iter().find(|(_, parts)| parts.iter().any(|part| plain.contains(part))) {
        Some((name, _)) => Ok(Some(name)),
        None if plain.ends_with("64bit") => Ok(None),
        None => Err(format!("{} is not an architecture; use amd64 or arm64", shown(text))),
    }
}
