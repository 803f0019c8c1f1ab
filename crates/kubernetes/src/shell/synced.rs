//! Tracks which kinds have been listed, for the gauge and the readiness probe.

use std::collections::BTreeMap;

use bigfleet_net::admin::Readiness;
use bigfleet_net::metrics::Labels;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use tokio::sync::watch;

/// Kinds that must always be read before the operator is ready.
const KINDS: [&str; 4] = ["CapacityRequest", "Node", "UpcomingNode", "AvailableCapacity"];

pub(super) struct Synced {
    state: watch::Sender<State>,
    gauge: Family<Labels<1>, Gauge>,
    readiness: Readiness,
}

pub(super) struct State {
    /// Whether each required kind is listed and still readable.
    kinds: BTreeMap<&'static str, bool>,
    /// Why placement keeps the operator unready.
    placement: Option<String>,
}

impl State {
    pub(super) fn is_listed(&self, kind: &str) -> bool {
        self.kinds.get(kind) == Some(&true)
    }

    fn unready_reason(&self) -> Option<String> {
        let missing: Vec<&str> =
            self.kinds.iter().filter(|(_, synced)| !**synced).map(|(kind, _)| *kind).collect();
        let missing = (!missing.is_empty()).then(|| format!("not read yet: {}", missing.join(", ")));
        missing.into_iter().chain(self.placement.clone()).reduce(|first, second| format!("{first}; {second}"))
    }
}

impl Synced {
    /// `more` is one more kind that must be read.
    pub(super) fn new(
        gauge: Family<Labels<1>, Gauge>,
        readiness: Readiness,
        more: Option<&'static str>,
    ) -> Self {
        let kinds = || KINDS.into_iter().chain(more);
        for kind in kinds() {
            gauge.get_or_create(&[("kind", kind)]).set(0);
        }
        let state = State { kinds: kinds().map(|kind| (kind, false)).collect(), placement: None };
        Self { state: watch::Sender::new(state), gauge, readiness }
    }

    /// Records that a required kind has been listed completely, or can no longer be read.
    pub(super) fn set(&self, kind: &'static str, synced: bool) {
        self.set_gauge(kind, synced);
        self.update(|state| state.kinds.insert(kind, synced) != Some(synced));
    }

    /// Exports the state of a kind without making it required.
    pub(super) fn set_gauge(&self, kind: &'static str, synced: bool) {
        self.gauge.get_or_create(&[("kind", kind)]).set(i64::from(synced));
    }

    /// Sets or clears the reason for which placement keeps the operator unready.
    pub(super) fn set_placement(&self, reason: Option<String>) {
        self.update(|state| std::mem::replace(&mut state.placement, reason) != state.placement);
    }

    /// Makes the readiness probe name the kinds that are missing.
    pub(super) fn publish(&self) {
        self.update(|_| false);
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<State> {
        self.state.subscribe()
    }

    /// Readiness is set under the state's lock, so that concurrent updates cannot publish out of order.
    fn update(&self, change: impl FnOnce(&mut State) -> bool) {
        self.state.send_if_modified(|state| {
            let changed = change(state);
            match state.unready_reason() {
                None => self.readiness.set_ready(),
                Some(reason) => self.readiness.set_unready(reason),
            }
            changed
        });
    }
}
