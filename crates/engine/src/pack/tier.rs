//! The sources of machines for a row.

/// Where a machine comes from, in the order of use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Tier {
    /// Unreported, and bound to the cluster or being created for it.
    Joining,
    /// Being created for an unknown Need.
    Unowned,
    Idle,
    Speculative,
    /// Joining, but acquired for a row that has not been served yet in this pass.
    Borrowed,
    /// Preempted in an earlier pass.
    Draining,
    /// To be preempted. Victims are chosen by harm, so they are in no [`Inventory`].
    Victim,
}
