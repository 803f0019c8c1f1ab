//! Everything about ownership that a shard keeps on disk, and its encoding as JSON.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::Machine;
use serde::{Deserialize, Serialize};

use super::assignment::Assignment;
use super::transfers::{LentMachine, Stage, Transfers};

const FORMAT_VERSION: u32 = 1;

/// Why the stored assignments cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// They cannot be parsed.
    #[error("it is corrupt ({0})")]
    Corrupt(String),
    /// A later release wrote them.
    #[error("it has format version {0}, and this release reads only version {FORMAT_VERSION}")]
    NewerFormat(u32),
    /// They hold the domains of a shard with this id.
    #[error("it holds the domains of shard {0}")]
    OtherShard(String),
}

impl Error {
    /// The remedy, for the error message.
    pub(crate) fn remedy(&self, has_coordinator: bool) -> &'static str {
        match self {
            Self::Corrupt(_) if !has_coordinator => {
                "move assignments.json away and start again; the providers and operators then supply the shard's state"
            }
            Self::Corrupt(_) => {
                "move assignments.json away and start with --require-assignment; the coordinator then sends the domains again"
            }
            Self::NewerFormat(_) => "run the release that wrote it",
            Self::OtherShard(_) => "start with that --id, or give this shard a data directory of its own",
        }
    }
}

#[derive(Deserialize)]
struct Header {
    format_version: u32,
}

/// The shard to which a cluster was moved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Owner {
    /// Rises with each move.
    pub(crate) generation: u64,
    pub(crate) shard: String,
    /// Where operators reach it; may be empty.
    pub(crate) address: String,
}

/// What the next process must know of a cluster with machines, in case the provider has forgotten them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ClusterRecord {
    pub(crate) machines: i64,
    /// A digest of the UID of its kube-system namespace; empty if it is not known.
    pub(crate) identity: String,
    /// Whether its operator sends `NodeEvidence`.
    pub(crate) has_evidence: bool,
    /// Whether the provider denies some of its machines.
    pub(crate) is_disputed: bool,
    /// Whether an administrator has released it.
    pub(crate) is_released: bool,
    /// Whether its operator has yet to show that the machines are its own.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_unverified: bool,
}

/// The on-demand and spot hosts at one provider.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ProviderUsage {
    pub(crate) hosts: usize,
    pub(crate) nano_dollars_per_hour: i64,
    pub(crate) resources: BTreeMap<String, i64>,
}

/// The hosts that a provider had when it was last listed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ProviderHosts {
    pub(crate) name: String,
    pub(crate) address: String,
    pub(crate) hosts: i64,
    pub(crate) nano_dollars_per_hour: i64,
    /// The machine ids of a few of them.
    pub(crate) machines: Vec<String>,
    /// No configured provider has these hosts, and nobody has confirmed that they are gone.
    pub(crate) is_removed: bool,
}

/// The part of the state that release 0.1 does not know. It has a file of its own, so that a rollback works.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Extension {
    /// The shard started without stored state, and the coordinator has not sent its assignment yet.
    pub(crate) recovering: bool,
    /// After a recovery, until an operator connects: when the shard stops being provisional anyway, in Unix nanoseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) provisional_until: Option<i64>,
    /// The coordinator has accepted another process with this id, which may have given up domains and returned borrowed
    /// machines. A restarted process executes no action until it is accepted, and borrowed machines are not used until the
    /// coordinator has compared this process's loans with their lenders'.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) was_refused: bool,
    /// By cluster.
    pub(crate) moves: BTreeMap<String, Owner>,
    /// The providers at which the shard has bound machines. `None` for a shard without named providers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) providers_in_use: Option<BTreeSet<String>>,
    /// The quota region of each machine of this shard's domains that another shard had bound, without a known loan,
    /// when this one recovered. Both may have lost the record of that loan.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) presumed_lent: BTreeMap<String, String>,
    /// By cluster. Its counts, and those below, are up to one cycle interval old.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) bound: BTreeMap<String, ClusterRecord>,
    /// The identities of released and rebuilt clusters. Machines bound under them are still ours.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) former_identities: BTreeSet<String>,
    /// The hosts that were Idle or about to be, if any cluster has machines.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) idle_hosts: Option<usize>,
    /// By provider, for a shard with several and a fleet policy.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) usage: BTreeMap<String, ProviderUsage>,
    /// Each provider that has hosts, or had some when it was removed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) provider_hosts: Vec<ProviderHosts>,
}

impl Extension {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct State {
    format_version: u32,
    shard: String,
    /// The ids that this data directory was used with before. Machines bound under them are still ours.
    pub(crate) former_ids: BTreeSet<String>,
    /// The highest leader epoch seen; answers with a lower one are ignored.
    pub(crate) coordinator_term: i64,
    pub(crate) assignment: Assignment,
    pub(crate) transfers: Transfers,
    /// The clusters that have reported to this shard and may still have machines.
    pub(crate) clusters: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Extension::is_empty")]
    pub(crate) extension: Extension,
}

impl State {
    pub(crate) fn new(shard: &str) -> Self {
        Self {
            format_version: FORMAT_VERSION,
            shard: shard.to_owned(),
            former_ids: BTreeSet::new(),
            coordinator_term: 0,
            assignment: Assignment::default(),
            transfers: Transfers::default(),
            clusters: BTreeSet::new(),
            extension: Extension::default(),
        }
    }

    /// Reads what [`Self::encode`] wrote, for the shard with this id.
    pub(crate) fn decode(bytes: &[u8], shard: &str) -> Result<Self, Error> {
        let corrupt = |error: serde_json::Error| Error::Corrupt(error.to_string());
        let Header { format_version } = serde_json::from_slice(bytes).map_err(corrupt)?;
        if format_version > FORMAT_VERSION {
            return Err(Error::NewerFormat(format_version));
        }
        let mut state: Self = serde_json::from_slice(bytes).map_err(corrupt)?;
        state.transfers.reindex();
        if state.shard != shard {
            // The coordinator knows domains by shard id. A shard without any may be renamed.
            if state.assignment.restricted {
                return Err(Error::OtherShard(state.shard));
            }
            state.former_ids.insert(std::mem::replace(&mut state.shard, shard.to_owned()));
        }
        Ok(state)
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        #[allow(clippy::expect_used, reason = "every map has string keys, so serialising cannot fail")]
        serde_json::to_vec_pretty(self).expect("the state is valid JSON")
    }

    /// Splits what [`Self::encode`] wrote into the state without its extension, the extension, and whether that says
    /// `recovering`.
    pub(crate) fn split(bytes: &[u8]) -> serde_json::Result<(Vec<u8>, Option<Vec<u8>>, bool)> {
        let mut state: Self = serde_json::from_slice(bytes)?;
        let extension = std::mem::take(&mut state.extension);
        let encoded = (!extension.is_empty()).then(|| serde_json::to_vec_pretty(&extension)).transpose()?;
        Ok((state.encode(), encoded, extension.recovering))
    }

    /// The reverse of [`Self::split`]. It leaves an invalid `main` for [`Self::decode`] to describe.
    pub(crate) fn add_extension(main: &mut Vec<u8>, extension: &[u8]) -> Result<(), Error> {
        let extension =
            serde_json::from_slice(extension).map_err(|error| Error::Corrupt(error.to_string()))?;
        if let Ok(state) = serde_json::from_slice(main) {
            *main = Self { extension, ..state }.encode();
        }
        Ok(())
    }

    /// Whether the machine is ours when it is not bound to a cluster.
    pub(crate) fn owns_unbound(&self, machine: &Machine) -> bool {
        let id = machine.id.as_str();
        let is_borrowed = !self.extension.was_refused && self.transfers.borrowed().contains_key(id);
        !self.extension.recovering
            && !self.transfers.lent().contains(id)
            && (is_borrowed || self.assignment.covers(machine))
    }

    /// Whether the cluster was moved to this shard (`true`) or to another (`false`); `None` if it was never moved.
    pub(crate) fn was_moved_here(&self, cluster: &str) -> Option<bool> {
        let owner = &self.extension.moves.get(cluster)?.shard;
        Some(*owner == self.shard || self.former_ids.contains(owner))
    }

    /// The clusters that were moved to this shard, or away from it, since the state was `before`.
    pub(crate) fn moved_since<'a>(
        &'a self,
        before: &'a Self,
        here: bool,
    ) -> impl Iterator<Item = &'a String> {
        let is_new = move |cluster: &&String| {
            self.was_moved_here(cluster) == Some(here) && before.was_moved_here(cluster) != Some(here)
        };
        self.extension.moves.keys().filter(is_new)
    }

    /// Replaces the assignment, and recalls the lendings whose machines may no longer be ours.
    pub(crate) fn assign(&mut self, next: Assignment) {
        let excludes_more = next.excludes_more_than(&self.assignment);
        let narrows = self.assignment.may_exceed(&next);
        let may_be_lost = |machine: &LentMachine| match &machine.domain {
            Some((key, value)) => !next.has(key, value),
            None => narrows && machine.is_unlisted(),
        };
        self.transfers.edit_lendings(|_, lending| {
            if excludes_more || lending.machines.values().any(may_be_lost) {
                lending.stage = Stage::Recalled;
            }
        });
        self.assignment = next;
    }
}
