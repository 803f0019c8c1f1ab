//! Converts maps of resource names and quantity strings to resource vectors.

use std::collections::BTreeMap;

use bigfleet_types::{Quantity, ResourceName, Resources, Rounding};

use super::{Error, MAX_AMOUNT, MAX_TEXT_BYTES, Problem, Texts, shown};

/// The maximum number of resource names in one map of a roll-up.
const MAX_RESOURCES: usize = 32;
/// The maximum number of resource names for a Node, which lists every device plugin and huge page size.
const MAX_NODE_RESOURCES: usize = 256;

/// Converts a cluster's requests, enforcing the limits and rounding up.
pub(super) fn demand(map: &BTreeMap<String, String>, texts: &mut Texts) -> Result<Resources, Error> {
    bounded(map, MAX_RESOURCES, Rounding::Up, texts)
}

/// Converts a Node's allocatable resources, enforcing the limits and rounding down.
pub(super) fn node(map: &BTreeMap<String, String>, texts: &mut Texts) -> Result<Resources, Error> {
    bounded(map, MAX_NODE_RESOURCES, Rounding::Down, texts)
}

fn bounded(
    map: &BTreeMap<String, String>,
    limit: usize,
    rounding: Rounding,
    texts: &mut Texts,
) -> Result<Resources, Error> {
    if map.len() > limit {
        return Err(Error::at("", Problem::TooMany { found: map.len(), limit }));
    }
    let mut amounts = Vec::with_capacity(map.len());
    for (name, text) in map {
        let at = |problem| Error::at(format_args!("[{}]", shown(name)), problem);
        if name.is_empty() {
            return Err(at(Problem::Empty));
        }
        for bytes in [name.len(), text.len()] {
            if bytes > MAX_TEXT_BYTES {
                return Err(at(Problem::TooLong { found: bytes, limit: MAX_TEXT_BYTES }));
            }
        }
        let amount = Resources::amount(name, quantity(text).map_err(at)?, rounding);
        if amount > MAX_AMOUNT {
            return Err(at(Problem::TooLarge(shown(text))));
        }
        amounts.push((texts.resource(name), amount));
    }
    Ok(Resources::from_amounts(amounts))
}

/// A provider's resource map.
#[derive(Debug, Clone)]
pub(super) struct Supply {
    pub(super) amounts: Resources,
    /// The names that it lists with an amount of zero, which [`Resources`] does not keep.
    pub(super) zeros: Vec<ResourceName>,
}

/// Converts a machine's resources, rounding down and saturating.
pub(super) fn supply<'a>(
    entries: impl IntoIterator<Item = (&'a str, &'a str)>,
    texts: &mut Texts,
) -> Result<Supply, Error> {
    let amounts: Result<Vec<(ResourceName, i64)>, Error> = entries
        .into_iter()
        .map(|(name, text)| {
            let at = |problem| Error::at(format_args!("[{}]", shown(name)), problem);
            let amount = Resources::amount(name, quantity(text).map_err(at)?, Rounding::Down);
            Ok((texts.resource(name), amount))
        })
        .collect();
    let amounts = amounts?;
    let zeros = amounts.iter().filter(|(_, amount)| *amount == 0).map(|(name, _)| name.clone()).collect();
    Ok(Supply { amounts: Resources::from_amounts(amounts), zeros })
}

fn quantity(text: &str) -> Result<Quantity, Problem> {
    let quantity = Quantity::parse(text).map_err(|error| Problem::Quantity { text: shown(text), error })?;
    if quantity.is_negative() { Err(Problem::Negative(shown(text))) } else { Ok(quantity) }
}
