//! The coordinator's description of the machines that it asks a shard for.

use bigfleet_types::{CapacityType, PenaltyBucket, Profile, Requirement, Resources};

use super::{Error, Problem, Texts, amounts};
use crate::v1alpha1::{MachineSelector, NodeSelectorRequirement};

/// A `MachineSelector` after validation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Selector {
    /// The requirements and the interruption penalty of the demand, with priority 0.
    pub profile: Profile,
    /// What one machine must offer.
    pub min_unit: Resources,
    /// How many machines are wanted; at least 1.
    pub count: usize,
    /// The allowed capacity types; empty allows all.
    pub capacity_types: Vec<CapacityType>,
}

impl TryFrom<&MachineSelector> for Selector {
    type Error = Error;

    fn try_from(wire: &MachineSelector) -> Result<Self, Error> {
        let requirement = |(at, requirement): (usize, &NodeSelectorRequirement)| {
            Requirement::try_from(requirement)
                .map_err(|error| error.within(format_args!("requirements[{at}]")))
        };
        let requirements =
            wire.requirements.iter().enumerate().map(requirement).collect::<Result<Vec<_>, _>>()?;
        let unknown = |field: &str, number| Error::at(field, Problem::UnknownNumber(number));
        let bucket = wire.interruption_penalty_bucket;
        let interruption =
            PenaltyBucket::from_wire(bucket).map_err(|_| unknown("interruption_penalty_bucket", bucket))?;
        let capacity_type = |number: &i32| {
            CapacityType::from_number(*number).ok_or_else(|| unknown("capacity_types", *number))
        };
        let min_unit =
            wire.min_unit.as_ref().map(|unit| amounts::demand(&unit.resources, &mut Texts::default()));
        let count = usize::try_from(wire.count).ok().filter(|count| *count > 0).ok_or_else(|| {
            Error::at("count", Problem::OutOfRange { found: wire.count.to_string(), expected: "at least 1" })
        })?;
        Ok(Self {
            profile: Profile::new(requirements, Vec::new(), 0, interruption, PenaltyBucket::ZERO),
            min_unit: min_unit
                .transpose()
                .map_err(|error| error.within("min_unit"))?
                .unwrap_or(Resources::EMPTY),
            count,
            capacity_types: wire.capacity_types.iter().map(capacity_type).collect::<Result<_, _>>()?,
        })
    }
}
