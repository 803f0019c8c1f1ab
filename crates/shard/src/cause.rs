//! The causes for which demand gets no machine. The core reports them and the metrics label them.

use bigfleet_engine::UnmetReason;

/// The kinds of obstacle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    Paused,
    DryRun,
    Fenced,
    ProviderDown,
    NoSession,
    OperatorSilent,
    BootstrapRefused,
    JoinsFailing,
    CreatesFailing,
    DrainsFailing,
    OutOfStock,
    Stuck,
    SilentClusterProtected,
    QuotaExhausted,
    NoDomains,
    PolicyLimit,
    RecordsUnconfirmed,
    /// Not in [`Cause::ALL`], because a shard without named providers does not export it.
    ProviderNotUsed,
}

impl Cause {
    pub(crate) const ALL: [Self; 17] = [
        Self::Paused,
        Self::DryRun,
        Self::Fenced,
        Self::ProviderDown,
        Self::NoSession,
        Self::OperatorSilent,
        Self::BootstrapRefused,
        Self::JoinsFailing,
        Self::CreatesFailing,
        Self::DrainsFailing,
        Self::OutOfStock,
        Self::Stuck,
        Self::SilentClusterProtected,
        Self::QuotaExhausted,
        Self::NoDomains,
        Self::PolicyLimit,
        Self::RecordsUnconfirmed,
    ];

    /// The name in metrics and on the wire.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Paused => "paused",
            Self::DryRun => "dry_run",
            Self::Fenced => "fenced",
            Self::ProviderDown => "provider_down",
            Self::NoSession => "no_session",
            Self::OperatorSilent => "operator_silent",
            Self::BootstrapRefused => "bootstrap_refused",
            Self::JoinsFailing => "joins_failing",
            Self::CreatesFailing => "creates_failing",
            Self::DrainsFailing => "drains_failing",
            Self::OutOfStock => "out_of_stock",
            Self::Stuck => "stuck",
            Self::SilentClusterProtected => "silent_cluster_protected",
            Self::QuotaExhausted => "quota_exhausted",
            Self::NoDomains => "no_domains",
            Self::PolicyLimit => "policy_limit",
            Self::RecordsUnconfirmed => "records_unconfirmed",
            Self::ProviderNotUsed => "provider_not_used",
        }
    }

    /// Whether an administrator asked for this. Demand delayed by such a cause is not a shortfall.
    pub(crate) fn is_intended(self) -> bool {
        matches!(self, Self::Paused | Self::DryRun)
    }
}

/// The name of the engine's reason for an unmet Need, in metrics and logs.
pub(crate) fn reason_label(reason: UnmetReason) -> &'static str {
    match reason {
        UnmetReason::Unspecified => "unspecified",
        UnmetReason::PriorityStarved => "priority_starved",
        UnmetReason::NoMatchingSupply => "no_matching_supply",
        UnmetReason::TopologyUnsatisfiable => "topology_unsatisfiable",
        UnmetReason::PreemptionExhausted => "preemption_exhausted",
    }
}
