//! Which instance types the requirements of a node group's pool allow. A type that cannot be checked is not allowed.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use bigfleet_operator::placement::PoolRequirement;
use bigfleet_types::{attributes, keys};

use super::groups::{Group, Priced};
use super::labels::{self, Scope};
use super::{Catalogue, Entry, Options};
use crate::objects;

/// Any price list that names a type of EC2 gets that type's labels from here.
static EC2: LazyLock<Catalogue> = LazyLock::new(|| Catalogue::ec2().unwrap_or_default());

/// A label that depends only on the instance type.
pub(super) fn type_label<'e>(entry: &'e Entry, key: &str) -> Option<Cow<'e, str>> {
    let declared = entry.labels.get(key).map(|value| Cow::Borrowed(value.as_str()));
    declared.or_else(|| EC2.get(&entry.instance_type)?.label(key)).or_else(|| entry.label(key))
}

/// The hourly probability of an interruption. 0 if it is not known.
pub(super) fn risk(entry: &Entry) -> f64 {
    let of_ec2 = EC2.find(&entry.instance_type, Some(entry.capacity_type), "");
    let mut known =
        [Some(entry), of_ec2].into_iter().flatten().map(|one| one.interruption_probability.value());
    known.find(|risk| *risk > 0.0).unwrap_or(0.0)
}

/// What is known about a label of a machine.
enum Value<'a> {
    Is(Cow<'a, str>),
    Absent,
    Unknown,
    /// An option lifts the requirements on it.
    Any,
}

/// The requirements of one group's pool.
pub(super) struct Requirements<'a> {
    group: &'a Group<'a>,
    /// Each with whether the built-in list has its key, so that a type of EC2 without it has no such label.
    all: Vec<(PoolRequirement, bool)>,
    /// By requirement: the types that meet all the others, and could not be checked against it.
    unchecked: RefCell<BTreeMap<String, BTreeSet<String>>>,
}

impl<'a> Requirements<'a> {
    pub(super) fn of(group: &'a Group<'a>) -> Self {
        let all = group.pool.and_then(|pool| pool.requirements().ok()).unwrap_or_default().into_iter();
        let with_ec2 = |one: PoolRequirement| {
            let is_listed = EC2.types().any(|entry| entry.label(one.key()).is_some());
            (one, is_listed)
        };
        Self { group, all: all.map(with_ec2).collect(), unchecked: RefCell::default() }
    }

    /// Whether the pool allows a type of this architecture in the zone of a node.
    pub(super) fn allow(
        &self,
        entry: &Entry,
        architecture: &str,
        in_zone: &Priced<'_>,
        options: &Options,
    ) -> bool {
        let mut unknown = None;
        for (one, is_listed) in &self.all {
            let value = match one.key() {
                attributes::ARCH if options.arm64 => Value::Any,
                attributes::ARCH => Value::Is(architecture.into()),
                key => self.value(entry, in_zone, (key, *is_listed), options),
            };
            match value {
                Value::Is(value) if !one.is_met_by(Some(&value)) => return false,
                Value::Absent if !one.is_met_by(None) => return false,
                Value::Unknown => unknown = Some(one),
                _ => {}
            }
        }
        if let Some(one) = unknown {
            self.unchecked
                .borrow_mut()
                .entry(one.to_string())
                .or_default()
                .insert(entry.instance_type.clone());
        }
        unknown.is_none()
    }

    fn value<'v>(
        &self,
        entry: &'v Entry,
        in_zone: &'v Priced<'_>,
        (key, is_listed): (&str, bool),
        options: &Options,
    ) -> Value<'v> {
        match (key, labels::scope(key)) {
            (keys::ZONE | keys::ZONE_BETA, _) => Value::Is(in_zone.zone.into()),
            (keys::CAPACITY_TYPE | keys::CAPACITY_TYPE_KARPENTER, _) => {
                let own = entry.capacity_type.label().filter(|_| !options.spot);
                own.map_or(Value::Any, |label| Value::Is(label.into()))
            }
            (_, Scope::InstanceType) => match type_label(entry, key) {
                Some(value) => Value::Is(value),
                None if is_listed && EC2.get(&entry.instance_type).is_some() => Value::Absent,
                // The pool has accepted the types of its nodes.
                None if self
                    .group
                    .nodes
                    .iter()
                    .any(|node| node.entry.instance_type == entry.instance_type) =>
                {
                    Value::Any
                }
                None => Value::Unknown,
            },
            // New nodes get such labels as today's did, unless the catalogue states others.
            _ => entry.labels.get(key).map_or(Value::Any, |value| Value::Is(value.as_str().into())),
        }
    }

    /// A sentence for each requirement that has kept types out only because it could not be checked.
    pub(super) fn unchecked(self) -> impl Iterator<Item = String> {
        let pool = objects::display("pool", self.group.pool.map(|pool| &*pool.name));
        self.unchecked.into_inner().into_iter().map(move |(requirement, types)| {
            format!(
                "The {pool} requires {requirement}, and the catalogue lacks that label for {}. Those types are not used; \
                 state their labels in --prices.",
                bigfleet_input::some_of(&types, 3)
            )
        })
    }
}
