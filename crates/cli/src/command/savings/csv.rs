//! `bigfleet savings --output csv`.

use bigfleet_inspect::spreadsheet::{self, Cell};
use bigfleet_what_if::savings::{Causes, Fleet, Side};

/// Amounts are dollars a month.
const HEADERS: [&str; 13] = [
    "kind",
    "name",
    "nodes_today",
    "nodes_bigfleet",
    "dollars_today",
    "dollars_bigfleet",
    "saving",
    "saving_empty_nodes",
    "saving_packing",
    "saving_cheaper_types",
    "evictions",
    "used_today",
    "used_bigfleet",
];

fn row(
    names: [&str; 2],
    sides: Option<[&Side; 3]>,
    causes: Option<(Causes, usize)>,
    used: Option<[f64; 2]>,
) -> Vec<Cell> {
    fn cells<const N: usize>(numbers: Option<[f64; N]>) -> [Cell; N] {
        numbers
            .map_or_else(|| std::array::from_fn(|_| Cell::Text(String::new())), |all| all.map(Cell::Number))
    }
    let sides = sides.map(|[today, bigfleet, saving]| {
        [
            today.nodes as f64,
            bigfleet.nodes as f64,
            today.dollars_per_month,
            bigfleet.dollars_per_month,
            saving.dollars_per_month,
        ]
    });
    let causes =
        causes.map(|(of, evictions)| [of.empty_nodes, of.packing, of.cheaper_types, evictions as f64]);
    names
        .map(|name| Cell::Text(name.to_owned()))
        .into_iter()
        .chain(cells(sides))
        .chain(cells(causes))
        .chain(cells(used))
        .collect()
}

/// A row for each cluster, for their total, for the bill under the policy, and for each of its commitments.
pub(super) fn fleet(fleet: &Fleet) -> anyhow::Result<String> {
    let clusters = fleet.clusters.iter().map(|(name, one)| {
        row(
            ["cluster", name],
            Some([&one.today, &one.bigfleet, &one.saving]),
            Some((one.causes, one.evictions)),
            None,
        )
    });
    let total = row(
        ["total", ""],
        Some([&fleet.today, &fleet.bigfleet, &fleet.saving]),
        Some((fleet.causes, fleet.evictions)),
        None,
    );
    let bill = fleet
        .policy
        .iter()
        .map(|bill| row(["policy", ""], Some([&bill.today, &bill.bigfleet, &bill.saving]), None, None));
    let commitments = fleet.policy.iter().flat_map(|bill| &bill.commitments);
    let commitments =
        commitments.map(|one| row(["commitment", &one.name], None, None, Some([one.today, one.bigfleet])));
    Ok(spreadsheet::csv(Some(&HEADERS), clusters.chain([total]).chain(bill).chain(commitments))?)
}
