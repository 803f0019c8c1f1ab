//! Compares the times in which Karpenter and BigFleet have managed the same NodePools, for equal requests.

use bigfleet_proto::v1alpha1::{PoolComparison, RecordedPeriod};
use schemars::JsonSchema;
use serde::Serialize;

/// Load follows the time of day, so a shorter period shows only a part of it.
const LEAST_HOURS: f64 = 24.0;
/// A larger pool is packed better, so pools of very different sizes say little about their autoscalers.
const MOST_GROWTH: f64 = 2.0;

/// The figures of one autoscaler in one pool. A rate is null if nothing was recorded to which it could refer.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Period {
    /// The time that the other figures cover.
    pub hours: f64,
    /// The time for which the shard, the operator or the prices were missing.
    pub gap_hours: f64,
    /// At list prices, on average.
    pub dollars_per_hour: Option<f64>,
    /// The mean requests, as the cores that would cost the same.
    pub requested_cores: Option<f64>,
    /// What such a core has cost in an hour.
    pub dollars_per_core_hour: Option<f64>,
    /// By anyone.
    pub evictions: u64,
    /// For 1,000 pods in an hour.
    pub eviction_rate: Option<f64>,
    /// From a pod's creation to its binding.
    pub mean_wait_seconds: Option<f64>,
    /// The share of the pods that waited for more than a minute, from 0 to 1.
    pub long_waits: Option<f64>,
}

fn ratio(part: f64, whole: f64) -> Option<f64> {
    Some(part / whole).filter(|ratio| ratio.is_finite())
}

impl From<&RecordedPeriod> for Period {
    fn from(sums: &RecordedPeriod) -> Self {
        let (hours, bindings) = (sums.recorded_seconds / 3600.0, sums.bindings as f64);
        Self {
            hours,
            gap_hours: sums.gap_seconds / 3600.0,
            dollars_per_hour: ratio(sums.dollars, hours),
            requested_cores: ratio(sums.requested_hours, hours),
            dollars_per_core_hour: ratio(sums.dollars, sums.requested_hours),
            evictions: sums.evictions,
            eviction_rate: ratio(1000.0 * sums.evictions as f64, sums.pod_hours),
            mean_wait_seconds: ratio(sums.wait_seconds, bindings),
            long_waits: ratio(sums.long_waits as f64, bindings),
        }
    }
}

/// One NodePool.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ComparedPool {
    /// Its cluster.
    pub cluster: String,
    /// Its name.
    pub pool: String,
    /// Null if nothing was recorded.
    pub karpenter: Option<Period>,
    /// Null if nothing was recorded.
    pub bigfleet: Option<Period>,
    /// What the requests of BigFleet's time would have cost at Karpenter's rate, less what they have cost. Null if the periods
    /// cannot be compared.
    pub saving_per_hour: Option<f64>,
    /// The same as a share of Karpenter's cost. Negative if BigFleet costs more.
    pub saving: Option<f64>,
    /// The result in words, or why there is none.
    pub verdict: String,
}

/// The hourly costs of BigFleet's requests with Karpenter, and with BigFleet.
fn costs(karpenter: Option<&Period>, bigfleet: Option<&Period>) -> Result<[f64; 2], String> {
    let after = bigfleet.ok_or("it has not been taken over")?;
    let before = karpenter.ok_or("nothing was recorded before its takeover")?;
    for (name, period) in [("Karpenter", before), ("BigFleet", after)] {
        if period.hours < LEAST_HOURS {
            return Err(format!(
                "too little data: {:.1} of {LEAST_HOURS} hours are recorded with {name}",
                period.hours
            ));
        }
    }
    let growth = ratio(after.requested_cores.unwrap_or(0.0), before.requested_cores.unwrap_or(0.0));
    let growth = growth.filter(|growth| (1.0 / MOST_GROWTH..=MOST_GROWTH).contains(growth));
    let growth = growth.ok_or("its requests differ too much between the two times")?;
    Ok([before.dollars_per_hour.unwrap_or(0.0) * growth, after.dollars_per_hour.unwrap_or(0.0)])
}

impl From<&PoolComparison> for ComparedPool {
    fn from(row: &PoolComparison) -> Self {
        let (karpenter, bigfleet) =
            (row.karpenter.as_ref().map(Period::from), row.bigfleet.as_ref().map(Period::from));
        let costs = costs(karpenter.as_ref(), bigfleet.as_ref());
        let saving_per_hour = costs.as_ref().ok().map(|[before, after]| before - after);
        let saving = costs.as_ref().ok().and_then(|[before, after]| ratio(before - after, *before));
        let verdict = match (costs, saving) {
            (Err(why), _) => why,
            (_, None) => "its hosts had no price of their own".to_owned(),
            (_, Some(share)) => format!(
                "{:.1} % {} for equal requests",
                100.0 * share.abs(),
                if share < 0.0 { "more expensive" } else { "cheaper" }
            ),
        };
        Self {
            cluster: row.cluster_id.clone(),
            pool: row.pool.clone(),
            karpenter,
            bigfleet,
            saving_per_hour,
            saving,
            verdict,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compared([before, after]: [Option<(f64, f64, f64)>; 2]) -> (Option<f64>, String) {
        let period = |(hours, dollars, cores): (f64, f64, f64)| RecordedPeriod {
            recorded_seconds: hours * 3600.0,
            dollars: dollars * hours,
            requested_hours: cores * hours,
            ..RecordedPeriod::default()
        };
        let row = ComparedPool::from(&PoolComparison {
            karpenter: before.map(period),
            bigfleet: after.map(period),
            ..Default::default()
        });
        (row.saving_per_hour, row.verdict)
    }

    #[test]
    fn a_higher_bill_for_more_requests_is_a_saving() {
        let result = compared([Some((48.0, 10.0, 100.0)), Some((24.0, 12.0, 150.0))]);
        assert_eq!(result, (Some(3.0), "20.0 % cheaper for equal requests".to_owned()));
        assert_eq!(
            compared([Some((48.0, 10.0, 100.0)), Some((24.0, 11.0, 100.0))]).1,
            "10.0 % more expensive for equal requests"
        );
    }

    #[test]
    fn periods_that_are_missing_short_or_unlike_give_no_saving() {
        let day = Some((24.0, 10.0, 100.0));
        for (periods, why) in [
            ([day, None], "not been taken over"),
            ([None, day], "before its takeover"),
            ([day, Some((23.0, 5.0, 100.0))], "23.0 of 24 hours are recorded with BigFleet"),
            ([day, Some((24.0, 5.0, 40.0))], "differ too much"),
            ([Some((24.0, 1.0, 0.0)), day], "differ too much"),
        ] {
            let (saving, verdict) = compared(periods);
            assert!(saving.is_none() && verdict.contains(why), "{verdict}");
        }
    }
}
