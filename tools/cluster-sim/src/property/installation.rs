//! The installation that the charts give when no value is changed. A test compares it with their values.

use bigfleet_types::keys;
use serde_json::{Value, json};

use super::draws::{self, Pools};
use super::pools::{self, KIND};
use super::scenario::{Scenario, Step};
use crate::settings::Mode;
use crate::time::Rng;

/// The pool of a new installation.
#[must_use]
pub fn default_pool() -> Value {
    let requirements = json!([
        {"key": pools::ARCH, "operator": "In", "values": ["amd64"]},
        {"key": keys::CAPACITY_TYPE_KARPENTER, "operator": "NotIn", "values": ["spot"]},
        {"key": pools::BURSTABLE, "operator": "NotIn", "values": ["true"]},
    ]);
    let spec = json!({
        "accelerators": "OnRequest",
        "limits": {"nodes": "100", "cpu": "1000"},
        "template": {"spec": {"requirements": requirements}},
    });
    json!({"apiVersion": "bigfleet.lucy.sh/v1alpha1", "kind": KIND, "metadata": {"name": "default"}, "spec": spec})
}

/// Whether the scenario of a seed has pod demand, steering and only the default pool in every cluster, and nothing that
/// needs another setting.
#[must_use]
pub fn has_default_installation(seed: u64) -> bool {
    let Scenario { settings, pod_demand, steering, steps, .. } =
        draws::scenario(seed, Mode::Placement, Pools::Drawn);
    let is_default_pool = |step: &&Step| matches!(step, Step::Manifest(_, pool) if *pool == default_pool());
    let needs_setting = |step: &Step| match step {
        Step::EnableRenewals => true,
        Step::Manifest(_, object) if object["kind"] == "CapacityBuffer" => true,
        Step::Manifest(_, object) if object["kind"] == "ProvisioningRequest" => true,
        _ => pools::changed_by(step).is_some(),
    };
    let (installed, others) = steps.split_at(steps.iter().take_while(is_default_pool).count());
    pod_demand && steering && installed.len() == settings.clusters && !others.iter().any(needs_setting)
}

impl Scenario {
    /// Without a disruption file, a new bootstrap revision replaces no node.
    pub(super) fn install_by_default(&mut self, _: &mut Rng) {
        (self.pod_demand, self.steering) = (true, true);
        self.steps.retain(|step| !matches!(step, Step::EnableRenewals));
        let pools = (0..self.settings.clusters).map(|cluster| Step::Manifest(cluster, default_pool()));
        self.steps.splice(0..0, pools.chain([Step::Wait(3)]));
    }
}
