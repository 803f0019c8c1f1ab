//! Messages from the shell to the decision thread.

use std::fmt;

use bigfleet_types::UnixNanos;
use tokio::sync::{mpsc, oneshot};

use crate::control::Control;
use crate::io::Input;

type QueryFn = Box<dyn FnOnce(&mut Control, UnixNanos) + Send>;

/// A bounded piece of inspection work for the decision thread.
pub(crate) struct Query(pub(crate) QueryFn);

impl fmt::Debug for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Query")
    }
}

/// Runs a function on the decision thread. `None` if that has ended.
pub(crate) async fn ask<T: Send + 'static>(
    inputs: &mpsc::Sender<Message>,
    query: impl FnOnce(&mut Control, UnixNanos) -> T + Send + 'static,
) -> Option<T> {
    let (reply, answer) = oneshot::channel();
    let query = Query(Box::new(move |core, now| drop(reply.send(query(core, now)))));
    inputs.send(Message::Inspect(query)).await.ok()?;
    answer.await.ok()
}

/// What the decision thread's queue holds.
#[derive(Debug)]
pub(crate) enum Message {
    Input(Input),
    Inspect(Query),
}

impl From<Input> for Message {
    fn from(input: Input) -> Self {
        Self::Input(input)
    }
}

impl Message {
    pub(crate) fn deliver(self, core: &mut Control, now: UnixNanos) {
        match self {
            Self::Input(input) => core.handle(now, input),
            Self::Inspect(Query(run)) => run(core, now),
        }
    }
}
