//! Why demand gets no machine although the engine found one, or could have: the causes and their messages.

use std::sync::Arc;

use bigfleet_types::UnixNanos;

use super::failures::{Scope, Streak, THRESHOLD};
use super::record::StockClass;

/// How much of a peer's message is quoted.
const QUOTED_CHARS: usize = 200;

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
    OutOfStock,
    Stuck,
    SilentClusterProtected,
    QuotaExhausted,
    NoDomains,
}

impl Cause {
    pub(crate) const ALL: [Self; 14] = [
        Self::Paused,
        Self::DryRun,
        Self::Fenced,
        Self::ProviderDown,
        Self::NoSession,
        Self::OperatorSilent,
        Self::BootstrapRefused,
        Self::JoinsFailing,
        Self::CreatesFailing,
        Self::OutOfStock,
        Self::Stuck,
        Self::SilentClusterProtected,
        Self::QuotaExhausted,
        Self::NoDomains,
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
            Self::OutOfStock => "out_of_stock",
            Self::Stuck => "stuck",
            Self::SilentClusterProtected => "silent_cluster_protected",
            Self::QuotaExhausted => "quota_exhausted",
            Self::NoDomains => "no_domains",
        }
    }

    /// Whether somebody asked for it. What such a cause holds up is not a shortfall.
    pub(super) fn is_intended(self) -> bool {
        matches!(self, Self::Paused | Self::DryRun)
    }
}

/// One reason for a delay.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Obstacle {
    pub(crate) cause: Cause,
    /// For people. It holds no age, because every change of it is sent to the operator and becomes an Event.
    pub(crate) message: Arc<str>,
    pub(crate) since: UnixNanos,
}

impl Obstacle {
    pub(super) fn new(cause: Cause, message: impl Into<Arc<str>>, since: UnixNanos) -> Self {
        Self { cause, message: message.into(), since }
    }

    /// That of an open breaker.
    pub(super) fn of_streak(scope: &Scope, streak: &Streak) -> Self {
        let next = if streak.is_capped {
            format!(
                "no more are tried while {} failed machines hold a host (--max-failed-hosts); fix the cause, then see \
                 \"Cleaning up Failed machines\" in the provider guide",
                streak.hosts.len()
            )
        } else {
            "one machine at a time is tried, with a growing pause".to_owned()
        };
        let cause =
            if matches!(scope, Scope::Creates(_)) { Cause::CreatesFailing } else { Cause::JoinsFailing };
        let message = format!(
            "{} failed {THRESHOLD} or more times in a row, last on machine {}: {}; {next}",
            subject(scope),
            streak.machine.id,
            streak.cause
        );
        Self::new(cause, message, streak.since)
    }
}

/// Names the operations of a scope.
pub(super) fn subject(scope: &Scope) -> String {
    match scope {
        Scope::Creates(class) => format!("creates of {}", offering(class)),
        Scope::Joins(cluster) => format!("joins to cluster {cluster}"),
        Scope::JoinsOf(cluster, class) => format!("joins of {} to cluster {cluster}", offering(class)),
    }
}

pub(super) fn offering((instance_type, zone, capacity_type): &StockClass) -> String {
    let zone = if zone.is_empty() { String::new() } else { format!(" in {zone}") };
    format!("{capacity_type} {instance_type}{zone}")
}

/// A peer's message on one line and of bounded length.
pub(super) fn shortened(message: &str) -> String {
    message.trim().chars().take(QUOTED_CHARS).map(|c| if c.is_control() { ' ' } else { c }).collect()
}
