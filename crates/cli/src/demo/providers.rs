//! The demo's simulated providers: one without a name, or racks and two clouds.

use std::time::Duration;

use bigfleet_provider_kit::fakecloud::Class;
use bigfleet_types::provider::DEFAULT;

/// The shard's `--provider-failover-after`.
pub(crate) const FAILOVER_AFTER: Duration = Duration::from_secs(4);
pub(crate) const RACKS: &str = "racks";
/// The one with the cheapest machines first.
pub(crate) const CLOUDS: [&str; 2] = ["gcp", "aws"];

/// The classes of each provider. The racks stand for all free machines, and both clouds use the same ids.
pub(crate) fn divide(classes: Vec<Class>, into_three: bool) -> Vec<(&'static str, Vec<Class>)> {
    if !into_three {
        return vec![(DEFAULT, classes)];
    }
    let (mut free, billed): (Vec<_>, Vec<_>) =
        classes.into_iter().partition(|class| class.price_per_hour == 0.0);
    let count = free.iter().map(|class| class.count).sum();
    free.retain(|class| class.name == "onprem");
    free.iter_mut().for_each(|class| class.count = count);
    let cloud = |cloud: &'static str| {
        let own = |class: &Class| {
            Some(Class {
                name: class.name.strip_prefix(cloud)?.strip_prefix('-')?.to_owned(),
                ..class.clone()
            })
        };
        (cloud, billed.iter().filter_map(own).collect())
    };
    [(RACKS, free)].into_iter().chain(CLOUDS.map(cloud)).collect()
}
