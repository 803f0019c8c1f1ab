//! EC2's instance types as Karpenter describes them.

use bigfleet_types::{CapacityType, Probability, Resources, Rounding};

use crate::karpenter::{AWS_PREFIX, GPU_PRESENT};
use crate::{Catalogue, Entry};

/// The share of spot instances that are interrupted in a month, for each of the Spot Advisor's bands.
const MONTHLY: [f64; 5] = [0.025, 0.075, 0.125, 0.175, 0.25];
const HOURS_IN_A_MONTH: f64 = 730.0;

impl Catalogue {
    /// [`Self::built_in`], with the labels, devices and allocatable resources that Karpenter gives each type by default.
    /// A label that BigFleet derives with the same value is left out.
    ///
    /// # Errors
    /// Never, unless a built-in file is damaged.
    pub fn ec2() -> Result<Self, String> {
        let mut catalogue = Self::built_in()?;
        let mut table = csv::Reader::from_reader(include_str!("../data/ec2-details.csv").as_bytes());
        let header = table.headers().map_err(|error| error.to_string())?.clone();
        for row in table.records() {
            let row = row.map_err(|error| error.to_string())?;
            let cells = Vec::from_iter(header.iter().zip(&row).filter(|(_, cell)| !cell.is_empty()));
            for entry in catalogue.entries_mut(row.get(0).unwrap_or_default()) {
                complete(entry, &cells)?;
            }
        }
        Ok(catalogue)
    }
}

fn complete(entry: &mut Entry, cells: &[(&str, &str)]) -> Result<(), String> {
    let parse = |amounts: Vec<(&str, &str)>| {
        Resources::parse(amounts, Rounding::Down).map_err(|(name, error)| format!("{name}: {error}"))
    };
    let devices = cells.iter().copied().filter(|(column, _)| column.contains('/'));
    entry.resources = entry.resources.add(&parse(devices.collect())?);
    let (mut allocatable, mut band) = (Vec::new(), MONTHLY.len() - 1);
    for &(column, cell) in cells {
        if let Some(name) = column.strip_prefix("allocatable_") {
            allocatable.push((name, cell));
        } else if column == "interruption_band" {
            band = cell.parse().unwrap_or(band).min(band);
        } else if column != "instance_type" && !column.contains('/') {
            let key = [AWS_PREFIX, column].concat();
            if entry.label(&key).as_deref() != Some(cell) {
                entry.labels.insert(key, cell.to_owned());
            }
        }
    }
    if cells.contains(&("gpu-manufacturer", "nvidia")) {
        entry.labels.insert(GPU_PRESENT.to_owned(), "true".to_owned());
    }
    let unreserved = entry.resources.iter().filter(|(name, _)| !["cpu", "memory"].contains(&name.as_str()));
    let unreserved = Resources::from_amounts(unreserved.map(|(name, amount)| (name.clone(), amount)));
    entry.allocatable = parse(allocatable)?.add(&unreserved);
    if entry.capacity_type == CapacityType::Spot {
        entry.interruption_probability =
            Probability::new(MONTHLY[band] / HOURS_IN_A_MONTH).unwrap_or_default();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_type_has_the_labels_and_resources_that_node_pools_and_pods_select_by() {
        let catalogue = Catalogue::ec2().unwrap();
        let g5 = catalogue.get("g5.xlarge").unwrap();
        for (key, value) in [
            ("karpenter.k8s.aws/instance-gpu-memory", "22888"),
            ("eks.amazonaws.com/instance-local-nvme", "250"),
            ("karpenter.k8s.aws/instance-memory", "16384"),
            ("karpenter.k8s.aws/instance-gpu-name", "a10g"),
        ] {
            assert_eq!(g5.label(key).as_deref(), Some(value), "{key}");
        }
        let amounts = ["cpu", "pods", "nvidia.com/gpu", "vpc.amazonaws.com/pod-eni"]
            .map(|name| g5.allocatable.get(name));
        assert_eq!(amounts, [3920, 58, 1, 4]);
        assert_eq!(catalogue.get("inf2.xlarge").unwrap().resources.get("aws.amazon.com/neuroncore"), 2);
        assert!(
            catalogue
                .entries()
                .all(|entry| entry.resources.covers(&entry.allocatable) && entry.allocatable.get("cpu") > 0)
        );
    }
}
