//! What a report may change.

/// What BigFleet may change. The default keeps every pod on its capacity type.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// Whether the pods of on-demand nodes may move to spot machines.
    pub spot: bool,
    /// Whether node groups without a burstable node, such as a `t3.large`, may get one.
    pub burstable: bool,
    /// Whether the pods of amd64 nodes may move to arm64 machines.
    pub(super) arm64: bool,
    /// Whether spot machines may be interrupted more often than today's nodes of their group.
    pub(super) riskier_spot: bool,
    /// Whether pods move also in the pools that remove only empty nodes.
    pub(super) consolidation: bool,
}
