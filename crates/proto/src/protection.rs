//! Converts between sets of protections and the repeated enum fields that carry them.

use bigfleet_types::{Protection, Protections};

use crate::v1alpha1 as wire;

impl From<Protection> for wire::Protection {
    fn from(kind: Protection) -> Self {
        match kind {
            Protection::Jobs => Self::Jobs,
            Protection::Budgets => Self::Budgets,
            Protection::Annotations => Self::Annotations,
            Protection::Volumes => Self::Volumes,
        }
    }
}

/// The value of a repeated `Protection` field.
#[must_use]
pub fn encode(protections: Protections) -> Vec<i32> {
    protections.iter().map(|kind| wire::Protection::from(kind).into()).collect()
}

/// The protections of a node. A newer operator may know further kinds, and those must protect too.
#[must_use]
pub fn of_node(numbers: &[i32]) -> Protections {
    numbers.iter().map(|number| known(*number).unwrap_or(Protection::Annotations)).collect()
}

/// The protections that an instruction ignores, without the unknown ones.
#[must_use]
pub fn ignored(numbers: &[i32]) -> Protections {
    numbers.iter().filter_map(|number| known(*number)).collect()
}

fn known(number: i32) -> Option<Protection> {
    Protection::ALL.into_iter().find(|kind| i32::from(wire::Protection::from(*kind)) == number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_protection_protects_and_is_never_ignored() {
        assert_eq!(of_node(&[99]), Protections::from_iter([Protection::Annotations]));
        assert_eq!(ignored(&[99]), Protections::NONE);
        let all = Protections::from_iter(Protection::ALL);
        assert_eq!([of_node(&encode(all)), ignored(&encode(all))], [all; 2]);
    }
}
