//! The `main` function of a standalone provider: flags, logging, the listener and shutdown.
//!
//! ```no_run
//! use bigfleet_provider_kit::{Backend, pretend::Pretend, seeds, standard};
//! # use std::sync::Arc;
//! fn main() -> std::process::ExitCode {
//!     standard::main("mine", async |settings| {
//!         let slots = seeds::quarters("slot", settings.seed_count);
//!         let backend: Arc<dyn Backend> = Arc::new(Pretend::new(settings.provider.clone(), slots, true));
//!         Ok(backend)
//!     })
//! }
//! ```

mod settings;

use std::io::Write as _;
use std::process::ExitCode;
use std::sync::Arc;

use bigfleet_net::listen;
use tokio::signal::unix::{SignalKind, signal};

use crate::backend::Backend;
use crate::fakecloud::{self, FakePlatform};
use crate::server::{Handle, Provider, StartError};
use crate::single_use::Platform;
use crate::store::{FileStore, MemStore, Store};

pub use settings::{Settings, Unusable};

/// Why a provider failed to start or stopped unexpectedly.
type Problem = Box<dyn std::error::Error + Send + Sync>;

/// Runs a provider: parses the flags, creates the back end, and serves until SIGINT or SIGTERM. It then waits for
/// operations that a restart could not resume; a second signal ends that wait.
///
/// `backend` runs on the serving runtime, so it can open cloud clients. `name` prefixes the metrics and consists of
/// lower-case letters, digits and `_`. Logs go to standard error, and core dumps are disabled.
///
/// The exit status is 0 after a signal, 1 after a failure, and 2 for an invalid flag.
pub fn main(
    name: &str,
    backend: impl AsyncFnOnce(&Settings) -> Result<Arc<dyn Backend>, Problem>,
) -> ExitCode {
    let read = Settings::read(name, std::env::args().skip(1)).map(|settings| (settings, ()));
    run(name, read, Settings::HELP, async |settings, ()| {
        let (backend, options) = (backend(settings).await?, settings.kit.clone());
        serve(settings, async |listener, store| Provider::start(listener, backend, options, store).await)
            .await
    })
}

/// Like [`main`], for a platform with single-use hosts. `F` holds the provider's own flags.
///
/// If `platform` returns `None`, for example after a check that a flag asked for, nothing is served and the exit
/// status is 0. With `--use-fake-backend` it is not called, and a [`FakePlatform`] is served.
pub fn main_single_use<F: clap::Args>(
    name: &str,
    platform: impl AsyncFnOnce(&Settings, F) -> Result<Option<Arc<dyn Platform>>, Problem>,
) -> ExitCode {
    let mut own =
        F::augment_args(clap::Command::new("own")).disable_help_flag(true).help_template("{options}");
    let help = format!("{}\nFlags of this provider:\n\n{}", Settings::HELP, own.render_help());
    run(name, Settings::read_more(name, std::env::args().skip(1)), &help, async |settings, flags| {
        let platform: Arc<dyn Platform> = if settings.use_fake_backend {
            let options = fakecloud::Options { slots: settings.seed_count, ..fakecloud::Options::default() };
            Arc::new(FakePlatform::new(
                &options,
                settings.state.as_ref().map(|state| state.join("hosts.json")),
            )?)
        } else if let Some(platform) = platform(settings, flags).await? {
            platform
        } else {
            return Ok(());
        };
        serve(settings, async |listener, store| {
            Provider::start_single_use(listener, platform, &settings.provider, settings.kit.clone(), store)
                .await
        })
        .await
    })
}

fn run<F>(
    name: &str,
    read: Result<(Settings, F), Unusable>,
    help: &str,
    body: impl AsyncFnOnce(&Settings, F) -> Result<(), Problem>,
) -> ExitCode {
    let (settings, flags) = match read {
        Ok(read) => read,
        Err(Unusable::Help) => {
            print(&mut std::io::stdout(), help);
            return ExitCode::SUCCESS;
        }
        Err(unusable) => {
            print(&mut std::io::stderr(), &format!("{name}: {unusable}\n"));
            return ExitCode::from(2);
        }
    };
    // A second call in one process (tests) keeps the first subscriber.
    let _ = tracing_subscriber::fmt()
        .with_max_level(settings.log_level)
        .with_writer(std::io::stderr)
        .with_ansi(false)
        .with_target(false)
        .try_init();
    if let Err(error) = bigfleet_net::core_dump::disable() {
        tracing::warn!(%error, "cannot disable core dumps; a core dump could contain keys and bootstrap data");
    }
    if let Err(error) = bigfleet_net::open_files::raise_limit() {
        tracing::warn!(%error, "cannot raise the open-file limit; connections beyond it will wait");
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let ended = runtime.map_err(Problem::from).and_then(|runtime| runtime.block_on(body(&settings, flags)));
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(problem) => {
            print(&mut std::io::stderr(), &format!("{name}: {problem}\n"));
            ExitCode::FAILURE
        }
    }
}

fn print(to: &mut impl std::io::Write, text: &str) {
    // If the stream is closed, the exit status still reports the result.
    let _ = to.write_all(text.as_bytes());
}

async fn serve(
    settings: &Settings,
    start: impl AsyncFnOnce(listen::Listener, Box<dyn Store>) -> Result<Handle, StartError>,
) -> Result<(), Problem> {
    // Installed before the ready line is printed, because a signal may follow it at once.
    let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    let store: Box<dyn Store> = match &settings.state {
        Some(folder) => Box::new(FileStore::open(folder)?),
        None => Box::new(MemStore),
    };
    let listener = listen::bind_addr(&settings.addr).await?;
    let mut provider = start(listener, store).await?;
    if settings.kit.tls.is_none() {
        settings.addr.explain_loopback("addr");
    }
    let mut out = std::io::stdout();
    writeln!(out, "ready provider {}", provider.dial_addr())?;
    out.flush()?;
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
        ended = provider.failed() => {
            ended?;
            return Err("the gRPC server stopped unexpectedly; restart the provider".into());
        }
    }
    tokio::select! {
        () = provider.finish_work() => {}
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
    }
    provider.shutdown().await?;
    Ok(())
}
