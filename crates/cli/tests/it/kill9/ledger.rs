//! Polls the provider's List during the run, and records purchases and invariant violations.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bigfleet_proto::v1alpha1::{Machine, MachineState};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::demand::{Demand, Workload};
use crate::peers::machines;

/// The polling interval.
const LOOK: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
struct Book {
    /// Machines that were bought for the workload that only grows.
    bought: BTreeSet<String>,
    /// The machines that `Growing` and `Urgent` have given up.
    given_up: BTreeMap<Workload, BTreeSet<String>>,
    /// The invariant violations seen so far.
    wrongs: BTreeSet<String>,
    /// Whether there were ever more bought machines than pods.
    beyond: bool,
    /// Whether more contested machines were ever taken than `Urgent` needed.
    taken_beyond: bool,
    latest: BTreeMap<&'static str, usize>,
}

/// Polls the provider in the background.
pub(super) struct Ledger {
    book: Arc<Mutex<Book>>,
    _stop: DropGuard,
}

impl Ledger {
    pub(super) fn start(provider: SocketAddr, demand: Demand) -> Self {
        let (book, stop) = (Arc::new(Mutex::new(Book::default())), CancellationToken::new());
        let writer = Arc::clone(&book);
        tokio::spawn(stop.clone().run_until_cancelled_owned(async move {
            loop {
                if let Some(machines) = machines(provider).await {
                    // Read demand after the List. It only grows, so any purchase beyond it was a real
                    // surplus.
                    let mut book = writer.lock().unwrap();
                    book.note(&machines, demand.total(Workload::Growing));
                    book.note_contested(&machines, demand.total(Workload::Urgent));
                }
                tokio::time::sleep(LOOK).await;
            }
        }));
        Self { book, _stop: stop.drop_guard() }
    }

    /// Machines ever bought for the workload that only grows.
    pub(super) fn bought(&self) -> BTreeSet<String> {
        self.book.lock().unwrap().bought.clone()
    }

    /// The invariant violations seen so far.
    pub(super) fn wrongs(&self) -> BTreeSet<String> {
        self.book.lock().unwrap().wrongs.clone()
    }

    /// Machines by state, as last seen.
    pub(super) fn latest(&self) -> String {
        format!("{:?}", self.book.lock().unwrap().latest)
    }
}

/// The number of Failed machines of a workload's instance type.
pub(super) fn failed(machines: &[Machine], workload: Workload) -> usize {
    let of_type = machines.iter().filter(|m| m.instance_type == workload.instance_type());
    of_type.filter(|m| m.state() == MachineState::Failed).count()
}

impl Book {
    /// A workload that only grows may give up one machine for each that failed: if the failed host joins after
    /// all, its replacement is not needed.
    fn note_given_up(&mut self, machines: &[Machine], workload: Workload, machine: &Machine) {
        let (given_up, failed) = (self.given_up.entry(workload).or_default(), failed(machines, workload));
        if given_up.insert(machine.id.clone()) && given_up.len() > failed {
            self.wrongs.insert(format!("{} lost {given_up:?} after {failed} failures", workload.name()));
        }
    }

    fn note(&mut self, machines: &[Machine], wanted: u32) {
        self.latest.clear();
        let mut useful = Vec::new();
        for machine in machines {
            let state = machine.state();
            *self.latest.entry(state.as_str_name().trim_start_matches("MACHINE_STATE_")).or_default() += 1;
            if machine.instance_type != Workload::Growing.instance_type()
                || state == MachineState::Speculative
            {
                continue;
            }
            self.bought.insert(machine.id.clone());
            if state != MachineState::Failed {
                useful.push(format!("{} {}", machine.id, state.as_str_name()));
            }
            if matches!(state, MachineState::Draining | MachineState::Deleting) {
                self.note_given_up(machines, Workload::Growing, machine);
            }
        }
        if u32::try_from(useful.len()).unwrap() > wanted && !self.beyond {
            // Report this once, because the surplus machine appears in every later List.
            self.beyond = true;
            self.wrongs.insert(format!("{} machines were there for {wanted} pods: {useful:?}", useful.len()));
        }
    }

    /// Checks that the machines draining for `Urgent` or serving it never exceed its demand, which would be a
    /// duplicate preemption. Also checks that it keeps its machines.
    fn note_contested(&mut self, machines: &[Machine], wanted: u32) {
        let mut taken = Vec::new();
        for machine in machines.iter().filter(|m| m.instance_type == Workload::Urgent.instance_type()) {
            let (state, urgent) =
                (machine.state(), Some(machine.cluster.as_str()) == Workload::Urgent.home());
            if urgent && state == MachineState::Draining {
                self.note_given_up(machines, Workload::Urgent, machine);
            }
            let serves = matches!(state, MachineState::Configuring | MachineState::Configured);
            if state == MachineState::Draining || (urgent && serves) {
                taken.push(format!("{} {} for {}", machine.id, state.as_str_name(), machine.cluster));
            }
        }
        if u32::try_from(taken.len()).unwrap() > wanted && !self.taken_beyond {
            self.taken_beyond = true;
            self.wrongs.insert(format!("{} machines were taken for {wanted} pods: {taken:?}", taken.len()));
        }
    }
}
