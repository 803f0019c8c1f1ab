//! Deliberate violations of the provider contract, used to test that the conformance suite detects each of them. They
//! need the `defects` feature and `Options::defect`; no command-line flag enables one.

/// A deliberate violation of the provider contract.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Defect {
    /// B206: repeating a completed operation returns a new operation id.
    RepeatsMintOperations,
    /// B214: the operation id depends only on the machine and the kind of operation.
    OperationsPerKind,
    /// B301: an unknown machine is reported before the fencing token is checked.
    LookupBeforeFence,
    /// B302: all machines of a shard share one fencing mark.
    MarkPerShard,
    /// B303: sequence 0 is rejected once a mark exists, even in a new epoch.
    NewEpochNeedsSequence,
    /// B306: a repeated Configure is answered before the fencing token is checked.
    RepeatBeforeFence,
    /// B311: a rejected call does not advance the fencing mark.
    MarkMovesOnSuccess,
    /// B401: concurrent Creates of one machine get different operation ids.
    CreatesDoNotCollapse,
    /// B501: metadata entries with an empty value are dropped.
    EmptyValuesDropped,
    /// B502: a Drain does not clear the metadata.
    MetadataOutliveDrain,
    /// B505: all bound machines show the metadata of the latest Configure.
    MetadataShared,
    /// B704: an operation that succeeds after its timeout is still applied.
    LateSuccessWins,
    /// B705: a Failed machine accepts mutating calls.
    FailedAccepts,
    /// B802: a spot machine has an interruption probability of 0.
    SpotNeverInterrupted,
    /// B803: a Speculative machine has a host.
    SlotsHaveHosts,
    /// B903: a delta omits the latest change.
    DeltaLacksNewest,
    /// B906: an invalid cursor causes an error.
    GarbageCursorIsAnError,
    /// B908: every reconciliation advances the revision of Speculative machines.
    IdlingMovesRevision,
    /// B1001: fencing marks are not restored at start-up.
    MarksLostOverRestart,
    /// B1005: the operation id counter is not restored at start-up.
    OperationsReusedOverRestart,
}

impl Defect {
    /// All defects, in the order of the behaviours that they violate.
    pub const ALL: [Self; 20] = [
        Self::RepeatsMintOperations,
        Self::OperationsPerKind,
        Self::LookupBeforeFence,
        Self::MarkPerShard,
        Self::NewEpochNeedsSequence,
        Self::RepeatBeforeFence,
        Self::MarkMovesOnSuccess,
        Self::CreatesDoNotCollapse,
        Self::EmptyValuesDropped,
        Self::MetadataOutliveDrain,
        Self::MetadataShared,
        Self::LateSuccessWins,
        Self::FailedAccepts,
        Self::SpotNeverInterrupted,
        Self::SlotsHaveHosts,
        Self::DeltaLacksNewest,
        Self::GarbageCursorIsAnError,
        Self::IdlingMovesRevision,
        Self::MarksLostOverRestart,
        Self::OperationsReusedOverRestart,
    ];
}

/// The enabled defect, if any. Without the `defects` feature there is none, and the checks are compiled away.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Switch(Option<Defect>);

impl Switch {
    #[cfg(feature = "defects")]
    pub(crate) fn new(defect: Option<Defect>) -> Self {
        Self(defect)
    }

    /// Returns the enabled defect.
    pub(crate) fn on(self) -> Option<Defect> {
        if cfg!(feature = "defects") { self.0 } else { None }
    }

    /// Whether `defect` is enabled.
    pub(crate) fn is(self, defect: Defect) -> bool {
        self.on() == Some(defect)
    }
}
