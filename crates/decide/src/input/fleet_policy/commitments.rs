//! Reads the `commitments` and `reservations` of a policy.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_engine::fleet_policy::{Commitment, Measure};
use bigfleet_input::{Node, Refused, shown};
use bigfleet_types::{Operator, Requirement, ResourceName, Rounding, UnixNanos, is_resource_name, keys};
use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;

use super::{members, provider_name};
use crate::input::values::{amount, price, requirement};

const MAX_NAME_BYTES: usize = 63;
const ONE_AMOUNT: &str = "write one of machines, listDollarsPerHour, or a resource such as cpu";

/// Both lists share their `names` and their limit.
pub(super) fn list(
    node: Node<'_>,
    read: fn(Node<'_>) -> Result<Commitment, Refused>,
    names: &mut BTreeSet<Arc<str>>,
) -> Result<Vec<Commitment>, Refused> {
    node.each(|_, node| {
        if names.len() == Commitment::MAX {
            return Err(Refused::here(format_args!(
                "is one too many; merge some, so that at most {} remain",
                Commitment::MAX
            )));
        }
        let one = read(node)?;
        if !names.insert(one.name.clone()) {
            return Err(Refused::at("name", format_args!("{} is used twice; rename one", shown(&one.name))));
        }
        Ok(one)
    })
}

pub(super) fn reservation(node: Node<'_>) -> Result<Commitment, Refused> {
    let mut object = members(node)?;
    let (name, size) =
        (object.take("name", name), object.take("machines", |node| node.integer(0, i32::MAX.into())));
    let requirements = object.take("requirements", |node| node.each(|_, node| condition(node)));
    let provider = object.take("provider", provider_name);
    let (price, until) = (object.take("dollarsPerHour", price), object.take("until", until));
    object.finish()?;
    let name = name.ok_or_else(|| Refused::at("name", "is missing; write a name for reports"))?;
    let size = size.ok_or_else(|| Refused::at("machines", "is missing; write how many it holds"))?;
    let price = price.ok_or_else(|| {
        Refused::at("dollarsPerHour", "is missing; write what all its machines cost together")
    })?;
    // A provider declares reserved machines as free, so there is no list price to check it against.
    Ok(Commitment {
        is_reservation: true,
        requirements: requirements.unwrap_or_default(),
        provider,
        price: Some(price),
        is_price_confirmed: true,
        until,
        ..Commitment::new(&name, Measure::Machines, size)
    })
}

pub(super) fn commitment(node: Node<'_>) -> Result<Commitment, Refused> {
    let mut object = members(node)?;
    let (name, covers) = (object.take("name", name), object.take("covers", covers));
    let requirements = object.take("requirements", |node| node.each(|_, node| condition(node)));
    let provider = object.take("provider", provider_name);
    let (price, until) = (object.take("dollarsPerHour", price), object.take("until", until));
    let is_confirmed = object.take("priceConfirmed", Node::boolean).unwrap_or_default();
    object.finish()?;
    if is_confirmed && price.is_none() {
        return Err(Refused::at("priceConfirmed", "has no effect without dollarsPerHour; add the price"));
    }
    let name = name.ok_or_else(|| Refused::at("name", "is missing; write a name for reports"))?;
    let (measure, amount) =
        covers.ok_or_else(|| Refused::at("covers", format_args!("is missing; {ONE_AMOUNT}")))?;
    let mut one = Commitment::new(&name, measure, amount);
    (one.requirements, one.provider) = (requirements.unwrap_or_default(), provider);
    (one.price, one.is_price_confirmed, one.until) = (price, is_confirmed, until);
    Ok(one)
}

fn name(node: Node<'_>) -> Result<String, Refused> {
    let name = node.text()?;
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    if name.is_empty() || name.len() > MAX_NAME_BYTES || !name.chars().all(is_allowed) {
        let rule = format!("1 to {MAX_NAME_BYTES} letters, digits, dashes, underscores and dots");
        return Err(Refused::here(format_args!("{} is no name; use {rule}", shown(&name))));
    }
    Ok(name)
}

fn covers(node: Node<'_>) -> Result<(Measure, i64), Refused> {
    let entries = node.entries()?;
    let [(key, value)] = &entries[..] else {
        return Err(Refused::here(format_args!("has {} amounts; {ONE_AMOUNT}", entries.len())));
    };
    let read = || match key.as_str() {
        _ if value.is_null() => Err(Refused::here("has no value; give it one")),
        "machines" => Ok((Measure::Machines, value.integer(0, i32::MAX.into())?)),
        "listDollarsPerHour" => Ok((Measure::Dollars, price(*value)?.nano())),
        name if is_resource_name(name) => {
            let amount = amount(name, &value.lenient().text()?, Rounding::Down)?;
            Ok((Measure::Resource(ResourceName::new(name)), amount))
        }
        _ => Err(Refused::here(format_args!("is unknown; {ONE_AMOUNT}"))),
    };
    read().map_err(|refused| refused.within(key))
}

fn condition(node: Node<'_>) -> Result<Requirement, Refused> {
    // A policy is no wire message, so it has the operators of Kubernetes in JSON too.
    let one = requirement(node.lenient(), &mut false)?;
    match (one.operator, one.values.is_empty()) {
        _ if &*one.key == keys::HOSTNAME => {
            Err(Refused::at("key", "names single hosts; select by instance type, family or zone"))
        }
        (Operator::Same, _) => Err(Refused::at("operator", "must be In, NotIn, Exists or DoesNotExist")),
        (Operator::In | Operator::NotIn, true) => {
            Err(Refused::at("values", "is empty; list at least one value"))
        }
        (Operator::Exists | Operator::DoesNotExist, false) => {
            Err(Refused::at("values", "has no effect with this operator; remove it, or use In"))
        }
        _ => Ok(one),
    }
}

/// A date alone means the start of that day in UTC.
pub(super) fn until(node: Node<'_>) -> Result<UnixNanos, Refused> {
    let text = node.text()?;
    let of_date = || {
        let date: Date = text.parse().ok().filter(|_| !text.contains(':'))?;
        Some(date.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp())
    };
    let time = text.parse::<Timestamp>().ok().or_else(of_date);
    time.and_then(|time| i64::try_from(time.as_nanosecond()).ok()).map(UnixNanos).ok_or_else(|| {
        let examples = "a date such as 2028-03-01, or a time such as 2028-03-01T12:00:00Z";
        Refused::here(format_args!("{} is no time that BigFleet can read; write {examples}", shown(&text)))
    })
}
