//! The pod controller's core, watching and writing a simulated cluster.

use std::sync::Arc;

use bigfleet_kubernetes::pods::core::{Action, Current, Rules};
use bigfleet_kubernetes::pods::facts::Facts;
use bigfleet_kubernetes::pods::table::{self, Ended, Event, Held, Seen, Table, key};
use bigfleet_types::UnixNanos;

use crate::kube::{Change, Cluster, Kind, objects};
use crate::time::{Inbox, Rng, Stream, earliest};

#[derive(Debug)]
pub(crate) struct PodController {
    table: Table,
    inbox: Inbox<Event>,
    /// The label and value of `--unmanaged-node-selector`.
    unmanaged: Option<(String, String)>,
}

impl PodController {
    pub(crate) fn start(cluster: &Cluster, unmanaged: Option<(String, String)>, rng: Rng) -> Self {
        let table = Table::new(Rules::default(), true);
        let mut this = Self { table, inbox: Inbox::new(rng), unmanaged };
        let watches = [
            (table::Kind::Pod, Stream::Pods),
            (table::Kind::CapacityRequest, Stream::Requests),
            (table::Kind::Node, Stream::Nodes),
        ];
        watches
            .iter()
            .for_each(|(kind, stream)| this.inbox.send(cluster.now, *stream, Event::Listing(*kind)));
        cluster.list().iter().for_each(|change| this.watch(cluster, change));
        watches.iter().for_each(|(kind, stream)| this.inbox.send(cluster.now, *stream, Event::Listed(*kind)));
        this
    }

    pub(crate) fn watch(&mut self, cluster: &Cluster, change: &Change) {
        if let Some((stream, event)) = self.event(cluster, change) {
            self.inbox.send(cluster.now, stream, event);
        }
    }

    fn event(&self, cluster: &Cluster, change: &Change) -> Option<(Stream, Event)> {
        Some(match change {
            Change::Put(Kind::Pod, name) => {
                let pod = cluster.pods.get(name)?;
                let seen = Seen::Readable(Arc::new(Facts::of(&pod.object)?));
                (Stream::Pods, Event::Pod(key(pod.namespace(), name), seen))
            }
            Change::Put(Kind::Request, name) => {
                let request = cluster.requests.get(name)?;
                let pod_name = objects::owner(&request.metadata).map(|owner| owner.name.clone());
                let held = Held { current: Current::of(request), pod_name };
                (Stream::Requests, Event::Request(key(objects::namespace(&request.metadata), name), held))
            }
            Change::Put(Kind::Node, name) => {
                let (label, value) = self.unmanaged.as_ref()?;
                let selected = cluster.nodes.get(name)?.label(label) == Some(value);
                (
                    Stream::Nodes,
                    if selected { Event::Node(name.clone()) } else { Event::NodeGone(name.clone()) },
                )
            }
            Change::Deleted { kind, namespace, name, .. } => match kind {
                Kind::Pod => (Stream::Pods, Event::PodGone(key(namespace, name))),
                Kind::Request => (Stream::Requests, Event::RequestGone(key(namespace, name))),
                Kind::Node => (Stream::Nodes, Event::NodeGone(name.clone())),
                _ => return None,
            },
            Change::Put(..) => return None,
        })
    }

    pub(crate) fn next_wake(&self) -> Option<UnixNanos> {
        earliest([self.inbox.next(), self.table.wakes()])
    }

    pub(crate) fn step(&mut self, cluster: &mut Cluster) {
        let now = cluster.now;
        if self.next_wake().is_none_or(|at| at > now) {
            return;
        }
        while let Some(event) = self.inbox.receive(now) {
            self.table.on(event);
        }
        while let Some(job) = self.table.next(now) {
            let answer = match &job.decision.action {
                Action::Nothing => None,
                Action::Apply(request) => Some(Current::of(cluster.apply_request((**request).clone()))),
                Action::Delete { name, uid } => {
                    if cluster.requests.get(name).is_some_and(|stored| objects::uid(&stored.metadata) == uid)
                    {
                        cluster.delete_request(name);
                    }
                    None
                }
            };
            for (pod, notice) in
                job.pod.iter().flat_map(|pod| job.decision.notices.iter().map(move |one| (pod, one)))
            {
                if notice.warning {
                    cluster.record_pod_event(
                        &pod.name,
                        &pod.uid,
                        true,
                        notice.reason,
                        notice.message.clone(),
                    );
                }
            }
            self.table.done(&job, Ended::Done(answer), now, 0);
        }
    }
}
