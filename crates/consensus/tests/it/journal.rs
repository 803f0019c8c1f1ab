//! The tests' state machine, and ways to drive it.

use std::path::Path;
use std::time::Duration;

use bigfleet_consensus::{Config, MachineError, Position, Replica, StateMachine};
use bytes::Bytes;

/// How long a test waits for something that must happen.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);

/// The numbers that were written, in order. A command is a number of eight bytes and any padding. A number that is
/// already there is not added again, so a write can be repeated.
#[derive(Debug, Default)]
pub(crate) struct Journal(pub(crate) Vec<u64>);

impl StateMachine for Journal {
    type Output = Position;

    fn apply(&mut self, position: Position, command: &[u8]) -> Result<Position, MachineError> {
        let number = u64::from_le_bytes(*command.first_chunk().ok_or("unknown command")?);
        if !self.0.contains(&number) {
            self.0.push(number);
        }
        Ok(position)
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.iter().flat_map(|number| number.to_le_bytes()).collect()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, MachineError> {
        match snapshot.as_chunks() {
            (numbers, []) => Ok(Self(numbers.iter().copied().map(u64::from_le_bytes).collect())),
            _ => Err("half a number".into()),
        }
    }
}

pub(crate) fn command(number: u64) -> Bytes {
    Bytes::copy_from_slice(&number.to_le_bytes())
}

pub(crate) fn padded(number: u64, size: usize) -> Bytes {
    let mut command = command(number).to_vec();
    command.resize(size, 0xa5);
    command.into()
}

pub(crate) fn numbers(replica: &Replica<Journal>) -> Vec<u64> {
    replica.read(|journal| journal.0.clone())
}

/// Polls until `check` gives a value.
pub(crate) async fn eventually<T>(what: &str, mut check: impl AsyncFnMut() -> Option<T>) -> T {
    let poll = async {
        loop {
            if let Some(value) = check().await {
                return value;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(PATIENCE, Box::pin(poll)).await.unwrap_or_else(|_| panic!("never happened: {what}"))
}

pub(crate) async fn until(what: &str, mut check: impl FnMut() -> bool) {
    eventually(what, async || check().then_some(())).await;
}

/// The settings of a group of one that takes a snapshot every eight entries.
pub(crate) fn alone(dir: &Path) -> Config {
    let mut config = Config::new("node-1", dir, "127.0.0.1:0", "127.0.0.1:7790");
    config.bootstrap = true;
    config.snapshot_every = 8;
    config
}

/// Starts a group of one and waits until it leads.
pub(crate) async fn start_leader(config: Config) -> Replica<Journal> {
    let replica = Replica::start(config).await.unwrap();
    until("the replica leads", || replica.check_leader().is_ok()).await;
    replica
}

pub(crate) async fn write_all(replica: &Replica<Journal>, numbers: impl IntoIterator<Item = u64>) {
    for number in numbers {
        replica.propose(command(number), PATIENCE).await.unwrap();
    }
}
