//! Copies the engine's state for an export, a slice at a time.

use bigfleet_decide::State;
use bigfleet_types::UnixNanos;

use crate::control::Control;
use crate::control::audits::SLICE;

impl Control {
    /// Copies one slice. Once the copy has caught up, gives the rest of the work, which needs no access to the core.
    /// A decision audit shares the copy: whichever of the two takes it first makes the other begin again.
    pub(crate) fn export_slice(&mut self, now: UnixNanos) -> Option<impl FnOnce() -> State + Send + use<>> {
        self.feed.advance_snapshot(SLICE);
        (!self.feed.decided().is_snapshot_behind()).then(|| self.finish_export(now))
    }

    fn finish_export(&mut self, now: UnixNanos) -> impl FnOnce() -> State + Send + use<> {
        let (content, _) = self.feed.engine().take_snapshot();
        let homes = self.clusters_of_moving_machines();
        move || crate::export::state(&content, &homes, now)
    }

    /// The machines, demand and policy that the next decision would see. Takes time in proportion to the fleet.
    #[must_use]
    pub fn export(&mut self, now: UnixNanos) -> State {
        self.finish_export(now)()
    }
}
