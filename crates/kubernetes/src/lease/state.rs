//! A Lease whose annotations hold a leader's epoch and a few small files, so that a successor needs no shared disk.
//!
//! Every write carries the resource version that was read. A new leader first stores a higher epoch, after which the
//! writes of its predecessors fail.

use std::collections::BTreeMap;
use std::io::{self, Read as _};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};
use k8s_openapi::api::coordination::v1::Lease;
use kube::api::{Api, PostParams};
use kube::{Client, ResourceExt as _};
use tokio::sync::Mutex;

use super::elector::with_timeout;
use super::{Options, Term};
use crate::api_error;

const EPOCH: &str = "bigfleet.lucy.sh/epoch";
/// Followed by a file's name. The value is its content, compressed with gzip and encoded in base64.
const FILE: &str = "file.bigfleet.lucy.sh/";
/// The API server's limit on the keys and values of all annotations of an object.
const MAX_ANNOTATION_BYTES: usize = 256 * 1024;

/// The contents of files, by name.
pub type Files = BTreeMap<String, Vec<u8>>;

/// Why the state was not read or written.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A call failed. Another attempt may succeed.
    #[error("cannot update the Lease {lease}: {reason}")]
    Api {
        /// The Lease's namespace and name.
        lease: String,
        /// The API server's message, or why it did not answer.
        reason: String,
    },
    /// This process is no longer the leader.
    #[error("the Lease {0} was not updated, because this process is no longer the leader")]
    NotLeader(String),
    /// The files exceed the API server's limit.
    #[error(
        "the state does not fit in the Lease {lease}: it takes {bytes} bytes when compressed, and the limit is \
         {MAX_ANNOTATION_BYTES}; give this shard fewer domains or loans, or run it without --leader-elect"
    )]
    TooLarge {
        /// The Lease's namespace and name.
        lease: String,
        /// The size of its annotations.
        bytes: usize,
    },
    /// An annotation is not what a leader writes.
    #[error(
        "the annotation {key} of the Lease {lease} is invalid: {reason}; delete the Lease, and start the process that \
         was active last before the other"
    )]
    Invalid {
        /// The Lease's namespace and name.
        lease: String,
        /// The annotation's key.
        key: String,
        /// What is wrong with its value.
        reason: String,
    },
}

/// What this process wrote last.
#[derive(Debug, Clone)]
struct Written {
    epoch: i64,
    /// The annotations of the files.
    files: BTreeMap<String, String>,
}

/// A leader's access to the Lease.
#[derive(Debug)]
pub struct Store {
    api: Api<Lease>,
    options: Options,
    term: Term,
    written: Mutex<Option<Written>>,
}

impl Store {
    /// `options` are those of the election, with the name of the state's Lease.
    #[must_use]
    pub fn new(client: Client, options: Options, term: Term) -> Self {
        Self { api: Api::namespaced(client, &options.namespace), options, term, written: Mutex::default() }
    }

    /// Stores an epoch that is at least `min_epoch` and above the stored and the local one. Returns it with the files
    /// to use: the stored ones, unless the local epoch is higher, as after a run without an election.
    ///
    /// # Errors
    /// Every variant of [`Error`].
    pub async fn claim(
        &self,
        local_epoch: Option<i64>,
        local_files: &Files,
        min_epoch: i64,
    ) -> Result<(i64, Files), Error> {
        let mut written = self.written.lock().await;
        let (lease, stored_epoch) = self.read(written.as_ref()).await?;
        let files = if stored_epoch.is_none() || local_epoch > stored_epoch {
            local_files.clone()
        } else {
            self.files_of(&lease)?
        };
        let epoch = stored_epoch.max(local_epoch).unwrap_or(0).saturating_add(1).max(min_epoch);
        let encoded = files.iter().map(|(name, content)| (format!("{FILE}{name}"), encode(content)));
        *written = Some(self.write(lease, Written { epoch, files: encoded.collect() }).await?);
        Ok((epoch, files))
    }

    /// Stores a file, or deletes it if `content` is `None`. Call [`Self::claim`] first.
    ///
    /// # Errors
    /// Every variant of [`Error`]. If a successor has claimed the state, this process's term ends too.
    pub async fn save(&self, name: &str, content: Option<&[u8]>) -> Result<(), Error> {
        let mut written = self.written.lock().await;
        let mut next = written.clone().ok_or_else(|| Error::NotLeader(self.name()))?;
        let key = format!("{FILE}{name}");
        match content {
            Some(content) => next.files.insert(key, encode(content)),
            None => next.files.remove(&key),
        };
        let (lease, _) = self.read(Some(&next)).await?;
        *written = Some(self.write(lease, next).await?);
        Ok(())
    }

    /// The Lease, which is a new one if it does not exist, and its epoch.
    async fn read(&self, written: Option<&Written>) -> Result<(Lease, Option<i64>), Error> {
        let found = with_timeout(&self.options, self.api.get_opt(&self.options.name)).await;
        let mut lease = found.map_err(|error| self.failed(&error))?.unwrap_or_default();
        lease.metadata.name = Some(self.options.name.clone());
        let epoch = lease.annotations().get(EPOCH).map(|text| text.parse::<i64>()).transpose();
        let epoch = epoch.map_err(|error| self.invalid(EPOCH, &error))?;
        // A claim whose answer was lost leaves a higher epoch under this process's own identity.
        let writer = lease.spec.as_ref().and_then(|spec| spec.holder_identity.as_ref());
        if written.is_some_and(|own| epoch > Some(own.epoch)) && writer != Some(&self.options.identity) {
            self.term.lost.cancel();
        }
        // Checked after the read: if the term ends later, the successor's claim makes the version stale.
        if self.term.is_held() { Ok((lease, epoch)) } else { Err(Error::NotLeader(self.name())) }
    }

    async fn write(&self, mut lease: Lease, state: Written) -> Result<Written, Error> {
        lease.spec.get_or_insert_default().holder_identity = Some(self.options.identity.clone());
        let annotations = lease.annotations_mut();
        annotations.retain(|key, _| !key.starts_with(FILE));
        annotations.extend(state.files.clone());
        annotations.insert(EPOCH.to_owned(), state.epoch.to_string());
        let bytes = annotations.iter().map(|(key, value)| key.len() + value.len()).sum();
        if bytes > MAX_ANNOTATION_BYTES {
            return Err(Error::TooLarge { lease: self.name(), bytes });
        }
        let (options, params) = (&self.options, PostParams::default());
        let answer = match lease.resource_version() {
            Some(_) => with_timeout(options, self.api.replace(&options.name, &params, &lease)).await,
            None => with_timeout(options, self.api.create(&params, &lease)).await,
        };
        answer.map(|_| state).map_err(|error| self.failed(&error))
    }

    fn files_of(&self, lease: &Lease) -> Result<Files, Error> {
        let mut files = Files::new();
        for (key, value) in lease.annotations() {
            if let Some(name) = key.strip_prefix(FILE) {
                files.insert(name.to_owned(), decode(value).map_err(|error| self.invalid(key, &error))?);
            }
        }
        Ok(files)
    }

    fn name(&self) -> String {
        format!("{}/{}", self.options.namespace, self.options.name)
    }

    fn failed(&self, error: &kube::Error) -> Error {
        Error::Api { lease: self.name(), reason: api_error::describe(error) }
    }

    fn invalid(&self, key: &str, error: &dyn std::error::Error) -> Error {
        Error::Invalid { lease: self.name(), key: key.to_owned(), reason: error.to_string() }
    }
}

fn encode(content: &[u8]) -> String {
    let mut compressed = Vec::new();
    // Reading from a slice cannot fail.
    let _ = GzEncoder::new(content, Compression::default()).read_to_end(&mut compressed);
    STANDARD.encode(compressed)
}

/// The annotations' size limit bounds the result, because gzip expands at most about a thousandfold.
fn decode(text: &str) -> io::Result<Vec<u8>> {
    let compressed = STANDARD.decode(text).map_err(io::Error::other)?;
    let mut content = Vec::new();
    GzDecoder::new(compressed.as_slice()).read_to_end(&mut content)?;
    Ok(content)
}
