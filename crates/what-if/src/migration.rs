//! What would Karpenter's NodePools be as CapacityPools, and which workloads would then fit none?

mod machines;
mod node_class;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_catalogue::Catalogue;
use bigfleet_catalogue::karpenter::NodePool;
use bigfleet_input::{Limits, ParseError};
use bigfleet_operator::placement::{CapacityPool, Conversion, PodSpec};
use bigfleet_types::keys;
use serde_json::Value;

use self::machines::Machines;
use crate::savings::{Cluster, too_many_pools};
use crate::{manifest, objects};

/// The labels of the nodes that Karpenter manages.
const MANAGED: [&str; 2] = [keys::POOL_KARPENTER, "karpenter.sh/provisioner-name"];

/// What has been read of a cluster or of its manifests.
#[derive(Debug, Default)]
pub struct Input {
    /// By name, each with its source.
    node_pools: BTreeMap<String, Vec<(String, Value)>>,
    existing: BTreeMap<String, CapacityPool>,
    /// By kind and name.
    node_classes: BTreeMap<(String, String), Value>,
    overlays: BTreeMap<String, Value>,
    cluster: Cluster,
    /// The pod templates of workloads, by a name such as `Deployment shop/web`.
    templates: BTreeMap<Arc<str>, Arc<PodSpec>>,
    /// The same for DaemonSets.
    daemons: BTreeMap<Arc<str>, Arc<PodSpec>>,
    notes: Vec<String>,
}

/// A NodePool that has become a valid CapacityPool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Converted {
    /// The name of both.
    pub name: String,
    /// The pool, and how it differs.
    pub conversion: Conversion,
    /// Whether the input has a CapacityPool of that name already.
    pub replaces: bool,
    /// The NodePool as it was read.
    pub node_pool: Value,
}

/// A workload whose pods fit no pool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Misfit {
    /// Such as `Deployment shop/web`.
    pub workload: String,
    /// Each pool's name and reason.
    pub reasons: Vec<(String, String)>,
    /// Whether those pods all run on nodes that Karpenter does not manage, which a migration leaves alone.
    pub runs_elsewhere: bool,
}

/// The result of a conversion.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Migration {
    /// By name.
    pub pools: Vec<Converted>,
    /// Why the other NodePools are not converted, each with its source, name and field.
    pub errors: Vec<String>,
    /// How many workloads were checked, without DaemonSets and static pods.
    pub workloads: usize,
    /// Those that fit neither a converted pool nor a CapacityPool of the input.
    pub misfits: Vec<Misfit>,
    /// The workloads and DaemonSets that need a label or resource which their provider may lack, each with that need.
    pub dependents: Vec<(String, String)>,
    /// Objects that could not be used.
    pub notes: Vec<String>,
}

impl Input {
    /// The size of one file.
    pub const LIMITS: Limits = Cluster::LIMITS;

    /// Adds the objects of a file or of an API server's page, in YAML or JSON. `source` names it in messages.
    ///
    /// # Errors
    /// The text holds something other than Kubernetes objects, or an invalid Pod or Node.
    pub fn read(&mut self, source: &str, text: &str) -> Result<(), ParseError> {
        objects::each(text, Self::LIMITS, |kind, node| {
            if !["NodePool", "Provisioner", "CapacityPool", "NodeOverlay"].contains(&kind)
                && !kind.ends_with("NodeClass")
            {
                match manifest::template(kind, node) {
                    Ok(Some(one)) if kind == "DaemonSet" || one.spec.daemon => {
                        drop(self.daemons.insert(one.name, one.spec))
                    }
                    Ok(template) => self.templates.extend(template.map(|one| (one.name, one.spec))),
                    Err(refused) => self.notes.push(format!("{source}: a {kind} is not checked: {refused}")),
                }
                return self.cluster.add(kind, node);
            }
            let object = objects::value(node)?;
            let name = object["metadata"]["name"].as_str().unwrap_or_default().to_owned();
            // Other products have kinds of the same names.
            let is_karpenters = object["apiVersion"].as_str().is_none_or(|it| it.starts_with("karpenter.sh"));
            match kind {
                "CapacityPool" => drop(self.existing.insert(name, CapacityPool::new(&object))),
                _ if kind.ends_with("NodeClass") => {
                    drop(self.node_classes.insert((kind.to_owned(), name), object))
                }
                _ if !is_karpenters => {}
                "NodeOverlay" => drop(self.overlays.insert(name, object)),
                "NodePool" => self.node_pools.entry(name).or_default().push((source.to_owned(), object)),
                _ => self.notes.push(format!(
                    "{source}: {} is not converted, because it predates NodePools; make one of it with \
                     karpenter-convert, or write its CapacityPool yourself",
                    objects::display(kind, Some(&name))
                )),
            }
            Ok(())
        })
    }

    /// Converts the NodePools for a provider that launches hosts without Karpenter, and checks the workloads against
    /// the result.
    #[must_use]
    pub fn convert(&self) -> Migration {
        self.convert_for(None)
    }

    /// [`Self::convert`] for the provider whose hosts Karpenter launches, in the cluster with this id.
    #[must_use]
    pub fn convert_in_place(&self, cluster_id: &str) -> Migration {
        self.convert_for(Some(cluster_id))
    }

    /// The NodePools that have been read, by name.
    pub fn node_pools(&self) -> impl Iterator<Item = NodePool<'_>> {
        self.node_pools.values().flatten().map(|(_, object)| NodePool::new(object))
    }

    /// The CapacityPool of this name, if one has been read.
    #[must_use]
    pub fn capacity_pool(&self, name: &str) -> Option<&CapacityPool> {
        self.existing.get(name)
    }

    fn convert_for(&self, cluster_id: Option<&str>) -> Migration {
        let mut migration = Migration { notes: self.notes.clone(), ..Migration::default() };
        let (mut pools, mut machines) = (self.existing.clone(), BTreeMap::new());
        let ec2 = Catalogue::ec2().unwrap_or_default();
        for (name, given) in &self.node_pools {
            let converted = match &given[..] {
                [(_, object)] => {
                    let pool = NodePool::new(object);
                    let own = Machines::of(pool, &ec2, cluster_id.is_some());
                    self.convert_one(pool, &own, cluster_id)
                        .map(|conversion| (conversion, own, object.clone()))
                }
                _ => Err(format!(
                    "metadata.name: {} NodePools have this name; rename or remove all but one",
                    given.len()
                )),
            };
            match converted {
                Ok((conversion, own, node_pool)) => {
                    let replaces =
                        pools.insert(name.clone(), CapacityPool::new(&conversion.object)).is_some();
                    machines.insert(name.as_str(), own);
                    migration.pools.push(Converted { name: name.clone(), conversion, replaces, node_pool });
                }
                Err(problem) => {
                    let mut sources = Vec::from_iter(given.iter().map(|(source, _)| &**source));
                    sources.dedup();
                    let pool = objects::display("NodePool", Some(&**name).filter(|name| !name.is_empty()));
                    migration.errors.push(format!("{}: {pool}: {problem}", sources.join(", ")));
                }
            }
        }
        let faulty = self.node_pools.keys().filter(|name| !pools.contains_key(*name));
        migration.notes.extend(too_many_pools(pools.len() + faulty.count()));
        if !migration.pools.is_empty() {
            (migration.workloads, migration.misfits) = self.misfits(&pools, &machines);
            migration.dependents = self.dependents(&machines);
            migration
                .dependents
                .retain(|(name, _)| migration.misfits.iter().all(|one| one.workload != *name));
        }
        migration
    }

    /// An error names the field.
    fn convert_one(
        &self,
        pool: NodePool<'_>,
        machines: &Machines<'_>,
        cluster_id: Option<&str>,
    ) -> Result<Conversion, String> {
        let mut conversion = convert(&pool.given_back(), machines)?;
        let class = pool.class();
        let all_classes = BTreeSet::from_iter(self.node_pools().map(|pool| pool.class().name));
        let required = match cluster_id {
            Some(id) => Some(pool.node_class(id)),
            None => (all_classes.len() > 1 && !class.name.is_empty()).then(|| class.name.to_owned()),
        };
        if let Some(name) = required {
            conversion.require_node_class(&name);
        }
        if cluster_id.is_none() {
            let mut classes = self.node_classes.iter();
            let object =
                classes.find(|((kind, name), _)| name == class.name && [kind, ""].contains(&class.kind));
            conversion.losses.extend(node_class::loss(class, object.map(|(_, object)| object)));
        }
        conversion.losses.extend(machines.problem());
        conversion
            .losses
            .extend(self.overlays.iter().filter_map(|(name, overlay)| machines.overlay_loss(name, overlay)));
        CapacityPool::new(&conversion.object).check().map(|()| conversion)
    }

    fn dependents(&self, machines: &BTreeMap<&str, Machines<'_>>) -> Vec<(String, String)> {
        let pods = self.cluster.workloads().map(|(pod, _)| pod).chain(self.cluster.daemons());
        let all = pods.map(|pod| (&pod.name, &pod.spec)).chain(&self.templates).chain(&self.daemons);
        let mut found = BTreeSet::new();
        for (name, spec) in all {
            found.extend(machines::needs(spec, machines).into_iter().map(|need| (name.to_string(), need)));
        }
        found.into_iter().collect()
    }

    fn misfits(
        &self,
        pools: &BTreeMap<String, CapacityPool>,
        machines: &BTreeMap<&str, Machines<'_>>,
    ) -> (usize, Vec<Misfit>) {
        // Each pod with whether it runs elsewhere. A template counts only without pods, which have passed admission.
        let mut workloads: BTreeMap<&str, Vec<(&PodSpec, bool)>> = BTreeMap::new();
        for (pod, node) in self.cluster.workloads() {
            let is_elsewhere =
                node.is_some_and(|labels| !MANAGED.iter().any(|key| labels.contains_key(*key)));
            workloads.entry(&pod.name).or_default().push((&pod.spec, is_elsewhere));
        }
        for (name, spec) in &self.templates {
            workloads.entry(name).or_insert_with(|| vec![(&**spec, false)]);
        }
        let pods = Vec::from_iter(
            workloads.iter().flat_map(|(name, pods)| pods.iter().map(move |pod| (*name, *pod))),
        );
        let (mut unfit, mut misfits) =
            (Vec::from_iter(pods.iter().map(|pod| (pod, Vec::new()))), BTreeMap::new());
        for (name, pool) in pools {
            let machines = machines.get(name.as_str());
            let specs = unfit.iter().map(|((_, (spec, _)), _)| *spec);
            let rejections = pool.rejections_given(specs, machines.is_some_and(|it| it.is_in_place));
            let rejections =
                rejections.unwrap_or_else(|why| vec![Some(format!("it is invalid ({why})")); unfit.len()]);
            let mut rejections = rejections.into_iter();
            unfit.retain_mut(|((_, (spec, _)), reasons)| {
                let why = rejections.next().flatten().or_else(|| machines?.rejection(spec));
                why.map(|why| reasons.push((name.clone(), why))).is_some()
            });
        }
        // A pod on one of Karpenter's nodes speaks for its workload.
        unfit.sort_by_key(|((_, (_, is_elsewhere)), _)| *is_elsewhere);
        for (&(name, (_, runs_elsewhere)), reasons) in unfit {
            misfits.entry(name).or_insert_with(|| Misfit {
                workload: name.to_owned(),
                reasons,
                runs_elsewhere,
            });
        }
        (workloads.len(), misfits.into_values().collect())
    }
}

/// An error names the field.
fn convert(node_pool: &Value, machines: &Machines<'_>) -> Result<Conversion, String> {
    let version = node_pool["apiVersion"].as_str().unwrap_or("karpenter.sh/v1");
    if !["karpenter.sh/v1", "karpenter.sh/v1beta1"].contains(&version) {
        return Err("apiVersion: is unknown; give karpenter.sh/v1 or karpenter.sh/v1beta1".to_owned());
    }
    let name = node_pool["metadata"]["name"].as_str().unwrap_or_default();
    if name.is_empty() {
        return Err("metadata.name: is missing or no text; give the NodePool a name".to_owned());
    }
    // Karpenter requires the field. Without it, a cut or wrongly indented file would give a pool that allows everything.
    if node_pool["spec"]["template"]["spec"]["requirements"].is_null() {
        return Err(
            "spec.template.spec.requirements: is missing; check the indentation, or write [] for any machine"
                .to_owned(),
        );
    }
    let conversion = Conversion::for_provider(node_pool, |key| machines.declare(key));
    CapacityPool::new(&conversion.object).check().map(|()| conversion).map_err(|problem| {
        let has_placeholder = [&*problem, name].iter().any(|text| text.contains("${") || text.contains("{{"));
        problem + if has_placeholder { "; fill in the file's placeholders first" } else { "" }
    })
}
