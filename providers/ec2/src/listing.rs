//! Keeps the hosts of healthy zones listed while one zone is disrupted.
//!
//! `DescribeInstances` then fails without instance ids, or omits that zone's instances. It works with ids of healthy
//! zones, which are known from launches, earlier listings and Nodes.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, Instant};

use bigfleet_provider_kit::single_use::{Host, HostState, Listing, Unlisted};
use futures::future::join_all;
use parking_lot::Mutex;

use crate::failure::{Failure, Kind};
use crate::hosts::Located;

/// How long the id of an instance is kept after it was last seen. EC2 lists a new one late.
const ID_KEPT: Duration = Duration::from_secs(600);
const IDS_IN_A_REQUEST: usize = 500;
/// Together these stay below the kit's limit for a listing, 30 s.
pub(crate) const BY_TAG_WITHIN: Duration = Duration::from_secs(20);
const BY_ID_WITHIN: Duration = Duration::from_secs(8);

/// What the clusters know of instances, which need not be the provider's.
#[derive(Default)]
pub(crate) struct Joined {
    /// The zone of each instance that has a Node.
    pub(crate) zones: HashMap<String, String>,
    pub(crate) ready: BTreeSet<String>,
    /// The clusters whose Nodes cannot be read.
    pub(crate) unreadable: Vec<Unlisted>,
}

struct Instance {
    zone: String,
    seen: Instant,
    /// Its latest description, while it is believed to run.
    running: Option<Host>,
    /// It was launched, and no listing has had it yet. Listings lag behind launches.
    is_new: bool,
}

#[derive(Default)]
struct State {
    instances: HashMap<String, Instance>,
    /// Whether a listing by tag has succeeded. Until then, the instances of an earlier process are known only by their Nodes.
    has_listed_all: bool,
}

/// The provider's instances, as far as they are known.
#[derive(Default)]
pub(crate) struct Instances(Mutex<State>);

pub(crate) async fn within<T>(
    limit: Duration,
    request: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    let text = format!("ec2:DescribeInstances did not answer within {} s", limit.as_secs());
    let unanswered = Failure { kind: Kind::Unknown, code: String::new(), text };
    tokio::time::timeout(limit, request).await.unwrap_or(Err(unanswered))
}

impl Instances {
    pub(crate) fn note_launch(&self, id: String, zone: &str) {
        let instance = Instance { zone: zone.to_owned(), seen: Instant::now(), running: None, is_new: true };
        self.0.lock().instances.entry(id).or_insert(instance);
    }

    pub(crate) fn note_termination(&self, id: &str) {
        if let Some(instance) = self.0.lock().instances.get_mut(id) {
            (instance.running, instance.is_new) = (None, false);
        }
    }

    pub(crate) fn is_running(&self, id: &str) -> bool {
        self.0.lock().instances.get(id).is_some_and(|instance| instance.is_new || instance.running.is_some())
    }

    /// Completes the result of a listing by tag. `by_id` lists the provider's instances among some ids.
    pub(crate) async fn complete<F>(
        &self,
        by_tag: Result<Vec<Located>, Failure>,
        joined: &Joined,
        by_id: impl Fn(Vec<String>) -> F,
    ) -> Result<Listing, Failure>
    where
        F: Future<Output = Result<Vec<Located>, Failure>>,
    {
        let failure = match by_tag {
            Ok(found) => {
                self.0.lock().has_listed_all = true;
                return Ok(self.remember(found, Vec::new(), joined));
            }
            // A denial holds for every zone, and more requests would prolong throttling.
            Err(failure) if failure.kind != Kind::Unknown => return Err(failure),
            Err(failure) => failure,
        };
        tracing::warn!(%failure, "cannot list the instances by tag; listing each zone by id");
        let zones = self.ids_by_zone(joined);
        let results = join_all(zones.values().map(|ids| within(BY_ID_WITHIN, list_zone(ids, &by_id)))).await;
        let (mut found, mut unlisted) = (Vec::new(), Vec::new());
        for (zone, result) in zones.keys().zip(results) {
            match result {
                Ok(hosts) => found.extend(hosts),
                Err(error) => {
                    unlisted
                        .push(Unlisted::zone(zone, format!("cannot list the instances in {zone}: {error}")));
                }
            }
        }
        if zones.len() > 1 && unlisted.len() == zones.len() {
            return Err(failure);
        }
        let mut listing = self.remember(found, unlisted, joined);
        if !self.0.lock().has_listed_all {
            listing.unlisted.extend_from_slice(&joined.unreadable);
        }
        Ok(listing)
    }

    fn ids_by_zone(&self, joined: &Joined) -> BTreeMap<String, Vec<String>> {
        let state = self.0.lock();
        let mut all = BTreeMap::from_iter(&joined.zones);
        all.extend(state.instances.iter().map(|(id, instance)| (id, &instance.zone)));
        let mut zones = BTreeMap::<String, Vec<String>>::new();
        for (id, zone) in all {
            zones.entry(zone.clone()).or_default().push(id.clone());
        }
        zones
    }

    /// Records what was found, and adds the missing instances whose Nodes show that they run.
    fn remember(&self, found: Vec<Located>, unlisted: Vec<Unlisted>, joined: &Joined) -> Listing {
        let (instances, seen) = (&mut self.0.lock().instances, Instant::now());
        let mut hosts = Vec::new();
        let listed = BTreeSet::from_iter(found.iter().map(|it| it.host.id.as_str()));
        for (id, instance) in instances.iter_mut().filter(|(id, _)| !listed.contains(id.as_str())) {
            if joined.ready.contains(id) {
                hosts.extend(instance.running.clone());
                instance.seen = seen;
            } else if unlisted.iter().any(|part| part.zone == instance.zone) {
                instance.seen = seen;
            } else {
                instance.running = None;
            }
        }
        instances.retain(|_, instance| instance.seen.elapsed() < ID_KEPT);
        for Located { zone, host } in found {
            let running = (host.state == HostState::Starting).then(|| host.clone());
            instances.insert(host.id.clone(), Instance { zone, seen, running, is_new: false });
            hosts.push(host);
        }
        Listing::new(hosts, unlisted)
    }
}

async fn list_zone<F>(ids: &[String], by_id: &impl Fn(Vec<String>) -> F) -> Result<Vec<Located>, Failure>
where
    F: Future<Output = Result<Vec<Located>, Failure>>,
{
    let mut found = Vec::new();
    for chunk in ids.chunks(IDS_IN_A_REQUEST) {
        let mut ids = chunk.to_vec();
        while !ids.is_empty() {
            match by_id(ids.clone()).await {
                Ok(hosts) => {
                    found.extend(hosts);
                    break;
                }
                Err(failure) => ids = without_unknown(ids, failure)?,
            }
        }
    }
    Ok(found)
}

/// An id that is very new or long gone fails the whole request, and the error names it.
fn without_unknown(mut ids: Vec<String>, failure: Failure) -> Result<Vec<String>, Failure> {
    let before = ids.len();
    if failure.code.starts_with("InvalidInstanceID") {
        let named = BTreeSet::from_iter(failure.text.split(|c: char| !c.is_ascii_alphanumeric() && c != '-'));
        ids.retain(|id| !named.contains(id.as_str()));
    }
    if ids.len() < before { Ok(ids) } else { Err(failure) }
}

#[cfg(test)]
mod tests {
    use bigfleet_provider_kit::single_use::Tags;

    use super::*;

    /// The instance `i-a1` is in zone `a`.
    fn located(id: &str) -> Located {
        Located { zone: id[2..3].to_owned(), host: Host::new(id, HostState::Starting, Tags::new()) }
    }

    fn failure(status: u16, code: &str, message: &str) -> Failure {
        Failure::response("ec2:DescribeInstances", status, code, message)
    }

    fn outage() -> Failure {
        failure(503, "Unavailable", "try again")
    }

    /// Zones `a` and `c` are disrupted, and `i-b0` does not exist.
    async fn by_id(ids: Vec<String>) -> Result<Vec<Located>, Failure> {
        if ids.iter().any(|id| !id.starts_with("i-b")) {
            return Err(outage());
        }
        if ids.iter().any(|id| id == "i-b0") {
            return Err(failure(400, "InvalidInstanceID.NotFound", "The instance ID 'i-b0' does not exist"));
        }
        Ok(ids.iter().map(|id| located(id)).collect())
    }

    fn nodes(ids: &[&str]) -> Joined {
        let zones = ids.iter().map(|id| ((*id).to_owned(), located(id).zone)).collect();
        Joined { zones, ready: ids.iter().map(|id| (*id).to_owned()).collect(), unreadable: Vec::new() }
    }

    fn ids(listing: &Listing) -> Vec<&str> {
        listing.hosts.iter().map(|host| host.id.as_str()).collect()
    }

    fn zones(listing: &Listing) -> Vec<&str> {
        listing.unlisted.iter().map(|part| part.zone.as_str()).collect()
    }

    #[tokio::test]
    async fn a_disrupted_zone_leaves_the_listed_and_launched_instances_of_others() {
        let (instances, none) = (Instances::default(), Joined::default());
        instances.complete(Ok(vec![located("i-a1"), located("i-b1")]), &none, by_id).await.unwrap();
        instances.note_launch("i-b0".to_owned(), "b");
        instances.note_launch("i-b02".to_owned(), "b");
        let listing = instances.complete(Err(outage()), &none, by_id).await.unwrap();
        assert_eq!((ids(&listing), zones(&listing)), (vec!["i-b02", "i-b1"], vec!["a"]));
        assert!(instances.is_running("i-a1"));
    }

    /// Otherwise its spot warning is deleted from the queue, and a restart loses it.
    #[tokio::test]
    async fn a_launched_instance_runs_before_a_listing_has_it() {
        let (instances, none) = (Instances::default(), Joined::default());
        ["i-a1", "i-a2", "i-a3"].iter().for_each(|id| instances.note_launch((*id).to_owned(), "a"));
        instances.complete(Ok(vec![located("i-a2")]), &none, by_id).await.unwrap();
        instances.complete(Ok(Vec::new()), &none, by_id).await.unwrap();
        instances.note_termination("i-a3");
        assert_eq!(["i-a1", "i-a2", "i-a3"].map(|id| instances.is_running(id)), [true, false, false]);
    }

    #[tokio::test]
    async fn a_restart_during_the_disruption_finds_its_instances_by_their_nodes() {
        let mut joined = nodes(&["i-a1", "i-b1"]);
        joined.unreadable.push(Unlisted::cluster("test", "no route"));
        let listing = Instances::default().complete(Err(outage()), &joined, by_id).await.unwrap();
        assert_eq!((ids(&listing), zones(&listing)), (vec!["i-b1"], vec!["a", ""]));
        assert_eq!(listing.unlisted[1].cluster, "test");
    }

    #[tokio::test]
    async fn a_denial_and_an_outage_of_all_zones_fail_the_listing() {
        let denied = failure(403, "UnauthorizedOperation", "");
        for (error, joined) in [(denied, nodes(&["i-b1"])), (outage(), nodes(&["i-a1", "i-c1"]))] {
            assert_eq!(Instances::default().complete(Err(error.clone()), &joined, by_id).await, Err(error));
        }
    }

    #[tokio::test]
    async fn an_omitted_instance_stays_while_its_node_is_ready_and_it_was_not_terminated() {
        let (instances, joined) = (Instances::default(), nodes(&["i-a1", "i-a2", "i-a9"]));
        instances.complete(Ok(["i-a1", "i-a2", "i-a3"].map(located).into()), &joined, by_id).await.unwrap();
        instances.note_termination("i-a2");
        assert_eq!(ids(&instances.complete(Ok(Vec::new()), &joined, by_id).await.unwrap()), ["i-a1"]);
    }
}
