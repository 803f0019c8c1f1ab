//! The PodGroups with the gang policy. The scheduler binds none of their pods until enough fit, so the machines for those are
//! requested as one atomic group.

use std::collections::BTreeMap;

use bigfleet_types::Group;
use hashbrown::HashSet;

use super::admission::Admission;
use super::assign::{Outcome, Outcomes};
use crate::node_labels::short_hash;
use crate::objects::Uid;
use crate::placement::model::cluster::Cluster;
use crate::placement::model::objects::PodSpec;

/// The namespace and name of a PodGroup.
type Key<'a> = (&'a str, &'a str);

pub(super) fn key(spec: &PodSpec) -> Option<Key<'_>> {
    Some((&spec.namespace, spec.pod_group.as_deref()?))
}

/// The gangs that cannot start without more machines, each with the group of its rows.
pub(super) type Starting<'a> = BTreeMap<Key<'a>, Group>;

/// Blocks the pods of gangs that have too few, and those that a gang does not need to start. Also returns the pods
/// that the scheduler will not bind until their gang has more machines.
pub(super) fn hold_back<'a>(
    cluster: &'a Cluster,
    admission: &Admission,
    outcomes: &mut Outcomes<'a>,
) -> (Starting<'a>, HashSet<Uid>) {
    let mut gangs: BTreeMap<Key<'a>, (usize, Vec<_>)> = BTreeMap::new();
    for member in outcomes.iter_mut() {
        if let Some(key) = key(&member.0.pod.spec) {
            gangs.entry(key).or_default().1.push(member);
        }
    }
    if gangs.is_empty() {
        return Default::default();
    }
    for entry in cluster.templates.entries() {
        if let Some((bound, _)) = key(&entry.template.spec).and_then(|key| gangs.get_mut(&key)) {
            *bound += entry.nodes.values().map(|count| count.live as usize).sum::<usize>();
        }
    }
    let (mut starting, mut waiting) = (Starting::new(), HashSet::new());
    for ((namespace, name), (bound, mut members)) in gangs {
        let Some(least) = cluster.gangs.get(&(namespace.to_owned(), name.to_owned())) else { continue };
        members.retain(|(_, outcome)| !matches!(outcome, Outcome::Blocked(_)));
        members.sort_by_key(|(_, outcome)| outcome.node().is_none());
        let needed = (*least as usize).saturating_sub(bound);
        let (first_blocked, why) = match members.get(..needed) {
            Some(first) if first.iter().all(|(_, outcome)| outcome.node().is_some()) => continue,
            Some(first) => {
                waiting.extend(first.iter().map(|(pod, _)| pod.pod.uid.clone()));
                if first.iter().any(|(pod, _)| admission.admits(&pod.pod.uid)) {
                    let group = format!("gang/{}", short_hash(namespace, name));
                    starting.insert((namespace, name), Group::new(&group));
                }
                (
                    needed,
                    format!(
                        "the first {least} pods of its PodGroup {name} must start together, and need machines first"
                    ),
                )
            }
            None => (
                0,
                format!(
                    "its PodGroup {name} starts with {least} pods, and fewer exist that could run; create the others, or see their Events"
                ),
            ),
        };
        members[first_blocked..]
            .iter_mut()
            .for_each(|(_, outcome)| *outcome = Outcome::Blocked(why.as_str().into()));
    }
    (starting, waiting)
}
