//! The result of a savings report.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::validate::rollup::MAX_POOLS;
use bigfleet_types::{CapacityType, NanoDollars, keys};
use schemars::JsonSchema;
use serde::Serialize;

use super::causes::{Causes, HOURS_PER_MONTH};
use super::groups::{LeftOut, Priced, Protected, Today};
use super::offers::spot_risk;
use super::plan::Plan;
use super::{Catalogue, Cluster, Options, labels};
use crate::objects;
use crate::report::dollars;

/// Nodes and their price.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Side {
    /// How many.
    pub nodes: i64,
    /// At the catalogue's prices.
    pub dollars_per_hour: f64,
    /// For 730 hours.
    pub dollars_per_month: f64,
}

/// The nodes of one instance type and capacity type.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Row {
    /// Their type.
    pub instance_type: String,
    /// Such as `spot`.
    pub capacity_type: String,
    /// Today.
    pub today: Side,
    /// With BigFleet.
    pub bigfleet: Side,
}

/// Pods that no machine of the catalogue holds. Their nodes stay, at today's price.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Unplaced {
    /// Such as `Deployment shop/web`.
    pub workload: String,
    /// How many.
    pub pods: u64,
    /// Why, in words.
    pub reason: String,
}

/// Today's cost of a cluster's pods, and BigFleet's.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// The pods that both sides run, without DaemonSet and static pods.
    pub pods: usize,
    /// Today's nodes.
    pub today: Side,
    /// BigFleet's machines, and the kept nodes.
    pub bigfleet: Side,
    /// `today` less `bigfleet`. Its dollars are never negative.
    pub saving: Side,
    /// Where that saving comes from.
    pub causes: Causes,
    /// The pods that are evicted for it, each once.
    pub evictions: usize,
    /// The share of the spot CPUs that is interrupted in a month, today and with BigFleet. `None` if no node is known to be.
    pub spot_interruptions: Option<[f64; 2]>,
    /// The further saving if spot machines may be interrupted more often than today, and that share then.
    pub riskier_spot: Option<(Side, f64)>,
    /// The further saving once every node has been replaced for another reason, such as its age. A cluster whose pods keep
    /// changing reaches only a part of it.
    pub eventual_saving: Option<Side>,
    /// The further saving if the pools that remove only empty nodes were consolidated. `None` without such a pool.
    pub consolidation_saving: Option<Side>,
    /// The further saving if the pods of on-demand nodes may move to spot machines. `None` if they already may, or the
    /// catalogue has no spot price.
    pub spot_saving: Option<Side>,
    /// The further saving if the pods of amd64 nodes may move to arm64 machines. `None` if the catalogue has none.
    pub arm64_saving: Option<Side>,
    /// Both sides by type.
    pub changes: Vec<Row>,
    /// Pods that no machine holds.
    pub unplaced: Vec<Unplaced>,
    /// The nodes that stay because of those pods.
    pub kept_nodes: Vec<String>,
    /// The nodes that stay because no cheaper machines were found for their node group.
    pub unchanged_nodes: Vec<String>,
    /// The nodes that stay because they run a Job, or their removal would not pay for its evictions.
    pub unprofitable_nodes: Vec<String>,
    /// The nodes of capacity reservations. They stay, and count at their on-demand price unless the catalogue has another.
    pub reserved_nodes: Vec<String>,
    /// The nodes that stay because BigFleet would not empty them, or because their pool is unknown.
    pub protected: Vec<Protected>,
    /// Control plane nodes, and nodes without a price.
    pub left_out: Vec<LeftOut>,
    /// Where the prices are from, if they are the built-in ones.
    pub prices: Option<String>,
    /// What the figures rest on.
    pub assumptions: Vec<String>,
    /// The bill under a fleet policy, if the caller has added it for this cluster alone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policy: Option<PolicyBill>,
}

/// What clusters cost together with the commitments and node costs of a fleet policy. Unused commitments count.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PolicyBill {
    /// Today's nodes.
    pub today: Side,
    /// BigFleet's machines if it knows the policy, and the kept nodes.
    pub bigfleet: Side,
    /// `today` less `bigfleet`. Its dollars are never negative.
    pub saving: Side,
    /// The part of `saving` that plans for each cluster at list prices would not reach.
    pub added_by_sharing: Side,
    /// The commitments that are counted.
    pub commitments: Vec<CommitmentShare>,
    /// The commitments that have expired, and are not counted.
    pub expired: Vec<String>,
    /// The commitments whose price is missing or implausible. Their machines count at list prices.
    pub not_counted: Vec<NotCounted>,
}

/// How much of a commitment is used, from 0 to 1.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct CommitmentShare {
    /// Its name in the policy.
    pub name: String,
    /// By today's nodes.
    pub today: f64,
    /// With BigFleet.
    pub bigfleet: f64,
}

/// A commitment that is left out of the bill.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct NotCounted {
    /// Its name in the policy.
    pub name: String,
    /// What is wrong with its price, and what to do.
    pub reason: String,
}

/// The reports of several clusters, and their sums. Each cluster is planned alone.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct Fleet {
    /// Today's nodes.
    pub today: Side,
    /// BigFleet's machines, and the kept nodes.
    pub bigfleet: Side,
    /// `today` less `bigfleet`.
    pub saving: Side,
    /// Where that saving comes from.
    pub causes: Causes,
    /// The pods that are evicted for it.
    pub evictions: usize,
    /// By name.
    pub clusters: BTreeMap<String, Report>,
    /// The bill of all of them under a fleet policy, if the caller has added it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policy: Option<PolicyBill>,
}

impl Fleet {
    /// Adds up the reports.
    #[must_use]
    pub fn of(clusters: BTreeMap<String, Report>) -> Self {
        let sum = |of: fn(&Report) -> &Side| {
            side(clusters.values().map(of).fold((0, 0), |sum, one| (sum.0 + one.nodes, sum.1 + one.nano())))
        };
        Self {
            today: sum(|one| &one.today),
            bigfleet: sum(|one| &one.bigfleet),
            saving: sum(|one| &one.saving),
            causes: clusters.values().map(|one| one.causes).sum(),
            evictions: clusters.values().map(|one| one.evictions).sum(),
            clusters,
            policy: None,
        }
    }
}

impl Side {
    fn nano(&self) -> i128 {
        NanoDollars::from_dollars(self.dollars_per_hour).map_or(0, NanoDollars::nano).into()
    }
}

/// Nodes, and nano-dollars an hour.
pub(super) type Sum = (i64, i128);

pub(super) fn side((nodes, price): Sum) -> Side {
    Side {
        nodes,
        dollars_per_hour: dollars(price),
        dollars_per_month: dollars(price * i128::from(HOURS_PER_MONTH)),
    }
}

impl Report {
    pub(super) fn new(
        (today, catalogue): (&Today<'_>, &Catalogue),
        Plan { machines, kept, unprofitable, unplaced, unchecked }: Plan<'_>,
        unchanged: &BTreeSet<&str>,
        assumptions: Vec<String>,
    ) -> Self {
        let stays =
            |node: &Priced<'_>| kept.contains(node.name) || unchanged.contains(node.name) || node.is_reserved;
        let (staying, removed): (Vec<_>, Vec<_>) = today.nodes().partition(|node| stays(node));
        let bought = Vec::from_iter(
            machines
                .iter()
                .filter_map(|one| catalogue.find(&one.instance_type, Some(one.capacity_type), &one.zone)),
        );
        let monthly = |risk: Option<f64>| risk.map(|hourly| hourly * f64::from(HOURS_PER_MONTH));
        let risk_after =
            monthly(spot_risk(staying.iter().map(|node| node.entry).chain(bought.iter().copied())));
        let (mut rows, mut totals) = (BTreeMap::<_, [Sum; 2]>::new(), [(0, 0); 2]);
        let mut add = |key, side: usize, (nodes, price): Sum| {
            for sum in [&mut rows.entry(key).or_default()[side], &mut totals[side]] {
                *sum = (sum.0 + nodes, sum.1 + price);
            }
        };
        for node in today.nodes() {
            let key = (
                labels::instance_type(node.labels).unwrap_or_default(),
                if node.is_reserved { CapacityType::Reserved } else { node.entry.capacity_type },
            );
            let sides = if stays(node) { 0..2 } else { 0..1 };
            sides.for_each(|side| add(key, side, (1, node.entry.price.nano().into())));
        }
        for machine in &machines {
            add((&machine.instance_type, machine.capacity_type), 1, (1, machine.price.nano().into()));
        }
        let changes = rows.into_iter().map(|((name, capacity_type), [today, bigfleet])| Row {
            instance_type: name.to_owned(),
            capacity_type: capacity_type.to_string(),
            today: side(today),
            bigfleet: side(bigfleet),
        });
        let unplaced = unplaced.into_iter();
        let [before, after] = totals;
        let protected = BTreeSet::from_iter(today.protected.iter().map(|one| &*one.node));
        Self {
            pods: today.pods.len(),
            today: side(before),
            bigfleet: side(after),
            saving: side((before.0 - after.0, before.1 - after.1)),
            causes: Causes::of(&removed, &today.pods.iter().map(|(_, node)| node.name).collect(), &bought),
            evictions: today.pods.iter().filter(|(_, node)| !stays(node)).count(),
            spot_interruptions: monthly(spot_risk(today.nodes().map(|node| node.entry)))
                .map(|risk| [risk, risk_after.unwrap_or(0.0)]),
            riskier_spot: None,
            eventual_saving: None,
            consolidation_saving: None,
            spot_saving: None,
            arm64_saving: None,
            changes: changes.collect(),
            unplaced: unplaced
                .map(|(name, (pods, reason))| Unplaced { workload: name.to_string(), pods, reason })
                .collect(),
            kept_nodes: kept
                .difference(&protected)
                .filter(|name| !unprofitable.contains(*name))
                .map(|name| (*name).to_owned())
                .collect(),
            unchanged_nodes: unchanged.iter().map(|name| (*name).to_owned()).collect(),
            unprofitable_nodes: unprofitable.iter().map(|name| (*name).to_owned()).collect(),
            reserved_nodes: today.reserved().map(str::to_owned).collect(),
            protected: today.protected.clone(),
            left_out: today.left_out.clone(),
            prices: None,
            assumptions: unchecked.into_iter().chain(assumptions).collect(),
            policy: None,
        }
    }

    /// What `other` saves beyond this report. Allowing more forces nothing, so that is never negative.
    pub(super) fn further_saving(&self, other: &Self) -> Side {
        let (own, other) = (&self.bigfleet, &other.bigfleet);
        let saved = own.nano() - other.nano();
        side(if saved > 0 { (own.nodes - other.nodes, saved) } else { (0, 0) })
    }
}

/// The source of the built-in prices, and whether the cluster is in their region.
pub(super) fn prices(catalogue: &Catalogue, today: &Today<'_>) -> Option<String> {
    let (region, source) = catalogue.source()?;
    let other = today.nodes().find_map(|node| node.labels.get(keys::REGION).filter(|own| *own != region));
    let other = other.map(|own| {
        format!(". This cluster is {}; give its prices with --prices", objects::display("in", Some(own)))
    });
    Some(source.to_owned() + &other.unwrap_or_default())
}

/// A warning if a cluster has more pools than an operator uses.
pub(crate) fn too_many_pools(pools: usize) -> Option<String> {
    (pools > MAX_POOLS).then(|| {
        format!("There are {pools} pools, and BigFleet uses at most {MAX_POOLS} in one cluster; merge or remove the others.")
    })
}

/// Those about this input come first.
pub(super) fn assumptions(
    cluster: &Cluster,
    catalogue: &Catalogue,
    today: &Today<'_>,
    options: &Options,
) -> Vec<String> {
    let mut all = cluster.assumptions.clone();
    if !cluster.pods.keys().any(|(namespace, _)| namespace == "kube-system") {
        all.push(
            "The input has no pod of kube-system. If it was saved without --all-namespaces, pods are missing and the \
             saving is too high."
                .to_owned(),
        );
    }
    let mut count = |pods: usize, text: &str| all.extend((pods > 0).then(|| format!("{text}: {pods}.")));
    let nodes = || cluster.pods.values().map(|pod| pod.node.as_ref());
    count(nodes().filter(Option::is_none).count(), "Pending pods cost nothing today and are left out");
    let unknown = nodes().flatten().filter(|node| !cluster.nodes.contains_key(*node));
    count(unknown.count(), "Pods whose node is not in the input are left out");
    let specs = || today.pods.iter().map(|(pod, _)| &pod.workload.spec);
    let unsized_pods =
        specs().filter(|spec| spec.requests.get("cpu") == 0 || spec.requests.get("memory") == 0);
    count(unsized_pods.count(), "Pods that request no CPU or no memory are packed as if they used none");
    let unknown = specs().filter(|spec| {
        spec.claims.iter().any(|name| cluster.volume_of(&(spec.namespace.clone(), name.clone())).is_none())
    });
    count(unknown.count(), "Pods whose volume is not in the input stay in their zone");
    all.extend(catalogue.omissions());
    all.extend(too_many_pools(cluster.pools.len()));
    if !options.burstable && catalogue.entries().any(|entry| labels::is_burstable(&entry.instance_type)) {
        all.push(
            "Only a group that has a burstable node gets more of them; --burstable allows them everywhere."
                .to_owned(),
        );
    }
    all.push(format!(
        "Each pod stays in its node group, of which there {}: the nodes with the same pool, taints, architecture, \
         capacity type and selected labels. A group keeps its zones and its DaemonSets.",
        if today.groups.len() == 1 { "is 1".to_owned() } else { format!("are {}", today.groups.len()) }
    ));
    all.push(
        match labels::has_arm64(catalogue) {
            true => "The saving with arm64 needs images for it. Only pods that select amd64 stay there.",
            false => "The catalogue has no arm64 type; add some to see what they would save.",
        }
        .to_owned(),
    );
    let standing = [
        match options.spot {
            true => "Pods of on-demand nodes may move to spot machines. Interruptions are not priced.",
            false => "No pod moves from on-demand to spot; --spot allows that.",
        },
        "Pods are rescheduled by their requests, their required constraints and the preferences that are met today, \
         with no spare room. A node that stays gets no further pods, unless it is reserved.",
        "A type has the allocatable resources of today's nodes. For other types, the kubelet's reservations are \
         estimated from the node that is closest in size.",
        "Both sides use the catalogue's prices, for 730 hours a month of this moment's pods. Discounts, disks and \
         traffic are not counted, and all CPUs count as equally fast.",
    ];
    all.extend(standing.map(str::to_owned));
    all
}
