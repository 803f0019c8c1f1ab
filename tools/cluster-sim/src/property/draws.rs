//! Decides which features and mistakes the scenario of a seed has. Each is drawn independently of the others.

use super::scenario::Scenario;
use crate::settings::Mode;
use crate::time::Rng;

/// The share of the seeds, in percent, that has each of pools, `--pod-demand` and single-use machines. All three together
/// are the recommended installation.
const RECOMMENDED: u32 = 75;

/// Gives each feature its own random numbers, so that a change of one leaves the draws of the others as they are.
struct Streams(Rng);

impl Streams {
    /// The numbers of the next feature, if the seed has it.
    fn next(&mut self, percent: u32) -> Option<Rng> {
        let mut rng = self.0.fork();
        rng.percent(percent).then_some(rng)
    }
}

/// Whether a scenario has pools.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pools {
    Drawn,
    /// It has some, and they are created, changed and deleted.
    Changing,
}

type Feature = fn(&mut Scenario, &mut Rng);

pub(super) fn scenario(seed: u64, mode: Mode, pools: Pools) -> Scenario {
    let (mut scenario, mut streams) = (Scenario::generate(seed), Streams(Rng::new(!seed)));
    scenario.settings.mode = mode;
    // The other modes lack most features.
    let placed = |percent| if mode == Mode::Placement { percent } else { 0 };
    scenario.pod_demand = streams.next(placed(RECOMMENDED)).is_some();
    scenario.steering = streams.next(20).is_some();
    let (has_pools, changes_pools) = if pools == Pools::Changing { (100, 100) } else { (RECOMMENDED, 30) };
    // A feature also applies to the machines and steps that earlier ones have added. Nothing may be inserted into a
    // mistake, so those come last.
    let features: [(u32, Feature); 13] = [
        (20, Scenario::use_real_data),
        (placed(has_pools), Scenario::add_pools),
        (60, Scenario::make_awkward),
        (placed(25), Scenario::add_reservations),
        (placed(33), Scenario::add_renewals),
        (changes_pools, Scenario::change_pools),
        (placed(25), Scenario::edit_pool_badly),
        (placed(12), Scenario::roll_out_bad_image),
        (placed(8), Scenario::pause_shard),
        (placed(8), Scenario::stop_admission),
        (placed(5), Scenario::set_clock_back),
        (placed(6), Scenario::interrupt_spot_machines),
        (placed(RECOMMENDED), Scenario::use_single_use_machines),
    ];
    for (percent, add) in features {
        if let Some(mut rng) = streams.next(percent) {
            add(&mut scenario, &mut rng);
        }
    }
    // The real operator plans in the background, where a large cluster takes long.
    scenario.plan_millis = streams.next(50).map_or(0, |mut rng| rng.range(1..=300));
    scenario
}
