//! What a pending pod waits for, in the words of its Events and of the workload report.

use std::time::Duration;

use bigfleet_proto::v1alpha1::unit_verdict::Reason;
use bigfleet_proto::v1alpha1::{MachineComing, NoteKind, PendingState};
use bigfleet_types::{MachineId, Operator, Profile, Requirement, UnixNanos, keys, pool};

use super::assign::Outcome;
use super::unreported::{Absence, Unreported};
use crate::placement::model::cluster::{Cluster, PodState};
use crate::placement::model::devices::CLASS_RESOURCE;
use crate::placement::model::instance_types::InstanceTypes;
use crate::placement::model::io::Config;
use crate::placement::model::listing::{Listing, Row, UnitKey};
use crate::placement::model::machines::Machines;
use crate::placement::model::matching::is_enforced;
use crate::placement::model::supply::{Supply, Verdict};

/// Messages are truncated to this many bytes.
const MAX_MESSAGE_BYTES: usize = 1024;
/// A restart of the shard, or a takeover by its standby, is over sooner.
const OUTAGE_AFTER: Duration = Duration::from_secs(30);

/// What a pending pod waits for.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Wait<'a> {
    Undecided,
    /// An existing node has room.
    Scheduler,
    /// With the name of its pool.
    Coming(&'a MachineComing, &'a Verdict, Option<&'a str>),
    /// A machine was chosen, and the verdict's note says what holds it up.
    Delayed(Option<&'a MachineComing>, &'a Verdict),
    /// The machine's node, given by name, has long been Ready and still has the start-up taint with this key.
    Tainted(&'a MachineComing, &'a str, &'a str),
    NoMachine(&'a Row, &'a UnitKey, &'a Verdict),
    /// The operator has had no session for a while, because of this error.
    NoShard(&'a str),
    CannotHelp(&'a str),
    Unreported,
    /// It is left out of the demand on purpose.
    Excluded,
}

/// The state that explains an outcome.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Explainer<'a> {
    pub(crate) now: UnixNanos,
    pub(crate) config: &'a Config,
    pub(crate) cluster: &'a Cluster,
    pub(crate) machines: &'a Machines,
    pub(crate) types: &'a InstanceTypes,
    pub(crate) unreported: &'a Unreported,
    pub(crate) listing: &'a Listing,
    pub(crate) supply: &'a Supply,
}

impl<'a> Explainer<'a> {
    pub(crate) fn wait(self, pod: &PodState, outcome: &'a Outcome) -> Wait<'a> {
        if self.cluster.requests.of(&pod.pod).is_none() && outcome.node().is_none() {
            return match self.unreported.classify(self.now, self.config, pod) {
                Absence::Expected => Wait::Undecided,
                Absence::Excluded => Wait::Excluded,
                Absence::Unreported => Wait::Unreported,
            };
        }
        match (&self.supply.outage, outcome) {
            // A pod that needs the fleet's labels or the catalogue cannot even be listed.
            (Some((since, error)), Outcome::Listed { .. } | Outcome::Waiting)
                if self.now.since(*since) >= OUTAGE_AFTER && pod.pod.unschedulable =>
            {
                Wait::NoShard(error)
            }
            _ => match Wait::of(self.listing, self.supply, outcome) {
                coming @ Wait::Coming(machine, ..) => self.tainted(machine).unwrap_or(coming),
                other => other,
            },
        }
    }

    fn tainted(self, coming: &'a MachineComing) -> Option<Wait<'a>> {
        let machine = self.machines.all.get(&MachineId::parse(&coming.machine_id).ok()?)?;
        let (node, object) = self.cluster.node(machine.node.as_deref()?)?;
        let is_late = |at| object.ready && self.now.since(at) >= self.config.startup_taint_timeout;
        node.status.ready_changed.filter(|at| is_late(*at))?;
        let mut taints = object.taints.iter().filter(|taint| is_enforced(taint));
        let (key, ..) = taints.find(|taint| self.types.is_startup_taint(&taint.0))?;
        Some(Wait::Tainted(coming, &node.name, key))
    }
}

impl<'a> Wait<'a> {
    pub(crate) fn of(listing: &'a Listing, supply: &'a Supply, outcome: &'a Outcome) -> Self {
        match outcome {
            Outcome::Waiting => Wait::Undecided,
            Outcome::Assigned(_) => Wait::Scheduler,
            Outcome::Blocked(why) => Wait::CannotHelp(why),
            Outcome::Listed { key, row, position, short } => {
                let Some(verdict) = supply.verdict(key) else { return Wait::Undecided };
                if *short && verdict.unserved > 0 {
                    return Wait::NoMachine(listing.row(*row), key, verdict);
                }
                let machine = machine_at(&verdict.machines, *position);
                // A limit holds back the row's other pods, and delays no machine that was chosen.
                if !verdict.note.is_empty()
                    && !verdict.is_at_limit()
                    && (machine.is_some() || *position < verdict.served)
                {
                    return Wait::Delayed(machine, verdict);
                }
                machine.map_or(Wait::Undecided, |machine| {
                    Wait::Coming(machine, verdict, pool::name(key.group.as_str()))
                })
            }
        }
    }

    pub(crate) fn state(self) -> PendingState {
        match self {
            Self::Undecided => PendingState::Unspecified,
            Self::Scheduler => PendingState::Scheduler,
            Self::Coming(..) => PendingState::MachineComing,
            Self::Delayed(..) | Self::Tainted(..) => PendingState::MachineDelayed,
            Self::NoMachine(..) | Self::NoShard(_) => PendingState::NoMachine,
            Self::CannotHelp(_) | Self::Excluded => PendingState::CannotHelp,
            Self::Unreported => PendingState::Unreported,
        }
    }

    /// The machine that was chosen for the pod.
    pub(crate) fn machine(self) -> Option<&'a MachineComing> {
        match self {
            Self::Coming(machine, ..) | Self::Tainted(machine, ..) => Some(machine),
            Self::Delayed(machine, _) => machine,
            _ => None,
        }
    }

    /// The cause and the remedy. With `name_machine` it has the id of a coming machine, and so differs among replicas.
    pub(crate) fn message(self, name_machine: bool) -> String {
        let message = match self {
            Self::Undecided => {
                "The scheduler has not tried this pod yet, or its machine is being chosen.".to_owned()
            }
            Self::Scheduler => {
                "A node has room for this pod, and the scheduler has not bound it yet.".to_owned()
            }
            Self::Coming(machine, _, pool) => coming(machine, pool, name_machine),
            Self::Delayed(_, verdict) => {
                format!("A machine was chosen for this pod, but it is not being delivered: {}.", verdict.note)
            }
            Self::Tainted(_, node, key) => {
                let node = if name_machine { format!("The node {node}") } else { "A node".to_owned() };
                format!(
                    "{node} is Ready for this pod, but it still has the start-up taint {key}. Check the DaemonSet or \
                     controller that should remove that taint."
                )
            }
            Self::NoMachine(row, key, verdict) => match (verdict.reason, &verdict.note) {
                (_, note) if note.is_empty() => unserved(row, key, verdict),
                // An offering that is withheld looks to the engine as if the fleet had no such machine.
                (Reason::NoMatchingMachine, note) => format!("No machine is coming for this pod: {note}."),
                // More machines or a higher priority would not help.
                (Reason::OutOfCapacity | Reason::NoDomain, note)
                    if verdict.is_at_limit() || verdict.note_kind.is_policy_rule() =>
                {
                    let remedy = match verdict.note_kind {
                        NoteKind::PoolLimit => {
                            "Raise that limit in the CapacityPool (spec.limits, with `kubectl edit capacitypool`) or in \
                             the NodePool that it follows, or let the pod use another pool"
                        }
                        _ => "Change that rule of the fleet policy, or lower the demand",
                    };
                    format!("No machine is coming for this pod: {note}. {remedy}.")
                }
                (_, note) => format!("{} In addition, {note}.", unserved(row, key, verdict)),
            },
            Self::NoShard(error) => format!(
                "No machine can be requested for this pod, because the operator has no session with its shard. Check the \
                 shard and the operator's --shard-addr. The last error was: {error}"
            ),
            Self::CannotHelp(why) => format!("No machine is requested for this pod: {why}."),
            Self::Unreported => {
                "No machine is requested for this pod, because nothing reports it to BigFleet. Run the \
                                 operator with --pod-demand, or start the pod controller."
                    .to_owned()
            }
            Self::Excluded => {
                "No machine is requested for this pod: it is in an excluded namespace, is annotated \
                               bigfleet.lucy.sh/ignore, or names its node."
                    .to_owned()
            }
        };
        truncated(message)
    }
}

pub(crate) fn truncated(mut message: String) -> String {
    message.truncate(message.floor_char_boundary(MAX_MESSAGE_BYTES));
    message
}

fn coming(machine: &MachineComing, pool: Option<&str>, name_it: bool) -> String {
    let pool = pool.map(|name| format!("pool {name}")).unwrap_or_default();
    let details: Vec<&str> =
        [&*machine.instance_type, &machine.zone, &pool].into_iter().filter(|text| !text.is_empty()).collect();
    let details = if details.is_empty() { String::new() } else { format!(" ({})", details.join(", ")) };
    let first = if machine.preempted { ", once it has left another cluster" } else { "" };
    let subject = if name_it { format!("Machine {}", machine.machine_id) } else { "A machine".to_owned() };
    format!("{subject}{details} is joining the cluster for this pod{first}.")
}

fn machine_at(machines: &[MachineComing], position: u64) -> Option<&MachineComing> {
    let mut pods = 0_u64;
    machines.iter().find(|machine| {
        pods = pods.saturating_add(u64::try_from(machine.pods).unwrap_or(0));
        position < pods
    })
}

fn unserved(row: &Row, key: &UnitKey, verdict: &Verdict) -> String {
    let profile = &row.profile;
    let excludes_types = |one: &Requirement| {
        one.operator == Operator::NotIn && matches!(&*one.key, keys::INSTANCE_TYPE | keys::PROVIDER_TYPE)
    };
    let relearn = if profile.requirements().iter().any(excludes_types) {
        " If new nodes no longer have those taints or labels, change --bootstrap-revision, or delete the ConfigMap \
         bigfleet-operator-state and restart the operator."
    } else {
        ""
    };
    let preempt = if row.never_preempts || row.headroom { "" } else { " or raise its priority" };
    let (requests, constraints) = (&key.resources, constraints(profile));
    let mut matching =
        pool::name(row.group.as_str()).map(|name| format!(" of the pool {name}")).unwrap_or_default();
    matching.extend((!constraints.is_empty()).then(|| format!(" with {constraints}")));
    let names = requests.iter().map(|(name, _)| name.as_str());
    let absent = Vec::from_iter(names.filter(|name| verdict.largest.get(name) == 0));
    let unknown_class = absent.iter().find_map(|name| name.strip_prefix(CLASS_RESOURCE));
    match verdict.reason {
        Reason::NoMatchingMachine => format!(
            "The fleet has no machine{matching}. Relax the pod's node selector, affinity or tolerations, or add such machines \
             to the provider.{relearn}"
        ),
        Reason::TooLarge if let Some(class) = unknown_class => format!(
            "No machine{matching} is known to have devices of the DeviceClass {class}. Add such machines to the provider, and \
             annotate the class with bigfleet.lucy.sh/resource: the resource under which the provider declares them."
        ),
        Reason::OutOfCapacity if row.atomic => format!(
            "The fleet has too few free machines{matching} for all pods at once, so none is added. Ask for fewer pods, or \
             add machines to the provider."
        ),
        Reason::TooLarge
            if let Some(name) = absent.iter().find(|name| !["cpu", "memory", "pods"].contains(name)) =>
        {
            format!(
                "The pod requests {name}, and no machine{matching} has that resource. Check its spelling, or add machines that \
             have it to the pool or the provider."
            )
        }
        Reason::TooLarge => format!(
            "The pod requests {requests}, and no machine{matching} holds that: after DaemonSets the largest offers {}. Lower \
             the requests, or add larger machines to the provider.",
            verdict.largest
        ),
        Reason::NoDomain => format!(
            "The pod's group must share one {}, and none has machines for all of its pods. Make the group smaller, or add \
             machines to one domain.",
            profile.same().map_or("domain", |same| &same.key)
        ),
        Reason::OutOfCapacity | Reason::TooExpensive | Reason::Unspecified => format!(
            "Every machine{matching} that would hold this pod ({requests}) is in use or unavailable. It gets the next free \
             one; to run it sooner, add machines to the provider{preempt}."
        ),
    }
}

/// The requirements of a row in the syntax of a label selector.
fn constraints(profile: &Profile) -> String {
    let terms = profile.requirements().iter().filter_map(|requirement| {
        let (key, values) = (&requirement.key, requirement.values.join(", "));
        match requirement.operator {
            Operator::In => Some(format!("{key} in ({values})")),
            Operator::NotIn if matches!(&**key, keys::INSTANCE_TYPE | keys::PROVIDER_TYPE) => Some(format!(
                "a type other than {values} (excluded by the pod, or by their nodes' taints, labels, devices, attach limits or DaemonSets)"
            )),
            Operator::NotIn => Some(format!("{key} notin ({values})")),
            Operator::Exists if &**key == keys::INSTANCE_TYPE => None,
            Operator::Exists => Some(key.to_string()),
            Operator::DoesNotExist => Some(format!("!{key}")),
            Operator::Same => None,
        }
    });
    terms.collect::<Vec<_>>().join(", ")
}
