//! Gives some scenarios real instance types and pod shapes, and turns on steering in some.

use bigfleet_real_data::{Source, offerings, pods};

use super::scenario::{HOPELESS, Scenario, Step};
use crate::class::{MachineClass, text_map};
use crate::mix::ZONES;
use crate::time::Rng;

/// How many real offerings join the invented ones.
const OFFERINGS: usize = 40;
/// Larger machines would hold the pods that no machine is meant to help.
const MOST_MILLICORES: u32 = 400_000;

/// A fifth of the seeds, half of them with real data.
pub(super) fn has_steering(seed: u64) -> bool {
    seed.is_multiple_of(5)
}

impl Scenario {
    /// Changes a fifth of the seeds. It draws from its own generator, so the steps of a seed stay the same.
    pub(super) fn use_real_data(mut self) -> Self {
        let seed = self.settings.seed;
        if ![5, 8].contains(&(seed % 10)) {
            return self;
        }
        let (mut rng, mut all) = (Rng::new(seed.rotate_left(17)), offerings());
        all.retain(|one| one.of.allocatable_millicores <= MOST_MILLICORES);
        for _ in 0..OFFERINGS {
            let one = all.swap_remove(rng.index(all.len()));
            self.settings.fleet.push(MachineClass {
                name: one.name(),
                count: 3,
                zones: ZONES.map(str::to_owned).into(),
                capacity_type: one.capacity_type.to_owned(),
                price_per_hour: one.price,
                resources: one.allocatable(),
                labels: text_map(&[("kubernetes.io/arch", &one.of.arch)]),
                ..MachineClass::default()
            });
        }
        let shapes = pods(Source::Mixed, 100, seed);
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
        self
    }
}
