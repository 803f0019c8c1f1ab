//! The class of a machine: its instance type, zone and capacity type.

use std::fmt;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::CapacityType;

/// Machines that are in or out of stock together.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClassKey {
    /// The instance type.
    pub instance_type: String,
    /// The zone.
    pub zone: String,
    /// The capacity type.
    pub capacity_type: CapacityType,
}

impl ClassKey {
    /// The class of a machine.
    #[must_use]
    pub fn of(machine: &pb::Machine) -> Self {
        Self {
            instance_type: machine.instance_type.clone(),
            zone: machine.zone.clone(),
            capacity_type: CapacityType::from_number(machine.capacity_type).unwrap_or_default(),
        }
    }
}

impl fmt::Display for ClassKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} in {}", self.capacity_type, self.instance_type, self.zone)
    }
}
