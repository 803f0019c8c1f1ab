//! What would the pods of a cluster cost with BigFleet?
//!
//! [`report`] prices today's nodes from a [`Catalogue`]. It then gives the same pods to the production operator and
//! engine, with an empty cluster and the catalogue's machines, and prices what they buy.

mod cluster;
mod error;
mod groups;
mod labels;
mod offers;
mod options;
mod plan;
mod policy;
mod preferences;
mod report;
mod requirements;

pub use bigfleet_catalogue::{Catalogue, Entry};
use bigfleet_types::CapacityType;

pub use self::cluster::Cluster;
pub use self::error::Error;
use self::groups::Today;
pub use self::groups::{LeftOut, Protected};
pub use self::options::Options;
use self::plan::{Plan, Surroundings, keep_cheaper_groups, plan};
pub use self::policy::policy_bill;
pub(crate) use self::report::too_many_pools;
pub use self::report::{Fleet, NotCounted, PolicyBill, Report, Row, Side, Unplaced};

/// Compares the cost of a cluster's nodes with that of the machines which BigFleet would buy for their pods.
///
/// # Errors
/// Every variant of [`Error`].
pub fn report(cluster: &Cluster, catalogue: &Catalogue, options: &Options) -> Result<Report, Error> {
    let today = Today::of(cluster, catalogue).map_err(Error::Incomplete)?;
    let mut report = compare(cluster, &today, catalogue, options)?;
    let further = |options: Options| {
        compare(cluster, &today, catalogue, &options).map(|other| report.further_saving(&other))
    };
    let has_spot =
        !options.spot && catalogue.entries().any(|entry| entry.capacity_type == CapacityType::Spot);
    let spot = has_spot.then(|| further(Options { spot: true, ..*options })).transpose()?;
    let arm64 =
        labels::has_arm64(catalogue).then(|| further(Options { arm64: true, ..*options })).transpose()?;
    (report.spot_saving, report.arm64_saving) = (spot, arm64);
    report.prices = report::prices(catalogue, &today);
    Ok(report)
}

fn compare(
    cluster: &Cluster,
    today: &Today<'_>,
    catalogue: &Catalogue,
    options: &Options,
) -> Result<Report, Error> {
    let Plan { mut machines, kept, unplaced, unchecked } =
        plan(cluster, today, (catalogue, options), &Surroundings::default())?;
    let assumptions = unchecked.into_iter().chain(report::assumptions(cluster, catalogue, today, options));
    let unchanged = keep_cheaper_groups(today, &kept, &mut machines);
    Ok(Report::new(today, &machines, [&kept, &unchanged], unplaced, assumptions.collect()))
}
