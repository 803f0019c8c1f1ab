//! Decides which installation, features and mistakes the scenario of a seed has. Each is drawn from its own random numbers.

use super::scenario::Scenario;
use crate::settings::Mode;
use crate::time::Rng;

/// The share of the seeds, in percent, that changes none of the charts' values.
const AS_INSTALLED: u32 = 60;
/// The share of the other seeds that has each of pools, `--pod-demand` and steering, and of all that has single-use machines.
const USUAL: u32 = 75;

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
    let is_default = streams.next(placed(AS_INSTALLED)).is_some() && pools == Pools::Drawn;
    // These features need a setting, or a pool of the user's.
    let configured = |percent| if is_default { 0 } else { placed(percent) };
    scenario.pod_demand = streams.next(placed(USUAL)).is_some();
    scenario.steering = streams.next(USUAL).is_some();
    let (has_pools, changes_pools) = if pools == Pools::Changing { (100, 100) } else { (USUAL, 40) };
    // A feature also applies to the machines and steps that earlier ones have added. Nothing may be inserted into a
    // mistake, so those come last.
    let features: [(u32, Feature); 16] = [
        (20, Scenario::use_real_data),
        (configured(has_pools), Scenario::add_pools),
        (60, Scenario::make_awkward),
        (configured(40), Scenario::add_reservations),
        (if is_default { 15 } else { 0 }, Scenario::add_devices),
        (configured(50), Scenario::add_renewals),
        (if is_default { 33 } else { 0 }, Scenario::request_replacements),
        (configured(changes_pools), Scenario::change_pools),
        (configured(35), Scenario::edit_pool_badly),
        (configured(20), Scenario::roll_out_bad_image),
        (placed(8), Scenario::pause_shard),
        (placed(8), Scenario::stop_admission),
        (placed(5), Scenario::set_clock_back),
        (configured(15), Scenario::interrupt_spot_machines),
        (placed(USUAL), Scenario::use_single_use_machines),
        (if is_default { 100 } else { 0 }, Scenario::install_by_default),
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
