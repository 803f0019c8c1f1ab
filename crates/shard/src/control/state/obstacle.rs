//! Obstacles: reasons outside the engine for which demand gets no machine.

use std::sync::Arc;

use bigfleet_proto::v1alpha1::NoteKind;
use bigfleet_types::UnixNanos;

use crate::cause::Cause;
use crate::control::state::denial::Denial;
use crate::control::state::inventory::record::{Named, Offering};

/// The most characters quoted from a peer's message.
const QUOTED_CHARS: usize = 400;

/// One reason for a delay.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Obstacle {
    pub(crate) cause: Cause,
    pub(crate) kind: NoteKind,
    /// Human-readable. It contains no age, because every change of it is sent to the operator and becomes an
    /// Event.
    pub(crate) message: Arc<str>,
    pub(crate) since: UnixNanos,
}

impl Obstacle {
    pub(crate) fn new(cause: Cause, message: impl Into<Arc<str>>, since: UnixNanos) -> Self {
        let kind = if cause == Cause::PolicyLimit { NoteKind::PolicyRule } else { NoteKind::Other };
        Self { cause, kind, message: message.into(), since }
    }

    pub(crate) fn of_denial(denial: &Denial, since: UnixNanos) -> Self {
        Self::new(Cause::RecordsUnconfirmed, denial.to_string(), since)
    }
}

pub(crate) fn describe_offering((instance_type, zone, capacity_type, provider, class): &Offering) -> String {
    let zone = if zone.is_empty() { String::new() } else { format!(" in {zone}") };
    format!("{capacity_type} {instance_type}{zone}{}{}", of_class(class.as_deref()), at_provider(provider))
}

/// A suffix for messages.
pub(crate) fn of_class(node_class: Option<&str>) -> String {
    node_class.map(|name| format!(" of node class {name}")).unwrap_or_default()
}

/// A suffix for messages.
pub(crate) fn at_provider(provider: &Named) -> String {
    provider.as_ref().map(|name| format!(" at provider {name}")).unwrap_or_default()
}

/// A peer's message on one line and of bounded length.
pub(crate) fn shortened(message: &str) -> String {
    message.trim().chars().take(QUOTED_CHARS).map(|c| if c.is_control() { ' ' } else { c }).collect()
}
