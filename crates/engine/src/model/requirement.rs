//! Whether a label meets a requirement.

use bigfleet_types::{Operator, Requirement};

pub(super) fn meets(requirement: &Requirement, value: Option<&str>) -> bool {
    let listed = value.is_some_and(|value| requirement.values.iter().any(|listed| **listed == *value));
    holds(requirement.operator, requirement.values.is_empty(), value.is_some(), value == Some(""), listed)
}

/// The truth table of a requirement.
pub(super) fn holds(operator: Operator, no_values: bool, present: bool, empty: bool, listed: bool) -> bool {
    match operator {
        Operator::In => listed,
        Operator::NotIn => !listed,
        Operator::Exists => present,
        Operator::DoesNotExist => !present,
        Operator::Same => present && !empty && (no_values || listed),
    }
}
