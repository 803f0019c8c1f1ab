//! The part of an audit line that every release has written.

/// One line of the audit log: the outcome of one action.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct AuditRecord {
    /// The cycle count when this was written.
    pub cycle: u64,
    /// The cycle that decided it.
    pub decided_cycle: u64,
    /// The kind of action.
    pub kind: &'static str,
    /// The machine.
    pub machine: String,
    /// The cluster, if any.
    pub cluster: String,
    /// Why it was decided.
    pub reason: &'static str,
    /// The drain's grace.
    pub grace_seconds: u64,
    /// An outcome label, `suppressed` or `dryrun`.
    pub outcome: &'static str,
    /// More about the outcome; empty when there is nothing to add.
    pub detail: String,
    /// The provider's operation id; empty when there is none.
    pub operation_id: String,
}
