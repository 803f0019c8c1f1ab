//! A commitment for one family, which the clusters share or which is divided among them.

use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use bigfleet_cluster_sim::World;
use bigfleet_decide::policy::PolicyFile;
use serde_json::json;

use crate::load::Load;

const FAMILY: &str = "m6i";
const FAMILY_KEY: &str = "bigfleet.lucy.sh/instance-family";
/// The family's list price for one CPU, in dollars an hour.
const LIST_PRICE: f64 = 0.048;
/// The part of the list price that is paid for a commitment of one year.
const PAID: f64 = 0.65;
/// The part of the mean demand that is prepaid.
const COVERED: f64 = 0.7;

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub(crate) enum Sharing {
    /// The fleet policy declares it.
    Shared,
    /// Each cluster has a preferred pool, whose limit is its share of the mean demand.
    Divided,
}

pub(crate) struct Commitment {
    pub(crate) cpus: f64,
}

impl Commitment {
    pub(crate) fn declare(
        world: &mut World,
        sharing: Sharing,
        loads: &[Load],
        end: Duration,
    ) -> Result<Self> {
        // The family's machines have an even number of CPUs.
        let shares =
            Vec::from_iter(loads.iter().map(|load| (COVERED * load.mean_cpus(end) / 2.0).round() * 2.0));
        let cpus: f64 = shares.iter().sum();
        let family = |operator: &str| json!([{"key": FAMILY_KEY, "operator": operator, "values": [FAMILY]}]);
        match sharing {
            Sharing::Shared => {
                let commitment = json!({
                    "name": FAMILY, "requirements": family("In"), "covers": {"cpu": cpus},
                    "dollarsPerHour": cpus * LIST_PRICE * PAID,
                });
                let text = json!({"format": "bigfleet.policy/v1", "commitments": [commitment]}).to_string();
                let file =
                    PolicyFile::parse("policy", text.as_bytes()).map_err(|error| anyhow!("{error}"))?;
                let policy = file.for_saved_fleet(None).map_err(|error| anyhow!("{error}"))?;
                let now = world.now();
                world.shard(0).context("the shard does not run")?.set_fleet_policy(now, Some(policy));
            }
            Sharing::Divided => {
                for (cluster, share) in shares.into_iter().enumerate() {
                    let template = |operator: &str| json!({"spec": {"requirements": family(operator)}});
                    let limits = json!({"cpu": share.to_string()});
                    let pools = [
                        ("prepaid", json!({"weight": 100, "limits": limits, "template": template("In")})),
                        ("overflow", json!({"template": template("NotIn")})),
                    ];
                    let pools = pools.map(|(name, spec)| {
                        json!({"apiVersion": "bigfleet.lucy.sh/v1alpha1", "kind": "CapacityPool",
                               "metadata": {"name": name}, "spec": spec})
                    });
                    world.apply(cluster, &pools)?;
                }
            }
        }
        Ok(Self { cpus })
    }

    /// The part of it that these hosts use, each given with its type and list price.
    pub(crate) fn used<'a>(&self, hosts: impl Iterator<Item = (&'a str, f64)>) -> f64 {
        let covered = hosts.filter(|(name, _)| name.split('.').next() == Some(FAMILY));
        (covered.map(|(_, price)| price).sum::<f64>() / LIST_PRICE / self.cpus).min(1.0)
    }

    /// By how many dollars an hour it lowers the bill, while this part of it is used.
    pub(crate) fn saving(&self, used: f64) -> f64 {
        self.cpus * LIST_PRICE * (used - PAID)
    }
}
