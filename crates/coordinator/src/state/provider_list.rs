//! A shard's providers as the one text that is stored for them: `ADDRESS,NAME=ADDRESS,...`.
//!
//! With only the unnamed provider, that is its address, as in earlier releases.

use bigfleet_proto::v1alpha1::ShardSummary;
use bigfleet_types::provider::DEFAULT;

/// One entry. Shards exchange machines only through equal entries, because the name is part of a machine's id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Entry<'a> {
    pub(crate) name: &'a str,
    pub(crate) address: &'a str,
}

pub(crate) fn of(summary: &ShardSummary) -> String {
    let mut entries =
        Vec::from_iter(summary.providers.iter().map(|one| format!("{}={}", one.name, one.address)));
    entries.sort_unstable();
    entries.splice(..0, Some(summary.provider_address.clone()).filter(|address| !address.is_empty()));
    entries.join(",")
}

pub(crate) fn entries(list: &str) -> impl Iterator<Item = Entry<'_>> {
    list.split(',').map(|entry| {
        let (name, address) = entry.split_once('=').unwrap_or((DEFAULT, entry));
        Entry { name, address }
    })
}

/// Whether two shards reach some of the same machines, under whatever names.
pub(crate) fn overlap(left: &str, right: &str) -> bool {
    entries(left).any(|one| entries(right).any(|other| one.address == other.address))
}

/// Whether a shard with the providers `all` can manage every machine of one with the providers `part`.
pub(crate) fn includes(all: &str, part: &str) -> bool {
    entries(part).all(|one| entries(all).any(|other| one == other))
}
