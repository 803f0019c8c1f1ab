//! The units in which a policy counts machines.

use bigfleet_types::{Machine, NanoDollars, ResourceName, Resources};

/// What a limit, a floor or a commitment counts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Measure {
    /// Machines.
    Machines,
    /// Their price, in nano-dollars an hour.
    Dollars,
    /// Their capacity of one resource, in the units of [`Resources`].
    Resource(ResourceName),
}

impl Measure {
    /// How much one machine counts.
    #[must_use]
    pub fn of(&self, machine: &Machine) -> i64 {
        self.of_parts(machine.price, machine.capacity())
    }

    pub(crate) fn of_parts(&self, price: NanoDollars, capacity: &Resources) -> i64 {
        match self {
            Self::Machines => 1,
            Self::Dollars => price.nano(),
            Self::Resource(name) => capacity.get(name.as_str()),
        }
    }

    /// An amount in words, such as `20 machines`, `$1.5 an hour` or `16 nvidia.com/gpu`.
    #[must_use]
    pub fn describe(&self, amount: i64) -> String {
        match self {
            Self::Machines => format!("{amount} machine{}", if amount == 1 { "" } else { "s" }),
            Self::Dollars => format!("${} an hour", NanoDollars::from_nano(amount).dollars()),
            Self::Resource(name) => format!("{} {name}", Resources::quantity(name.as_str(), amount)),
        }
    }
}
