//! An exhaustive check of the rules of [`Host`] and [`ClusterView`] for one machine and one cluster.
//!
//! At any point the provider may lose its store or be renamed, another installation may take the slot, the operator may
//! disconnect, and the shard may restart. The shard makes every call that the rules permit. The handlers that feed the rules
//! are reduced to a few lines each; the fleet simulation runs the real ones.

use bigfleet_types::MachineState::{self, Configured, Idle, Speculative};
use bigfleet_types::{ClusterId, UnixNanos};
use stateright::{Checker, Model, Property};

use crate::control::state::inventory::host::{Host, Reports};
use crate::control::state::inventory::operation::Operation;
use crate::control::state::ownership::cluster_view::ClusterView;

const NOW: UnixNanos = UnixNanos(0);

/// What really runs under the machine's id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Truth {
    NoHost,
    /// A host that has not joined.
    Spare,
    OurPods,
    /// A host whose Node is cordoned and empty.
    Emptied,
    TheirPods,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct World {
    truth: Truth,
    /// The provider's record.
    listed: MachineState,
    /// The shard's record.
    state: MachineState,
    host: Host,
    is_connected: bool,
    /// The stored state has a machine of the cluster that this process has not found.
    is_unaccounted: bool,
    has_killed_pods: bool,
    has_bought_twice: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Call(Operation),
    List,
    /// The provider lists a host as Idle, or as a slot.
    Forget(MachineState),
    OtherInstallationLaunches,
    Restart,
    Connect,
    Disconnect,
}

impl World {
    fn enter(&mut self, state: MachineState) {
        self.host = std::mem::take(&mut self.host).entered(self.state, state);
        self.state = state;
    }

    fn view(&self) -> ClusterView {
        match self.host {
            Host::Unverified(_) if self.is_connected => ClusterView::Unverified,
            _ if self.is_unaccounted => ClusterView::Unheard,
            _ => ClusterView::Known,
        }
    }

    fn is_permitted(&self, operation: Operation) -> bool {
        let reports =
            Reports { may_be_forgotten: self.is_unaccounted && self.state == Idle, ..Reports::default() };
        let gains = matches!(operation, Operation::Create | Operation::Configure);
        self.host.permit(operation, reports).is_ok()
            && (!gains || self.view().may_gain(&ClusterId::trusted("c")).is_ok())
    }

    fn call(&mut self, operation: Operation) {
        let is_skipped = operation == Operation::Drain && self.host.is_forgotten();
        if operation == Operation::Drain && self.truth == Truth::OurPods {
            self.truth = Truth::Emptied;
        }
        if !is_skipped {
            if self.listed != self.state {
                // The provider rejects the call.
                return;
            }
            let has_pods = matches!(self.truth, Truth::OurPods | Truth::TheirPods);
            self.has_bought_twice |= has_pods && operation == Operation::Create;
            self.has_killed_pods |= has_pods && operation != Operation::Create;
            (self.truth, self.listed) = match operation {
                Operation::Create => (Truth::Spare, Idle),
                Operation::Configure => (Truth::OurPods, Configured),
                Operation::Drain => (Truth::Emptied, Idle),
                Operation::Delete => (Truth::NoHost, Speculative),
            };
        }
        self.enter(operation.state());
        self.enter(self.listed);
    }

    fn list(&mut self) {
        if self.state == Configured && self.listed != Configured {
            self.host = self.host.contradicted(NOW, false);
        } else if self.state != self.listed {
            self.enter(self.listed);
        }
        if self.truth == Truth::TheirPods {
            self.host = Host::Unverified("theirs".into());
        }
    }

    fn apply_evidence(&mut self) {
        self.is_unaccounted = false;
        if self.truth == Truth::OurPods && self.state != Configured && self.host != Host::Empty {
            (self.state, self.host) = (Configured, Host::restored(NOW));
        } else if let Host::Disputed(dispute) = &mut self.host {
            dispute.is_unreported = false;
        } else if self.truth == Truth::Emptied && self.state == Speculative && self.host == Host::Unknown {
            self.host = Host::Orphaned;
        }
    }
}

/// With `asks` false the shard makes its calls without a permit.
struct Shard {
    asks: bool,
}

impl Model for Shard {
    type State = World;
    type Action = Step;

    fn init_states(&self) -> Vec<World> {
        vec![World {
            truth: Truth::NoHost,
            listed: Speculative,
            state: Speculative,
            host: Host::Unknown,
            is_connected: true,
            is_unaccounted: false,
            has_killed_pods: false,
            has_bought_twice: false,
        }]
    }

    fn actions(&self, world: &World, steps: &mut Vec<Step>) {
        steps.extend([Step::List, Step::Restart, Step::Connect, Step::Disconnect]);
        for operation in [Operation::Create, Operation::Configure, Operation::Drain, Operation::Delete] {
            let has_operator =
                world.is_connected || matches!(operation, Operation::Create | Operation::Delete);
            if operation.state().origin() == Some(world.state)
                && has_operator
                && (!self.asks || world.is_permitted(operation))
            {
                steps.push(Step::Call(operation));
            }
        }
        match world.truth {
            Truth::OurPods => steps.extend([Step::Forget(Idle), Step::Forget(Speculative)]),
            Truth::NoHost => steps.push(Step::OtherInstallationLaunches),
            Truth::Spare | Truth::Emptied | Truth::TheirPods => {}
        }
    }

    fn next_state(&self, world: &World, step: Step) -> Option<World> {
        let mut next = world.clone();
        match step {
            Step::Call(operation) => next.call(operation),
            Step::List => next.list(),
            Step::Forget(state) => next.listed = state,
            Step::OtherInstallationLaunches => (next.truth, next.listed) = (Truth::TheirPods, Configured),
            Step::Restart => {
                next.is_unaccounted |= next.state == Configured && next.listed != Configured;
                (next.state, next.host, next.is_connected) =
                    (next.listed, Host::first_seen(next.listed), false);
                next.list();
            }
            Step::Connect => {
                next.is_connected = true;
                next.apply_evidence();
            }
            Step::Disconnect => next.is_connected = false,
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("no pod is killed", |_, world: &World| !world.has_killed_pods),
            Property::always("nothing is bought for running pods", |_, world: &World| {
                !world.has_bought_twice
            }),
            Property::always("a host that no call has ended is known", |_, world: &World| {
                let is_hidden = world.truth == Truth::Emptied && world.state == Speculative;
                !(is_hidden && world.is_connected) || world.host == Host::Orphaned
            }),
            Property::sometimes("a host is orphaned", |_, world: &World| world.host == Host::Orphaned),
            Property::sometimes("a dispute ends", |_, world: &World| {
                world.host.is_disputed() && world.is_permitted(Operation::Drain)
            }),
            Property::sometimes("a host is deleted", |_, world: &World| {
                world.truth == Truth::NoHost && world.host == Host::Empty
            }),
        ]
    }
}

#[test]
fn no_permitted_call_kills_a_pod_or_hides_a_host() {
    Shard { asks: true }.checker().spawn_bfs().join().assert_properties();
}

#[test]
fn calls_without_a_permit_kill_pods_and_buy_twice() {
    let checker = Shard { asks: false }.checker().spawn_bfs().join();
    assert!(checker.discovery("no pod is killed").is_some());
    assert!(checker.discovery("nothing is bought for running pods").is_some());
}
