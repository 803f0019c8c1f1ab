//! Reports the hosts that operators keep until someone acts, so that none is billed unseen.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::ShardProblem;
use bigfleet_proto::v1alpha1::node_usage::KeptFor;
use bigfleet_types::{ClusterId, Machine};

use crate::control::handler::handler;
use crate::control::state::{Inventory, Placement};
use crate::convert::{count, dollars};
use crate::problem::{Kind, counted, of_cluster, problem};

const NAMED_HOSTS: usize = 3;

handler! {
    /// Reads the kept hosts from the node reports.
    struct KeptHostView {
        reads { inventory: Inventory, placement: Placement }
    }
}

impl KeptHostView<'_> {
    /// One for each cluster and cause.
    pub(crate) fn problems(&self) -> Vec<ShardProblem> {
        let mut groups: BTreeMap<_, Vec<&Machine>> = BTreeMap::new();
        for (cluster, known) in self.placement.reports.iter() {
            for (id, kept_for) in &known.report.kept_for {
                if let Some(machine) = self.inventory.machine(id)
                    && machine.cluster.as_ref() == Some(cluster)
                    && self.placement.reports.node_use(cluster, id).is_some()
                {
                    groups.entry((cluster, *kept_for)).or_default().push(machine);
                }
            }
        }
        groups
            .into_iter()
            .map(|((cluster, kept_for), hosts)| self.describe(cluster, kept_for, &hosts))
            .collect()
    }

    fn describe(&self, cluster: &ClusterId, kept_for: KeptFor, hosts: &[&Machine]) -> ShardProblem {
        let (what, remedy) = match kept_for {
            KeptFor::Volume => (
                "for local volumes",
                "if the data is not needed, delete the PersistentVolumeClaim, or annotate it with \
                 bigfleet.lucy.sh/disposable=true",
            ),
            KeptFor::Pod => (
                "for protected pods on unready nodes",
                "repair the node; or, to end its pods and delete the host, run `kubectl annotate node NODE \
                 bigfleet.lucy.sh/replace=true`",
            ),
            KeptFor::Node | KeptFor::Unspecified => (
                "for unready nodes that are annotated or cordoned",
                "repair the node; or, to delete the host, remove the annotation or the cordon",
            ),
        };
        let price = dollars(hosts.iter().map(|host| i128::from(host.price.nano())).sum());
        let title = format!(
            "Cluster {cluster} keeps {} at ${price:.2} an hour {what}",
            counted(count(hosts.len()), "host")
        );
        let name = |host: &&Machine| {
            let reason = self.placement.reports.reason(cluster, &host.id).map_or("", |reason| reason);
            format!("{} (${:.2} an hour): {reason}", host.id, host.price.dollars())
        };
        let mut named = Vec::from_iter(hosts.iter().take(NAMED_HOSTS).map(name));
        named.extend((hosts.len() > NAMED_HOSTS).then(|| "`bigfleet ctl nodes` lists the others".to_owned()));
        of_cluster(cluster, problem(Kind::HostsKept, title, named.join(". "), remedy))
    }
}
