//! A CSI driver and a DRA driver, and the scheduler's rules for their volumes and devices.
//!
//! Node labels say what a host has. With [`GPU_MODEL`], its [`GPU`] resource is published as devices instead. A selector
//! is understood only if it ends in `== 'MODEL'`; a class selects every device.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::Cluster;
use super::filter::View;
use super::objects::{ATTACH_LIMIT, CSI_DRIVER, GPU, GPU_MODEL, Node, Phase, Pod};
use super::volumes::claim_names;

const DRA_DRIVER: &str = "gpu.example";

fn count(spec: &Value) -> i64 {
    spec["devices"]["requests"][0]["exactly"]["count"].as_i64().unwrap_or(1)
}

fn selects(spec: &Value, model: &str) -> bool {
    let selector = spec["devices"]["requests"][0]["exactly"]["selectors"][0]["cel"]["expression"].as_str();
    !spec.is_null() && selector.is_none_or(|text| text.ends_with(&format!("== '{model}'")))
}

impl Cluster {
    pub(super) fn start_drivers(&mut self, name: &str) {
        let Some(node) = self.nodes.get_mut(name) else { return };
        node.drivers_run = true;
        let limit = node.label(ATTACH_LIMIT).and_then(|limit| limit.parse::<u32>().ok());
        let csi = limit.map(|limit| {
            ("CSINode", json!({"drivers": [{"name": CSI_DRIVER, "allocatable": {"count": limit}}]}))
        });
        let slice = node.label(GPU_MODEL).map(|model| {
            let device =
                |at| json!({"name": format!("gpu-{at}"), "attributes": {"model": {"string": model}}});
            let devices = Vec::from_iter((0..node.allocatable.whole(GPU)).map(device));
            let pool = json!({"name": name, "generation": 1, "resourceSliceCount": 1});
            (
                "ResourceSlice",
                json!({"driver": DRA_DRIVER, "nodeName": name, "pool": pool, "devices": devices}),
            )
        });
        for (kind, spec) in csi.into_iter().chain(slice) {
            self.put_other(kind, json!({"metadata": {"name": name}, "spec": spec}));
        }
    }

    /// The spec of each claim that a pod has or gets on a node, by name. It is null if the claim cannot be made.
    fn device_claims(&self, pod: &Pod, node: &Node) -> BTreeMap<String, Value> {
        let spec =
            |kind, name: &String| self.other(kind, name).map_or(&Value::Null, |object| &object["spec"]);
        let declared = pod.spec().resource_claims.iter().flatten().filter_map(|claim| {
            match &claim.resource_claim_name {
                Some(name) => Some((name.clone(), spec("ResourceClaim", name).clone())),
                None => Some((
                    format!("{}.{}", pod.uid(), claim.name),
                    spec("ResourceClaimTemplate", claim.resource_claim_template_name.as_ref()?)["spec"]
                        .clone(),
                )),
            }
        });
        let extended =
            Some(pod.requests.whole(GPU)).filter(|count| *count > 0 && node.label(GPU_MODEL).is_some());
        let extended = extended.map(|count| {
            (
                format!("{}.extended", pod.uid()),
                json!({"devices": {"requests": [{"exactly": {"count": count}}]}}),
            )
        });
        declared.chain(extended).collect()
    }

    /// Allocates the claims of bound pods, and releases all others.
    pub(super) fn control_device_claims(&mut self) {
        if self.others_of("DeviceClass").next().is_none() {
            return;
        }
        let mut wanted: BTreeMap<String, (Value, String, Vec<Value>)> = BTreeMap::new();
        for pod in self.pods.values().filter(|pod| pod.phase != Phase::Succeeded) {
            let Some(node) = pod.node().and_then(|node| self.nodes.get(node)) else { continue };
            for (name, spec) in self.device_claims(pod, node) {
                let consumer = json!({"resource": "pods", "uid": pod.uid()});
                wanted.entry(name).or_insert((spec, node.name().to_owned(), Vec::new())).2.push(consumer);
            }
        }
        let unused = self.others_of("ResourceClaim").filter(|(name, _)| !wanted.contains_key(*name));
        for name in Vec::from_iter(unused.map(|(name, _)| name.clone())) {
            match name.contains('.') {
                true => drop(self.delete_other("ResourceClaim", &name)),
                false => self.set_status("ResourceClaim", &name, Value::Null),
            }
        }
        for (name, (spec, node, consumers)) in wanted {
            let known = self.other("ResourceClaim", &name).map(|claim| claim["status"]["allocation"].clone());
            if known.is_none() {
                self.put_other("ResourceClaim", json!({"metadata": {"name": name}, "spec": spec}));
            }
            let allocation =
                known.filter(|known| !known.is_null()).unwrap_or_else(|| self.allocate(&node, count(&spec)));
            self.set_status(
                "ResourceClaim",
                &name,
                json!({"allocation": allocation, "reservedFor": consumers}),
            );
        }
    }

    fn allocate(&self, node: &str, count: i64) -> Value {
        let results = self
            .others_of("ResourceClaim")
            .filter_map(|(_, claim)| claim["status"]["allocation"]["devices"]["results"].as_array());
        let taken = Vec::from_iter(results.flatten());
        let all = (0..).map(|at| json!({"driver": DRA_DRIVER, "pool": node, "device": format!("gpu-{at}")}));
        let results =
            Vec::from_iter(all.filter(|one| !taken.contains(&one)).zip(0..count).map(|(one, _)| one));
        let term = json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]});
        json!({"devices": {"results": results}, "nodeSelector": {"nodeSelectorTerms": [term]}})
    }
}

impl View<'_> {
    /// Whether a node can attach a pod's volumes and has free devices for its claims.
    pub(super) fn drivers_allow(&self, pod: &Pod, at: usize) -> bool {
        let node = self.nodes[at].node;
        let with_neighbours = || self.nodes[at].pods.iter().copied().chain([pod]);
        let limit = claim_names(pod).next().and_then(|_| node.label(ATTACH_LIMIT)?.parse().ok());
        if limit.is_some_and(|limit| {
            !node.drivers_run || BTreeSet::from_iter(with_neighbours().flat_map(claim_names)).len() > limit
        }) {
            return false;
        }
        let own = self.cluster.device_claims(pod, node);
        if own.is_empty() {
            return true;
        }
        let all =
            BTreeMap::from_iter(with_neighbours().flat_map(|pod| self.cluster.device_claims(pod, node)));
        let elsewhere =
            self.nodes.iter().filter(|other| other.node.name() != node.name()).flat_map(|other| &other.pods);
        let mut shared = elsewhere
            .flat_map(|pod| pod.spec().resource_claims.iter().flatten())
            .filter_map(|claim| claim.resource_claim_name.as_ref());
        node.drivers_run
            && node.label(GPU_MODEL).is_some_and(|model| own.values().all(|spec| selects(spec, model)))
            && all.values().map(count).sum::<i64>() <= node.allocatable.whole(GPU)
            && !shared.any(|name| own.contains_key(name))
    }
}
