//! Adds everyday incidents to a scenario: a bad image, a pause, a failed webhook, a wrong clock and spot interruptions.
//!
//! Each begins when the clusters are at rest, and is over before they are next expected to be.

use super::awkward::refusing_quota;
use super::scenario::{Fault, Scenario, Step};
use crate::class::MachineClass;
use crate::time::Rng;
use crate::workload::Workload;
use crate::world::Process;

impl Scenario {
    /// Nodes are replaced with an image that does not join or on which pods fail. It is then rolled back or fixed.
    pub(super) fn roll_out_bad_image(&mut self, rng: &mut Rng) {
        self.enable_renewals();
        let cluster = rng.index(self.settings.clusters);
        let image =
            rng.pick(&["never-joins", "pods-never-start", "pods-crash-after-15s", "pods-crash-after-40s"]);
        let mut steps = vec![
            Step::Apply(cluster, Workload::deployment("shop", rng.range(2..=4), "5")),
            Step::Wait(120),
            Step::Image(image.to_owned()),
            Step::Drift,
            Step::Wait(rng.range(60..=300)),
        ];
        if rng.percent(25) {
            steps.push(Step::Restart(Process::Operator(cluster), 5));
        }
        let remedy = if rng.percent(60) { Step::RollBack } else { Step::Drift };
        steps.extend([
            Step::Wait(rng.range(60..=300)),
            Step::Image("good".to_owned()),
            remedy,
            Step::Wait(5),
        ]);
        self.insert_at_rest(rng, steps);
    }

    /// The shard is paused, while a node becomes due or pods arrive.
    pub(super) fn pause_shard(&mut self, rng: &mut Rng) {
        let cluster = rng.index(self.settings.clusters);
        let change = match rng.range(0..=2) {
            0 => Step::Apply(cluster, Workload::deployment("late", rng.range(1..=3), "3")),
            1 => Step::Request(cluster, rng.index(16)),
            _ => Step::Drift,
        };
        self.enable_renewals();
        let mut steps = vec![change, Step::Wait(rng.range(0..=40)), Step::Pause(true)];
        if rng.percent(50) {
            steps.reverse();
        }
        steps.extend([Step::Wait(rng.range(200..=400)), Step::Pause(false)]);
        self.insert_at_rest(rng, steps);
    }

    /// No pod can be created, as when an admission webhook is down, while nodes with small services become unneeded.
    pub(super) fn stop_admission(&mut self, rng: &mut Rng) {
        let (cluster, services) = (rng.index(self.settings.clusters), rng.range(3..=6));
        let mut steps =
            vec![Step::Apply(cluster, Workload::deployment("peak", services, "5")), Step::Wait(120)];
        for number in 0..services {
            let service = Workload::deployment(&format!("small{number}"), 1, "1").request("memory", "1Gi");
            steps.push(Step::Apply(cluster, service));
        }
        steps.extend([
            Step::Wait(30),
            Step::Manifest(cluster, refusing_quota()),
            Step::Kubectl(cluster, "delete deployment peak".to_owned()),
            Step::Wait(rng.range(200..=400)),
            Step::Kubectl(cluster, "delete resourcequota strict".to_owned()),
        ]);
        self.insert_at_rest(rng, steps);
    }

    pub(super) fn set_clock_back(&mut self, rng: &mut Rng) {
        let fault =
            Step::Fault(rng.index(self.settings.clusters), Fault::UnreadyWithWrongClock, rng.index(16));
        self.insert_at_rest(rng, vec![fault]);
    }

    /// A cluster loses its spot machines, on which a workload with a disruption budget runs.
    pub(super) fn interrupt_spot_machines(&mut self, rng: &mut Rng) {
        let fleet = &mut self.settings.fleet;
        if fleet.iter().all(|class| class.name != "spot") {
            fleet.push(MachineClass {
                name: "spot".to_owned(),
                capacity_type: "spot".to_owned(),
                price_per_hour: 0.15,
                interruption_probability: 0.05,
                ..fleet[0].clone()
            });
        }
        let cluster = rng.index(self.settings.clusters);
        let workload = Workload::deployment("queue", rng.range(2..=6), "5").budget(1);
        self.insert_at_rest(
            rng,
            vec![Step::Apply(cluster, workload), Step::Wait(150), Step::Interrupt(cluster)],
        );
    }

    fn insert_at_rest(&mut self, rng: &mut Rng, steps: Vec<Step>) {
        let at = self.moment_of_rest(rng);
        self.steps.splice(at..at, steps);
    }
}
