//! Computes a pod's effective resource request in the same way as the scheduler.
//!
//! For each resource, it is the pod's overhead plus the larger of two amounts: the sum over containers and
//! sidecars, and the peak of any start-up stage. A stage is one init container plus the sidecars declared
//! before it. Pod-level requests replace the containers' for the resources that they name. During a resize,
//! the largest of the desired, allocated and actual requests counts.

use std::collections::BTreeMap;

use bigfleet_types::{Quantity, family};
use k8s_openapi::api::core::v1::{Container, ContainerStatus, Pod, PodSpec, PodStatus, ResourceRequirements};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity as Text;

type Texts = BTreeMap<String, Text>;
/// Nano-units by resource name.
type Amounts = BTreeMap<String, i128>;
/// Reads the quantity of a named resource, in nano-units.
type Parse<E> = fn(&str, &Text) -> Result<i128, E>;

/// An invalid quantity in a pod.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("resource {name}: quantity {text:?} {problem}; the pod gets no CapacityRequest")]
pub struct BadQuantity {
    /// The resource.
    pub name: String,
    /// The quantity as written.
    pub text: String,
    /// Why the quantity is invalid.
    pub problem: String,
}

/// The pod's effective request: canonical quantities by resource name, zeros left out.
///
/// # Errors
/// A quantity that cannot be read or is negative.
pub fn of(pod: &Pod) -> Result<Texts, BadQuantity> {
    let Some(spec) = &pod.spec else { return Ok(Texts::new()) };
    Ok(effective(spec, pod.status.as_ref(), amount)?
        .into_iter()
        .filter(|(_, nano)| *nano > 0)
        .map(|(name, nano)| {
            let quantity = Quantity::from_nano(nano, family(&name));
            (name, Text(quantity.to_string()))
        })
        .collect())
}

/// The effective request in nano-units, with every quantity read by `parse`.
pub(crate) fn effective<E>(
    spec: &PodSpec,
    status: Option<&PodStatus>,
    parse: Parse<E>,
) -> Result<Amounts, E> {
    let infeasible = status.is_some_and(resize_infeasible);
    let mut total = containers(spec, status, infeasible, parse)?;
    if let Some(resources) = &spec.resources {
        // The API server does this defaulting for pods, but not for templates.
        for (name, limit) in pod_level(resources.limits.as_ref(), None, false, parse)? {
            if name.starts_with("hugepages-") || !total.contains_key(&name) {
                total.insert(name, limit);
            }
        }
        total.extend(pod_level(resources.requests.as_ref(), status, infeasible, parse)?);
    }
    add(&mut total, &amounts(spec.overhead.iter().flatten(), parse)?);
    Ok(total)
}

/// The largest of the desired, allocated and actual requests, each aggregated over the containers.
fn containers<E>(
    spec: &PodSpec,
    status: Option<&PodStatus>,
    infeasible: bool,
    parse: Parse<E>,
) -> Result<Amounts, E> {
    let wanted = |container: &Container| container_request(container, parse);
    // An infeasible resize is never applied, so its desired requests are ignored.
    let or_wanted = |container: &Container| match infeasible {
        true => Ok(Amounts::new()),
        false => container_request(container, parse),
    };
    let of_container =
        |container: &Container| status.and_then(|status| container_status(status, &container.name));
    let promised = |container: &Container| match of_container(container)
        .and_then(|one| one.allocated_resources.as_ref())
    {
        Some(allocated) => amounts(allocated, parse),
        None => or_wanted(container),
    };
    let in_force = |container: &Container| match of_container(container)
        .and_then(|one| requests(one.resources.as_ref()))
    {
        Some(requests) => amounts(requests, parse),
        None => promised(container),
    };
    // Prefer the pod-level totals if the kubelet reports them.
    let whole = status.and_then(|status| {
        Some((status.allocated_resources.as_ref()?, requests(status.resources.as_ref())?))
    });
    let (promised, in_force) = match whole {
        Some((allocated, actual)) => (amounts(allocated, parse)?, amounts(actual, parse)?),
        None => (staged(spec, &promised)?, staged(spec, &in_force)?),
    };
    let mut total = if infeasible { Amounts::new() } else { staged(spec, &wanted)? };
    maximise(&mut total, &promised);
    maximise(&mut total, &in_force);
    Ok(total)
}

/// The larger of the running pod's request and the peak of any start-up stage.
fn staged<E>(spec: &PodSpec, request: &dyn Fn(&Container) -> Result<Amounts, E>) -> Result<Amounts, E> {
    let mut running = Amounts::new();
    for container in &spec.containers {
        add(&mut running, &request(container)?);
    }
    let mut sidecars = Amounts::new();
    let mut peak = Amounts::new();
    for container in spec.init_containers.iter().flatten() {
        let own = request(container)?;
        if container.restart_policy.as_deref() == Some("Always") {
            add(&mut running, &own);
            add(&mut sidecars, &own);
            maximise(&mut peak, &sidecars);
        } else {
            let mut stage = own;
            add(&mut stage, &sidecars);
            maximise(&mut peak, &stage);
        }
    }
    maximise(&mut running, &peak);
    Ok(running)
}

/// The pod-level requests. Kubernetes supports them only for cpu, memory and huge pages.
fn pod_level<E>(
    wanted: Option<&Texts>,
    status: Option<&PodStatus>,
    infeasible: bool,
    parse: Parse<E>,
) -> Result<Amounts, E> {
    let Some(wanted) = wanted else { return Ok(Amounts::new()) };
    let mut effective = amounts(wanted, parse)?;
    if let Some(actual) = status.and_then(|status| status.resources.as_ref()) {
        if infeasible {
            effective.clear();
        }
        maximise(&mut effective, &amounts(actual.requests.iter().flatten(), parse)?);
        let allocated = status.and_then(|status| status.allocated_resources.as_ref());
        maximise(&mut effective, &amounts(allocated.into_iter().flatten(), parse)?);
    }
    effective.retain(|name, _| matches!(name.as_str(), "cpu" | "memory") || name.starts_with("hugepages-"));
    Ok(effective)
}

/// A container's requests. A resource that has only a limit defaults to that limit.
fn container_request<E>(container: &Container, parse: Parse<E>) -> Result<Amounts, E> {
    let Some(resources) = &container.resources else { return Ok(Amounts::new()) };
    let mut all = amounts(resources.limits.iter().flatten(), parse)?;
    all.extend(amounts(resources.requests.iter().flatten(), parse)?);
    Ok(all)
}

fn requests(resources: Option<&ResourceRequirements>) -> Option<&Texts> {
    resources.and_then(|resources| resources.requests.as_ref())
}

fn container_status<'a>(status: &'a PodStatus, name: &str) -> Option<&'a ContainerStatus> {
    let mut all =
        status.container_statuses.iter().flatten().chain(status.init_container_statuses.iter().flatten());
    all.find(|one| one.name == name)
}

fn resize_infeasible(status: &PodStatus) -> bool {
    let mut conditions = status.conditions.iter().flatten();
    conditions
        .find(|one| one.type_ == "PodResizePending")
        .is_some_and(|one| one.reason.as_deref() == Some("Infeasible"))
}

fn amounts<'a, E>(
    texts: impl IntoIterator<Item = (&'a String, &'a Text)>,
    parse: Parse<E>,
) -> Result<Amounts, E> {
    texts.into_iter().map(|(name, text)| Ok((name.clone(), parse(name, text)?))).collect()
}

/// A quantity in nano-units.
pub(crate) fn amount(name: &str, text: &Text) -> Result<i128, BadQuantity> {
    let bad = |problem: String| BadQuantity { name: name.to_owned(), text: text.0.clone(), problem };
    let quantity = Quantity::parse(&text.0).map_err(|error| bad(error.to_string()))?;
    if quantity.is_negative() {
        return Err(bad("is negative".to_owned()));
    }
    Ok(quantity.nano())
}

fn add(sum: &mut Amounts, more: &Amounts) {
    for (name, amount) in more {
        let entry = sum.entry(name.clone()).or_default();
        *entry = entry.saturating_add(*amount);
    }
}

fn maximise(largest: &mut Amounts, other: &Amounts) {
    for (name, amount) in other {
        let entry = largest.entry(name.clone()).or_insert(*amount);
        *entry = (*entry).max(*amount);
    }
}
