//! Announces spot interruptions as the public providers do: by raising a machine's interruption probability.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::control::Control;

const ANNOUNCED: f64 = 0.99;
pub(super) const POLL: Duration = Duration::from_millis(500);

/// Announces the machines that `file` lists, each until its host is gone.
pub(super) async fn follow(control: Control, file: PathBuf) {
    // By machine: the announced host, and the usual probability.
    let mut announced = BTreeMap::new();
    let host = |id: &str| control.provider().machine(id).and_then(|machine| machine.host.clone());
    loop {
        tokio::time::sleep(POLL).await;
        for id in take(&file).await.split_whitespace() {
            let Some(machine) = control.provider().machine(id).filter(|machine| machine.host.is_some())
            else {
                tracing::warn!(machine = id, "no machine with this id has a host, so nothing is announced");
                continue;
            };
            announced
                .entry(id.to_owned())
                .or_insert((machine.host.clone(), machine.interruption_probability));
            set_probability(&control, id, ANNOUNCED).await;
        }
        let gone: Vec<_> = announced.extract_if(.., |id, (first, _)| host(id) != *first).collect();
        for (id, (_, usual)) in gone {
            set_probability(&control, &id, usual).await;
        }
    }
}

/// Reads and removes the file. An empty one stays, because its writer may have only just created it.
pub(super) async fn take(file: &Path) -> String {
    let text = match tokio::fs::read_to_string(file).await {
        Ok(text) if !text.is_empty() => tokio::fs::remove_file(file).await.map(|()| text),
        other => other,
    };
    if let Some(error) = text.as_ref().err().filter(|error| error.kind() != ErrorKind::NotFound) {
        tracing::warn!(%error, file = %file.display(), "cannot read and remove the file of spot notices");
    }
    text.unwrap_or_default()
}

async fn set_probability(control: &Control, id: &str, probability: f64) {
    if let Err(error) = control.edit(id, |instance| instance.interruption_probability = probability).await {
        tracing::warn!(%error, machine = id, "cannot store a simulated spot notice");
    }
}
