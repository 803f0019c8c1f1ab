//! The packing results of rows with units: which machines are to hold which pods.

use bigfleet_types::placement::Unit;
use bigfleet_types::{MachineId, NeedKey, Resources};

/// The packing of one row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Packing {
    /// The row.
    pub key: NeedKey,
    /// In the order of the row's units.
    pub units: Vec<UnitPacking>,
}

/// The packing of the pods of one unit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnitPacking {
    /// The unit as it was applied.
    pub unit: Unit,
    /// Pods for which no machine is coming.
    pub unserved: u64,
    /// Why not; `None` when every pod is served.
    pub reason: Option<Unserved>,
    /// With [`Unserved::TooLarge`]: the most that any matching machine offers pods, of each resource that the
    /// unit requests. Otherwise empty.
    pub largest: Resources,
    /// The machines that are to hold the other pods, by id.
    pub machines: Vec<Placed>,
}

/// A machine that is joining, being acquired or being preempted for a unit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placed {
    /// The machine.
    pub machine: MachineId,
    /// How many pods of the unit it is to hold.
    pub pods: u64,
    /// It first has to leave another cluster.
    pub preempted: bool,
}

/// Why no machine is coming for some pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Unserved {
    /// No machine of the fleet meets the row's requirements.
    NoMatchingMachine,
    /// No matching machine holds one such pod.
    TooLarge,
    /// The machines that would hold it are in use and cannot be preempted.
    OutOfCapacity,
    /// No single domain holds the whole gang.
    NoDomain,
    /// No available machine is within the row's `max_effective_cost`.
    TooExpensive,
}

impl Unserved {
    /// The name in files and logs.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::NoMatchingMachine => "NO_MATCHING_MACHINE",
            Self::TooLarge => "TOO_LARGE",
            Self::OutOfCapacity => "OUT_OF_CAPACITY",
            Self::NoDomain => "NO_DOMAIN",
            Self::TooExpensive => "TOO_EXPENSIVE",
        }
    }
}
