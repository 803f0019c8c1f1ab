//! Adds CapacityPools to a scenario, and changes them: on purpose, or by mistake.

use std::collections::BTreeMap;

use bigfleet_types::keys;
use serde_json::{Value, json};

use super::pools::KIND;
use super::scenario::{Scenario, Step};
use crate::mix::ZONES;
use crate::time::Rng;
use crate::workload::Workload;
use crate::world::Process;

const NAMES: [&str; 3] = ["main", "extra", "team"];

impl Scenario {
    /// Most clusters start with one to three pools.
    pub(super) fn add_pools(&mut self, rng: &mut Rng) {
        let counts = Vec::from_iter((0..self.settings.clusters).map(|_| rng.pick(&[0, 1, 1, 1, 2, 3, 3])));
        for step in &mut self.steps {
            if let Step::Apply(cluster, workload) = step
                && workload.kind != "DaemonSet"
                && rng.percent(if counts[*cluster] == NAMES.len() { 30 } else { 5 })
            {
                let tolerant =
                    workload.clone().spec("tolerations", json!([{"key": "team", "operator": "Exists"}]));
                *workload = if rng.percent(50) { tolerant.select("team", "data") } else { tolerant };
            }
        }
        self.steps.insert(0, Step::Wait(3));
        for (cluster, count) in counts.into_iter().enumerate() {
            for name in &NAMES[..count] {
                self.steps.insert(0, Step::Manifest(cluster, self.pool(rng, name)));
            }
        }
    }

    /// If the scenario has pools, every cluster gets, changes or loses some.
    pub(super) fn change_pools(&mut self, rng: &mut Rng) {
        if pools_after(&self.steps).is_empty() {
            return;
        }
        for cluster in 0..self.settings.clusters {
            for _ in 0..rng.range(1..=3) {
                let name = rng.pick(&NAMES);
                let step = match rng.percent(35) {
                    true => deletion(cluster, name),
                    false => Step::Manifest(cluster, self.pool(rng, name)),
                };
                let at = rng.index(self.steps.len() + 1);
                self.steps.splice(at..at, [step, Step::Wait(rng.pick(&[3, 40]))]);
            }
        }
    }

    /// A pool in use gets a requirement that nothing meets, an invalid spec or another name. Most edits are undone.
    pub(super) fn edit_pool_badly(&mut self, rng: &mut Rng) {
        let at = self.moment_of_rest(rng);
        let mut pools = Vec::from_iter(pools_after(&self.steps[..at]));
        if pools.is_empty() {
            return;
        }
        let ((cluster, name), mut good) = pools.swap_remove(rng.index(pools.len()));
        add_options(rng, &mut good["spec"], 50);
        let mut service = Workload::deployment("service", rng.range(1..=3), "3");
        if rng.percent(60) {
            service = service.annotation("karpenter.sh/do-not-disrupt", "true");
        }
        let mut steps =
            vec![Step::Manifest(cluster, good.clone()), Step::Apply(cluster, service), Step::Wait(120)];
        let (mut bad, mut undo) = (good.clone(), vec![Step::Manifest(cluster, good)]);
        let is_rename = rng.percent(30);
        if is_rename {
            bad["metadata"]["name"] = "renamed".into();
            undo.push(deletion(cluster, "renamed"));
        } else if rng.percent(55) {
            let misspelt = json!({"key": keys::INSTANCE_TYPE, "operator": "In", "values": ["genral"]});
            bad["spec"]["template"]["spec"]["requirements"] = json!([misspelt]);
        } else {
            let budget =
                json!({"nodes": "1", "schedule": "0 9 * * *", "duration": "1h", "timeZone": "Europe/Pari"});
            bad["spec"]["disruption"]["budgets"] = json!([budget]);
        }
        steps.push(Step::Manifest(cluster, bad));
        if is_rename {
            steps.insert(steps.len() - rng.index(2), deletion(cluster, &name));
        }
        steps.push(Step::Wait(rng.range(5..=60)));
        if rng.percent(30) {
            steps.push(Step::Restart(Process::Operator(cluster), 5));
        }
        let replicas = if rng.percent(50) { rng.range(4..=8) } else { rng.range(0..=3) };
        steps.push(Step::Wait(40));
        steps.push(Step::Kubectl(cluster, format!("scale deployment service --replicas={replicas}")));
        steps.push(Step::Wait(rng.range(200..=400)));
        if rng.percent(70) {
            steps.extend(undo);
            steps.push(Step::Wait(3));
        }
        self.steps.splice(at..at, steps);
    }

    fn pool(&self, rng: &mut Rng, name: &str) -> Value {
        let mut spec = json!({"weight": rng.pick(&[1, 1, 10, 50]), "template": {"spec": {}}});
        let other = self.settings.fleet[rng.index(self.settings.fleet.len())].name.as_str();
        let requirement = match rng.range(0..=5) {
            0 => Some((keys::INSTANCE_TYPE, "In", vec!["general", other])),
            1 => Some((keys::INSTANCE_TYPE, "NotIn", vec![other])),
            2 => Some((keys::ZONE, "NotIn", vec![rng.pick(&ZONES)])),
            3 => Some((keys::CAPACITY_TYPE, "In", vec!["on-demand"])),
            _ => None,
        };
        let requirements = requirement
            .map(|(key, operator, values)| json!({"key": key, "operator": operator, "values": values}));
        spec["template"]["spec"]["requirements"] = Vec::from_iter(requirements).into();
        match rng.range(0..=4) {
            0 => spec["limits"] = json!({"nodes": rng.range(0..=3).to_string()}),
            1 => spec["limits"] = json!({"cpu": rng.pick(&["8", "20", "40"])}),
            _ => {}
        }
        if name == "team" {
            spec["template"]["metadata"] = json!({"labels": {"team": "data"}});
            spec["template"]["spec"]["taints"] =
                json!([{"key": "team", "value": "data", "effect": "NoSchedule"}]);
        }
        add_options(rng, &mut spec, 10);
        json!({"apiVersion": "bigfleet.lucy.sh/v1alpha1", "kind": KIND, "metadata": {"name": name}, "spec": spec})
    }
}

/// Adds a minimum, and drift with or without a deadline, each with this probability.
fn add_options(rng: &mut Rng, spec: &mut Value, percent: u32) {
    if rng.percent(percent) && spec["limits"].is_null() {
        spec["minNodes"] = rng.range(1..=3).into();
    }
    if rng.percent(percent * 3 / 2) {
        spec["disruption"]["drift"] = true.into();
        if rng.percent(70) {
            spec["template"]["spec"]["terminationGracePeriod"] = rng.pick(&["1m", "3m"]).into();
        }
    }
}

fn deletion(cluster: usize, name: &str) -> Step {
    Step::Kubectl(cluster, format!("delete capacitypool {name}"))
}

/// The pools that exist after these steps, by cluster and name.
fn pools_after(steps: &[Step]) -> BTreeMap<(usize, String), Value> {
    let mut pools = BTreeMap::new();
    for step in steps {
        match step {
            Step::Manifest(cluster, object) if object["kind"] == KIND => {
                let name = object["metadata"]["name"].as_str().unwrap_or_default();
                pools.insert((*cluster, name.to_owned()), object.clone());
            }
            Step::Kubectl(cluster, command)
                if let Some(name) = command.strip_prefix("delete capacitypool ") =>
            {
                pools.remove(&(*cluster, name.to_owned()));
            }
            _ => {}
        }
    }
    pools
}
