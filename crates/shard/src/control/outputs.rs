//! Hands what the core has produced to its shell.

use crate::control::driver::Control;
use crate::io::{Lane, Output, SessionId};
use crate::shared_frame::{PriceFrames, SharedFrame};

impl Control {
    /// Takes the pending outputs, in order.
    pub fn drain_outputs(&mut self) -> impl Iterator<Item = Output> + '_ {
        // The buffer goes too: it would stay as large as the burst when all operators connect.
        let outputs = std::mem::take(&mut self.effects.outputs);
        let decoded = self.drain_prices().flat_map(|(session, frames)| {
            let send = move |frame: SharedFrame| Output::Send {
                session,
                lane: Lane::Fifo,
                message: Box::new(frame.decode()),
            };
            frames.whole.into_iter().chain(frames.changes).map(send)
        });
        outputs.into_iter().chain(decoded)
    }

    /// Takes the pending price lists in their shared form. [`Self::drain_outputs`] would decode one for each session.
    pub(crate) fn drain_prices(&mut self) -> impl Iterator<Item = (SessionId, PriceFrames)> + use<> {
        std::mem::take(&mut self.effects.prices).into_iter()
    }
}
