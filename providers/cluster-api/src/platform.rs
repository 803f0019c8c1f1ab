//! The management cluster as a platform.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_provider_kit::backend::Error;
use bigfleet_provider_kit::single_use::{Catalogue, Events, Host, HostState, Platform, Tags, tags};
use bigfleet_provider_kit::{Blob, Operation, Unavailable, async_trait};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::api::{self, Api, Resource, entries, items, names, text};
use crate::machine::{self, REFERENCES, Recipe};
use crate::node_class::{self, CLUSTER_ID};
use crate::revision::Revision;
use crate::{taints, versions, zones};

/// How long a provisioned host may take until its Node is Ready.
const JOIN_TIMEOUT: Duration = Duration::from_secs(600);

/// The kinds of each API group.
type Discovery = BTreeMap<String, Vec<(String, Resource)>>;

pub(crate) struct ClusterApi {
    api: Api,
    provider: String,
    namespace: Option<String>,
    provisioning_timeout: Duration,
    /// By node class, as of the latest catalogue.
    recipes: Mutex<BTreeMap<String, Arc<Recipe>>>,
    /// As of the latest catalogue.
    discovery: Mutex<Discovery>,
    /// The kinds of control plane whose denial has been logged.
    unreadable_kinds: Mutex<BTreeSet<Resource>>,
}

impl ClusterApi {
    pub(crate) fn new(
        client: kube::Client,
        provider: &str,
        namespace: Option<String>,
        provisioning_timeout: Duration,
    ) -> Self {
        Self {
            api: Api::new(client),
            provider: provider.to_owned(),
            namespace,
            provisioning_timeout,
            recipes: Mutex::default(),
            discovery: Mutex::default(),
            unreadable_kinds: Mutex::default(),
        }
    }

    async fn list_own<T>(
        &self,
        resource: &Resource,
        keep: impl Fn(&Value) -> Option<T>,
    ) -> Result<Vec<T>, Error> {
        let selector = format!("{}={}", tags::PROVIDER, self.provider);
        Ok(self.api.list(resource, self.namespace.as_deref(), &selector, keep).await?)
    }

    /// The number of Machines of each other provider name. They are another installation's, or this one was renamed.
    pub(crate) async fn other_providers(&self) -> Result<BTreeMap<String, usize>, Error> {
        let other = |it: &Value| {
            let name = it["metadata"]["labels"][tags::PROVIDER].as_str()?;
            (name != self.provider).then(|| name.to_owned())
        };
        let (machines, mut counts) = (Resource::core("machines"), BTreeMap::new());
        for name in self.api.list(&machines, self.namespace.as_deref(), tags::PROVIDER, other).await? {
            *counts.entry(name).or_default() += 1;
        }
        Ok(counts)
    }

    async fn discover(&self, group: &str, discovery: &mut Discovery) -> Result<(), api::Error> {
        if !discovery.contains_key(group) {
            discovery.insert(group.to_owned(), self.api.discover(group).await?);
        }
        Ok(())
    }

    /// Returns null if the Cluster has none, or the provider may not read it.
    async fn control_plane(&self, cluster: &Value, discovery: &mut Discovery) -> Result<Value, api::Error> {
        let reference = &cluster["spec"]["controlPlaneRef"];
        let Some(group) = reference["apiGroup"].as_str() else { return Ok(Value::Null) };
        self.discover(group, discovery).await?;
        let Some(resource) = resource_of(discovery, reference) else { return Ok(Value::Null) };
        match self.api.get(&resource, (names(cluster).0, text(&reference["name"]))).await {
            // A role that was written for an earlier release must keep working.
            Err(error) if error.is_rejection() => {
                if self.unreadable_kinds.lock().insert(resource) {
                    tracing::warn!(%error, "launching without comparing versions with the control plane");
                }
                Ok(Value::Null)
            }
            result => result.map(Option::unwrap_or_default),
        }
    }

    /// Adds the MachineDeployment's templates to `recipe`, up to the first that cannot be read.
    async fn read_templates(&self, recipe: &mut Recipe, discovery: &mut Discovery) -> Result<(), Error> {
        for pointer in REFERENCES {
            let Some(reference) = recipe.deployment["spec"]["template"]["spec"].pointer(pointer) else {
                break;
            };
            let [group, kind, name] = ["apiGroup", "kind", "name"].map(|field| text(&reference[field]));
            self.discover(group, discovery).await?;
            let of_kind = |kind| discovery[group].iter().filter(move |(it, _)| it == kind).map(|(_, it)| it);
            // A template's spec is valid only for a clone of the same version.
            let resources = of_kind(kind).find_map(|templates| {
                Some((
                    templates,
                    of_kind(machine::cloned_kind(kind)).find(|it| it.api_version == templates.api_version)?,
                ))
            });
            let (templates, clones) = resources.ok_or_else(|| Error::new(format!("the cluster has no kind {kind} in {group}; install its provider, or correct the MachineDeployment")))?;
            let template = self.api.get(templates, (names(&recipe.deployment).0, name)).await?;
            let template = template.ok_or_else(|| {
                Error::new(format!(
                    "{kind} {name} does not exist; create it, or correct the MachineDeployment"
                ))
            })?;
            recipe.templates.push((clones.clone(), template));
        }
        Ok(())
    }

    /// Spares the overdue hosts whose infrastructure machine has a provider ID. They exist, but Cluster API copies
    /// the ID to the Machine only once they are provisioned. Each host comes with its infrastructure's resource.
    async fn spare_started(&self, hosts: &mut [(Host, Option<Resource>)]) {
        let with_id = |it: &Value| {
            let (namespace, name) = names(it);
            (!text(&it["spec"]["providerID"]).is_empty()).then(|| format!("{namespace}/{name}"))
        };
        let mut started = BTreeMap::new();
        for (host, resource) in hosts.iter_mut().filter(|(host, _)| host.state == HostState::Refused) {
            let Some(resource) = resource else { continue };
            if !started.contains_key(resource) {
                started.insert(resource.clone(), self.list_own(resource, with_id).await);
            }
            // If that is unknown the host stays too, because the launch's timeout still ends it.
            if started[resource].as_ref().ok().is_none_or(|ids| ids.contains(&host.id)) {
                host.state = HostState::Starting;
            }
        }
    }

    fn revisions(&self) -> Vec<Revision> {
        self.recipes.lock().values().map(|it| it.revision()).collect()
    }

    /// Stores both digests on the up-to-date Machines that have only one, so that the other may change next.
    pub(crate) async fn renew_revisions(&self) -> Result<(), Error> {
        let (machines, revisions) = (Resource::core("machines"), self.revisions());
        let renewal = |it: &Value| {
            let ((namespace, name), own) = (names(it), entries(&it["metadata"]["annotations"]).collect());
            let renewed = revisions.iter().find_map(|it| it.renewal(namespace, &own))?;
            Some((namespace.to_owned(), name.to_owned(), json!({"metadata": {"annotations": renewed}})))
        };
        for (namespace, name, patch) in self.list_own(&machines, renewal).await? {
            self.api.patch(&machines, (&namespace, &name), &patch).await?;
        }
        Ok(())
    }

    /// Deletes the clones of launches that ended before their Machine was created. They have no host, because
    /// controllers ignore a clone until a Machine owns it.
    pub(crate) async fn sweep(&self) -> Result<(), Error> {
        let resources = BTreeSet::from_iter(
            self.recipes.lock().values().flat_map(|it| &it.templates).map(|(it, _)| it.clone()),
        );
        let orphan = |it: &Value| {
            let is_owned = items(&it["metadata"]["ownerReferences"]).next().is_some();
            (!is_owned && machine::is_older(it, self.provisioning_timeout)).then(|| it.clone())
        };
        for resource in resources {
            for clone in self.list_own(&resource, orphan).await? {
                if self.api.get(&Resource::core("machines"), names(&clone)).await?.is_none() {
                    tracing::info!(
                        resource = resource.plural,
                        name = names(&clone).1,
                        "deleting an object that has no Machine"
                    );
                    self.api.delete(&resource, names(&clone)).await?;
                }
            }
        }
        Ok(())
    }
}

/// The preferred resource of the kind that `reference` names.
fn resource_of(discovery: &Discovery, reference: &Value) -> Option<Resource> {
    let kinds = discovery.get(text(&reference["apiGroup"]))?;
    kinds.iter().find(|(kind, _)| kind == text(&reference["kind"])).map(|(_, it)| it.clone())
}

/// Clusters of one name in two namespaces would get each other's machines.
fn ambiguity(deployment: &Value, all: &[Value]) -> Option<String> {
    let (id, cluster) = (node_class::cluster_id(deployment), node_class::cluster(deployment));
    let other =
        all.iter().find(|it| node_class::cluster_id(it) == id && node_class::cluster(it) != cluster)?;
    let (namespace, name) = node_class::cluster(other);
    Some(format!("Cluster {namespace}/{name} also has the id {id}; set the annotation {CLUSTER_ID}"))
}

#[async_trait]
impl Platform for ClusterApi {
    async fn catalogue(&self) -> Result<Catalogue, Error> {
        let namespace = self.namespace.as_deref();
        let opted_in = |it: &Value| node_class::opts_in(it).then(|| it.clone());
        let deployments =
            self.api.list(&Resource::core("machinedeployments"), namespace, "", opted_in).await?;
        let clusters =
            self.api.list(&Resource::core("clusters"), namespace, "", |it| Some(it.clone())).await?;
        let (mut catalogue, mut recipes, mut discovery) =
            (Catalogue::default(), BTreeMap::new(), Discovery::new());
        let mut control_planes = BTreeMap::new();
        for cluster in &clusters {
            if deployments.iter().any(|it| node_class::cluster(it) == names(cluster)) {
                control_planes.insert(names(cluster), self.control_plane(cluster, &mut discovery).await);
            }
        }
        for deployment in &deployments {
            let mut recipe = Recipe { deployment: deployment.clone(), ..Recipe::default() };
            let unreadable = self.read_templates(&mut recipe, &mut discovery).await.err();
            let mut class = node_class::read(
                deployment,
                recipe.templates.first().map_or(&Value::Null, |(_, it)| &it["status"]),
            );
            let cluster = clusters.iter().find(|it| names(it) == node_class::cluster(deployment));
            let spread = class
                .as_mut()
                .map_or(Ok(None), |class| zones::spread(class, &mut recipe, cluster.unwrap_or(&Value::Null)));
            let problem = node_class::obstacle(deployment, cluster)
                .or_else(|| ambiguity(deployment, &deployments))
                .or_else(|| unreadable.map(|error| error.to_string()))
                .or_else(|| recipe.obstacle())
                .or_else(|| class.as_ref().err().cloned())
                .or_else(|| spread.as_ref().err().cloned())
                .or_else(|| node_class::provisioning_timeout(deployment).err())
                .or_else(|| match control_planes.get(&node_class::cluster(deployment))? {
                    Ok(control_plane) => versions::obstacle(&recipe, cluster?, control_plane),
                    Err(error) => Some(error.to_string()),
                });
            // A node class with a problem keeps its slots, so that the pods that would fit are told. It has no revision,
            // because its hosts could not be replaced.
            if let Ok(mut class) = class {
                if problem.is_none() {
                    class.revision = recipe.revision().content;
                    recipes.insert(class.name.clone(), Arc::new(recipe));
                }
                catalogue.node_classes.push(class);
            }
            catalogue
                .unavailable
                .extend(problem.map(|reason| Unavailable::node_class(node_class::name(deployment), reason)));
            catalogue.unavailable.extend(spread.unwrap_or_default());
        }
        *self.recipes.lock() = recipes;
        *self.discovery.lock() = discovery;
        Ok(catalogue)
    }

    async fn hosts(&self) -> Result<Vec<Host>, Error> {
        let read = |it: &Value| {
            let infrastructure = resource_of(&self.discovery.lock(), &it["spec"]["infrastructureRef"]);
            Some((machine::host(it, self.provisioning_timeout)?, infrastructure))
        };
        let mut hosts = self.list_own(&Resource::core("machines"), read).await?;
        self.spare_started(&mut hosts).await;
        // The kit compares only the content, and `renew_revisions` may not have stored that yet.
        let revisions = self.revisions();
        let renewed = |(mut host, _): (Host, _)| {
            let (namespace, _) = host.id.split_once('/').unwrap_or_default();
            let renewed = revisions.iter().find_map(|it| it.renewal(namespace, &host.tags));
            host.tags.extend(renewed.unwrap_or_default());
            host
        };
        Ok(hosts.into_iter().map(renewed).collect())
    }

    /// The blob supplies only taints, because Cluster API makes its own bootstrap data.
    async fn launch(&self, operation: Operation<'_>, tags: &Tags, blob: &Blob) -> Result<(), Error> {
        let class = &operation.machine.node_class;
        let recipe = self.recipes.lock().get(class).cloned();
        let recipe =
            recipe.ok_or_else(|| Error::untouched(format!("node class {class} is no longer available")))?;
        let (mut clones, mut machine) = recipe.objects(&self.provider, operation.operation_id, tags);
        if let Some((_, bootstrap)) = clones.get_mut(1) {
            taints::add(bootstrap, &taints::read(blob.expose()));
        }
        if let Some(domain) = recipe.failure_domains.get(&operation.machine.zone) {
            machine["spec"]["failureDomain"] = json!(domain);
        }
        let error = 'refused: {
            for (resource, clone) in &clones {
                if let Err(error) = self.api.create(resource, clone).await {
                    break 'refused error;
                }
            }
            match self.api.create(&Resource::core("machines"), &machine).await {
                Err(error) if error.is_rejection() => error,
                result => return Ok(result?),
            }
        };
        for (resource, clone) in &clones {
            // The sweep removes what this leaves.
            let _ = self.api.delete(resource, names(clone)).await;
        }
        Err(Error::refused(Unavailable::node_class(class, error.to_string())))
    }

    async fn terminate(&self, host: &Host, grace: Duration) -> Result<(), Error> {
        let names =
            host.id.split_once('/').ok_or_else(|| Error::new(format!("{} names no Machine", host.id)))?;
        // 0 means no limit, and a PodDisruptionBudget could then block the deletion for ever.
        let seconds = i32::try_from(grace.as_secs()).unwrap_or(i32::MAX).max(1);
        let machines = Resource::core("machines");
        self.api
            .patch(&machines, names, &json!({"spec": {"deletion": {"nodeDrainTimeoutSeconds": seconds}}}))
            .await?;
        Ok(self.api.delete(&machines, names).await?)
    }

    async fn watch(&self, _events: Events) {
        // The kit reports it if Machines cannot be listed.
        for (provider, machines) in self.other_providers().await.unwrap_or_default() {
            tracing::warn!(
                provider,
                machines,
                "ignoring the Machines of another provider name; if this provider was renamed, they stay billed until providerName is set back"
            );
        }
        loop {
            if let Err(error) = self.renew_revisions().await {
                tracing::warn!(%error, "cannot renew the Machines' revisions; trying again later");
            }
            if let Err(error) = self.sweep().await {
                tracing::warn!(%error, "cannot delete the objects of unfinished launches; trying again later");
            }
            tokio::time::sleep(self.provisioning_timeout).await;
        }
    }

    fn launch_timeout(&self, node_class: &str) -> Duration {
        let own = self.recipes.lock().get(node_class).and_then(|it| it.provisioning_timeout());
        own.unwrap_or(self.provisioning_timeout).saturating_add(JOIN_TIMEOUT)
    }

    /// The API server's lists are consistent.
    fn listing_lag(&self) -> Duration {
        Duration::ZERO
    }
}
