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
    /// The purchases for the workload that only grows. A slot is bought again after its release.
    bought: Vec<String>,
    /// Each time that a machine became Failed.
    failures: Vec<Machine>,
    /// The machines that have failed and are not released yet.
    failed: BTreeSet<String>,
    /// The machines that the previous List showed with a host.
    hosts: BTreeSet<String>,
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
                    book.note_failures(&machines);
                    book.note(&machines, demand.total(Workload::Growing));
                    book.note_contested(&machines, demand.total(Workload::Urgent));
                }
                tokio::time::sleep(LOOK).await;
            }
        }));
        Self { book, _stop: stop.drop_guard() }
    }

    /// Machines ever bought for the workload that only grows.
    pub(super) fn bought(&self) -> Vec<String> {
        self.book.lock().unwrap().bought.clone()
    }

    /// Each time that a machine became Failed.
    pub(super) fn failures(&self) -> Vec<Machine> {
        self.book.lock().unwrap().failures.clone()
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

/// The number of machines of a workload's instance type.
pub(super) fn count_of(machines: &[Machine], workload: Workload) -> usize {
    machines.iter().filter(|m| m.instance_type == workload.instance_type()).count()
}

impl Book {
    fn note_failures(&mut self, machines: &[Machine]) {
        for machine in machines {
            match machine.state() {
                MachineState::Failed if self.failed.insert(machine.id.clone()) => {
                    self.failures.push(machine.clone())
                }
                MachineState::Failed | MachineState::Draining | MachineState::Deleting => {}
                _ => drop(self.failed.remove(&machine.id)),
            }
        }
    }

    /// A workload that only grows may give up one machine for each that failed: if the failed host joins after
    /// all, its replacement is not needed.
    fn note_given_up(&mut self, workload: Workload, machine: &Machine) {
        let (given_up, failed) =
            (self.given_up.entry(workload).or_default(), count_of(&self.failures, workload));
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
                self.hosts.remove(&machine.id);
                continue;
            }
            if self.hosts.insert(machine.id.clone()) {
                self.bought.push(machine.id.clone());
            }
            if self.failed.contains(&machine.id) {
                continue;
            }
            useful.push(format!("{} {}", machine.id, state.as_str_name()));
            if matches!(state, MachineState::Draining | MachineState::Deleting) {
                self.note_given_up(Workload::Growing, machine);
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
            if self.failed.contains(&machine.id) {
                continue;
            }
            let (state, urgent) =
                (machine.state(), Some(machine.cluster.as_str()) == Workload::Urgent.home());
            if urgent && state == MachineState::Draining {
                self.note_given_up(Workload::Urgent, machine);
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
