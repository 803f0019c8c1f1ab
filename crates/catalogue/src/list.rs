//! The instance types that can be bought, with their sizes and prices.
//!
//! The fake cloud's classes, a plain list and a table are one format: entries whose keys have several spellings.

mod columns;
mod table;

use std::borrow::Cow;
use std::collections::BTreeMap;

use bigfleet_input::{Limits, Node, Refused, shown, some_of};
use bigfleet_types::attributes::{self, Hardware};
use bigfleet_types::{CapacityType, NanoDollars, Probability, Resources, Rounding, keys};

use self::columns::{Columns, KEYS, key};
use crate::{Labels, parse_capacity_type};

const MAX_ENTRIES: usize = 50_000;
/// The prefix of the labels of an instance type on AWS.
pub const AWS_PREFIX: &str = "karpenter.k8s.aws/instance-";
/// The same in EKS Auto Mode.
pub const AUTO_MODE_PREFIX: &str = "eks.amazonaws.com/instance-";

/// No machine has less; a smaller amount of memory lacks its unit.
const MIN_MEMORY: &str = "1Mi";
/// Types without a price that a report names.
const MAX_NAMED: usize = 50;

/// Machines of one type, capacity type and price.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Entry {
    /// The instance type.
    pub instance_type: String,
    /// How they are paid for.
    pub capacity_type: CapacityType,
    /// Empty for all zones.
    pub zones: Vec<String>,
    /// Per hour.
    pub price: NanoDollars,
    /// Within an hour.
    pub interruption_probability: Probability,
    /// The hardware's resources.
    pub resources: Resources,
    /// Empty if it is not stated.
    pub allocatable: Resources,
    /// Their labels, such as the architecture.
    pub labels: Labels,
    /// How many there are; `None` for no limit.
    pub count: Option<u64>,
}

impl Entry {
    /// Whether the entry applies in a zone. Every entry does in an empty one.
    #[must_use]
    pub fn is_in(&self, zone: &str) -> bool {
        zone.is_empty() || self.zones.is_empty() || self.zones.iter().any(|own| own == zone)
    }

    /// The value of a label that depends only on the instance type, under any of its keys.
    #[must_use]
    pub fn label(&self, key: &str) -> Option<Cow<'_, str>> {
        let declared = |key: &str| self.labels.get(key).map(String::as_str);
        let key = attributes::canonical(key);
        if [keys::INSTANCE_TYPE, keys::INSTANCE_TYPE_BETA].contains(&&*key) {
            return Some(self.instance_type.as_str().into());
        }
        let attribute = Hardware::new(&self.instance_type, &self.resources).get(&key, declared);
        attribute.or_else(|| declared(&key.replace(AUTO_MODE_PREFIX, AWS_PREFIX)).map(Cow::Borrowed))
    }
}

/// Instance types with sizes and prices.
#[derive(Debug, Default)]
pub struct Catalogue {
    /// By instance type in lower case, because Azure's names differ in case between its APIs.
    types: BTreeMap<String, Vec<Entry>>,
    len: usize,
    /// The names of the columns that were not read.
    ignored_columns: Vec<String>,
    /// The types whose entry has no price.
    unpriced: Vec<String>,
    /// The rows of AWS's price list for other systems, tenancies and terms.
    other_rows: usize,
    source: Option<(&'static str, &'static str)>,
}

/// An entry while it is read.
#[derive(Default)]
struct Draft {
    entry: Entry,
    name: String,
    price: Option<f64>,
    spot_price: Option<f64>,
}

impl Catalogue {
    /// The size of a file. AWS's price list for one region has several hundred megabytes.
    pub const LIMITS: Limits = Limits::of_bytes(1 << 30);

    /// The prices of EC2 in us-east-1 that are built in.
    ///
    /// # Errors
    /// Never, unless the built-in file is damaged.
    pub fn built_in() -> Result<Self, String> {
        let source = "EC2 in us-east-1: on-demand as of July 2026 (from aws/karpenter-provider-aws), and spot less the \
                      Spot Advisor's discounts of June 2025 (from alexei-led/spotinfo)";
        let catalogue = Self::read(include_str!("../data/aws-us-east-1.csv"))?;
        Ok(Self { source: Some(("us-east-1", source)), ..catalogue })
    }

    /// Reads a list in YAML or JSON, or a table with a header.
    ///
    /// # Errors
    /// A message with the line and the key of the first wrong entry, or that no entry has a price.
    pub fn read(text: &str) -> Result<Self, String> {
        let (mut catalogue, mut known) = (Self::default(), None);
        let table = table::each_row(text, columns::is_header, |(first, header), (line, cells)| {
            let columns = match &mut known {
                Some(columns) => columns,
                None => {
                    known.insert(Columns::of(header).map_err(|problem| format!("line {first}: {problem}"))?)
                }
            };
            catalogue.read_row(header, columns, &cells).map_err(|problem| format!("line {line}{problem}"))
        });
        catalogue.ignored_columns = known.map(|columns| columns.ignored).unwrap_or_default();
        let table = table.map(|read| read.map_err(|problem| catalogue.with_ignored_columns(problem)));
        table.unwrap_or_else(|| {
            bigfleet_input::parse(text, Limits::SETTINGS, |root| catalogue.read_list(root)).map_err(|error| {
                if let Some(problem) =
                    table::first_lines(text).find_map(|cells| columns::unknown_header(&cells))
                {
                    return problem;
                }
                let hint = "; a table needs a header with the columns name, cpu, memory and price";
                let is_table =
                    text.lines().take(2).all(|line| line.contains([',', ';', '\t']) && !line.contains(':'));
                error.to_string() + if is_table && !text.is_empty() { hint } else { "" }
            })
        })?;
        match catalogue.len {
            0 => Err("has no instance type with a price; list each with its name, cpu, memory and price"
                .to_owned()),
            _ => Ok(catalogue),
        }
    }

    /// A column that is not read may be the cause of an error in a row.
    fn with_ignored_columns(&self, problem: String) -> String {
        match some_of(&self.ignored_columns, columns::MAX_NAMED_COLUMNS) {
            names if names.is_empty() => problem,
            names => format!("{problem}. These columns are not understood: {names}"),
        }
    }

    /// An error continues the text "line N".
    fn read_row(&mut self, header: &[String], columns: &Columns, cells: &[String]) -> Result<(), String> {
        if cells.iter().skip(header.len()).any(|cell| !cell.is_empty()) {
            return Err(": has more cells than the header; put values with commas in quotes".to_owned());
        }
        if !columns.selects(cells).map_err(|problem| format!(": {problem}"))? {
            self.other_rows += 1;
            return Ok(());
        }
        if columns.is_summary(cells) {
            return Ok(());
        }
        let mut draft = Draft::default();
        let is_empty = |cell: &str| ["", "NA", "N/A"].contains(&cell);
        for ((name, key), cell) in
            header.iter().zip(&columns.keys).zip(cells).filter(|(_, cell)| !is_empty(cell))
        {
            key.map_or(Ok(()), |key| draft.set(key, cell))
                .map_err(|problem| format!(", column {}: {problem}", shown(name)))?;
        }
        self.add(draft).map_err(|problem| format!(": {problem}"))
    }

    /// What was left out of the file, in sentences.
    #[must_use]
    pub fn omissions(&self) -> Vec<String> {
        let Self { ignored_columns: columns, unpriced, other_rows, .. } = self;
        let named = some_of(unpriced, MAX_NAMED);
        let all = [
            (columns.len(), format!("These columns of the catalogue are not read: {}.", columns.join(", "))),
            (
                unpriced.len(),
                format!("These types of the catalogue have no price, and are not used: {named}."),
            ),
            (
                *other_rows,
                format!(
                    "Rows of the catalogue that are not for shared on-demand Linux hosts are not used: {other_rows}."
                ),
            ),
        ];
        all.into_iter().filter(|(count, _)| *count > 0).map(|(_, text)| text).collect()
    }

    fn read_list(&mut self, root: Node<'_>) -> Result<(), Refused> {
        // The list may stand under one key, such as `instanceTypes`.
        match root.entries().as_deref() {
            Ok([(name, list)]) if list.source().starts_with('[') => {
                self.read_list(*list).map_err(|refused| refused.within(name))
            }
            _ if !root.source().starts_with('[') => Err(Refused::here(
                "is no catalogue; give a list of instance types, or CSV with the columns name, cpu, memory and price",
            )),
            _ => root.each(|_, node| self.add(Draft::read(node)?).map_err(Refused::here)).map(drop),
        }
    }

    fn add(&mut self, Draft { mut entry, name, price, spot_price }: Draft) -> Result<(), String> {
        if entry.instance_type.is_empty() {
            entry.instance_type = name;
        }
        if entry.instance_type.is_empty() {
            return Err("has no instance type; give its name".to_owned());
        }
        let lacks = |name: &str| entry.resources.get(name) == 0;
        if entry.resources.is_empty() || lacks("cpu") != lacks("memory") {
            return Err(format!("{} lacks its size; give both cpu and memory", shown(&entry.instance_type)));
        }
        if entry.capacity_type == CapacityType::Unspecified {
            entry.capacity_type = CapacityType::OnDemand;
        }
        // Only machines that are already paid for can be free. Elsewhere 0 stands for a missing price.
        let is_paid_for = matches!(entry.capacity_type, CapacityType::BareMetal | CapacityType::Reserved);
        let price = if is_paid_for { price.or(Some(0.0)) } else { price.filter(|price| *price > 0.0) };
        let spot_price = spot_price.filter(|price| *price > 0.0);
        if price.or(spot_price).is_none() {
            self.unpriced.push(shown(&entry.instance_type));
        }
        for (capacity_type, price) in [(entry.capacity_type, price), (CapacityType::Spot, spot_price)] {
            let Some(price) = price.and_then(NanoDollars::from_dollars) else { continue };
            self.insert(Entry { capacity_type, price, ..entry.clone() })?;
        }
        Ok(())
    }

    fn insert(&mut self, entry: Entry) -> Result<(), String> {
        let known = self.types.entry(entry.instance_type.to_lowercase()).or_default();
        let conflicts = |other: &Entry| {
            (other.capacity_type, &other.zones, &other.labels)
                == (entry.capacity_type, &entry.zones, &entry.labels)
                && other.price != entry.price
        };
        if known.iter().rev().take(1000).any(conflicts) {
            let name = shown(&entry.instance_type);
            return Err(format!(
                "{name} has a second price; remove one, or give each its capacity_type or zone"
            ));
        }
        known.push(entry);
        self.len += 1;
        match self.len {
            ..=MAX_ENTRIES => Ok(()),
            _ => {
                Err(format!("is above the limit of {MAX_ENTRIES} prices; keep those of the cluster's region"))
            }
        }
    }

    /// All entries, by instance type.
    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.types.values().flatten()
    }

    pub(crate) fn entries_mut(&mut self, instance_type: &str) -> &mut [Entry] {
        self.types.get_mut(instance_type).map_or(&mut [], Vec::as_mut_slice)
    }

    /// One entry of each instance type: the on-demand one, if there is one.
    pub fn types(&self) -> impl Iterator<Item = &Entry> {
        self.types.values().filter_map(|entries| representative(entries))
    }

    /// The entry of [`Self::types`] for a name in any case.
    #[must_use]
    pub fn get(&self, instance_type: &str) -> Option<&Entry> {
        representative(self.types.get(&instance_type.to_lowercase())?)
    }

    /// For a built-in list: its region, and where its prices are from.
    #[must_use]
    pub fn source(&self) -> Option<(&'static str, &'static str)> {
        self.source
    }

    /// The entry of a node. One without a capacity type is on-demand, or else of any type but spot.
    #[must_use]
    pub fn find(&self, instance_type: &str, capacity: Option<CapacityType>, zone: &str) -> Option<&Entry> {
        self.find_among(instance_type, capacity, |entry| entry.is_in(zone))
    }

    /// [`Self::find`] among the entries for an operating system. One without the label `kubernetes.io/os` is for Linux.
    #[must_use]
    pub fn find_for(
        &self,
        instance_type: &str,
        capacity: Option<CapacityType>,
        zone: &str,
        system: &str,
    ) -> Option<&Entry> {
        let is_for_system =
            |entry: &Entry| entry.labels.get("kubernetes.io/os").map_or("linux", String::as_str) == system;
        self.find_among(instance_type, capacity, |entry| entry.is_in(zone) && is_for_system(entry))
    }

    fn find_among(
        &self,
        instance_type: &str,
        capacity: Option<CapacityType>,
        is_wanted: impl Fn(&Entry) -> bool,
    ) -> Option<&Entry> {
        let suits = |entry: &&Entry| {
            is_wanted(entry)
                && capacity.map_or(entry.capacity_type != CapacityType::Spot, |it| it == entry.capacity_type)
        };
        let entries = self.types.get(&instance_type.to_lowercase())?.iter().filter(suits);
        entries.min_by_key(|entry| {
            (entry.capacity_type != CapacityType::OnDemand, entry.zones.is_empty(), entry.price)
        })
    }
}

fn representative(entries: &[Entry]) -> Option<&Entry> {
    entries.iter().min_by_key(|entry| entry.capacity_type != CapacityType::OnDemand)
}

impl Draft {
    fn read(node: Node<'_>) -> Result<Self, Refused> {
        let (mut draft, mut seen) = (Self::default(), Vec::new());
        // Whether the fake cloud's machines start with a host does not change their price.
        for (name, node) in
            node.entries()?.into_iter().filter(|(name, node)| name != "idle" && !node.is_null())
        {
            let known = || Vec::from_iter(KEYS.iter().map(|(key, _)| *key)).join(", ");
            let key = key(&name)
                .ok_or_else(|| Refused::at(&name, format!("is an unknown key; use one of: {}", known())))?;
            if seen.contains(&key) {
                return Err(Refused::at(&name, "is given twice; remove one"));
            }
            seen.push(key);
            draft.set_node(key, node.lenient()).map_err(|refused| refused.within(&name))?;
        }
        Ok(draft)
    }

    fn set_node(&mut self, key: &str, node: Node<'_>) -> Result<(), Refused> {
        let amounts = || {
            let each = node
                .text_map()?
                .into_iter()
                .map(|(name, text)| amount(&name, &text).map_err(|why| Refused::at(&name, why)));
            each.collect::<Result<Vec<_>, Refused>>()
                .map(|all| all.iter().fold(Resources::EMPTY, |sum, one| sum.add(one)))
        };
        match key {
            "resources" => self.entry.resources = self.entry.resources.max(&amounts()?),
            "allocatable" => self.entry.allocatable = amounts()?,
            "labels" => self.entry.labels.extend(node.text_map()?),
            "zones" if node.source().starts_with('[') => {
                self.entry.zones = node.each(|_, zone| zone.text())?
            }
            _ => self.set(key, node.text()?.trim()).map_err(Refused::here)?,
        }
        Ok(())
    }

    fn set(&mut self, key: &str, text: &str) -> Result<(), String> {
        let entry = &mut self.entry;
        let wrong = |expected: &str| format!("{} is not {expected}", shown(text));
        let mut add = |name: &str, text: &str| {
            amount(name, text).map(|one| entry.resources = entry.resources.max(&one))
        };
        match key {
            "cpu" | "memory" | "pods" => add(key, text)?,
            "memory_gib" | "memory_mib" if text.ends_with(|last: char| last.is_ascii_digit()) => {
                add("memory", &(table::decimal(text)? + if key == "memory_gib" { "Gi" } else { "Mi" }))?;
            }
            "memory_gib" | "memory_mib" => add("memory", text)?,
            "gpu" => add("nvidia.com/gpu", text)?,
            "instance_type" => text.clone_into(&mut entry.instance_type),
            "name" => text.clone_into(&mut self.name),
            "price" => self.price = table::dollars(text)?,
            "spot_price" => self.spot_price = table::dollars(text)?,
            "capacity_type" => {
                entry.capacity_type = parse_capacity_type(text)
                    .ok_or_else(|| wrong("a capacity type; use on-demand, spot, reserved or bare-metal"))?;
            }
            "zones" => {
                entry.zones =
                    text.split([' ', ',', ';']).filter(|zone| !zone.is_empty()).map(str::to_owned).collect();
            }
            "arch" => {
                let name = columns::architecture(text)?;
                entry.labels.extend(name.map(|name| ("kubernetes.io/arch".to_owned(), name.to_owned())));
            }
            "count" => entry.count = Some(text.parse().map_err(|_| wrong("a whole number of 0 or more"))?),
            "interruption_probability" => {
                let value = table::decimal(text)?.parse().ok().and_then(Probability::new);
                entry.interruption_probability = value.ok_or_else(|| wrong("a number from 0 to 1"))?;
            }
            _ => {
                return Err("cannot be given in a table; use YAML, or the columns cpu, memory, gpu and pods"
                    .to_owned());
            }
        }
        Ok(())
    }
}

/// A quantity as in Kubernetes, or as in price lists: `32 GiB`, `2 vCPUs for a 7h 12m burst`.
fn amount(name: &str, text: &str) -> Result<Resources, String> {
    let plain = text.split_whitespace().collect::<String>();
    let plain =
        plain.split_once("vCPU").map(|(count, _)| count).or(plain.strip_suffix('B')).unwrap_or(&plain);
    let (number, unit) = plain.split_at(plain.trim_end_matches(char::is_alphabetic).len());
    let parse =
        |text: &str| Resources::parse([(name, text)], Rounding::Down).map_err(|(_, error)| error.to_string());
    let parsed =
        parse(&(table::decimal(number)? + unit)).map_err(|error| format!("{} {error}", shown(text)))?;
    if plain.starts_with('-') {
        return Err(format!("{} is negative", shown(text)));
    }
    if name == "memory" && !parsed.covers(&parse(MIN_MEMORY)?) {
        return Err(format!(
            "{} is too little memory; give its unit, as in 32Gi, or name the key memory_gib",
            shown(text)
        ));
    }
    Ok(parsed)
}
