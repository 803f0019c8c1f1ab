//! Reads `bigfleet.scenario/v1`.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_decide::{PolicyFile, cluster_id, of_format, record};
use bigfleet_input::{Ids, Limits, Node, Refused, shown};
use bigfleet_types::{Attribution, Machine};

use super::expect::Expectation;
use super::steps::{self, Step};
use super::template::Template;
use super::transition::{Dwell, count};
use super::{Scenario, limits};

const FORMAT: &str = "bigfleet.scenario/v1";

/// Reads a file, YAML or JSON.
///
/// # Errors
/// The first field that is unknown, repeated, breaks a rule of the format or refers to something that does
/// not exist; or the scenario is too large to run.
pub fn read(bytes: &[u8]) -> Result<Scenario, Refused> {
    let read = |root: Node<'_>| file(root).and_then(|scenario| limits::check(&scenario).map(|()| scenario));
    Ok(bigfleet_input::parse(&bigfleet_input::decode(bytes)?, Limits::FLEET, read)?)
}

fn file(root: Node<'_>) -> Result<Scenario, Refused> {
    of_format(root, FORMAT)?;
    let mut object = root.object()?;
    object.take("format", Node::text);
    let name = object.take("name", Node::text).unwrap_or_default();
    let seed = object.take("seed", Node::int64).unwrap_or(0xC0_FFEE);
    let cycle_seconds = object.take("cycleSeconds", |node| node.integer(1, i64::MAX)).unwrap_or(10);
    let policy = object.take("policy", PolicyFile::read).unwrap_or_default();
    let dwell = object.take("dwell", Dwell::read).unwrap_or_default();
    let mut size = Size::default();
    let mut ids = Ids::default();
    let groups = object.take("fleet", |node| node.each(|_, node| group(node, &mut ids, &mut size)));
    let steps = object.take("steps", steps::read).unwrap_or_default();
    let expect = object.take("expect", |node| node.each(|_, node| Expectation::read(node)));
    object.finish()?;

    let mut fleet = Vec::new();
    for (place, group) in groups.unwrap_or_default().into_iter().enumerate() {
        let group = group.stamped(&steps);
        fleet.extend(group.map_err(|refused| refused.within_element(place).within("fleet"))?);
    }
    let ids: BTreeSet<_> = fleet.iter().map(|machine| &machine.id).collect();
    Step::check(&steps, &ids).map_err(|refused| refused.within("steps"))?;
    Ok(Scenario {
        name,
        seed,
        cycle_seconds,
        policy,
        dwell,
        fleet: fleet.into_iter().map(Arc::new).collect(),
        steps,
        expect: expect.unwrap_or_default(),
    })
}

/// The size of the fleet read so far.
#[derive(Debug, Default)]
struct Size {
    machines: u64,
    bytes: u64,
}

impl Size {
    fn grow(&mut self, machines: u64, each: usize) -> Result<(), Refused> {
        let each = u64::try_from(each).unwrap_or(u64::MAX);
        self.machines = self.machines.saturating_add(machines);
        self.bytes = self.bytes.saturating_add(machines.saturating_mul(each));
        let refuse = |is: u64, what: &str, most: u64| {
            let reason = format_args!("brings the fleet to {is} {what}; {most} are allowed").to_string();
            Err(Refused::at("count", reason))
        };
        if self.machines > limits::MACHINES {
            return refuse(self.machines, "machines", limits::MACHINES);
        }
        if self.bytes > limits::RECORDS {
            return refuse(self.bytes, "bytes of machine records", limits::RECORDS);
        }
        Ok(())
    }
}

/// The machines made from one template, and the Need that they are assigned to.
#[derive(Debug)]
struct Group {
    machines: Vec<Machine>,
    /// A cluster, and a row of its first roll-up.
    assigned: Option<(String, usize)>,
}

fn group(node: Node<'_>, ids: &mut Ids, size: &mut Size) -> Result<Group, Refused> {
    let mut object = node.object()?;
    let machines = object.take("count", count);
    let from = object.take("from", |node| node.integer(0, i64::MAX)).unwrap_or_default();
    let template = object.take("machine", Template::new);
    let assigned = object.take("assigned", assigned);
    object.finish()?;
    let template = template.ok_or_else(|| Refused::at("machine", "is missing"))?;
    let machines = machines.unwrap_or(1);
    size.grow(machines, template.longest())?;
    let last = i64::try_from(machines).ok().and_then(|machines| from.checked_add(machines));
    let last = last.ok_or_else(|| Refused::at("from", "lets the numbers of the machines exceed 64 bits"))?;
    let machine = |i| {
        let text = template.fill(i);
        let filled =
            Node::parse(&text).map(|filled| if node.is_lenient() { filled.lenient() } else { filled });
        filled.and_then(|filled| record(filled, ids)).map_err(|refused| refused.within("machine"))
    };
    let machines = (from..last).map(machine).collect::<Result<Vec<_>, _>>()?;
    if assigned.is_some()
        && let Some(machine) = machines.iter().find(|machine| !machine.state.is_bound())
    {
        let state = machine.state;
        let reason = format_args!("is not allowed on a machine in state {state}; remove it").to_string();
        return Err(Refused::at("assigned", reason));
    }
    Ok(Group { machines, assigned })
}

fn assigned(node: Node<'_>) -> Result<(String, usize), Refused> {
    let mut object = node.object()?;
    let cluster = object.take("cluster", cluster_id);
    let row = object.take("row", |node| usize::try_from(count(node)?).map_err(Refused::here));
    object.finish()?;
    let cluster = cluster.ok_or_else(|| Refused::at("cluster", "is missing"))?;
    Ok((cluster, row.unwrap_or_default()))
}

impl Group {
    /// Returns the machines, attributed to their assigned row.
    fn stamped(mut self, steps: &[Step]) -> Result<Vec<Machine>, Refused> {
        let Some((cluster, row)) = self.assigned else { return Ok(self.machines) };
        let refuse = |member: &str, reason: String| Refused::at(member, reason).within("assigned");
        let rows = Step::first_rollup(steps, &cluster)
            .ok_or_else(|| refuse("cluster", format!("{} sends no roll-up in the steps", shown(&cluster))))?;
        let need = rows.get(row).ok_or_else(|| {
            refuse(
                "row",
                format!(
                    "{row} is out of range; the cluster's first roll-up has {} rows, numbered from 0",
                    rows.len()
                ),
            )
        })?;
        let stamps = Attribution::of(need);
        for machine in &mut self.machines {
            machine.attribution = stamps.clone();
        }
        Ok(self.machines)
    }
}
