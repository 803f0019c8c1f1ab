//! Typed indices into the engine's tables.

/// Declares a dense index into one table.
macro_rules! index {
    ($($(#[$doc:meta])* $name:ident;)*) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub(crate) struct $name(u32);

        #[allow(dead_code, reason = "not every table needs both directions")]
        impl $name {
            /// The index of a position. Memory runs out long before 2^32 entries.
            pub(crate) fn new(position: usize) -> Self {
                Self(u32::try_from(position).unwrap_or(u32::MAX))
            }

            /// The position in the table.
            pub(crate) const fn at(self) -> usize {
                self.0 as usize
            }
        }

        impl From<u32> for $name {
            fn from(number: u32) -> Self {
                Self(number)
            }
        }

        impl From<$name> for u32 {
            fn from(ix: $name) -> Self {
                ix.0
            }
        }
    )*};
}

index! {
    /// A cluster.
    ClusterIx;
    /// A label key that some live requirement mentions.
    KeyIx;
    /// A label value, instance type or zone.
    ValueIx;
    /// A Need attribution: the fingerprint and group that say which Need a machine serves.
    AttributionIx;
    /// A machine class.
    ClassIx;
    /// A distinct machine capacity. Many classes share one.
    CapacityIx;
    /// A row of the demand table.
    RowIx;
    /// A profile of some live Need.
    ProfileIx;
    /// A place.
    PlaceIx;
    /// A pool.
    PoolIx;
    /// The index of a machine's record.
    Slot;
    /// A machine shape.
    ShapeIx;
    /// An interned `MemberInfo`.
    MemberInfoIx;
    /// A list of candidate domains that a group of satisfied gangs shares.
    SharedListIx;
}

impl ValueIx {
    /// The machine does not have the label.
    pub(crate) const ABSENT: Self = Self(0);
    /// Any hostname that no live requirement mentions. Classes do not distinguish these.
    pub(crate) const OTHER_HOST: Self = Self(1);
    /// The empty string: the label is present, but names no domain.
    pub(crate) const EMPTY: Self = Self(2);
}

impl ClusterIx {
    /// No cluster.
    pub(crate) const NONE: Self = Self(u32::MAX);
}

impl AttributionIx {
    /// No attribution.
    pub(crate) const NONE: Self = Self(0);
}

impl PoolIx {
    /// In no pool.
    pub(crate) const NONE: Self = Self(u32::MAX);
}

impl Slot {
    /// No machine.
    pub(crate) const NONE: Self = Self(u32::MAX);
}

impl PlaceIx {
    /// Idle and acquirable.
    pub(crate) const IDLE: Self = Self(0);
    /// Speculative and acquirable.
    pub(crate) const SPECULATIVE: Self = Self(1);
    /// Idle, but not acquirable.
    pub(crate) const HELD: Self = Self(2);
    /// Being created for an unknown Need.
    pub(crate) const UNOWNED: Self = Self(3);
    /// No phase uses the machine.
    pub(crate) const NONE: Self = Self(u32::MAX);
}
