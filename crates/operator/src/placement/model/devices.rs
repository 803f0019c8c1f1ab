//! The cluster's DRA devices, their classes, and the claims that hold them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bigfleet_input::shown;
use bigfleet_types::{ResourceName, Resources, is_extended};
use hashbrown::HashMap;

use super::device_objects::{
    ClaimSource, Device, DeviceClaim, DeviceClass, DeviceRequest, DeviceTaintRule, ResourceSlice, SliceDevice,
};
use super::matching::Taint;
use super::objects::{Pod, PodSpec};
use super::selector::Selector;

/// Followed by a class's name: the resource by which any class can be requested.
pub(crate) const CLASS_RESOURCE: &str = "deviceclass.resource.kubernetes.io/";
/// On one node. The shard refuses a report with too many resources.
const MAX_CLASSES: usize = 128;
const MAX_SELECTORS: usize = 1024;
const MAX_RESULTS: usize = 1_000_000;

/// A class, with the request for one of its devices.
#[derive(Debug)]
struct Class {
    object: DeviceClass,
    plain: DeviceRequest,
    /// Its name in units.
    resource: ResourceName,
}

#[derive(Debug)]
struct Evaluated {
    selector: Result<Selector, String>,
    /// By the device's address, which the entry keeps in use.
    results: HashMap<usize, (Arc<Device>, Result<bool, String>)>,
}

#[derive(Debug, Default)]
struct Cache {
    selectors: HashMap<String, Evaluated>,
    results: usize,
    /// The results of [`Devices::check`], by class and selectors.
    checked: HashMap<(String, Vec<String>), Result<(), String>>,
}

#[derive(Debug, Default)]
pub(crate) struct Devices {
    /// Whether the watches of all four kinds are current.
    pub(crate) is_watched: bool,
    classes: BTreeMap<String, Class>,
    /// By node, then name.
    slices: BTreeMap<String, BTreeMap<String, ResourceSlice>>,
    node_of_slice: HashMap<String, String>,
    /// By namespace and name.
    claims: BTreeMap<(String, String), DeviceClaim>,
    pub(crate) templates: BTreeMap<(String, String), DeviceClaim>,
    pub(crate) taint_rules: BTreeMap<String, DeviceTaintRule>,
    /// The claim of each allocated device.
    holders: HashMap<String, (String, String)>,
    cache: Mutex<Cache>,
}

/// Whether a device goes whole to one claim, without affecting another device.
fn is_countable(one: &SliceDevice) -> bool {
    !one.partitionable && !one.device.consumable
}

impl Devices {
    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set_class(&mut self, name: String, class: Option<DeviceClass>) {
        self.cache().checked.clear();
        let Some(object) = class else { return drop(self.classes.remove(&name)) };
        let named = object.extended_resource.clone().or_else(|| object.declared_resource.clone());
        let mut resource = named.unwrap_or_else(|| format!("{CLASS_RESOURCE}{name}"));
        // A longer name would make the shard refuse the whole roll-up.
        resource.truncate(resource.floor_char_boundary(253));
        let plain = DeviceRequest { class: name.clone(), count: Some(1), ..DeviceRequest::default() };
        self.classes.insert(name, Class { object, plain, resource: ResourceName::new(&resource) });
    }

    pub(crate) fn set_slice(&mut self, name: String, slice: Option<ResourceSlice>) {
        self.cache().checked.clear();
        if let Some(node) = self.node_of_slice.remove(&name)
            && self
                .slices
                .get_mut(&node)
                .is_some_and(|slices| slices.remove(&name).is_some() && slices.is_empty())
        {
            self.slices.remove(&node);
        }
        if let Some(slice) = slice {
            self.node_of_slice.insert(name.clone(), slice.node.clone());
            self.slices.entry(slice.node.clone()).or_default().insert(name, slice);
        }
    }

    pub(crate) fn set_claim(&mut self, key: (String, String), claim: Option<DeviceClaim>) {
        for id in self.claims.remove(&key).and_then(|before| before.allocated).into_iter().flatten() {
            if self.holders.get(&id) == Some(&key) {
                self.holders.remove(&id);
            }
        }
        if let Some(claim) = claim {
            self.holders.extend(claim.allocated.iter().flatten().map(|id| (id.clone(), key.clone())));
            self.claims.insert(key, claim);
        }
    }

    pub(crate) fn claim(&self, namespace: &str, name: &str) -> Option<&DeviceClaim> {
        self.claims.get(&(namespace.to_owned(), name.to_owned()))
    }

    /// The claim, or the template of the claim, that a new pod would use.
    pub(crate) fn of_source(&self, namespace: &str, source: &ClaimSource) -> Option<&DeviceClaim> {
        match source {
            ClaimSource::Shared(name) => self.claim(namespace, name),
            ClaimSource::Template(name) => self.templates.get(&(namespace.to_owned(), name.clone())),
        }
    }

    /// The node whose devices the scheduler has reserved for a pod, which it does just before it binds the pod.
    pub(crate) fn reserved_node(&self, pod: &Pod) -> Option<&str> {
        let shared = pod.spec.device_claims.iter().filter_map(|source| match source {
            ClaimSource::Shared(name) => Some(name),
            ClaimSource::Template(_) => None,
        });
        let claims = pod
            .generated_claims
            .iter()
            .chain(shared)
            .filter_map(|name| self.claim(&pod.spec.namespace, name));
        let terms =
            claims.filter(|claim| claim.consumers.contains(&pod.uid)).flat_map(|claim| &claim.node_terms);
        let mut fields = terms.flatten().flat_map(|term| &term.fields);
        fields.find(|field| field.operator == "In")?.values.first().map(String::as_str)
    }

    /// The resources of the classes that a pod claims beside another device, and that stand for no provider's resource.
    /// Such devices, like NVLink channels, are expected to come with the other one.
    pub(crate) fn companions(&self, spec: &PodSpec) -> Vec<&ResourceName> {
        let claims = spec.device_claims.iter().filter_map(|source| self.of_source(&spec.namespace, source));
        let requests =
            claims.flat_map(|claim| &claim.requests).filter(|alternatives| alternatives.len() == 1);
        let (own, declared): (Vec<_>, Vec<_>) = requests
            .filter_map(|alternatives| self.resource(&alternatives[0]))
            .partition(|name| name.as_str().starts_with(CLASS_RESOURCE));
        let has_other =
            !declared.is_empty() || spec.requests.iter().any(|(name, _)| is_extended(name.as_str()));
        if has_other { own } else { Vec::new() }
    }

    pub(crate) fn holder(&self, device: &SliceDevice) -> Option<&DeviceClaim> {
        self.claims.get(self.holders.get(&device.id)?)
    }

    /// The taints that a device's driver and the DeviceTaintRules give it.
    pub(crate) fn taints<'a>(&'a self, device: &'a SliceDevice) -> impl Iterator<Item = &'a Taint> {
        device
            .taints
            .iter()
            .chain(self.taint_rules.values().filter(|rule| rule.selects(device)).map(|rule| &rule.taint))
    }

    /// The devices in the complete pools of a node.
    fn published(&self, node: &str) -> impl Iterator<Item = &SliceDevice> + use<'_> {
        let slices = self.slices.get(node).filter(|_| self.is_watched).into_iter().flat_map(BTreeMap::values);
        let current = slices.clone().filter(move |slice| {
            let pool = || {
                slices
                    .clone()
                    .filter(|other| other.pool == slice.pool && other.generation >= slice.generation)
            };
            pool().all(|other| other.generation == slice.generation) && pool().count() >= slice.slices
        });
        current.flat_map(|slice| &slice.devices)
    }

    /// The devices of a node that placement can allocate, free or not.
    pub(crate) fn on_node(&self, node: &str) -> impl Iterator<Item = &SliceDevice> + use<'_> {
        self.published(node).filter(|one| is_countable(one))
    }

    /// The resource that stands for a request's class in units.
    pub(crate) fn resource(&self, request: &DeviceRequest) -> Option<&ResourceName> {
        Some(&self.classes.get(&request.class)?.resource)
    }

    /// The request that the scheduler makes for an extended resource which a node does not list.
    pub(crate) fn serving(&self, resource: &str) -> Option<&DeviceRequest> {
        let class = match resource.strip_prefix(CLASS_RESOURCE) {
            Some(name) => self.classes.get(name),
            None => self
                .classes
                .values()
                .find(|class| class.object.extended_resource.as_deref() == Some(resource)),
        };
        class.filter(|_| self.is_watched).map(|class| &class.plain)
    }

    /// How many of some devices each class has, by its resource.
    pub(crate) fn count<'d>(&self, devices: impl Iterator<Item = &'d Arc<Device>>) -> Resources {
        let devices = Vec::from_iter(devices);
        self.classes.values().fold(Resources::EMPTY, |most, class| {
            let count =
                devices.iter().map(|one| i64::from(self.matches(&class.plain, one) == Ok(true))).sum();
            most.max(&Resources::from_amounts(
                (most.len() < MAX_CLASSES).then(|| (class.resource.clone(), count)),
            ))
        })
    }

    /// The resources of the classes of which a node has published a device.
    pub(crate) fn published_resources(&self, node: &str) -> Resources {
        self.count(self.published(node).map(|one| &one.device))
    }

    /// The resources of all classes.
    pub(crate) fn resources(&self) -> BTreeSet<&str> {
        self.classes.values().filter(|_| self.is_watched).map(|class| class.resource.as_str()).collect()
    }

    /// # Errors
    /// A message for the pod's owner: the class is missing, or a selector fails.
    pub(crate) fn matches(&self, request: &DeviceRequest, device: &Arc<Device>) -> Result<bool, String> {
        self.evaluate(request, Some(device))
    }

    /// Without a device it only parses the selectors.
    fn evaluate(&self, request: &DeviceRequest, device: Option<&Arc<Device>>) -> Result<bool, String> {
        let missing = || {
            format!(
                "its DeviceClass {} does not exist; install the driver or correct the name",
                request.class
            )
        };
        let (class, cache) = (self.classes.get(&request.class).ok_or_else(missing)?, &mut *self.cache());
        if cache.selectors.len() > MAX_SELECTORS || cache.results > MAX_RESULTS {
            *cache = Cache::default();
        }
        for text in class.object.selectors.iter().chain(&request.selectors) {
            let parse = || Evaluated { selector: Selector::parse(text), results: HashMap::new() };
            let Evaluated { selector, results } = cache.selectors.entry_ref(text).or_insert_with(parse);
            let refuse = |why: &String| format!("the device selector {} {why}", shown(text));
            let selector = selector.as_ref().map_err(refuse)?;
            let Some(device) = device else { continue };
            let (_, result) = results.entry(Arc::as_ptr(device).addr()).or_insert_with(|| {
                cache.results += 1;
                (device.clone(), selector.matches(device))
            });
            if !*result.as_ref().map_err(refuse)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// # Errors
    /// A message for the pod's owner: a selector fails, which stops the scheduler too, or only devices match that
    /// placement cannot count.
    pub(crate) fn check(&self, request: &DeviceRequest) -> Result<(), String> {
        let key = (request.class.clone(), request.selectors.clone());
        if let Some(known) = self.cache().checked.get(&key) {
            return known.clone();
        }
        let result = self.survey(request);
        self.cache().checked.insert(key, result.clone());
        result
    }

    fn survey(&self, request: &DeviceRequest) -> Result<(), String> {
        self.evaluate(request, None)?;
        let (mut any, mut countable) = (false, false);
        for slice in self.slices.values().flat_map(BTreeMap::values) {
            for one in &slice.devices {
                let matches = self.matches(request, &one.device)?;
                any |= matches;
                countable |= matches && is_countable(one) && !slice.node.is_empty();
            }
        }
        if any && !countable {
            return Err(format!(
                "its devices of the DeviceClass {} are partitionable, consumable or attached over a network, and \
                 BigFleet counts only whole devices of one node; add the node yourself",
                request.class
            ));
        }
        Ok(())
    }
}
