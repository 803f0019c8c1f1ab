//! What would the pods of a cluster cost with BigFleet?
//!
//! [`report`] prices today's nodes from a [`Catalogue`]. It then gives the same pods to the production operator and
//! engine, with an empty cluster and the catalogue's machines, and prices what they buy.

mod causes;
mod cluster;
mod error;
mod groups;
mod labels;
mod offers;
mod options;
mod payback;
mod plan;
mod policy;
mod preferences;
mod report;
mod requirements;

pub use bigfleet_catalogue::{Catalogue, Entry};
use bigfleet_types::CapacityType;

pub use self::causes::Causes;
pub use self::cluster::Cluster;
pub use self::error::Error;
use self::groups::Today;
pub use self::groups::{LeftOut, Protected};
pub use self::options::Options;
use self::plan::{Plan, Surroundings, keep_cheaper_groups, plan};
pub use self::policy::policy_bill;
pub(crate) use self::report::too_many_pools;
pub use self::report::{CommitmentShare, Fleet, NotCounted, PolicyBill, Report, Row, Side, Unplaced};

/// Compares the cost of a cluster's nodes with that of the machines which BigFleet would buy for their pods.
///
/// # Errors
/// Every variant of [`Error`].
pub fn report(cluster: &Cluster, catalogue: &Catalogue, options: &Options) -> Result<Report, Error> {
    let today = Today::of(cluster, catalogue, options).map_err(Error::Incomplete)?;
    let [eventually, mut report] = compare(cluster, &today, catalogue, options)?;
    let with = |is_possible: bool, options: Options| -> Result<Option<Report>, Error> {
        let today = is_possible
            .then(|| Today::of(cluster, catalogue, &options))
            .transpose()
            .map_err(Error::Incomplete)?;
        today.map(|today| compare(cluster, &today, catalogue, &options).map(|[_, report]| report)).transpose()
    };
    let has_spot =
        !options.spot && catalogue.entries().any(|entry| entry.capacity_type == CapacityType::Spot);
    let riskier = with(report.spot_interruptions.is_some(), Options { riskier_spot: true, ..*options })?;
    let others = [
        with(has_spot, Options { spot: true, ..*options })?,
        with(labels::has_arm64(catalogue), Options { arm64: true, ..*options })?,
        with(today.has_when_empty, Options { consolidation: true, ..*options })?,
    ];
    [report.spot_saving, report.arm64_saving, report.consolidation_saving] =
        others.map(|other| Some(report.further_saving(&other?)));
    report.riskier_spot =
        riskier.and_then(|other| Some((report.further_saving(&other), other.spot_interruptions?[1])));
    report.eventual_saving = Some(report.further_saving(&eventually));
    report.prices = report::prices(catalogue, &today);
    Ok(report)
}

/// The reports if evictions were free, and as they are.
fn compare(
    cluster: &Cluster,
    today: &Today<'_>,
    catalogue: &Catalogue,
    options: &Options,
) -> Result<[Report; 2], Error> {
    let report = |mut plan: Plan<'_>| {
        let unchanged = keep_cheaper_groups(today, &plan.kept, &mut plan.machines);
        Report::new(
            (today, catalogue),
            plan,
            &unchanged,
            report::assumptions(cluster, catalogue, today, options),
        )
    };
    Ok(plan(cluster, today, (catalogue, options), &Surroundings::default())?.map(report))
}
