//! The queue from the watches to the operator.

use bigfleet_operator::io::Input;
use bigfleet_operator::placement::Observation;
use tokio::sync::mpsc::Sender;

/// The sending end, for either roll-up mode.
#[derive(Clone)]
pub(super) enum Sink {
    /// Plain roll-ups: observations are reduced to inputs.
    Inputs(Sender<Input>),
    /// Placement.
    Observations(Sender<Observation>),
}

/// The operator has dropped the receiving end.
pub(super) struct Closed;

impl Sink {
    pub(super) async fn send(&self, observation: Observation) -> Result<(), Closed> {
        match self {
            Self::Observations(sender) => sender.send(observation).await.map_err(|_| Closed),
            Self::Inputs(sender) => match plain(observation) {
                Some(input) => sender.send(input).await.map_err(|_| Closed),
                None => Ok(()),
            },
        }
    }

    pub(super) fn is_closed(&self) -> bool {
        match self {
            Self::Inputs(sender) => sender.is_closed(),
            Self::Observations(sender) => sender.is_closed(),
        }
    }

    pub(super) async fn send_input(&self, input: Input) -> Result<(), Closed> {
        self.send(Observation::Input(input)).await
    }
}

/// The part of an observation that plain roll-ups use.
pub(super) fn plain(observation: Observation) -> Option<Input> {
    match observation {
        Observation::Input(input) => Some(input),
        Observation::Request(request, _) => Some(Input::Request(request)),
        Observation::Node(node, _) => Some(Input::Node(node)),
        _ => None,
    }
}
