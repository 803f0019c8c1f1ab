//! Gives some scenarios real instance types and pod shapes.

use bigfleet_real_data::{Source, offerings, pods};

use super::scenario::{HOPELESS, Scenario, Step};
use crate::class::{MachineClass, text_map};
use crate::mix::ZONES;
use crate::time::Rng;

/// How many real offerings join the invented ones.
const OFFERINGS: usize = 40;
/// Larger machines would hold the pods that no machine is meant to help.
const MOST_MILLICORES: u32 = 400_000;

impl Scenario {
    pub(super) fn use_real_data(&mut self, rng: &mut Rng) {
        let mut all = offerings();
        all.retain(|one| one.of.allocatable_millicores <= MOST_MILLICORES);
        // One provider declares all of its types in the same way, and the shard relies on that for types without a node.
        let reserved = self.settings.fleet[0].reserved.clone();
        for _ in 0..OFFERINGS {
            let one = all.swap_remove(rng.index(all.len()));
            self.settings.fleet.push(MachineClass {
                name: one.name(),
                count: 3,
                zones: ZONES.map(str::to_owned).into(),
                capacity_type: one.capacity_type.to_owned(),
                price_per_hour: one.price,
                resources: one.allocatable(),
                reserved: reserved.clone(),
                labels: text_map(&[("kubernetes.io/arch", &one.of.arch)]),
                ..MachineClass::default()
            });
        }
        let shapes = pods(Source::Mixed, 100, self.settings.seed);
        for step in &mut self.steps {
            if let Step::Apply(_, workload) = step
                && workload.kind == "Deployment"
                && !workload.name.starts_with(HOPELESS)
            {
                for (name, amount) in shapes[rng.index(shapes.len())].requests() {
                    *workload = workload.clone().request(&name, &amount);
                }
            }
        }
    }
}
