//! Why a machine's type was chosen over the next cheapest.
//!
//! The shard's record of the action names the cheapest alternatives at that time. It is kept in memory only,
//! and has none in a dry run; the comparison is then with what the provider offers now.

use std::collections::BTreeMap;

use bigfleet_inspect::describe::vector;
use bigfleet_proto::v1alpha1::{GetCostRequest, MachineFilter, NeedRef, Offering};
use bigfleet_shard::audit::{Alternative, Cost, Line};
use bigfleet_types::{CapacityType, Quantity};
use serde::Serialize;
use tonic::Code;

use crate::ctl::amounts::money;
use crate::ctl::client::Shard;
use crate::ctl::output::{field, fields};
use crate::ctl::{actions, machines};
use crate::outcome::Failure;

const COMPARED: usize = 3;

type Amounts = BTreeMap<String, String>;

#[derive(Serialize)]
pub(super) struct Choice {
    /// When it was chosen; `None` if the shard has no record of that.
    time: Option<String>,
    reason: String,
    alternatives: Vec<Compared>,
}

/// Another type, and how it compares.
#[derive(Serialize)]
struct Compared {
    instance_type: String,
    zone: String,
    capacity_type: String,
    price_per_hour: f64,
    /// False for one of today's offerings.
    recorded: bool,
    comparison: String,
}

/// Explains the choice of `machine`, given its `records`, oldest first. `None` if nothing has chosen it.
pub(super) async fn explain(
    shard: &Shard<'_>,
    machine: &machines::Row,
    records: &[Line],
) -> Result<Option<Choice>, Failure> {
    let record = acquisition(records);
    if record.is_none() && machine.cluster.is_empty() {
        return Ok(None);
    }
    let standing = machine.standing.as_ref();
    let need = match (record, standing) {
        (Some(record), _) => Some((&record.need_cluster, &record.need, &record.group)),
        (None, standing) => standing.map(|it| (&it.need_cluster, &it.need, &it.group)),
    };
    let need =
        need.filter(|(_, fingerprint, _)| !fingerprint.is_empty()).map(|(cluster, fingerprint, group)| {
            NeedRef {
                cluster_id: cluster.clone(),
                profile_fingerprint: fingerprint.clone(),
                group: group.clone(),
            }
        });
    let (offerings, is_fitting) = offerings(shard, machine, need).await?;
    let mut alternatives = record.map(|record| recorded(record, machine, &offerings)).unwrap_or_default();
    // The shard compares machines that hold the Need's largest pod, which may be one that this machine is not for.
    let holds_largest = record.is_some_and(|record| covers(machine.capacity(), &record.shape));
    let has_alternatives = holds_largest && record.is_some_and(|record| record.duration_ms.is_some());
    if !alternatives.iter().any(|other| other.instance_type != machine.instance_type) {
        let mut today = offered(machine, &offerings, is_fitting);
        today.retain(|new| !alternatives.iter().any(|old| old.is_like(new)));
        alternatives.extend(today.into_iter().take(if has_alternatives { 1 } else { COMPARED }));
    }
    let mut reason = match record {
        Some(record) => reason(record, holds_largest),
        None => "the shard has no record of it (it keeps its recent actions until it restarts; see `bigfleet ctl audit`)"
            .to_owned(),
    };
    if alternatives.is_empty() {
        reason += "; no other type that would hold the pods is available now";
    }
    Ok(Some(Choice { time: record.map(actions::clock), reason, alternatives }))
}

/// The record that chose the machine for its latest cluster: its purchase, or else its use as an idle machine.
fn acquisition(records: &[Line]) -> Option<&Line> {
    let acquires = |line: &&Line| matches!(line.kind.as_str(), "Provision" | "Bootstrap");
    let newest = records.iter().rfind(acquires)?;
    let since_release = records.iter().rev().skip_while(|line| !acquires(line));
    let mut since_release = since_release.take_while(|line| acquires(line) || line.outcome != "success");
    Some(
        since_release
            .find(|line| line.kind == "Provision" && line.cluster == newest.cluster)
            .unwrap_or(newest),
    )
}

/// The provider's offerings, and whether they are only those that meet the requirements of `need`.
async fn offerings(
    shard: &Shard<'_>,
    machine: &machines::Row,
    mut need: Option<NeedRef>,
) -> Result<(Vec<Offering>, bool), Failure> {
    loop {
        let request =
            GetCostRequest { filter: Some(MachineFilter { fitting: need.clone(), ..Default::default() }) };
        match shard.call(async |client| client.get_cost(request.clone()).await).await {
            // The Need also has a pod that is too large for this machine.
            Ok(answer)
                if need.is_some()
                    && !answer.offerings.iter().any(|it| it.instance_type == machine.instance_type) =>
            {
                need = None
            }
            Ok(answer) => return Ok((answer.offerings, need.is_some())),
            // The cluster no longer reports that Need.
            Err(status) if status.code() == Code::NotFound && need.is_some() => need = None,
            Err(status) => return Err(shard.error("its offerings", status).into()),
        }
    }
}

fn reason(record: &Line, holds_largest: bool) -> String {
    let how = match (record.kind.as_str(), record.outcome.as_str()) {
        ("Provision", "dryrun" | "suppressed") => "it would be bought",
        (_, "dryrun" | "suppressed") => "it is idle, and would be used before any is bought",
        ("Provision", "success") => "it was bought",
        ("Provision", _) => "it was ordered",
        _ => "it was idle, and idle machines are used before any is bought",
    };
    let pods = if record.shape.is_empty() || !holds_largest {
        String::new()
    } else {
        format!(", for pods of up to {}", vector(&record.shape))
    };
    let why = Some(&record.why).filter(|why| !why.is_empty() && record.kind == "Provision");
    format!("{how}{pods}{}", why.map(|why| format!("; {why}")).unwrap_or_default())
}

fn cost(effective: Option<Cost>, price: f64) -> f64 {
    effective.map_or(price, |cost| cost.0)
}

fn own_cost(record: &Line) -> f64 {
    cost(record.effective_cost, record.price.unwrap_or_default())
}

impl Compared {
    /// Whether they differ at most in their zones.
    fn is_like(&self, other: &Self) -> bool {
        (&self.instance_type, &self.capacity_type, self.price_per_hour)
            == (&other.instance_type, &other.capacity_type, other.price_per_hour)
    }
}

fn distinct(all: impl Iterator<Item = Compared>) -> Vec<Compared> {
    let mut distinct: Vec<Compared> = Vec::new();
    for next in all {
        if !distinct.iter().any(|known| known.is_like(&next)) {
            distinct.push(next);
        }
    }
    distinct
}

fn recorded(record: &Line, machine: &machines::Row, offerings: &[Offering]) -> Vec<Compared> {
    distinct(record.alternatives.iter().map(|other| {
        let offering = offerings.iter().find(|offering| offering.instance_type == other.instance_type);
        let size = offering.and_then(|offering| offering.allocatable.as_ref()).map(|size| &size.resources);
        Compared {
            instance_type: other.instance_type.clone(),
            zone: other.zone.clone(),
            capacity_type: other.capacity_type.clone(),
            price_per_hour: other.price,
            recorded: true,
            comparison: comparison(record, other, size.filter(|size| !covers(size, machine.capacity()))),
        }
    }))
}

/// `smaller` is the size of `other`, if it is smaller than the chosen machine.
fn comparison(record: &Line, other: &Alternative, smaller: Option<&Amounts>) -> String {
    let (price, other_cost) = (record.price.unwrap_or_default(), cost(other.effective_cost, other.price));
    if other_cost.is_infinite() {
        "may be interrupted, which these pods do not allow".to_owned()
    } else if other_cost > own_cost(record) && other.price <= price {
        format!("costs these pods ${} an hour with its risk of interruption", money(other_cost))
    } else if other_cost >= own_cost(record) {
        difference(other.price, price)
    } else if record.kind == "Bootstrap" && other.state == "Speculative" {
        "costs less, but would have had to be bought".to_owned()
    } else if let Some(size) = smaller {
        format!("costs less, but is smaller ({}) and holds fewer of the pods", vector(size))
    } else {
        "costs less for one machine".to_owned()
    }
}

fn difference(other: f64, own: f64) -> String {
    match other - own {
        more if more > 1e-9 => format!("costs ${} an hour more", money(more)),
        less if less < -1e-9 => format!("costs ${} an hour less", money(-less)),
        _ => "costs the same".to_owned(),
    }
}

/// Whether `size` has at least the CPU and memory of `wanted`.
fn covers(size: &Amounts, wanted: &Amounts) -> bool {
    let amount = |amounts: &Amounts, name| {
        amounts.get(name).and_then(|text| Quantity::parse(text).ok()).map_or(0, Quantity::nano)
    };
    ["cpu", "memory"].into_iter().all(|name| amount(size, name) >= amount(wanted, name))
}

/// The available offerings of other types that hold what the machine's pods request, the cheapest first.
fn offered(machine: &machines::Row, offerings: &[Offering], is_fitting: bool) -> Vec<Compared> {
    let requested = machine.load().map(|load| {
        let (cpu, memory) =
            (format!("{}m", load.requested_cpu_millis), format!("{}Mi", load.requested_memory_mib));
        Amounts::from([("cpu".to_owned(), cpu), ("memory".to_owned(), memory)])
    });
    // Without a node, the Need's largest pod is all that is known, and `is_fitting` has checked that.
    let wanted =
        requested.unwrap_or_else(|| if is_fitting { Amounts::new() } else { machine.capacity().clone() });
    let compare = |offering: &Offering| {
        let size = &offering.allocatable.as_ref()?.resources;
        let capacity_type = CapacityType::from_number(offering.capacity_type).unwrap_or_default().to_string();
        let is_other =
            (&offering.instance_type, &capacity_type) != (&machine.instance_type, &machine.capacity_type);
        let mut comparison = difference(offering.min_price_per_hour, machine.price_per_hour);
        if offering.min_price_per_hour < machine.price_per_hour {
            let caveats = [
                (!covers(size, machine.capacity())).then(|| format!("is smaller ({})", vector(size))),
                (offering.min_interruption_probability > machine.interruption_probability)
                    .then(|| "is more likely to be interrupted".to_owned()),
                (!is_fitting).then(|| "may not meet the pods' other requirements".to_owned()),
            ];
            let caveats = Vec::from_iter(caveats.into_iter().flatten()).join(" and ");
            comparison += &if caveats.is_empty() { caveats } else { format!(", but {caveats}") };
        }
        (is_other && offering.speculative + offering.idle > 0 && covers(size, &wanted)).then(|| Compared {
            instance_type: offering.instance_type.clone(),
            zone: offering.zone.clone(),
            capacity_type,
            price_per_hour: offering.min_price_per_hour,
            recorded: false,
            comparison,
        })
    };
    let mut others = Vec::from_iter(offerings.iter().filter_map(compare));
    others.sort_by(|a, b| a.price_per_hour.total_cmp(&b.price_per_hour));
    distinct(others.into_iter())
}

pub(super) fn lines(choice: &Choice) -> Vec<String> {
    let of = |recorded| {
        choice.alternatives.iter().filter(move |other| other.recorded == recorded).map(|other| {
            let Compared { instance_type, zone, capacity_type, comparison, .. } = other;
            format!(
                "{instance_type} in {zone}, {capacity_type}, ${} an hour: {comparison}",
                money(other.price_per_hour)
            )
        })
    };
    let choice = field("Choice", &choice.reason).into_iter();
    choice.chain(fields("Instead of", of(true))).chain(fields("On offer", of(false))).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn line(kind: &str, cluster: &str, outcome: &str) -> Line {
        serde_json::from_value(json!({"kind": kind, "cluster": cluster, "outcome": outcome, "price": 0.4}))
            .unwrap()
    }

    #[test]
    fn the_purchase_explains_a_machine_until_it_is_released() {
        let mut records = vec![line("Provision", "a", "success"), line("Bootstrap", "a", "success")];
        records.push(line("Reclaim", "a", "refused"));
        assert_eq!(acquisition(&records).unwrap().kind, "Provision");
        records.extend([line("Reclaim", "a", "success"), line("Bootstrap", "a", "success")]);
        assert_eq!(acquisition(&records).unwrap().kind, "Bootstrap");
        assert!(acquisition(&records[2..4]).is_none());
    }

    #[test]
    fn an_alternative_with_a_lower_price_says_why_it_lost() {
        let small = Amounts::from([("cpu".to_owned(), "2".to_owned())]);
        for (kind, effective_cost, smaller, expected) in [
            ("Provision", json!("unbounded"), None, "may be interrupted"),
            ("Provision", json!(0.9), None, "costs these pods $0.90 an hour with its risk"),
            ("Provision", json!(0.1), Some(&small), "is smaller (cpu 2)"),
            ("Bootstrap", json!(0.1), None, "would have had to be bought"),
        ] {
            let other = json!({"state": "Speculative", "price": 0.1, "effective_cost": effective_cost});
            let said =
                comparison(&line(kind, "a", "success"), &serde_json::from_value(other).unwrap(), smaller);
            assert!(said.contains(expected), "{said}");
        }
    }
}
