//! The kinds of machines that pods lack, with the clusters that want them and those that hold them.

use bigfleet_proto::v1alpha1::{ListMachinesRequest, MachineFilter, MachineState, NeedRef};
use bigfleet_types::{Resources, Rounding};
use schemars::JsonSchema;
use serde::Serialize;

use super::machines::MachineFacets;
use super::needs::{self, Need, NeedsQuery};
use crate::ask::Ask;
use crate::problem::Problem;
use crate::route::NoParameters;
use crate::values::{Amounts, Count, amounts};

/// Each shape costs a scan of its shard's machines.
const SHAPES: usize = 10;
const NEEDS: u32 = 200;

/// The unmet Needs of one shard that have the same requirements and the same largest pod.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct ContestedShape {
    /// The highest priority first.
    needs: Vec<Need>,
    /// The machines in use that would fit, by cluster.
    holders: Vec<Count>,
    /// The same by the priority that they serve.
    priorities: Vec<Count>,
    /// The instance type of one of those machines.
    instance_type: Option<String>,
    /// At least this many more machines of that type are needed for all the Needs. Null if a limit or a fault holds one up.
    machines_to_add: Option<i64>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Contention {
    /// Those of the highest priorities, from the first 200 unmet Needs; at most 10.
    shapes: Vec<ContestedShape>,
    /// Whether there are unmet Needs beyond them.
    has_more: bool,
}

fn parse(amounts: &Amounts) -> Resources {
    Resources::parse(amounts.iter().map(|(name, amount)| (&**name, &**amount)), Rounding::Up)
        .unwrap_or_default()
}

fn is_same_shape(one: &Need, other: &Need) -> bool {
    let texts = |need: &Need| Vec::from_iter(need.requirements.iter().map(|one| one.text.clone()));
    (&one.shard, &one.min_unit) == (&other.shard, &other.min_unit) && texts(one) == texts(other)
}

async fn shape(ask: &Ask, needs: Vec<Need>) -> Result<ContestedShape, Problem> {
    let first = &needs[0];
    let fitting = NeedRef {
        cluster_id: first.cluster_id.clone(),
        profile_fingerprint: first.profile_fingerprint.clone(),
        group: first.group.clone(),
    };
    let states = [MachineState::Configuring, MachineState::Configured].map(i32::from).into();
    let filter = Some(MachineFilter { fitting: Some(fitting), states, ..MachineFilter::default() });
    let request = ListMachinesRequest { page_size: 1, filter, facets: true, ..Default::default() };
    // The Need may have gone since it was listed.
    let answers = ask.each(&ask.shards(&first.shard).await?, request).await.unwrap_or_default();
    let sample = answers.iter().find_map(|(_, answer)| answer.machines.first()?.machine.as_ref());
    let lack = needs.iter().fold(Resources::EMPTY, |sum, need| sum.add(&parse(&need.residual_deficit)));
    let lacks_only_machines = needs.iter().all(|need| !need.is_held_up);
    let machines_to_add = sample.filter(|_| lacks_only_machines).and_then(|machine| {
        let stated = machine.allocatable.as_ref().filter(|stated| !stated.resources.is_empty());
        let size = parse(&amounts(stated.or(machine.resources.as_ref())));
        let each = lack.iter().filter_map(|(name, amount)| (amount - 1).checked_div(size.get(name.as_str())));
        each.max().map(|whole| whole + 1)
    });
    let mut facets = MachineFacets::new(&answers).facets;
    Ok(ContestedShape {
        holders: facets.remove("cluster").unwrap_or_default(),
        priorities: facets.remove("priority").unwrap_or_default(),
        instance_type: sample.map(|machine| machine.instance_type.clone()),
        machines_to_add,
        needs,
    })
}

pub(super) async fn contention(ask: Ask, _: NoParameters) -> Result<Contention, Problem> {
    let query = NeedsQuery { status: "unmet".to_owned(), limit: Some(NEEDS), ..NeedsQuery::default() };
    let unmet = needs::query(ask.clone(), query).await?;
    let mut groups: Vec<Vec<Need>> = Vec::new();
    for need in unmet.needs {
        match groups.iter_mut().find(|group| is_same_shape(&group[0], &need)) {
            Some(group) => group.push(need),
            None => groups.push(vec![need]),
        }
    }
    let (has_more, mut shapes) = (unmet.next_page.is_some() || groups.len() > SHAPES, Vec::new());
    for needs in groups.into_iter().take(SHAPES) {
        shapes.push(shape(&ask, needs).await?);
    }
    Ok(Contention { shapes, has_more })
}
