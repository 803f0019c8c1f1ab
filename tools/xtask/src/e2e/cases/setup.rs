//! The inputs that every case and scenario starts from.

use std::path::Path;

use super::super::kubebox::Kubebox;

/// The executables, folder and speed of one run.
#[derive(Debug)]
pub(super) struct Setup<'a> {
    pub(super) kubebox: &'a Kubebox,
    pub(super) executable: &'a Path,
    /// Empty, and for this run only.
    pub(super) folder: &'a Path,
    /// The factor by which timers and waits are shortened.
    pub(super) speed: u32,
    /// Whether operators run with `--pod-demand`, in place of a pod controller.
    pub(super) pod_demand: bool,
}
