//! Runs the boot command, which stands in for the host at each Configure and Drain.

use async_trait::async_trait;

use super::NodeHook;
use crate::backend::{Error, Operation};
use crate::blob::Blob;
use crate::program::{Run, environment};

/// The program and its arguments.
///
/// Its environment gets `BIGFLEET_OPERATION` (`Configure` or `Drain`), `BIGFLEET_OPERATION_ID`, `BIGFLEET_MACHINE_ID`,
/// `BIGFLEET_INSTANCE_TYPE`, `BIGFLEET_ZONE`, `BIGFLEET_CLUSTER`, and at Drain `BIGFLEET_GRACE_SECONDS`. At Configure
/// the bootstrap blob arrives on standard input. Exit status 0 means that the node is Ready (Configure) or gone
/// (Drain); any child processes then keep running. Any other status fails the machine, with the last line of
/// standard error as the reason. On timeout, the whole process group is killed.
///
/// After a restart of the provider, an interrupted Drain runs again. The program must tolerate a copy of itself
/// that the killed provider left running. An interrupted Configure never runs again: a graceful stop waits for it,
/// and after a crash [`super::FakeCloud::ready_command`] decides whether the host joined.
pub use crate::program::Program as BootCommand;

const WHAT: &str = "boot command";

#[async_trait]
impl NodeHook for BootCommand {
    async fn configure(&self, operation: Operation<'_>, blob: &Blob) -> Result<(), Error> {
        play(self, "Configure", operation, Some(blob)).await
    }

    async fn drain(&self, operation: Operation<'_>) -> Result<(), Error> {
        play(self, "Drain", operation, None).await
    }
}

/// Runs the command of [`super::FakeCloud::ready_command`].
pub(super) async fn confirm_ready(command: &BootCommand, operation: Operation<'_>) -> Result<(), Error> {
    let (what, name) = ("ready command", "ConfirmReady");
    let run = Run { what, environment: environment(name, &operation), input: None, output: 0 };
    command.run(run).await?.check(what, name)
}

async fn play(
    command: &BootCommand,
    name: &str,
    operation: Operation<'_>,
    blob: Option<&Blob>,
) -> Result<(), Error> {
    let mut environment = environment(name, &operation);
    if blob.is_none() {
        environment.push(("BIGFLEET_GRACE_SECONDS", operation.grace_seconds.to_string()));
    }
    let run = Run { what: WHAT, environment, input: blob.map(Blob::expose), output: 0 };
    command.run(run).await?.check(WHAT, name)
}
