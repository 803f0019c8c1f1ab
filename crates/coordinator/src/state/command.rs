//! The commands of the log, their encoding, and the checks that do not depend on the state.
//!
//! These types are a stored format: never reuse or renumber a tag.

use bigfleet_proto::v1alpha1::{ProviderEntry, QuotaAllocation, QuotaUsage, TopologyDomain};
use bigfleet_types::UnixNanos;
use prost::Message as _;

use super::domain::Domain;
use super::limits::{self, ADDRESS_BYTES, ID_BYTES};
use super::refusal::{Refusal, RefusalKind, Unreadable, check_count, check_id, check_optional, check_text};

const VERSION: u32 = 1;

#[derive(Clone, PartialEq, prost::Message)]
struct Envelope {
    #[prost(uint32, tag = "1")]
    version: u32,
    #[prost(int64, tag = "2")]
    proposed_at: i64,
    #[prost(oneof = "Command", tags = "10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23")]
    command: Option<Command>,
}

/// One change of the replicated state.
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum Command {
    /// Registers a shard, or records what its report says. Made by the leader.
    #[prost(message, tag = "10")]
    ObserveShard(ObserveShard),
    /// Deletes a shard with its bindings, domains and quota slices.
    #[prost(message, tag = "11")]
    RemoveShard(RemoveShard),
    /// Binds the clusters that are not bound yet.
    #[prost(message, tag = "12")]
    BindClusters(BindClusters),
    /// Deletes a binding, if it exists.
    #[prost(message, tag = "13")]
    UnbindCluster(UnbindCluster),
    /// Assigns all of the domains, or none.
    #[prost(message, tag = "14")]
    AssignDomains(AssignDomains),
    /// Takes domains from their owners.
    #[prost(message, tag = "15")]
    UnassignDomains(UnassignDomains),
    /// Replaces the slices of a provider and region, and cancels their pending moves. No slices: no limits.
    #[prost(message, tag = "16")]
    SetQuota(QuotaAllocation),
    /// Starts to move part of a slice.
    #[prost(message, tag = "17")]
    MoveQuota(MoveQuota),
    /// Adds or replaces an entry of the provider registry.
    #[prost(message, tag = "18")]
    UpsertProvider(ProviderEntry),
    /// Deletes an entry of the provider registry, if it exists.
    #[prost(message, tag = "19")]
    RemoveProvider(RemoveProvider),
    /// Raises the leader epoch by one.
    #[prost(message, tag = "20")]
    BeginLeadership(BeginLeadership),
    /// Raises the feature level.
    #[prost(message, tag = "21")]
    SetFeatureLevel(SetFeatureLevel),
    /// Corrects a restored state by what a shard holds. Made by the leader.
    #[prost(message, tag = "22")]
    ReconcileDomains(ReconcileDomains),
    /// Ends the hold after a restore. Made by the leader.
    #[prost(message, tag = "23")]
    AcceptAssignments(AcceptAssignments),
}

/// See [`Command::ObserveShard`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct ObserveShard {
    /// The shard's id.
    #[prost(string, tag = "1")]
    pub shard: String,
    /// Its address. Empty keeps the recorded one.
    #[prost(string, tag = "2")]
    pub address: String,
    /// The address of its provider.
    #[prost(string, tag = "3")]
    pub provider_address: String,
    /// Add the shard if it is unknown. Otherwise a late command could undo a removal.
    #[prost(bool, tag = "4")]
    pub register: bool,
    /// It acts only on its own domains.
    #[prost(bool, tag = "5")]
    pub restricted: bool,
    /// The revision of the set on its disk.
    #[prost(uint64, tag = "6")]
    pub revision: u64,
    /// It lends or borrows machines of a domain that the lender has lost, so `revision` is not confirmed.
    #[prost(bool, tag = "7")]
    pub recalling: bool,
    /// Its use of the slices that it is moving quota out of.
    #[prost(message, repeated, tag = "8")]
    pub usage: Vec<QuotaUsage>,
    /// Registered shards to which it lends machines.
    #[prost(string, repeated, tag = "9")]
    pub borrowers: Vec<String>,
}

/// See [`Command::RemoveShard`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct RemoveShard {
    /// The shard's id.
    #[prost(string, tag = "1")]
    pub shard: String,
}

/// See [`Command::BindClusters`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct BindClusters {
    /// The shard's id.
    #[prost(string, tag = "1")]
    pub shard: String,
    /// 1 to 1,000 cluster ids.
    #[prost(string, repeated, tag = "2")]
    pub clusters: Vec<String>,
}

/// See [`Command::UnbindCluster`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct UnbindCluster {
    /// The cluster's id.
    #[prost(string, tag = "1")]
    pub cluster: String,
}

/// See [`Command::AssignDomains`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct AssignDomains {
    /// The new owner.
    #[prost(string, tag = "1")]
    pub shard: String,
    /// 1 to 1,000 domains.
    #[prost(message, repeated, tag = "2")]
    pub domains: Vec<TopologyDomain>,
    /// Do not wait for a previous owner to release them.
    #[prost(bool, tag = "3")]
    pub force: bool,
}

/// See [`Command::UnassignDomains`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct UnassignDomains {
    /// 1 to 1,000 domains.
    #[prost(message, repeated, tag = "1")]
    pub domains: Vec<TopologyDomain>,
    /// Treat them as released at once.
    #[prost(bool, tag = "2")]
    pub force: bool,
}

/// See [`Command::MoveQuota`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct MoveQuota {
    /// The provider of both slices.
    #[prost(string, tag = "1")]
    pub provider: String,
    /// The region of both slices.
    #[prost(string, tag = "2")]
    pub region: String,
    /// The donor.
    #[prost(string, tag = "3")]
    pub from: String,
    /// The recipient.
    #[prost(string, tag = "4")]
    pub to: String,
    /// Machines; above 0.
    #[prost(int32, tag = "5")]
    pub count: i32,
    /// Refuse unless the donor's slice has this size. It makes a repeated command harmless.
    #[prost(int32, optional, tag = "6")]
    pub expected_from_limit: Option<i32>,
}

/// See [`Command::RemoveProvider`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct RemoveProvider {
    /// The entry's name.
    #[prost(string, tag = "1")]
    pub name: String,
}

/// See [`Command::BeginLeadership`]. The fields only document the log.
#[derive(Clone, PartialEq, prost::Message)]
pub struct BeginLeadership {
    /// The leader's node id.
    #[prost(uint64, tag = "1")]
    pub node: u64,
    /// Its Raft term.
    #[prost(uint64, tag = "2")]
    pub raft_term: u64,
}

/// See [`Command::SetFeatureLevel`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct SetFeatureLevel {
    /// At most [`limits::FEATURE_LEVEL`]. A lower level than the current one changes nothing.
    #[prost(uint32, tag = "1")]
    pub level: u32,
}

/// See [`Command::ReconcileDomains`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct ReconcileDomains {
    /// The owner from now on.
    #[prost(string, tag = "1")]
    pub shard: String,
    /// 1 to 1,000 domains.
    #[prost(message, repeated, tag = "2")]
    pub domains: Vec<TopologyDomain>,
    /// The shard already holds them, so they need not be withheld.
    #[prost(bool, tag = "3")]
    pub granted: bool,
}

/// See [`Command::AcceptAssignments`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct AcceptAssignments {}

impl Command {
    /// The log entry of this command, proposed at `now`.
    ///
    /// # Errors
    /// When the command is invalid in any state, or too large for the log.
    pub fn to_entry(&self, now: UnixNanos) -> Result<Vec<u8>, Refusal> {
        self.validate()?;
        let entry =
            Envelope { version: VERSION, proposed_at: now.0, command: Some(self.clone()) }.encode_to_vec();
        if entry.len() > limits::COMMAND_BYTES {
            let message = format!("the command has {} bytes; at most 1 MiB is allowed", entry.len());
            return Err(RefusalKind::Exhausted.because(message));
        }
        Ok(entry)
    }

    /// The command of a log entry, and when it was proposed.
    pub(super) fn from_entry(entry: &[u8]) -> Result<(Self, UnixNanos), Unreadable> {
        let envelope = Envelope::decode(entry)
            .map_err(|error| Unreadable(format!("a log entry is corrupt: {error}")))?;
        let newer = |what: &str| Unreadable(format!("a log entry has {what}; upgrade this replica"));
        match envelope.command {
            _ if envelope.version != VERSION => Err(newer(&format!("format version {}", envelope.version))),
            None => Err(newer("an unknown command")),
            Some(Self::SetFeatureLevel(set)) if set.level > limits::FEATURE_LEVEL => {
                Err(newer(&format!("feature level {}", set.level)))
            }
            Some(command) => Ok((command, UnixNanos(envelope.proposed_at))),
        }
    }

    pub(super) fn validate(&self) -> Result<(), Refusal> {
        match self {
            Self::ObserveShard(seen) => {
                check_id("shard id", &seen.shard)?;
                if seen.revision >= limits::FOREIGN_REVISION {
                    return Err(RefusalKind::Invalid.because("assignment revision must be below 2^61"));
                }
                check_optional("shard address", &seen.address, ADDRESS_BYTES)?;
                check_optional("provider address", &seen.provider_address, limits::PROVIDER_LIST_BYTES)
            }
            Self::RemoveShard(remove) => check_id("shard id", &remove.shard),
            Self::BindClusters(bind) => {
                check_id("shard id", &bind.shard)?;
                check_batch("clusters", bind.clusters.len())?;
                bind.clusters.iter().try_for_each(|cluster| check_id("cluster id", cluster))
            }
            Self::UnbindCluster(unbind) => check_id("cluster id", &unbind.cluster),
            Self::AssignDomains(AssignDomains { shard, domains, .. })
            | Self::ReconcileDomains(ReconcileDomains { shard, domains, .. }) => {
                check_id("shard id", shard)?;
                check_domains(domains)
            }
            Self::UnassignDomains(unassign) => check_domains(&unassign.domains),
            Self::SetQuota(allocation) => check_allocation(allocation),
            Self::MoveQuota(step) => step.validate(),
            Self::UpsertProvider(entry) => check_provider(entry),
            Self::RemoveProvider(remove) => check_id("provider name", &remove.name),
            Self::SetFeatureLevel(set) if set.level > limits::FEATURE_LEVEL => Err(RefusalKind::Invalid
                .because(format!("feature level {} needs a newer version of the coordinator", set.level))),
            Self::SetFeatureLevel(_) | Self::BeginLeadership(_) | Self::AcceptAssignments(_) => Ok(()),
        }
    }
}

impl MoveQuota {
    fn validate(&self) -> Result<(), Refusal> {
        check_id("provider", &self.provider)?;
        check_id("region", &self.region)?;
        check_id("donor shard id", &self.from)?;
        check_id("recipient shard id", &self.to)?;
        if self.from == self.to {
            return Err(RefusalKind::Invalid.because("the donor and the recipient must be different shards"));
        }
        if self.count <= 0 {
            return Err(RefusalKind::Invalid.because(format!("count is {}; it must be above 0", self.count)));
        }
        Ok(())
    }
}

fn check_batch(field: &str, found: usize) -> Result<(), Refusal> {
    if found == 0 {
        return Err(RefusalKind::Invalid.because(format!("{field} must not be empty")));
    }
    check_count(field, found, limits::BATCH)
}

fn check_domains(domains: &[TopologyDomain]) -> Result<(), Refusal> {
    check_batch("domains", domains.len())?;
    domains.iter().try_for_each(|domain| Domain::check(&domain.key, &domain.value))
}

pub(super) fn check_allocation(allocation: &QuotaAllocation) -> Result<(), Refusal> {
    check_id("provider", &allocation.provider)?;
    check_id("region", &allocation.region)?;
    check_count("per_shard", allocation.per_shard.len(), limits::SHARDS)?;
    allocation.per_shard.iter().try_for_each(|(shard, slice)| {
        check_id("shard id", shard)?;
        if *slice < 0 {
            let message = format!("the slice of shard {shard} is {slice}; it must not be negative");
            return Err(RefusalKind::Invalid.because(message));
        }
        Ok(())
    })
}

pub(super) fn check_provider(entry: &ProviderEntry) -> Result<(), Refusal> {
    check_id("provider name", &entry.name)?;
    check_text("provider address", &entry.address, ADDRESS_BYTES)?;
    check_optional("region", &entry.region, ID_BYTES)
}
