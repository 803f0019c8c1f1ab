//! `ExportState`: the copy is made on the decision thread in slices, and encoded on a blocking thread.

use std::io::{self, BufWriter, Write};
use std::time::Duration;

use bigfleet_decide::{Beside, State};
use bigfleet_proto::v1alpha1::ExportStateResponse;
use futures::Stream;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tonic::Status;

use super::gateway::Gateway;

const CHUNK_BYTES: usize = 256 << 10;
/// An export is aborted if its client reads no chunk for this long, so that another can start.
const READER_TIMEOUT: Duration = Duration::from_secs(30);
const WARNINGS: usize = 20;

type Sender = mpsc::Sender<Result<ExportStateResponse, Status>>;

pub(super) fn start(
    gateway: Gateway,
    turn: OwnedSemaphorePermit,
) -> impl Stream<Item = Result<ExportStateResponse, Status>> {
    let (sender, mut receiver) = mpsc::channel(2);
    // A separate task finishes the copy even if the client disconnects, because the engine tracks changes
    // until the copy is taken.
    tokio::spawn(async move {
        let result = export(&gateway, sender.clone()).await;
        drop(turn);
        let _ = sender.send(result).await;
    });
    futures::stream::poll_fn(move |context| receiver.poll_recv(context))
}

/// Streams the file and returns the final message.
async fn export(gateway: &Gateway, sender: Sender) -> Result<ExportStateResponse, Status> {
    let state = loop {
        if let Some(state) = gateway.ask(|core, now| core.export_slice(now)).await? {
            break state;
        }
    };
    let chunks = Chunks { sender, runtime: Handle::current() };
    let written = tokio::task::spawn_blocking(move || write(&state(), chunks)).await;
    let beside = written.map_err(io::Error::other).flatten();
    let beside = beside.map_err(|error| Status::aborted(format!("the export is incomplete: {error}")))?;
    let machines = beside.machines.iter();
    let machines = machines
        .flat_map(|machine| machine.notes.iter().map(|note| format!("machine {}: {note}", machine.id)));
    let warnings = beside.other.iter().cloned().chain(machines).take(WARNINGS).collect();
    Ok(ExportStateResponse { warnings, ..ExportStateResponse::default() })
}

fn write(state: &State, chunks: Chunks) -> io::Result<Beside> {
    let mut file = BufWriter::with_capacity(CHUNK_BYTES, chunks);
    let result = state.write(&mut file).and_then(|beside| file.flush().map(|()| beside));
    // Dropping the writer would wait for a slow reader a second time.
    drop(file.into_parts());
    result
}

struct Chunks {
    sender: Sender,
    runtime: Handle,
}

impl Write for Chunks {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let chunk = &bytes[..bytes.len().min(CHUNK_BYTES)];
        let message = ExportStateResponse { data: chunk.to_vec().into(), warnings: Vec::new() };
        let sent = self.runtime.block_on(self.sender.send_timeout(Ok(message), READER_TIMEOUT));
        sent.map(|()| chunk.len()).map_err(|_| io::Error::other("the reader stopped reading"))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
