//! Copies the engine's state for an export, a slice at a time.

use bigfleet_decide::State;
use bigfleet_types::UnixNanos;

use crate::control::handler::handler;
use crate::control::state::audits::SLICE;
use crate::control::state::{BufferedEngine, Inventory};

handler! {
    /// Exports the engine's state.
    struct Exporter {
        reads { inventory: Inventory }
        writes { engine: BufferedEngine }
    }
}

impl Exporter<'_> {
    /// Implements `Control::export_slice`.
    pub(crate) fn export_slice(&mut self, now: UnixNanos) -> Option<impl FnOnce() -> State + Send + use<>> {
        self.engine.advance_snapshot(SLICE);
        (!self.engine.decided().is_snapshot_behind()).then(|| self.finish_export(now))
    }

    fn finish_export(&mut self, now: UnixNanos) -> impl FnOnce() -> State + Send + use<> {
        let (content, _) = self.engine.flushed().take_snapshot();
        let homes = self.inventory.clusters_of_in_flight();
        move || crate::export::state(&content, &homes, now)
    }

    /// Implements `Control::export`.
    pub(crate) fn export(&mut self, now: UnixNanos) -> State {
        self.finish_export(now)()
    }
}
