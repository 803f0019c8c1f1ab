//! The trait for the state that a group replicates.

/// Any error of a [`StateMachine`]. Only its message is used.
pub type MachineError = Box<dyn std::error::Error + Send + Sync>;

/// Where a command is in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Position {
    /// The log index: above 0, and higher for each later command.
    pub index: u64,
    /// The term of the leader that wrote the command. A term has at most one leader.
    pub term: u64,
}

/// A deterministic state machine. `Default` is the state of a new group.
pub trait StateMachine: Default + Send + Sync + 'static {
    /// What the proposer of a command gets back. A refusal by a business rule is an output, not an error.
    type Output: Send + Sync + 'static;

    /// Applies a committed command. The result must depend on the state and the arguments only.
    ///
    /// # Errors
    /// When the command is unknown to this version. The replica then stops, because skipping the command would
    /// make it differ from the others.
    fn apply(&mut self, position: Position, command: &[u8]) -> Result<Self::Output, MachineError>;

    /// Encodes the whole state. Reads continue meanwhile; commands wait.
    fn snapshot(&self) -> Vec<u8>;

    /// Decodes what [`Self::snapshot`] returned.
    ///
    /// # Errors
    /// When the bytes are invalid or of a newer format. The replica then stops, or does not start.
    fn restore(snapshot: &[u8]) -> Result<Self, MachineError>;
}
