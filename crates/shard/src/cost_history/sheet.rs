//! Amounts by owner, and how their number is bounded without changing their sum.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// The most workloads in a sheet, and separately the most namespaces and clusters.
pub(super) const LIMIT: usize = 5000;
/// Names of this size count as one more entry, which bounds the size of the file.
const BYTES_PER_ENTRY: usize = 128;

/// Dollars, or dollars an hour. Days share their keys.
pub(crate) type Sheet = BTreeMap<Arc<Key>, f64>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Category {
    /// What pods request.
    Pods,
    /// The rest of a cluster's machines.
    Unused,
    /// The machines of a cluster that has no workload report.
    Unknown,
    /// Machines without a cluster.
    Idle,
}

/// How far a key names its owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Level {
    Shard,
    Cluster,
    Namespace,
    Workload,
}

/// Whose cost an amount is. Names beyond its level are empty. Keys of one owner sort next to each other.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Key {
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) cluster: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) namespace: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) kind: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) name: String,
    pub(crate) category: Category,
}

impl Key {
    pub(super) fn new(category: Category, names: [&str; 4]) -> Self {
        let [cluster, namespace, kind, name] = names.map(str::to_owned);
        Self { cluster, namespace, kind, name, category }
    }

    pub(crate) fn level(&self) -> Level {
        match (self.cluster.is_empty(), self.namespace.is_empty(), self.name.is_empty()) {
            (true, ..) => Level::Shard,
            (_, true, _) => Level::Cluster,
            (.., true) => Level::Namespace,
            _ => Level::Workload,
        }
    }

    /// Cluster, namespace, kind and name; empty beyond `level`.
    pub(crate) fn names(&self, level: Level) -> [&str; 4] {
        match level {
            Level::Shard => [""; 4],
            Level::Cluster => [&self.cluster, "", "", ""],
            Level::Namespace => [&self.cluster, &self.namespace, "", ""],
            Level::Workload => [&self.cluster, &self.namespace, &self.kind, &self.name],
        }
    }

    /// How many entries its owner at `level` counts as.
    fn weight(&self, level: Level) -> usize {
        let in_json = |byte: u8| if matches!(byte, ..b' ' | b'"' | b'\\') { 6 } else { 1 };
        1 + self.names(level).into_iter().flat_map(str::bytes).map(in_json).sum::<usize>() / BYTES_PER_ENTRY
    }
}

/// Moves the cheapest owners of each level into the level above, until `limit` are left.
///
/// An owner ranks by its amount plus an hour at its rate in `rates`. By amount alone, a new workload would be
/// folded again and again before it has cost anything.
pub(super) fn fold(sheet: &mut Sheet, rates: &Sheet, limit: usize) {
    use Level::{Cluster, Namespace, Shard, Workload};
    for (level, above) in [(Workload, Namespace), (Namespace, Cluster), (Cluster, Shard)] {
        let entries: Vec<_> = sheet.iter().filter(|(key, _)| key.level() >= level).collect();
        let owners = entries.chunk_by(|(a, _), (b, _)| a.names(level) == b.names(level));
        if owners.clone().map(|owner| owner[0].0.weight(level)).sum::<usize>() <= limit {
            continue;
        }
        let rank = |(key, amount): &(&Arc<Key>, &f64)| *amount + rates.get(*key).unwrap_or(&0.0);
        let mut ranked: Vec<_> = owners.map(|owner| (owner.iter().map(rank).sum::<f64>(), owner)).collect();
        ranked.sort_by(|(a, _), (b, _)| b.total_cmp(a));
        let mut weight = 0;
        let cheapest = ranked.into_iter().map(|(_, owner)| owner).skip_while(|owner| {
            weight += owner[0].0.weight(level);
            weight <= limit
        });
        for key in cheapest.flatten().map(|(key, _)| Arc::clone(key)).collect::<Vec<_>>() {
            let amount = sheet.remove(&key).unwrap_or(0.0);
            *sheet.entry(Arc::new(Key::new(key.category, key.names(above)))).or_default() += amount;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sheet(entries: &[([&str; 3], f64)]) -> Sheet {
        let key =
            |[cluster, namespace, name]: [&str; 3]| Key::new(Category::Pods, [cluster, namespace, "", name]);
        entries.iter().map(|(names, amount)| (Arc::new(key(*names)), *amount)).collect()
    }

    #[test]
    fn the_cheapest_of_each_level_move_up_and_the_sum_stays() {
        let mut day = sheet(&[
            (["a", "shop", "web"], 64.0),
            (["a", "shop", "db"], 32.0),
            (["a", "shop", "cron"], 1.0),
            (["a", "tools", "ci"], 2.0),
            (["b", "shop", "web"], 16.0),
            (["c", "shop", "web"], 4.0),
        ]);
        fold(&mut day, &Sheet::new(), 2);
        let expected = sheet(&[
            (["a", "shop", "web"], 64.0),
            (["a", "shop", "db"], 32.0),
            (["a", "shop", ""], 1.0),
            (["a", "", ""], 2.0),
            (["b", "shop", ""], 16.0),
            (["", "", ""], 4.0),
        ]);
        assert_eq!(day, expected);
    }

    #[test]
    fn a_new_expensive_workload_gets_a_place_and_a_long_name_takes_several() {
        let (old, new) = (["a", "shop", "old"], ["a", "shop", "new"]);
        let mut day = sheet(&[(old, 1.0), (new, 0.25)]);
        fold(&mut day, &sheet(&[(new, 50.0)]), 1);
        assert_eq!(day, sheet(&[(new, 0.25), (["a", "shop", ""], 1.0)]));
        let long = "x".repeat(200);
        let mut day = sheet(&[(old, 2.0), (["a", "shop", &long], 1.0)]);
        fold(&mut day, &Sheet::new(), 2);
        assert_eq!(day, sheet(&[(old, 2.0), (["a", "shop", ""], 1.0)]));
    }
}
