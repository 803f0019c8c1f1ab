//! Switches the terminal to the live view, and restores it on every exit, including a panic.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use ratatui::DefaultTerminal;
use ratatui::crossterm::event::{self, Event};
use tokio::sync::mpsc;

use super::picture::Picture;
use super::view::{self, Choice};

/// How long the input thread polls before it checks whether to exit.
const PATIENCE: Duration = Duration::from_millis(100);
/// The capacity of the input event queue.
const KEYS: usize = 64;

/// A terminal that is in live mode. Dropping it restores the terminal.
pub(crate) struct Live {
    terminal: DefaultTerminal,
    ended: Arc<AtomicBool>,
    reader: Option<JoinHandle<()>>,
}

impl Live {
    /// Switches the terminal to live mode, and returns a receiver of its events. A panic restores the
    /// terminal before its message is printed.
    pub(crate) fn start() -> io::Result<(Self, mpsc::Receiver<Event>)> {
        // A partly failed initialization may have changed the terminal's mode.
        let terminal = ratatui::try_init().inspect_err(|_| ratatui::restore())?;
        let mut live = Self { terminal, ended: Arc::default(), reader: None };
        let (send, events) = mpsc::channel(KEYS);
        let ended = Arc::clone(&live.ended);
        let read = move || {
            while !ended.load(Ordering::Relaxed) {
                match event::poll(PATIENCE) {
                    Ok(false) => {}
                    Ok(true) => match event::read() {
                        Ok(event) => {
                            if send.blocking_send(event).is_err() {
                                return;
                            }
                        }
                        Err(error) => {
                            return tracing::error!(%error, "cannot read from the terminal; keys no longer work");
                        }
                    },
                    Err(error) => {
                        return tracing::error!(%error, "cannot poll the terminal; keys no longer work");
                    }
                }
            }
        };
        live.reader = Some(std::thread::Builder::new().name("keys".into()).spawn(read)?);
        Ok((live, events))
    }

    pub(crate) fn draw(&mut self, picture: &Picture, choice: Choice) -> io::Result<()> {
        self.terminal.draw(|frame| view::render(frame, picture, choice)).map(|_| ())
    }
}

impl Drop for Live {
    fn drop(&mut self) {
        self.ended.store(true, Ordering::Relaxed);
        ratatui::restore();
        if let Some(reader) = self.reader.take()
            && reader.join().is_err()
        {
            tracing::error!("the thread that reads the terminal panicked");
        }
    }
}
