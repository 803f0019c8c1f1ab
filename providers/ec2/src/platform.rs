//! One region of an AWS account as a platform.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bigfleet_provider_kit::backend::Error;
use bigfleet_provider_kit::single_use::{
    Catalogue, Events, Host, Listing, NodeClass, Platform, Tags, Unlisted, tags,
};
use bigfleet_provider_kit::{Blob, CapacityType, Operation, Unavailable, async_trait, pb};
use futures::future::join_all;
use parking_lot::Mutex;

use crate::aws::Aws;
use crate::config::{Class, Config};
use crate::failure::{Failure, Kind, call};
use crate::interruptions::Queue;
use crate::launch::{Launch, Launcher};
use crate::listing::{BY_TAG_WITHIN, Instances, Joined, within};
use crate::market::Market;
use crate::node_class::{self, Sources};
use crate::nodes::Nodes;
use crate::prices::Prices;
use crate::subnets::{self, Subnets};
use crate::template::{self, Template};
use crate::{hosts, refusal, user_data};

/// The kit repeats a failed termination more often than this.
const DENIAL_KEPT: Duration = Duration::from_secs(120);

/// A node class as EC2 has it now.
pub(crate) struct Recipe {
    pub(crate) template: Result<Template, Failure>,
    pub(crate) subnets: Result<Subnets, Failure>,
}

pub(crate) struct Ec2 {
    pub(crate) name: String,
    pub(crate) aws: Aws,
    pub(crate) classes: Vec<Class>,
    pub(crate) prices: Prices,
    /// By cluster id.
    pub(crate) nodes: BTreeMap<String, Nodes>,
    pub(crate) queue: Option<Queue>,
    pub(crate) launcher: Launcher,
    market: Mutex<Market>,
    /// By node class, as of the latest catalogue.
    recipes: Mutex<BTreeMap<String, Arc<Recipe>>>,
    instances: Instances,
    termination_denied: Mutex<Option<(Instant, Failure)>>,
}

impl Ec2 {
    pub(crate) async fn new(name: &str, aws: Aws, config: Config) -> Result<Self, String> {
        let mut nodes = BTreeMap::new();
        for Class { cluster, kubeconfig, .. } in &config.node_classes {
            if !nodes.contains_key(cluster) {
                nodes.insert(cluster.clone(), Nodes::watch(cluster, kubeconfig.as_deref()).await?);
            }
        }
        Ok(Self {
            name: name.to_owned(),
            aws,
            prices: Prices::new(&config.on_demand_prices),
            nodes,
            queue: (!config.interruption_queue.is_empty()).then(|| Queue::new(&config.interruption_queue)),
            classes: config.node_classes,
            launcher: Launcher::new(),
            market: Mutex::default(),
            recipes: Mutex::default(),
            instances: Instances::default(),
            termination_denied: Mutex::default(),
        })
    }

    pub(crate) async fn market(&self) -> Result<Market, Failure> {
        let mut market = self.market.lock().clone();
        market.refresh(&self.aws, &self.classes).await?;
        self.market.lock().clone_from(&market);
        Ok(market)
    }

    pub(crate) async fn recipe(&self, class: &Class) -> Recipe {
        let template = Box::pin(template::read(&self.aws, class));
        let (template, subnets) = tokio::join!(template, Box::pin(subnets::read(&self.aws, &class.subnets)));
        Recipe { template, subnets }
    }

    pub(crate) fn sources<'a>(
        &'a self,
        class: &'a Class,
        recipe: &'a Recipe,
        market: &'a Market,
    ) -> Sources<'a> {
        let (template, subnets) = (recipe.template.as_ref().ok(), recipe.subnets.as_ref().ok());
        Sources { class, template, subnets, market, prices: &self.prices }
    }

    /// Reads a node class. If AWS does not answer, its previous recipe stays.
    async fn offer(&self, class: &Class, market: &Market) -> (NodeClass, Vec<Unavailable>) {
        let mut recipe = Arc::new(self.recipe(class).await);
        if let Some(error) = recipe.parts().err().filter(|error| error.kind != Kind::Rejected).cloned()
            && let Some(previous) = self.recipes.lock().get(&class.name)
        {
            tracing::warn!(node_class = class.name, %error, "cannot read a node class; keeping its previous state");
            recipe = Arc::clone(previous);
        }
        self.recipes.lock().insert(class.name.clone(), Arc::clone(&recipe));
        let (mut offered, withheld) = self.sources(class, &recipe, market).node_class(&self.aws.region);
        let problem = match recipe.parts() {
            Err(error) => Some(error.to_string()),
            Ok((template, _)) if offered.offerings.is_empty() => Some(no_offering(template)),
            Ok(_) => self.nodes[&class.cluster].problem().await,
        };
        // Its nodes do not count as outdated while they could not be replaced.
        if let (None, Ok((template, _))) = (&problem, recipe.parts()) {
            offered.revision = node_class::revision(class, template);
        }
        let mut unavailable =
            Vec::from_iter(problem.map(|reason| Unavailable::node_class(&class.name, reason)));
        unavailable.extend(withheld);
        for (zone, _) in recipe.subnets.iter().flatten().filter(|(_, subnet)| subnet.free_addresses == 0) {
            let mut entry = Unavailable::node_class(&class.name, refusal::full_subnet(zone));
            entry.zone.clone_from(zone);
            unavailable.push(entry);
        }
        (offered, unavailable)
    }

    pub(crate) async fn send_termination(&self, id: &str, is_dry_run: bool) -> Result<(), Failure> {
        let request =
            self.aws.ec2.terminate_instances().instance_ids(id).set_dry_run(is_dry_run.then_some(true));
        call("ec2:TerminateInstances", request.send()).await.map(drop)
    }
}

impl Recipe {
    pub(crate) fn parts(&self) -> Result<(&Template, &Subnets), &Failure> {
        Ok((self.template.as_ref()?, self.subnets.as_ref()?))
    }
}

pub(crate) fn no_offering(template: &Template) -> String {
    format!(
        "none of its instanceTypes is {} like its image, has a price and is offered in its subnets' zones; correct them, or set onDemandPrices",
        template.arch
    )
}

#[async_trait]
impl Platform for Ec2 {
    async fn catalogue(&self) -> Result<Catalogue, Error> {
        let (market, mut catalogue) = (self.market().await?, Catalogue::default());
        for (class, unavailable) in
            join_all(self.classes.iter().map(|class| self.offer(class, &market))).await
        {
            catalogue.node_classes.push(class);
            catalogue.unavailable.extend(unavailable);
        }
        let no_prices = market.spot_failure.as_ref().map(ToString::to_string);
        if let Some(reason) = no_prices.or_else(|| self.queue.as_ref()?.problem()) {
            let mut entry = Unavailable::all(reason);
            entry.capacity_type = CapacityType::Spot;
            catalogue.unavailable.push(entry);
        }
        // A host that cannot be terminated would be billed until someone notices.
        let denied = self.termination_denied.lock().clone().filter(|(at, _)| at.elapsed() < DENIAL_KEPT);
        catalogue.unavailable.extend(denied.map(|(_, error)| Unavailable::all(error.text)));
        Ok(catalogue)
    }

    async fn hosts(&self) -> Result<Vec<Host>, Error> {
        self.listing().await?.complete()
    }

    async fn listing(&self) -> Result<Listing, Error> {
        let list = |ids| Box::pin(hosts::list(&self.aws, &self.name, ids));
        let (by_tag, clusters) = tokio::join!(
            within(BY_TAG_WITHIN, list(None)),
            join_all(self.nodes.values().map(Nodes::readiness))
        );
        let clusters = BTreeMap::from_iter(self.nodes.keys().map(String::as_str).zip(clusters));
        let mut joined =
            Joined { zones: self.nodes.values().flat_map(Nodes::zones).collect(), ..Joined::default() };
        for (cluster, nodes) in &clusters {
            match nodes {
                Ok(nodes) => joined
                    .ready
                    .extend(nodes.iter().filter(|(_, is_ready)| **is_ready).map(|(id, _)| id.clone())),
                Err(reason) => joined.unreadable.push(Unlisted::cluster(*cluster, reason)),
            }
        }
        let mut listing = self.instances.complete(by_tag, &joined, |ids| list(Some(ids))).await?;
        for host in &mut listing.hosts {
            let nodes = match clusters.get(host.tag(tags::CLUSTER)) {
                Some(nodes) => nodes.as_ref().map_err(String::as_str),
                None => Err("no node class names its cluster, so its Node is not watched"),
            };
            hosts::add_node(host, nodes);
        }
        Ok(listing)
    }

    async fn launch(&self, operation: Operation<'_>, tags: &Tags, blob: &Blob) -> Result<(), Error> {
        let machine = operation.machine;
        let gone = || {
            Error::untouched(format!("node class {} no longer offers {}", machine.node_class, machine.zone))
        };
        let class = self.classes.iter().find(|it| it.name == machine.node_class).ok_or_else(gone)?;
        let recipe = self.recipes.lock().get(&class.name).cloned().ok_or_else(gone)?;
        let (template, subnets) = recipe.parts().map_err(|error| Error::untouched(&error.text))?;
        let user_data = user_data::merge(&template.user_data, blob.expose())
            .map_err(|reason| Error::refused(Unavailable::node_class(&class.name, reason)))?;
        let launch = Launch {
            class,
            template,
            subnet: &subnets.get(&machine.zone).ok_or_else(gone)?.id,
            instance_type: &machine.instance_type,
            is_spot: machine.capacity_type() == pb::CapacityType::Spot,
            tags,
            user_data: &user_data,
        };
        let request = launch.request().client_token(operation.operation_id);
        let id = self.launcher.send(&self.aws, &request).await.map_err(|error| match error.kind {
            Kind::Unknown => error.into(),
            _ => Error::refused(refusal::of(&error, machine, &self.market.lock().types)),
        })?;
        if let Some(id) = id {
            self.instances.note_launch(id, &machine.zone);
        }
        Ok(())
    }

    /// The operator has evicted the pods, and EC2 has no grace period to set.
    async fn terminate(&self, host: &Host, _grace: Duration) -> Result<(), Error> {
        // "Not found" is an error too, because EC2 also says that of a new instance. The kit stops asking once the
        // host is no longer listed.
        let result = self.send_termination(&host.id, false).await;
        match &result {
            Ok(()) => {
                self.instances.note_termination(&host.id);
                *self.termination_denied.lock() = None;
            }
            Err(error) if error.is_denial() => {
                *self.termination_denied.lock() = Some((Instant::now(), error.clone()))
            }
            Err(_) => {}
        }
        Ok(result?)
    }

    async fn watch(&self, events: Events) {
        if let Some(queue) = &self.queue {
            queue.follow(&self.aws, &events, |id| self.instances.is_running(id)).await;
        }
    }

    /// A smaller blob that still does not fit is refused at its launch, which makes the node class unavailable with the
    /// sizes as the reason.
    fn max_blob_bytes(&self) -> usize {
        1 << 20
    }
}
