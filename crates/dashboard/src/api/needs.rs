//! Lists of Needs.

use bigfleet_inspect::{describe, names, remedy, units};
use bigfleet_proto::v1alpha1::{self as wire, ListNeedsRequest, NeedOrder, NeedStatus, UnmetReason};
use bigfleet_types::{Resources, Rounding};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::ask::{Ask, sum};
use crate::merge::{self, Paged, SortKey};
use crate::problem::Problem;
use crate::values::{self, Amounts, Facets, amounts, choices, need_key, time, variants};

/// One Need and what was decided for it.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Need {
    pub(super) shard: String,
    pub(super) cluster_id: String,
    /// Names it within its cluster.
    pub(super) key: String,
    pub(super) profile_fingerprint: String,
    pub(super) group: String,
    pub(super) priority: i32,
    /// `unmet`, `waiting`, `coming`, `pending`, `satisfied` or `replacement`.
    pub(super) status: String,
    /// Why it has that status, in words.
    pub(super) cause: String,
    pub(super) remedies: Vec<&'static str>,
    /// Its pods that need another machine, or else its largest pod, in words.
    pub(super) shape: String,
    aggregate_resources: Amounts,
    pub(super) min_unit: Amounts,
    pub(super) requirements: Vec<Requirement>,
    spread: Vec<Spread>,
    /// Such as `ZERO`, `HALF_DOLLAR`, `8192` or `PINNED`.
    interruption_penalty_bucket: String,
    reclamation_penalty_bucket: String,
    pub(super) satisfied: bool,
    pub(super) residual_deficit: Amounts,
    pub(super) claimed_machine_count: i32,
    /// Of the claimed machines, those that the provider has configured.
    delivered_machine_count: Option<i32>,
    /// Null for a cluster that sends only totals.
    pub(super) pending_pods: Option<i64>,
    bootstrap_count: i32,
    provision_count: i32,
    same_domain: String,
    same_satisfiable: bool,
    same_candidates: Vec<Candidate>,
    acquisition_parked: bool,
    parked_age_cycles: i32,
    /// In cycle intervals.
    pub(super) age_cycles_unmet: i32,
    /// `PRIORITY_STARVED`, `NO_MATCHING_SUPPLY`, `TOPOLOGY_UNSATISFIABLE`, `PREEMPTION_EXHAUSTED` or `UNSPECIFIED`.
    unmet_reason: String,
    arrival_unix_nanos: i64,
    first_seen: Option<String>,
    /// Since when something has held up its machines.
    pub(super) held_up_since: Option<String>,
    /// Whether a limit or a fault is the cause, so that more machines would not help.
    #[serde(skip)]
    pub(super) is_held_up: bool,
    /// Only for a Need that is not satisfied.
    matching_supply: Option<Supply>,
    preemption: Option<Preemption>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Requirement {
    key: String,
    /// `In`, `NotIn`, `Exists`, `DoesNotExist` or `Same`.
    operator: String,
    values: Vec<String>,
    /// The same in words.
    pub(super) text: String,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Spread {
    topology_key: String,
    max_skew: i32,
    when_unsatisfiable: String,
}

/// How much of a gang one domain could hold.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Candidate {
    domain: String,
    coverage_per_mille: i32,
    satisfiable: bool,
}

/// Machines that fit, whoever holds them.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Supply {
    idle: i32,
    configured: i32,
    speculative: i32,
    /// The numbers are lower bounds.
    capped: bool,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Preemption {
    victims_found: i32,
    capacity_freed: Amounts,
}

impl From<&wire::NodeSelectorRequirement> for Requirement {
    fn from(term: &wire::NodeSelectorRequirement) -> Self {
        let operator = camel_case(term.operator().as_str_name(), "OPERATOR_");
        Self {
            key: term.key.clone(),
            operator,
            values: term.values.clone(),
            text: describe::requirement(term),
        }
    }
}

/// `OPERATOR_NOT_IN` as `NotIn`.
fn camel_case(name: &str, prefix: &str) -> String {
    let words = name.trim_start_matches(prefix).split('_').filter_map(|word| word.split_at_checked(1));
    words.map(|(first, rest)| first.to_owned() + &rest.to_ascii_lowercase()).collect()
}

pub(super) fn bucket_name(bucket: wire::PenaltyBucket) -> String {
    bucket.as_str_name().trim_start_matches("PENALTY_BUCKET_").to_owned()
}

fn reason_name(reason: UnmetReason) -> String {
    reason.as_str_name().trim_start_matches("UNMET_REASON_").to_owned()
}

impl Need {
    pub(super) fn new(shard: String, row: wire::NeedRow) -> Self {
        let (status, remedies) = (row.status(), remedy::for_need(&row));
        let mut view = row.view.unwrap_or_default();
        let cause = describe::cause(status, &describe::explain(&view)).to_owned();
        let is_held_up = row.obstacle.is_some() || !view.note.is_empty();
        let need = view.need.take().unwrap_or_default();
        let spread = need.spread.iter().map(|term| Spread {
            topology_key: term.topology_key.clone(),
            max_skew: term.max_skew,
            when_unsatisfiable: camel_case(term.when_unsatisfiable().as_str_name(), "WHEN_UNSATISFIABLE_"),
        });
        let candidate = |wire::DomainCoverage { domain, coverage_per_mille, satisfiable }| Candidate {
            domain,
            coverage_per_mille,
            satisfiable,
        };
        let supply = |wire::MatchingSupply { idle, configured, speculative, capped }| Supply {
            idle,
            configured,
            speculative,
            capped,
        };
        Self {
            shard,
            key: need_key(&view.profile_fingerprint, &need.group),
            status: names::need_status(status),
            cause,
            remedies,
            shape: units::shape(&need),
            requirements: need.requirements.iter().map(Requirement::from).collect(),
            spread: spread.collect(),
            interruption_penalty_bucket: bucket_name(need.interruption_penalty_bucket()),
            reclamation_penalty_bucket: bucket_name(need.reclamation_penalty_bucket()),
            unmet_reason: reason_name(view.unmet_reason()),
            pending_pods: (need.by_units || !need.units.is_empty()).then_some(need.pending_pods),
            priority: need.priority,
            group: need.group,
            aggregate_resources: need.aggregate_resources,
            min_unit: need.min_unit,
            cluster_id: view.cluster_id,
            profile_fingerprint: view.profile_fingerprint,
            satisfied: view.satisfied,
            residual_deficit: amounts(view.residual_deficit.as_ref()),
            claimed_machine_count: view.claimed_machine_count,
            delivered_machine_count: view.delivered_machine_count,
            bootstrap_count: view.bootstrap_count,
            provision_count: view.provision_count,
            same_domain: view.same_domain,
            same_satisfiable: view.same_satisfiable,
            same_candidates: view.same_candidates.into_iter().map(candidate).collect(),
            acquisition_parked: view.acquisition_parked,
            parked_age_cycles: view.parked_age_cycles,
            age_cycles_unmet: view.age_cycles_unmet,
            arrival_unix_nanos: view.arrival_unix_nanos,
            first_seen: time(view.arrival_unix_nanos),
            is_held_up,
            held_up_since: row.obstacle.and_then(|obstacle| time(obstacle.since_unix_nanos)),
            matching_supply: view.matching_supply.map(supply),
            preemption: view.preemption.map(|found| Preemption {
                victims_found: found.victims_found,
                capacity_freed: amounts(found.capacity_freed.as_ref()),
            }),
        }
    }
}

impl Paged for ListNeedsRequest {
    type Row = wire::NeedRow;

    fn with_token(&self, token: &str) -> Self {
        Self { page_token: token.to_owned(), ..self.clone() }
    }

    fn page(answer: &wire::ListNeedsResponse) -> (&[wire::NeedRow], &str) {
        (&answer.needs, &answer.next_page_token)
    }

    fn sort_key(&self, row: &wire::NeedRow) -> SortKey {
        let Some((view, need)) = row.view.as_ref().and_then(|view| Some((view, view.need.as_ref()?))) else {
            return SortKey::default();
        };
        let (first, second) = match self.order() {
            NeedOrder::Unspecified => (-i64::from(need.priority), view.arrival_unix_nanos),
            NeedOrder::Arrival => (view.arrival_unix_nanos, 0),
            NeedOrder::Cluster => (0, 0),
        };
        (first, second, [&view.cluster_id, &view.profile_fingerprint, &need.group].map(String::clone))
    }
}

#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct NeedsQuery {
    pub(super) shard: String,
    pub(super) cluster: String,
    /// Comma-separated.
    pub(super) status: String,
    /// Comma-separated.
    pub(super) reason: String,
    /// Searched in cluster, fingerprint, group, requirements, resource names and obstacle.
    pub(super) q: String,
    /// `priority` (the default), `arrival` or `cluster`.
    pub(super) order: String,
    /// 1 to 2000; 100 by default.
    pub(super) limit: Option<u32>,
    /// The `nextPage` of the page before.
    pub(super) page: String,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Needs {
    pub(super) needs: Vec<Need>,
    pub(super) next_page: Option<String>,
    /// The Needs that match, on all pages.
    pub(super) total: Option<i64>,
    /// By status, reason, cluster, priority_class and gang.
    pub(super) facets: Facets,
    /// What they lack together.
    pub(super) deficit: Amounts,
}

fn facet_word(facet: &str, value: &str) -> String {
    match facet {
        "status" => names::of_enum(value, "NEED_STATUS_"),
        "reason" => value.trim_start_matches("UNMET_REASON_").to_owned(),
        _ => value.to_owned(),
    }
}

pub(super) async fn query(ask: Ask, query: NeedsQuery) -> Result<Needs, Problem> {
    let order = |order: NeedOrder| ["priority", "arrival", "cluster"][order as usize].to_owned();
    let request = ListNeedsRequest {
        page_size: values::page_size(query.limit)?,
        cluster_id: query.cluster,
        statuses: choices("status", &query.status, variants::<NeedStatus>(1), names::need_status, i32::from)?,
        reasons: choices("reason", &query.reason, variants(0), reason_name, i32::from)?,
        order: choices("order", &query.order, variants(0), order, i32::from)?.pop().unwrap_or_default(),
        text: query.q,
        ..ListNeedsRequest::default()
    };
    let members = ask.shards(&query.shard).await?;
    // The counts are the same for every order and page, so all of those share one answer.
    let counting = ListNeedsRequest { facets_only: true, page_size: 0, order: 0, ..request.clone() };
    // The counts of a search include matches in what a limited reader may not see.
    let may_count = ask.scope.is_none() || request.text.is_empty();
    let counts = if may_count { ask.each(&members, counting).await? } else { Vec::new() };
    let page = merge::page(&ask, &members, request.clone(), request.page_size, &query.page).await?;
    let deficits = counts.iter().flat_map(|(_, answer)| &answer.deficit).filter_map(|deficit| {
        Resources::parse(deficit.resources.iter().map(|(name, amount)| (&**name, &**amount)), Rounding::Up)
            .ok()
    });
    Ok(Needs {
        needs: page.rows.into_iter().map(|(shard, row)| Need::new(shard, row)).collect(),
        next_page: page.next,
        total: sum(&counts, |answer| answer.total),
        facets: values::facets(counts.iter().flat_map(|(_, answer)| &answer.facets), facet_word),
        deficit: deficits.fold(Resources::EMPTY, |sum, deficit| sum.add(&deficit)).to_strings(),
    })
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ShardNeedsQuery {
    shard: String,
    #[serde(default)]
    cluster: String,
    /// At most 2000, which is the default. `/needs/query` has pages.
    limit: Option<u32>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ShardNeeds {
    shard_id: String,
    /// 0 before the shard's first cycle, when nothing is known.
    cycle: Option<i64>,
    computed_at_unix_nanos: Option<i64>,
    total_needs: Option<i64>,
    needs: Vec<Need>,
}

pub(super) async fn of_shard(
    ask: Ask,
    ShardNeedsQuery { shard, cluster, limit }: ShardNeedsQuery,
) -> Result<ShardNeeds, Problem> {
    if shard.is_empty() {
        return Err(Problem::bad_request("shard: is empty; /shards lists the ids"));
    }
    let status = ask.shards(&shard).await?.pop().and_then(|member| member.status);
    let freshness = status.and_then(|(status, _)| status.freshness);
    let limit =
        Some(limit.filter(|limit| *limit > 0).map_or(values::MAX_ROWS, |limit| limit.min(values::MAX_ROWS)));
    let Needs { needs, total, .. } =
        query(ask, NeedsQuery { shard: shard.clone(), cluster, limit, ..Default::default() }).await?;
    Ok(ShardNeeds {
        shard_id: shard,
        cycle: freshness.map(|freshness| freshness.cycle),
        computed_at_unix_nanos: freshness.map(|freshness| freshness.computed_at_unix_nanos),
        total_needs: total,
        needs,
    })
}
