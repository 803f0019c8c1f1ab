//! Dense index types.

/// Declares a dense index into one table.
macro_rules! index {
    ($($(#[$doc:meta])* $name:ident;)*) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub(crate) struct $name(u32);

        #[allow(dead_code, reason = "not every table needs both directions")]
        impl $name {
            /// The index of a position. Memory ends long before 2^32 entries.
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
    /// A fingerprint and group: what a machine is stamped for, or what a Need stamps.
    AttributionIx;
    /// A class.
    ClassIx;
    /// A capacity that machines of some class have. There are few.
    CapacityIx;
    /// A row of the demand table.
    RowIx;
    /// A profile of some live Need.
    ProfileIx;
    /// A place.
    PlaceIx;
    /// A pool.
    PoolIx;
    /// A machine's place among the records.
    Slot;
    /// A shape.
    ShapeIx;
    /// Terms.
    MemberInfoIx;
    /// A bulletin.
    SharedListIx;
}

impl ValueIx {
    /// The machine has no such attribute.
    pub(crate) const ABSENT: Self = Self(0);
    /// A hostname that no live requirement mentions. Classes do not tell these apart.
    pub(crate) const OTHER_HOST: Self = Self(1);
    /// The empty text: present, but no domain.
    pub(crate) const EMPTY: Self = Self(2);
}

impl ClusterIx {
    /// No cluster.
    pub(crate) const NONE: Self = Self(u32::MAX);
}

impl AttributionIx {
    /// No stamp at all.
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
    /// That of [`Place::Idle`].
    pub(crate) const IDLE: Self = Self(0);
    /// That of [`Place::Speculative`].
    pub(crate) const SPECULATIVE: Self = Self(1);
    /// That of [`Place::Held`].
    pub(crate) const HELD: Self = Self(2);
    /// That of [`Place::CreatingForAnyone`].
    pub(crate) const UNOWNED: Self = Self(3);
    /// No phase has a use for the machine.
    pub(crate) const NONE: Self = Self(u32::MAX);
}
