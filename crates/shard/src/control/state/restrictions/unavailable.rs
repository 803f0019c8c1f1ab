//! What providers say that they cannot launch. Unlike the other restrictions, it ends when the provider says so.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_proto::v1alpha1::Unavailable;
use bigfleet_types::{CapacityType, Machine, UnixNanos, provider};

use crate::cause::Cause;
use crate::control::state::obstacle::{Obstacle, at_provider, of_class, shortened};

/// The entries of each provider's last List.
#[derive(Debug, Default)]
pub(crate) struct Unavailability(BTreeMap<Arc<str>, Vec<(Unavailable, Obstacle)>>);

/// Whether an entry covers a slot of its provider.
pub(crate) fn covers(entry: &Unavailable, slot: &Machine) -> bool {
    (entry.capacity_type == 0 || CapacityType::from_number(entry.capacity_type) == Some(slot.capacity_type))
        && (entry.zone.is_empty() || entry.zone == *slot.zone)
        && (entry.instance_types.is_empty()
            || entry.instance_types.iter().any(|name| **name == *slot.instance_type))
        && (entry.node_class.is_empty() || entry.node_class == slot.node_class())
}

fn describe(entry: &Unavailable, provider: &Arc<str>) -> String {
    let capacity_type = CapacityType::from_number(entry.capacity_type).and_then(CapacityType::label);
    let types = match &entry.instance_types[..] {
        [] => "machines".to_owned(),
        [one] => format!("{one} machines"),
        several => format!("machines of {} types", several.len()),
    };
    let zone = if entry.zone.is_empty() { String::new() } else { format!(" in {}", entry.zone) };
    let class = of_class(Some(entry.node_class.as_str()).filter(|name| !name.is_empty()));
    let at = at_provider(&(&**provider != provider::DEFAULT).then(|| provider.clone()));
    let subject = format!("{} {types}{zone}{class}{at}", capacity_type.unwrap_or_default());
    format!("{} cannot be launched: {}", shortened(&subject), shortened(&entry.reason))
}

impl Unavailability {
    /// Replaces the entries of a provider. Returns those that have begun or ended.
    pub(crate) fn replace(
        &mut self,
        now: UnixNanos,
        provider: &Arc<str>,
        listed: &[Unavailable],
    ) -> Vec<Unavailable> {
        let before = self.0.remove(provider).unwrap_or_default();
        let (mut current, ended): (Vec<_>, Vec<_>) =
            before.into_iter().partition(|(entry, _)| listed.contains(entry));
        let mut changed = Vec::from_iter(ended.into_iter().map(|(entry, _)| entry));
        for entry in listed {
            if current.iter().all(|(known, _)| known != entry) {
                current
                    .push((entry.clone(), Obstacle::new(Cause::OutOfStock, describe(entry, provider), now)));
                changed.push(entry.clone());
            }
        }
        self.0.extend((!current.is_empty()).then(|| (provider.clone(), current)));
        changed
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Why a slot cannot be launched.
    pub(crate) fn obstacle(&self, slot: &Machine) -> Option<&Obstacle> {
        let (_, entries) = self.0.iter().find(|(name, _)| ***name == *slot.provider())?;
        entries.iter().find(|(entry, _)| covers(entry, slot)).map(|(_, obstacle)| obstacle)
    }

    /// All entries, each with its provider.
    pub(crate) fn obstacles(&self) -> impl Iterator<Item = (&str, Obstacle)> {
        self.0
            .iter()
            .flat_map(|(name, entries)| entries.iter().map(move |(_, obstacle)| (&**name, obstacle.clone())))
    }
}
