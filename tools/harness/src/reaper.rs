//! Stops all child processes when this process exits, even if it is killed.

use std::io::Write as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result};

/// The reaper's script. It tracks process ids, and kills the remaining processes when its stdin closes.
const SHELL: &str = r#"
trap '' INT TERM HUP
pids= folder=
while read -r op pid; do
  case $op in
    add) pids="$pids $pid" ;;
    drop) rest=; for p in $pids; do [ "$p" = "$pid" ] || rest="$rest $p"; done; pids=$rest ;;
    folder) folder=$pid ;;
    keep) pids= folder= ;;
  esac
done
[ -z "$pids" ] || { kill -CONT $pids; kill $pids; sleep 3; kill -KILL $pids; }
[ -z "$folder" ] || rm -rf -- "$folder"
"#;

static REAPER: Mutex<Option<Child>> = Mutex::new(None);

fn start() -> Result<Child> {
    let mut shell = Command::new("sh");
    shell.args(["-c", SHELL]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
    shell.process_group(0).spawn().context("cannot start sh")
}

fn send(reaper: &mut Child, line: &str) -> Result<()> {
    let pipe = reaper.stdin.as_mut().context("the reaper has no input")?;
    // Write each line in one call, so that a command is never split.
    pipe.write_all(format!("{line}\n").as_bytes()).context("the reaper is gone")
}

pub(crate) fn tell(line: &str) -> Result<()> {
    let mut reaper = REAPER.lock().unwrap_or_else(PoisonError::into_inner);
    match &mut *reaper {
        Some(running) => send(running, line),
        None => send(reaper.insert(start()?), line),
    }
}

/// Sets the folder that is removed after the processes have been stopped.
pub fn remove_at_exit(folder: Option<&Path>) -> Result<()> {
    let path = folder.map_or(Some(""), |path| path.to_str().filter(|path| !path.contains('\n')));
    tell(&format!("folder {}", path.context("TMPDIR must be one line of UTF-8")?))
}

/// Lets the processes that have been started so far outlive this one.
pub fn let_go() -> Result<()> {
    tell("keep")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Gives a reaper of its own these lines, closes its input and waits for it.
    fn reap(lines: &[String]) {
        let mut reaper = start().unwrap();
        lines.iter().for_each(|line| send(&mut reaper, line).unwrap());
        reaper.wait().unwrap();
    }

    #[test]
    fn remaining_processes_are_stopped_unless_they_were_let_go() {
        let mut child = Command::new("sleep").arg("600").spawn().unwrap();
        let add = format!("add {}", child.id());
        reap(&[add.clone(), "keep".to_owned()]);
        assert_eq!(child.try_wait().unwrap(), None);
        reap(&[add]);
        assert!(!child.wait().unwrap().success());
    }

    #[test]
    fn the_last_folder_that_was_given_is_removed() {
        let [kept, removed] = [(); 2].map(|()| tempfile::Builder::new().prefix("a b").tempdir().unwrap());
        reap(&[&kept, &removed].map(|folder| format!("folder {}", folder.path().display())));
        assert_eq!([kept, removed].map(|folder| folder.path().exists()), [true, false]);
    }
}
