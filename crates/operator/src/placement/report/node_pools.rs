//! What runs in each of Karpenter's NodePools. The shard compares the times before and after a takeover by it.

use bigfleet_proto::v1alpha1::NodePoolActivity;
use bigfleet_proto::validate::rollup::MAX_POOLS;
use bigfleet_types::keys;

use crate::placement::model::activity::cost_weight;
use crate::placement::model::cluster::Cluster;
use crate::placement::model::karpenter::Karpenter;

pub(super) fn activity(cluster: &Cluster, karpenter: &Karpenter) -> Vec<NodePoolActivity> {
    let of_pool = |name: &String| {
        let names = cluster.domains.get(keys::POOL_KARPENTER).and_then(|pools| pools.get(name));
        let nodes = names.into_iter().flatten().filter_map(|node| cluster.nodes.get(node));
        let pods =
            nodes.flat_map(|node| cluster.workload_pods(node)).filter(|pod| pod.pod.deletion.is_none());
        let (pods, cores) =
            pods.fold((0, 0.0), |sum, pod| (sum.0 + 1, sum.1 + cost_weight(&pod.pod.spec.requests)));
        let counters = cluster.activity.get(name).copied().unwrap_or_default();
        NodePoolActivity {
            name: name.clone(),
            taken_over: karpenter.taken(name).is_some(),
            dollars_per_hour: karpenter.prices.get(name).map(|price| price.dollars()),
            pods,
            #[expect(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "the cast saturates"
            )]
            requested_millis: (cores * 1000.0_f64).round() as u64,
            evictions: counters.evictions,
            bindings: counters.bindings,
            wait_millis: u64::try_from(counters.waited.as_millis()).unwrap_or(u64::MAX),
            long_waits: counters.long_waits,
        }
    };
    karpenter.node_pools.keys().take(MAX_POOLS).map(of_pool).collect()
}
