//! Backups of the replicated state, and the offline restore. Every function here blocks.
//!
//! A backup is two files, `meta.json` and `state`. They are either the entries of a tar archive, or the content of a
//! directory that the periodic export wrote.

mod error;
pub(crate) mod export;
mod files;
mod go;
mod meta;
mod verified;

pub use error::Error;
pub use export::Export;
pub use meta::Meta;
pub use verified::Backup;
