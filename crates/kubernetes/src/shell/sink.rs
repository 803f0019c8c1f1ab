//! The queue from the watches to the operator.

use bigfleet_operator::io::Input;
use tokio::sync::mpsc::Sender;

/// The sending end.
#[derive(Clone)]
pub(super) struct Sink(pub(super) Sender<Input>);

/// The operator has dropped the receiving end.
pub(super) struct Closed;

impl Sink {
    pub(super) async fn send(&self, input: impl Into<Input>) -> Result<(), Closed> {
        self.0.send(input.into()).await.map_err(|_| Closed)
    }

    pub(super) fn is_closed(&self) -> bool {
        self.0.is_closed()
    }
}
