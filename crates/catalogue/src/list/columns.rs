//! The keys of a catalogue, and how the columns of the usual price exports map to them.

use bigfleet_input::{shown, some_of};

/// Columns that an error names.
pub(super) const MAX_NAMED_COLUMNS: usize = 20;

/// Each key, and its other spellings in lower case without punctuation.
pub(super) const KEYS: [(&str, &[&str]); 18] = [
    ("instance_type", &["instancetype", "type", "machinetype", "instance", "apiname"]),
    ("name", &[]),
    ("cpu", &["cpus", "vcpu", "vcpus", "cores"]),
    ("memory", &["mem", "ram", "instancememory"]),
    ("memory_gib", &["memorygib", "memorygb", "memorygi", "ramgib", "ramgb"]),
    ("memory_mib", &["memorymib"]),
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
/// Further names of columns, without their units. They count only if no other column gives the key.
const OTHER_NAMES: [(&str, &[&str]); 9] = [
    ("instance_type", &["instancename", "machine", "vmsize", "vmtype", "armskuname", "servertype", "flavor"]),
    ("cpu", &["cpucores", "cpucount", "vcpucount", "numberofcpus", "numberofvcpus", "numberofcores"]),
    ("memory", &["memorysize", "ramsize"]),
    ("gpu", &["gpucount", "numberofgpus"]),
    (
        "price",
        &[
            "rate",
            "pricing",
            "ondemandrate",
            "ondemandcost",
            "ondemandpricing",
            "listprice",
            "retailprice",
            "unitprice",
            "payasyougo",
        ],
    ),
    ("spot_price", &["spotrate", "spotcost", "spotpricing", "preemptibleprice"]),
    ("zones", &["az", "availabilityzone", "availabilityzones", "zonename"]),
    ("capacity_type", &["lifecycle", "purchaseoption"]),
    ("arch", &["cpuarch", "cpuarchitecture"]),
];
/// The words of a header that say that a price is in dollars an hour, for Linux. Any other word may mean another price.
const PRICE_UNITS: [&str; 12] =
    ["usd", "us", "dollars", "dollar", "per", "an", "in", "hour", "hourly", "hr", "h", "linux"];
const MEMORY_UNITS: [(&str, &str); 6] = [
    ("gib", "memory_gib"),
    ("gb", "memory_gib"),
    ("gi", "memory_gib"),
    ("mib", "memory_mib"),
    ("mb", "memory_mib"),
    ("mi", "memory_mib"),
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
/// The names of rows that a spreadsheet computes from the others.
const SUMMARIES: [&str; 9] =
    ["total", "totals", "subtotal", "grandtotal", "sum", "average", "avg", "mean", "median"];

fn plain(text: &str) -> String {
    text.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_lowercase()
}

pub(super) fn key(text: &str) -> Option<&'static str> {
    let plain = plain(text);
    KEYS.iter().find(|(key, others)| *key == plain || others.contains(&&*plain)).map(|(key, _)| *key)
}

/// The key of a header that has a unit or a less usual name, such as `On-demand price [$/h]`.
fn key_without_unit(header: &str) -> Option<&'static str> {
    let lower = header.to_lowercase();
    let words =
        Vec::from_iter(lower.split(|one: char| !one.is_alphanumeric()).filter(|word| !word.is_empty()));
    let named = |units: &[&str]| {
        let name = String::from_iter(words.iter().filter(|word| !units.contains(word)).copied());
        let other = || OTHER_NAMES.iter().find(|(_, names)| names.contains(&&*name)).map(|(key, _)| *key);
        key(&name)
            .or_else(other)
            .or((name.is_empty() && (lower.contains('$') || words.contains(&"usd"))).then_some("price"))
    };
    let memory =
        || MEMORY_UNITS.iter().find(|(unit, _)| named(&[unit, "in"]) == Some("memory")).map(|(_, key)| *key);
    named(&[])
        .or_else(|| named(&PRICE_UNITS).filter(|key| key.ends_with("price")))
        .or_else(memory)
        .or_else(|| named(&["count", "cores", "vcpus"]).filter(|key| ["cpu", "gpu"].contains(key)))
}

/// The key of each column. An exact name wins over one with a unit, and two of the latter for one key are both not read.
fn keys(header: &[String]) -> Vec<Option<&'static str>> {
    let subject =
        |key: Option<&'static str>| key.map(|key| if key.starts_with("memory") { "memory" } else { key });
    // Names are compared without punctuation, which must not hide another currency.
    let header = Vec::from_iter(
        header.iter().map(|name| if name.contains(['€', '£', '¥', '₹', '¢']) { "" } else { name }),
    );
    let all = Vec::from_iter(header.iter().map(|name| key(name).or_else(|| key_without_unit(name))));
    let is_alone = |own| all.iter().filter(|other| subject(**other) == subject(own)).count() == 1;
    header.iter().zip(&all).map(|(name, own)| key(name).or(own.filter(|_| is_alone(*own)))).collect()
}

pub(super) fn is_header(cells: &[String]) -> bool {
    let keys = keys(cells);
    let has = |wanted: [&str; 2]| keys.iter().flatten().any(|key| wanted.contains(key));
    has(["instance_type", "name"]) && has(["price", "spot_price"]) && !cells.concat().contains(':')
}

/// Why a table whose first line has these cells has no header. `None` if no cell is a column's name.
pub(super) fn unknown_header(cells: &[String]) -> Option<String> {
    let keys = keys(cells);
    let names = |is_known: bool| {
        let own = cells.iter().zip(&keys).filter(|(name, key)| !name.is_empty() && key.is_some() == is_known);
        Some(some_of(Vec::from_iter(own.map(|(name, _)| shown(name))), MAX_NAMED_COLUMNS))
            .filter(|names| !names.is_empty())
    };
    Some(format!(
        "the header lacks the instance type or its price in dollars an hour. Understood: {}. Not understood: {}. Name the \
         columns name, cpu, memory and price",
        names(true)?,
        names(false).as_deref().unwrap_or("none"),
    ))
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
        let mut keys = keys(header);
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

    /// Whether a row holds a total or an average, which would otherwise be read as a machine of that size and price.
    pub(super) fn is_summary(&self, cells: &[String]) -> bool {
        let mut names =
            self.keys.iter().zip(cells).filter(|(key, _)| matches!(key, Some("instance_type" | "name")));
        names.any(|(_, name)| SUMMARIES.contains(&&*plain(name)) || name.to_lowercase().ends_with(" total"))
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
