//! The snapshot format: a magic line, a format version, one protobuf message with sorted sections, and a CRC-32.
//! Equal states have equal bytes. Never reuse or renumber a tag.

use bigfleet_proto::v1alpha1::{ProviderEntry, QuotaAllocation};
use bigfleet_types::ShardId;
use prost::Message as _;

use super::command::{BindClusters, check_allocation, check_provider};
use super::domain::Domain;
use super::limits;
use super::refusal::{Refusal, RefusalKind, Unreadable, check_id, check_optional, shown};
use super::store::{Ownership, Shard, State};

const MAGIC: &[u8] = b"bigfleet-coordinator-state\n";
const VERSION: u32 = 1;

#[derive(prost::Message)]
struct Stored {
    #[prost(int64, tag = "1")]
    epoch: i64,
    #[prost(uint32, tag = "2")]
    feature_level: u32,
    #[prost(uint64, tag = "3")]
    revision: u64,
    #[prost(uint64, optional, tag = "4")]
    held_since: Option<u64>,
    #[prost(message, repeated, tag = "5")]
    shards: Vec<StoredShard>,
    #[prost(message, repeated, tag = "6")]
    keys: Vec<StoredKey>,
    #[prost(message, repeated, tag = "7")]
    quotas: Vec<QuotaAllocation>,
    #[prost(message, repeated, tag = "8")]
    moves: Vec<StoredMove>,
    #[prost(message, repeated, tag = "9")]
    providers: Vec<ProviderEntry>,
}

#[derive(prost::Message)]
struct StoredShard {
    #[prost(string, tag = "1")]
    id: String,
    #[prost(string, tag = "2")]
    address: String,
    #[prost(string, tag = "3")]
    provider_address: String,
    #[prost(int64, tag = "4")]
    registered_at: i64,
    #[prost(uint64, tag = "5")]
    revision: u64,
    #[prost(uint64, tag = "6")]
    confirmed: u64,
    #[prost(uint64, optional, tag = "7")]
    restricted_at: Option<u64>,
    #[prost(bool, tag = "8")]
    open: bool,
    #[prost(uint64, optional, tag = "9")]
    unverified: Option<u64>,
    #[prost(string, repeated, tag = "10")]
    clusters: Vec<String>,
    #[prost(uint64, tag = "11")]
    forced_at: u64,
    #[prost(string, repeated, tag = "12")]
    borrowers: Vec<String>,
}

#[derive(prost::Message)]
struct StoredKey {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(message, repeated, tag = "2")]
    domains: Vec<StoredDomain>,
}

#[derive(prost::Message)]
struct StoredDomain {
    #[prost(string, tag = "1")]
    value: String,
    #[prost(string, optional, tag = "2")]
    owner: Option<String>,
    #[prost(uint64, tag = "3")]
    assigned_at: u64,
    #[prost(bool, tag = "4")]
    granted: bool,
    #[prost(string, optional, tag = "5")]
    previous_owner: Option<String>,
    #[prost(uint64, tag = "6")]
    released_at: u64,
}

#[derive(prost::Message)]
struct StoredMove {
    #[prost(string, tag = "1")]
    provider: String,
    #[prost(string, tag = "2")]
    region: String,
    #[prost(string, tag = "3")]
    from: String,
    #[prost(string, tag = "4")]
    to: String,
    #[prost(int32, tag = "5")]
    count: i32,
    #[prost(uint64, tag = "6")]
    revision: u64,
}

impl State {
    /// The whole state as bytes.
    #[must_use]
    pub fn snapshot(&self) -> Vec<u8> {
        seal(&self.stored())
    }

    /// Reads what [`State::snapshot`] wrote.
    ///
    /// # Errors
    /// When the bytes are damaged, have a newer format, or hold a record that contradicts another.
    pub fn load(bytes: &[u8]) -> Result<Self, Unreadable> {
        let corrupt = |problem: &str| Unreadable(format!("the coordinator's state is corrupt: {problem}"));
        let newer =
            |what: String| Unreadable(format!("the coordinator's state has {what}; use a newer version"));
        let header = bytes.strip_prefix(MAGIC).and_then(<[u8]>::split_first_chunk);
        let (version, rest) = header.ok_or_else(|| corrupt("its header is missing"))?;
        let version = u32::from_be_bytes(*version);
        if version != VERSION {
            return Err(newer(format!("format version {version}")));
        }
        let (body, checksum) = rest.split_last_chunk().ok_or_else(|| corrupt("it is truncated"))?;
        if crc32fast::hash(body) != u32::from_be_bytes(*checksum) {
            return Err(corrupt("its checksum does not match"));
        }
        let stored = Stored::decode(body).map_err(|error| corrupt(&error.to_string()))?;
        if stored.feature_level > limits::FEATURE_LEVEL {
            return Err(newer(format!("feature level {}", stored.feature_level)));
        }
        let state = Self::from_stored(stored).map_err(|refusal| corrupt(&refusal.message))?;
        // A record that is repeated, out of order or of an unknown kind does not survive the round trip.
        if state.stored().encode_to_vec() != body {
            return Err(corrupt("a record is repeated, out of order or unknown"));
        }
        Ok(state)
    }

    fn stored(&self) -> Stored {
        let shards = self.shards.iter().map(|(id, shard)| StoredShard {
            id: id.to_string(),
            address: shard.address.clone(),
            provider_address: shard.provider_address.clone(),
            registered_at: shard.registered_at,
            revision: shard.revision,
            confirmed: shard.confirmed,
            restricted_at: shard.restricted_at,
            open: shard.open,
            unverified: shard.unverified,
            forced_at: shard.forced_at,
            borrowers: shard.borrowers.iter().map(ToString::to_string).collect(),
            clusters: shard.clusters.iter().map(ToString::to_string).collect(),
        });
        let keys = self.domains.iter().map(|(key, values)| {
            let domains = values.iter().map(|(value, ownership)| StoredDomain {
                value: value.to_string(),
                owner: ownership.owner.as_ref().map(|id| id.as_str().to_owned()),
                assigned_at: ownership.assigned_at,
                granted: ownership.granted,
                previous_owner: ownership.releasing.as_ref().map(|(id, _)| id.to_string()),
                released_at: ownership.releasing.as_ref().map_or(0, |(_, since)| *since),
            });
            StoredKey { key: key.to_string(), domains: domains.collect() }
        });
        let moves = self.quota_moves().map(|(key, from, to, count)| StoredMove {
            provider: key.0.clone(),
            region: key.1.clone(),
            from: from.to_string(),
            to: to.to_string(),
            count,
            revision: self.shards[from].outgoing[key].revision,
        });
        Stored {
            epoch: self.epoch,
            feature_level: self.feature_level,
            revision: self.revision,
            held_since: self.held_since,
            shards: shards.collect(),
            keys: keys.collect(),
            quotas: self.quotas().collect(),
            moves: moves.collect(),
            providers: self.providers.values().cloned().collect(),
        }
    }

    fn from_stored(stored: Stored) -> Result<Self, Refusal> {
        let Stored { epoch, feature_level, revision, held_since, .. } = stored;
        // The upper bounds leave the counters room to grow.
        require((0..1 << 62).contains(&epoch) && revision < 1 << 62, || {
            "its epoch or revision is out of range".into()
        })?;
        let mut state = Self { epoch, feature_level, revision, held_since, ..Self::default() };
        for shard in stored.shards {
            state.load_shard(shard)?;
        }
        for id in state.shards.values().flat_map(|shard| &shard.borrowers) {
            state.named("a list of borrowers", id.as_str())?;
        }
        for StoredKey { key, domains } in stored.keys {
            domains.into_iter().try_for_each(|domain| state.load_domain(&key, &domain))?;
        }
        for allocation in stored.quotas {
            check_allocation(&allocation)?;
            let slices = allocation
                .per_shard
                .iter()
                .map(|(id, slice)| Ok((state.named("a quota slice", id)?, *slice)));
            let slices = slices.collect::<Result<_, Refusal>>()?;
            require(!allocation.per_shard.is_empty(), || "a quota allocation is empty".into())?;
            state.quotas.insert((allocation.provider, allocation.region), slices);
        }
        for step in stored.moves {
            state.load_move(step)?;
        }
        for entry in stored.providers {
            check_provider(&entry)?;
            state.providers.insert(entry.name.clone(), entry);
        }
        Ok(state)
    }

    fn load_shard(&mut self, stored: StoredShard) -> Result<(), Refusal> {
        let StoredShard { address, provider_address, registered_at, revision, confirmed, .. } = stored;
        let StoredShard { restricted_at, open, unverified, forced_at, .. } = stored;
        check_id("shard id", &stored.id)?;
        check_optional("shard address", &address, limits::ADDRESS_BYTES)?;
        check_optional("provider address", &provider_address, limits::PROVIDER_LIST_BYTES)?;
        stored.clusters.iter().try_for_each(|cluster| check_id("cluster id", cluster))?;
        let id = ShardId::trusted(stored.id.as_str());
        let latest =
            [Some(confirmed), Some(forced_at), restricted_at, unverified].into_iter().max().flatten();
        require(latest <= Some(revision) && revision <= self.revision, || {
            format!("shard {id} has a revision that was never issued")
        })?;
        let shard =
            Shard { address, provider_address, registered_at, revision, confirmed, ..Shard::default() };
        let borrowers = stored.borrowers.into_iter().map(ShardId::trusted).collect();
        self.shards
            .insert(id.clone(), Shard { restricted_at, open, unverified, forced_at, borrowers, ..shard });
        self.index_unbounded(&id);
        let (_, conflicts) =
            self.bind_clusters(&BindClusters { shard: stored.id, clusters: stored.clusters })?;
        require(conflicts.is_empty(), || format!("a cluster of shard {id} is also bound to another shard"))
    }

    fn load_domain(&mut self, key: &str, stored: &StoredDomain) -> Result<(), Refusal> {
        Domain::check(key, &stored.value)?;
        let domain = Domain::new(key, &stored.value);
        let shard = |id: &Option<String>| id.as_ref().map(|id| self.named("a domain", id)).transpose();
        let (owner, previous) = (shard(&stored.owner)?, shard(&stored.previous_owner)?);
        let consistent = (!stored.granted || (owner.is_some() && previous.is_none()))
            && stored.assigned_at <= self.revision
            && owner.as_ref().is_none_or(|id| self.shards[id].restricted_at.is_some())
            && previous.as_ref().is_none_or(|id| stored.released_at <= self.shards[id].revision);
        require(consistent, || format!("the record of domain {domain} contradicts itself or its shards"))?;
        let releasing = previous.map(|id| (id, stored.released_at));
        let loaded = Ownership { owner, assigned_at: stored.assigned_at, granted: stored.granted, releasing };
        self.edit_ownership(&domain, |ownership| *ownership = loaded);
        Ok(())
    }

    fn load_move(&mut self, step: StoredMove) -> Result<(), Refusal> {
        let (from, to) = (self.named("a quota move", &step.from)?, self.named("a quota move", &step.to)?);
        let key = (step.provider, step.region);
        let consistent = step.count > 0
            && from != to
            && step.revision <= self.shards[&from].revision
            && [&from, &to].iter().all(|id| self.slice(&key, id).is_some());
        require(consistent, || {
            format!("a quota move from shard {from} to shard {to} does not fit their slices")
        })?;
        let outgoing = self.shards.entry(from).or_default().outgoing.entry(key).or_default();
        outgoing.revision = step.revision;
        outgoing.to.insert(to, step.count);
        Ok(())
    }

    fn named(&self, record: &str, id: &str) -> Result<ShardId, Refusal> {
        let unknown =
            |_| RefusalKind::Invalid.because(format!("{record} names the unknown shard {}", shown(id)));
        self.registered(id).map_err(unknown)
    }
}

fn seal(stored: &Stored) -> Vec<u8> {
    let body = stored.encode_to_vec();
    [MAGIC, &VERSION.to_be_bytes(), &body, &crc32fast::hash(&body).to_be_bytes()].concat()
}

fn require(holds: bool, problem: impl FnOnce() -> String) -> Result<(), Refusal> {
    if holds { Ok(()) } else { Err(RefusalKind::Invalid.because(problem())) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn valid() -> Stored {
        let shard = |id: &str| StoredShard {
            id: id.into(),
            revision: 5,
            restricted_at: Some(1),
            ..Default::default()
        };
        let domain =
            StoredDomain { value: "r1".into(), owner: Some("a".into()), granted: true, ..Default::default() };
        let (provider, region) = (String::from("p"), String::from("eu"));
        let per_shard = [("a".into(), 1), ("b".into(), 1)].into();
        Stored {
            revision: 5,
            shards: vec![StoredShard { clusters: vec!["c".into()], ..shard("a") }, shard("b")],
            keys: vec![StoredKey { key: "rack".into(), domains: vec![domain] }],
            quotas: vec![QuotaAllocation { provider: provider.clone(), region: region.clone(), per_shard }],
            moves: vec![StoredMove {
                provider,
                region,
                from: "a".into(),
                to: "b".into(),
                count: 1,
                revision: 5,
            }],
            ..Default::default()
        }
    }

    #[test]
    fn an_inconsistent_record_fails_the_load_although_the_checksum_matches() {
        type Damage = fn(&mut Stored);
        let cases: [(Damage, &str); 11] = [
            (|s| s.keys[0].domains[0].owner = Some("x".into()), "a domain names the unknown shard x"),
            (|s| s.keys[0].domains[0].previous_owner = Some("b".into()), "domain rack=r1 contradicts"),
            (|s| s.keys[0].key.clear(), "topology key must not be empty"),
            (|s| s.shards[1].clusters.push("c".into()), "also bound to another shard"),
            (|s| s.shards[1].confirmed = 6, "shard b has a revision that was never issued"),
            (|s| s.shards.swap(0, 1), "out of order"),
            (|s| s.keys.append(&mut valid().keys), "repeated"),
            (|s| s.quotas[0].per_shard.extend([("x".into(), 1)]), "a quota slice names the unknown shard x"),
            (|s| s.moves[0].region = "us".into(), "does not fit their slices"),
            (|s| s.epoch = -1, "out of range"),
            (|s| s.feature_level = 2, "feature level 2; use a newer version"),
        ];
        State::load(&seal(&valid())).unwrap();
        for (damage, expected) in cases {
            let mut stored = valid();
            damage(&mut stored);
            let error = State::load(&seal(&stored)).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
