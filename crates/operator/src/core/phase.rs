//! Maps a machine's state to the phase of its UpcomingNode. Intermediate updates may have been dropped, so the
//! phase depends only on the stored phase and the new state.

use bigfleet_types::MachineState;

use crate::objects::Phase;

/// What to do with a machine's `UpcomingNode` after a state update.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// Create or update the object with this phase.
    Put(Phase),
    /// The machine does not belong to this cluster, so delete the object.
    Release,
    /// Do nothing: the machine does not concern this cluster yet.
    Ignore,
}

/// The cluster that a frame assigns the machine to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Belongs {
    /// This cluster.
    Us,
    /// The frame names no cluster, so this one is assumed.
    Unsaid,
    /// Another cluster.
    Another,
}

/// Decides what to do with an object in phase `stored` (`None` if it does not exist) when its machine is in
/// `state`.
#[must_use]
pub fn verdict(stored: Option<Phase>, state: MachineState, belongs: Belongs) -> Verdict {
    use MachineState as S;
    let bound = !matches!(stored, None | Some(Phase::Provisioning | Phase::Launched));
    if belongs == Belongs::Another {
        return Verdict::Release;
    }
    match state {
        S::Speculative | S::Idle if bound => Verdict::Release,
        S::Speculative | S::Creating if stored.is_some() || belongs == Belongs::Us => {
            Verdict::Put(Phase::Provisioning)
        }
        S::Speculative | S::Creating => Verdict::Ignore,
        S::Idle => Verdict::Put(Phase::Launched),
        S::Configuring => Verdict::Put(Phase::Registered),
        S::Configured => Verdict::Put(Phase::Ready),
        S::Draining => Verdict::Put(Phase::Draining),
        S::Deleting => Verdict::Release,
        S::Failed => Verdict::Put(Phase::Failed),
    }
}
