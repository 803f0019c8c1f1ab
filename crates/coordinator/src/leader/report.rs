//! Validates a shard's report.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1::open_transfer::{Role, State as TransferState};
use bigfleet_proto::v1alpha1::{OpenTransfer, ShardReport, ShardSummary};
use prost::Message as _;

use super::demand::{Demand, Pool};
use crate::state::command::ObserveShard;
use crate::state::{
    Command, Domain, Refusal, RefusalKind, State, check_count, check_id, check_optional, limits,
    provider_list,
};

const MAX_BYTES: usize = 16 << 20;
const MAX_SHORTFALLS: usize = 100;
const MAX_SUMMARY_ENTRIES: usize = 2_048;
const MAX_CLUSTERS: usize = 5_000;
/// Of acknowledgements, of transfers, of the machines of one transfer, and of each further list of clusters.
const MAX_ENTRIES: usize = 10_000;

/// The bits of `ShardReport.capabilities`.
pub(super) const TAKES_SETS: u32 = 1;
pub(super) const TRANSFERS: u32 = 2;
pub(super) const KEEPS_QUOTAS: u32 = 4;
pub(super) const MOVES_CLUSTERS: u32 = 8;

/// A report that is well formed and within the limits.
#[derive(Debug, Clone)]
pub struct Report {
    pub(super) wire: ShardReport,
    /// One for each of `wire.shortfalls`.
    pub(super) demands: Vec<Demand>,
    pub(super) pools: Vec<Pool>,
    /// Entries that were over a limit.
    pub(super) truncated: usize,
}

impl Report {
    /// Checks a report. Beyond 100 shortfalls those of the lowest priority are dropped, as are pools beyond 2,048.
    /// The smallest counts of a summary map beyond 2,048 are summed under the key `other`.
    ///
    /// # Errors
    /// `Exhausted` above 16 MiB; `Invalid`, with the field, for anything malformed.
    pub fn validate(mut wire: ShardReport) -> Result<Self, Refusal> {
        let bytes = wire.encoded_len();
        if bytes > MAX_BYTES {
            return Err(
                RefusalKind::Exhausted.because(format!("the report has {bytes} bytes; the limit is 16 MiB"))
            );
        }
        check(&wire)?;
        wire.shortfalls.sort_by_key(|shortfall| Reverse((shortfall.priority, shortfall.age_cycles)));
        let mut truncated = truncate(&mut wire.shortfalls, MAX_SHORTFALLS);
        if let Some(summary) = &mut wire.summary {
            truncated += truncate(&mut summary.pools, MAX_SUMMARY_ENTRIES)
                + fold_smallest(&mut summary.per_instance_type_counts)
                + fold_smallest(&mut summary.per_zone_counts);
        }
        let demands = wire.shortfalls.iter().map(Demand::parse).collect::<Result<_, _>>()?;
        let named =
            wire.summary.iter().flat_map(|summary| &summary.providers).map(|one| one.name.clone()).collect();
        let pools =
            wire.summary.iter().flat_map(|summary| &summary.pools).map(|pool| Pool::parse(pool, &named));
        Ok(Self { pools: pools.collect::<Result<_, _>>()?, wire, demands, truncated })
    }

    /// The id of the shard that sent it.
    #[must_use]
    pub fn shard_id(&self) -> &str {
        &self.wire.shard_id
    }

    /// The command to commit before the report can be processed, if its shard is not registered.
    #[must_use]
    pub fn registration(&self, state: &State) -> Option<Command> {
        let register = || ObserveShard { register: true, ..self.observation(state) };
        (!state.has_shard(self.shard_id())).then(|| Command::ObserveShard(register()))
    }

    /// What the report says by itself.
    pub(super) fn observation(&self, state: &State) -> ObserveShard {
        let reported = self.wire.summary.as_ref().map(provider_list::of);
        let recorded = state.shard(self.shard_id()).map(|shard| &shard.provider_address);
        ObserveShard {
            shard: self.wire.shard_id.clone(),
            address: self.wire.shard_address.clone(),
            provider_address: reported.or_else(|| recorded.cloned()).unwrap_or_default(),
            restricted: self.wire.restricted,
            revision: self.wire.assignment_revision,
            ..ObserveShard::default()
        }
    }
}

fn truncate<T>(entries: &mut Vec<T>, limit: usize) -> usize {
    entries.drain(limit.min(entries.len())..).count()
}

fn fold_smallest(counts: &mut BTreeMap<String, i32>) -> usize {
    if counts.len() <= MAX_SUMMARY_ENTRIES {
        return 0;
    }
    let mut entries: Vec<_> = std::mem::take(counts).into_iter().collect();
    entries.sort_by_key(|(_, count)| Reverse(*count));
    let rest = entries.split_off(MAX_SUMMARY_ENTRIES - 1);
    counts.extend(entries);
    let other = counts.entry("other".to_owned()).or_default();
    *other = rest.iter().fold(*other, |sum, (_, count)| sum.saturating_add(*count));
    rest.len()
}

fn not_negative(field: &str, lowest: impl Into<i64>) -> Result<(), Refusal> {
    if lowest.into() < 0 {
        return Err(RefusalKind::Invalid.because(format!("{field} must not be negative")));
    }
    Ok(())
}

fn check(report: &ShardReport) -> Result<(), Refusal> {
    check_id("shard_id", &report.shard_id)?;
    check_optional("shard_address", &report.shard_address, limits::ADDRESS_BYTES)?;
    not_negative("cycle", report.cycle)?;
    not_negative("shard_epoch", report.shard_epoch)?;
    not_negative("coordinator_term", report.coordinator_term)?;
    if report.assignment_revision >= limits::FOREIGN_REVISION {
        return Err(RefusalKind::Invalid.because("assignment_revision must be below 2^61"));
    }
    report.summary.iter().try_for_each(check_summary)?;
    check_count("cluster_ids", report.cluster_ids.len(), MAX_CLUSTERS)?;
    report.cluster_ids.iter().try_for_each(|id| check_id("cluster_ids", id))?;
    check_clusters(report)?;
    not_negative("report_interval_millis", report.report_interval_millis)?;
    check_count("instruction_acks", report.instruction_acks.len(), MAX_ENTRIES)?;
    check_transfers(&report.shard_id, &report.open_transfers)?;
    check_count("quota_usage", report.quota_usage.len(), limits::QUOTAS)?;
    report.quota_usage.iter().try_for_each(|usage| not_negative("quota_usage.used", usage.used))?;
    let held = report.held_assignment.as_ref();
    let used_slices = report.quota_usage.iter().filter_map(|usage| usage.slice.as_ref());
    for slice in held.iter().flat_map(|set| &set.quotas).chain(used_slices) {
        check_id("the provider of a quota slice", &slice.provider)?;
        check_id("the region of a quota slice", &slice.region)?;
        not_negative("the limit of a quota slice", slice.limit)?;
    }
    let mut domains = held.iter().flat_map(|set| set.domains.iter().chain(&set.excluded_domains));
    domains.try_for_each(|domain| Domain::check(&domain.topology_key, &domain.topology_value))
}

fn check_clusters(report: &ShardReport) -> Result<(), Refusal> {
    for (field, ids) in
        [("silent_clusters", &report.silent_clusters), ("unserved_clusters", &report.unserved_clusters)]
    {
        check_count(field, ids.len(), MAX_ENTRIES)?;
        ids.iter().try_for_each(|id| check_id(field, id))?;
    }
    for (field, owners) in
        [("moved_clusters", &report.moved_clusters), ("refused_clusters", &report.refused_clusters)]
    {
        check_count(field, owners.len(), MAX_ENTRIES)?;
        for owner in owners {
            check_id(field, &owner.cluster_id)?;
            check_optional(field, &owner.shard_id, limits::ADDRESS_BYTES)?;
            if owner.generation >= limits::FOREIGN_REVISION {
                return Err(RefusalKind::Invalid.because(format!("{field}: a generation must be below 2^61")));
            }
        }
    }
    Ok(())
}

fn check_summary(summary: &ShardSummary) -> Result<(), Refusal> {
    check_optional("summary.provider_address", &summary.provider_address, limits::ADDRESS_BYTES)?;
    check_optional("summary.providers", &provider_list::of(summary), limits::PROVIDER_LIST_BYTES)?;
    if summary
        .providers
        .iter()
        .any(|one| bigfleet_types::provider::check_name(&one.name).is_err() || one.address.contains(','))
    {
        return Err(RefusalKind::Invalid.because("summary.providers: a name or an address is invalid"));
    }
    let counts = summary.per_instance_type_counts.values().chain(summary.per_zone_counts.values());
    not_negative(
        "a count of the summary",
        counts.fold(summary.total_machines.min(summary.free_machines), |a, b| a.min(*b)),
    )
}

/// A transfer that was skipped would look like one that has ended, so a malformed one refuses the whole report.
fn check_transfers(shard: &str, transfers: &[OpenTransfer]) -> Result<(), Refusal> {
    check_count("open_transfers", transfers.len(), MAX_ENTRIES)?;
    let mut seen = BTreeSet::new();
    for transfer in transfers {
        let id = &transfer.transfer_id;
        check_id("open_transfers.transfer_id", id)?;
        check_id("open_transfers.peer_shard_id", &transfer.peer_shard_id)?;
        check_count("open_transfers.machine_ids", transfer.machine_ids.len(), MAX_ENTRIES)?;
        let mut machines = transfer.machine_ids.iter();
        machines.try_for_each(|machine| check_id("open_transfers.machine_ids", machine))?;
        let problem = match (transfer.role(), transfer.state()) {
            _ if !seen.insert(id) => "is listed twice",
            _ if transfer.peer_shard_id == shard => "names the shard itself as its peer",
            (Role::Recipient, TransferState::Adopted) => continue,
            (Role::Donor, state) if !matches!(state, TransferState::Unspecified | TransferState::Adopted) => {
                continue;
            }
            _ => "has an unknown role, or a state that does not fit its role",
        };
        return Err(RefusalKind::Invalid.because(format!("open_transfers: transfer {id} {problem}")));
    }
    Ok(())
}
