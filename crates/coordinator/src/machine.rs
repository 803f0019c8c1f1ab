//! Connects the pure [`State`] to the Raft log.

use bigfleet_consensus::{MachineError, Position, StateMachine};

use crate::state::{Applied, Refusal, State};

#[derive(Debug, Default)]
pub(crate) struct Machine(pub(crate) State);

impl StateMachine for Machine {
    type Output = Result<Applied, Refusal>;

    fn apply(&mut self, _: Position, command: &[u8]) -> Result<Self::Output, MachineError> {
        Ok(self.0.apply(command)?)
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.snapshot()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, MachineError> {
        Ok(Self(State::load(snapshot)?))
    }
}
