//! Reads a backup of the Go implementation: shards, cluster bindings and domains.
//!
//! Its quotas are left out, because it never enforced them and they would become limits here.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::TopologyDomain;
use bigfleet_types::UnixNanos;
use serde::Deserialize;

use super::error::Error;
use super::files::Files;
use super::meta::{Meta, sha256};
use crate::state::command::{AssignDomains, BindClusters, ObserveShard};
use crate::state::{Command, State, limits};

/// A Go group has no identity. A restore gives this one a new generation.
const CLUSTER_ID: &str = "0000000000000000-0";

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct GoMeta {
    index: u64,
    term: u64,
    size: u64,
}

/// Go writes an empty list as `null`. A missing key is an error, so that other JSON is not taken for an empty state.
#[derive(Deserialize)]
struct GoState {
    #[serde(deserialize_with = "Option::deserialize")]
    shards: Option<Vec<Shard>>,
    cluster_to_shard: Option<BTreeMap<String, String>>,
    domain_to_shard: Option<Vec<Assignment>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Shard {
    #[serde(rename = "ID")]
    id: String,
    #[serde(default)]
    address: String,
    #[serde(default)]
    registered_at: String,
}

#[derive(Deserialize)]
struct Assignment {
    domain: Domain,
    shard: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Domain {
    key: String,
    value: String,
}

pub(super) fn import(files: &Files) -> Result<(Meta, State), Error> {
    let GoMeta { index, term, size } = serde_json::from_slice(&files.meta_json).map_err(|error| {
        Error::corrupt(format!(
            "meta.json has no format_version and is not of the Go implementation ({error})"
        ))
    })?;
    let meta = Meta {
        format_version: 0,
        cluster_id: CLUSTER_ID.to_owned(),
        index,
        raft_term: term,
        leader_epoch: i64::try_from(term).unwrap_or(i64::MAX),
        created_unix_ns: 0,
        size,
        sha256: sha256(&files.state),
        feature_level: 0,
        members: Vec::new(),
    };
    meta.check(&files.state)?;
    let state = serde_json::from_slice(&files.state).map_err(|error| error.to_string()).and_then(convert);
    Ok((meta, state.map_err(|problem| Error::corrupt(format!("state is invalid ({problem})")))?))
}

/// Builds the state from commands, so that a record which a live coordinator would refuse fails the import.
fn convert(go: GoState) -> Result<State, String> {
    let mut state = State::default();
    let mut apply = |command: Command, at: i64| {
        let entry = command.to_entry(UnixNanos(at)).map_err(|refusal| refusal.message)?;
        state.apply(&entry).map_err(|error| error.to_string())?.map(drop).map_err(|refusal| refusal.message)
    };
    for Shard { id, address, registered_at } in go.shards.unwrap_or_default() {
        let at =
            registered_at.parse::<jiff::Timestamp>().ok().and_then(|at| at.as_nanosecond().try_into().ok());
        let shard = ObserveShard { shard: id, address, register: true, ..ObserveShard::default() };
        apply(Command::ObserveShard(shard), at.unwrap_or(0))?;
    }
    for (cluster, shard) in go.cluster_to_shard.unwrap_or_default() {
        apply(Command::BindClusters(BindClusters { shard, clusters: vec![cluster] }), 0)?;
    }
    let mut domains: BTreeMap<String, Vec<TopologyDomain>> = BTreeMap::new();
    for Assignment { domain: Domain { key, value }, shard } in go.domain_to_shard.unwrap_or_default() {
        domains.entry(shard).or_default().push(TopologyDomain { key, value });
    }
    for (shard, domains) in domains {
        for batch in domains.chunks(limits::BATCH) {
            let assign = AssignDomains { shard: shard.clone(), domains: batch.to_vec(), force: false };
            apply(Command::AssignDomains(assign), 0)?;
        }
    }
    Ok(state)
}
