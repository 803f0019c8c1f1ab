//! Parses and validates the inventory file.

mod warnings;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bigfleet_input::{Limits, Node, Refused, shown};
use bigfleet_types::{CapacityType, MachineId, duration};
use serde::Deserialize;
use serde_json::Value;

use crate::instance::{Host, Instance, Invalid};
use crate::program::Program;

/// Why an inventory was rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Broken {
    /// The file cannot be read.
    #[error("{path}: {problem}")]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The cause.
        problem: String,
    },
    /// The file is invalid.
    #[error("{path}:{line}: {field}: {problem}")]
    Rule {
        /// The file.
        path: PathBuf,
        /// The line number, starting at 1.
        line: u64,
        /// The field.
        field: String,
        /// The problem and how to fix it.
        problem: String,
    },
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    provider: String,
    #[serde(default)]
    wipes_disks: bool,
    hooks: BTreeMap<String, HookEntry>,
    machines: Vec<Entry>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct HookEntry {
    /// A list of words, or one command line.
    command: Value,
    timeout: Option<String>,
}

/// One machine entry in the file.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    id: String,
    instance_type: String,
    #[serde(default)]
    zone: String,
    #[serde(default)]
    address: String,
    /// Whether the host is already powered on, so that the machine starts as Idle.
    #[serde(default)]
    powered: bool,
    #[serde(default)]
    price_per_hour: f64,
    resources: BTreeMap<String, String>,
    #[serde(default)]
    allocatable: BTreeMap<String, String>,
    #[serde(default)]
    labels: BTreeMap<String, String>,
}

#[derive(Debug, Clone)]
pub(super) struct Hook {
    pub(super) program: Program,
    /// The hook's own timeout. The timeout of the whole transition also applies.
    pub(super) timeout: Option<Duration>,
}

/// Each hook's name, and whether it is required.
const HOOKS: [(&str, bool); 5] =
    [("power_on", true), ("boot", true), ("release", true), ("ready", false), ("power_off", false)];

/// A validated inventory of machines and hooks.
#[derive(Debug, Clone, Default)]
pub struct Inventory {
    provider: String,
    /// Whether the hook `release` or `boot` erases every disk of a host.
    pub(super) wipes_disks: bool,
    hooks: BTreeMap<String, Hook>,
    machines: Vec<Instance>,
    powered: BTreeSet<String>,
    addresses: BTreeMap<String, String>,
}

impl Inventory {
    /// Reads and validates an inventory file.
    ///
    /// # Errors
    /// The file cannot be read, or the first validation error with its line and field.
    pub fn read(path: &Path) -> Result<Self, Broken> {
        let text = bigfleet_input::read_text(path, Limits::INVENTORY)
            .map_err(|error| Broken::Unreadable { path: path.to_owned(), problem: error.to_string() })?;
        bigfleet_input::parse(&text, Limits::INVENTORY, Self::from_root).map_err(|error| {
            let field = error.refused.path.trim_start_matches(['$', '.']);
            Broken::Rule {
                path: path.to_owned(),
                line: error.position.and_then(|position| position.line.try_into().ok()).unwrap_or(1),
                field: if field.is_empty() { "the file" } else { field }.to_owned(),
                problem: error.refused.reason,
            }
        })
    }

    /// Returns probable mistakes that are not errors: a shared address, more allocatable than installed, or a
    /// missing hook program. Each message begins with the field's path.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let hooks =
            self.hooks.iter().filter_map(|(name, hook)| warnings::missing_program(name, &hook.program));
        hooks
            .chain(warnings::shared_address(&self.machines, &self.addresses))
            .chain(warnings::excess_allocatable(&self.machines))
            .collect()
    }

    fn from_root(root: Node<'_>) -> Result<Self, Refused> {
        let file: File = root.deserialize()?;
        let hooks = hooks(file.hooks).map_err(|refused| refused.within("hooks"))?;
        let mut inventory =
            Self { provider: file.provider, wipes_disks: file.wipes_disks, hooks, ..Self::default() };
        for (index, entry) in file.machines.into_iter().enumerate() {
            let is_repeated = inventory.addresses.contains_key(&entry.id);
            let instance = inventory.take(entry);
            let repeated = is_repeated.then(|| Invalid::Duplicate { id: instance.id.clone() });
            if let Some(invalid) = instance.validate(false).err().or(repeated) {
                return Err(Refused::at(invalid.field(), &invalid).within_element(index).within("machines"));
            }
            inventory.machines.push(instance);
        }
        Ok(inventory)
    }

    fn take(&mut self, entry: Entry) -> Instance {
        if entry.powered {
            self.powered.insert(entry.id.clone());
        }
        self.addresses.insert(entry.id.clone(), entry.address);
        Instance {
            id: entry.id,
            host: None,
            instance_type: entry.instance_type,
            zone: entry.zone,
            capacity_type: CapacityType::BareMetal,
            price_per_hour: entry.price_per_hour,
            interruption_probability: 0.0,
            resources: entry.resources,
            allocatable: entry.allocatable,
            labels: entry.labels,
        }
    }

    /// The provider name for host references, if the file sets one.
    pub(super) fn provider(&self) -> Option<&str> {
        Some(self.provider.as_str()).filter(|provider| !provider.is_empty())
    }

    pub(super) fn address(&self, id: &MachineId) -> Option<&str> {
        self.addresses.get(id.as_str()).map(String::as_str)
    }

    /// Returns all machines. Those marked `powered` have a host.
    pub(super) fn instances(&self, label: &str) -> impl Iterator<Item = Instance> + '_ {
        let label = label.to_owned();
        self.machines.iter().cloned().map(move |mut instance| {
            if self.powered.contains(&instance.id) {
                let address = self.addresses.get(&instance.id).filter(|address| !address.is_empty());
                let reference = address.unwrap_or(&instance.id).clone();
                instance.host = Some(Host { provider: label.clone(), reference });
            }
            instance
        })
    }

    pub(super) fn power_on(&self) -> Option<&Hook> {
        self.hooks.get("power_on")
    }

    pub(super) fn boot(&self) -> Option<&Hook> {
        self.hooks.get("boot")
    }

    pub(super) fn release(&self) -> Option<&Hook> {
        self.hooks.get("release")
    }

    pub(super) fn ready(&self) -> Option<&Hook> {
        self.hooks.get("ready")
    }

    pub(super) fn power_off(&self) -> Option<&Hook> {
        self.hooks.get("power_off")
    }
}

fn hooks(entries: BTreeMap<String, HookEntry>) -> Result<BTreeMap<String, Hook>, Refused> {
    let mut hooks = BTreeMap::new();
    for (name, entry) in entries {
        if !HOOKS.iter().any(|(known, _)| *known == name) {
            let known = HOOKS.map(|(known, _)| known).join(", ");
            return Err(Refused::at(&name, format_args!("is not a hook; use one of: {known}")));
        }
        let hook = hook(entry).map_err(|refused| refused.within(&name))?;
        hooks.insert(name, hook);
    }
    match HOOKS.iter().find(|(name, is_required)| *is_required && !hooks.contains_key(*name)) {
        Some((missing, _)) => Err(Refused::at(missing, "is missing; every inventory needs it")),
        None => Ok(hooks),
    }
}

fn hook(HookEntry { command, timeout }: HookEntry) -> Result<Hook, Refused> {
    let wrong = |problem: &dyn std::fmt::Display| Refused::at("command", problem);
    let program = match command {
        Value::String(line) => Program::split(&line).map_err(|unbalanced| wrong(&unbalanced))?,
        words => Program::of(Vec::<String>::deserialize(words).map_err(|_| {
            wrong(&"must be a command line or a list of words; quote a word that contains \": \" or brackets")
        })?),
    };
    let program = program.ok_or_else(|| wrong(&"is empty; name a program"))?;
    let timeout = timeout.map(|text| {
        let wrong =
            || Refused::at("timeout", format_args!("{} is not a duration above 0, such as 5m", shown(&text)));
        duration::parse(&text).ok().filter(|limit| !limit.is_zero()).ok_or_else(wrong)
    });
    Ok(Hook { program, timeout: timeout.transpose()? })
}
