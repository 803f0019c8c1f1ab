//! Moving a cluster to another shard.

use tokio_util::sync::CancellationToken;

use super::fleet::{Cluster, Fleet, NO_REBALANCING, Shard, Supply, need};
use crate::ctl::assert_has;
use crate::process::{PATIENCE, Program, eventually};

const MOVE: &str = "move-cluster --cluster web --to shard-b";

/// The cluster `web`, with 20 machines and an operator that reports to `shard-a`.
struct Scene {
    web: Cluster,
    machines: Vec<String>,
    a: Shard,
    b: Shard,
    fleet: Fleet,
}

fn wait_until_bound(fleet: &Fleet) {
    eventually("the binding", || fleet.coordinator.json("list-clusters").get(0).cloned());
}

impl Scene {
    fn start() -> Self {
        let fleet = Fleet::start(Supply::Cloud, &[("a", 30), ("b", 30)], NO_REBALANCING);
        let [a, b] = fleet.two_shards(25);
        let web = fleet.cluster(&a, "web", 20, 1000);
        let machines = fleet.served("web", 20);
        wait_until_bound(&fleet);
        // Until it has listed one of these machines, `shard-b` takes the cluster for a new one.
        b.run_some_cycles();
        Self { web, machines, a, b, fleet }
    }

    fn wait_for_step(&self, step: &str) {
        eventually(step, || {
            (self.fleet.coordinator.json("list-clusters")[0]["move_step"] == step).then_some(())
        });
    }

    /// The message of a command that does not wait.
    fn time_out(&self) -> String {
        self.fleet.coordinator.ctl(1, &format!("{MOVE} --wait 0s"))
    }

    /// Points the operator at the new shard, and checks that the machines count once and that more can come.
    fn finish(&mut self) {
        self.web = self.fleet.cluster(&self.b, "web", 20, 1000);
        let Self { fleet, a, b, .. } = &*self;
        assert_has(&fleet.coordinator.ctl(0, MOVE), &["moved web \u{2192} shard-b", "--shard-addr"]);
        for metric in [r#"capacity_dollars_per_hour{state="Configured""#, "quota_used"] {
            a.wait_for(metric, 0);
            b.wait_for(metric, 20);
        }
        assert_eq!((&fleet.bound("web"), fleet.bought("ab")), (&self.machines, 20));
        self.web.ask_for(&[need(22, 1000)]);
        fleet.served("web", 22);
        assert_eq!((fleet.bought("a"), fleet.bought("b")), (20, 2));
        assert!(fleet.coordinator.json("list-clusters")[0]["move_step"].is_null());
    }
}

#[test]
fn a_moved_cluster_is_counted_once_and_grows_on_its_new_shard() {
    let mut scene = Scene::start();
    let mistake = |command| scene.fleet.coordinator.ctl(3, command);
    assert_has(&mistake("move-cluster --cluster wbe --to shard-b"), &["\"wbe\"", "list-clusters"]);
    assert_has(&mistake("move-cluster --cluster web --to shard-c"), &["--to", "list-shards"]);
    scene.time_out();
    scene.wait_for_step("operator");
    assert_has(&scene.time_out(), &["--shard-addr at shard-b", &scene.b.address.to_string()]);
    scene.finish();
}

#[test]
fn a_move_waits_for_an_old_shard_that_was_killed() {
    let mut scene = Scene::start();
    scene.a.kill();
    let waiting = "waiting for shard-a to give the cluster up";
    assert_has(&scene.time_out(), &[waiting, "The move goes on; repeat the command"]);
    assert_has(&scene.fleet.coordinator.ctl(0, "list-clusters"), &[waiting]);
    scene.web = scene.fleet.cluster(&scene.b, "web", 20, 1000);
    scene.b.run_some_cycles();
    assert_eq!((scene.fleet.bought("ab"), scene.b.metric("quota_used")), (20, 0.0));
    scene.a.start();
    scene.finish();
}

#[test]
fn a_move_survives_kills_of_both_shards_after_their_steps() {
    let mut scene = Scene::start();
    scene.b.kill();
    scene.time_out();
    scene.wait_for_step("adoption");
    // Without a coordinator, only its disk tells the old shard that the cluster is no longer its own.
    scene.fleet.coordinator.kill_all();
    scene.a.start();
    scene.web.ask_for(&[need(25, 1000)]);
    scene.a.run_some_cycles();
    assert_eq!(scene.fleet.bought("ab"), 20);
    scene.fleet.coordinator.start_all();
    scene.b.start();
    scene.wait_for_step("operator");
    scene.b.start();
    scene.finish();
}

#[test]
fn the_command_outlasts_a_killed_coordinator() {
    let mut scene = Scene::start();
    scene.b.kill();
    scene.time_out();
    let args = scene.fleet.coordinator.args(&format!("{MOVE} --timeout=3 --output=json"));
    let args = Vec::from_iter(args.iter().map(String::as_str).filter(|arg| *arg != "--timeout=50"));
    let mut command = Program::start(&[&["ctl"], &args[..]].concat(), scene.fleet.path("ctl.log").as_ref());
    let printed = |text: &str| eventually(text, || command.logged().contains(text).then_some(()));
    printed("waiting for shard-b to take");
    scene.fleet.coordinator.kill_all();
    printed("waiting for the coordinator");
    scene.b.start();
    scene.fleet.coordinator.start_all();
    printed("waiting for the cluster's operator");
    scene.web = scene.fleet.cluster(&scene.b, "web", 20, 1000);
    assert!(command.ended(PATIENCE).success(), "{}", command.logged());
    scene.finish();
}

#[test]
fn the_real_operator_follows_its_cluster() {
    let (fleet, stop) = (Fleet::start(Supply::Cloud, &[("a", 1)], NO_REBALANCING), CancellationToken::new());
    let [a, b] = fleet.two_shards(0);
    let _web =
        fleet.runtime.block_on(async { crate::clusters::Cluster::start("web", a.address.port(), 1, &stop) });
    wait_until_bound(&fleet);
    assert_has(&fleet.coordinator.ctl(0, MOVE), &["moving web from shard-a to shard-b", "moved web"]);
    assert_eq!((a.metric("active_sessions"), b.metric("active_sessions")), (0.0, 1.0));
}

#[test]
fn an_operator_that_is_pointed_at_another_shard_too_early_preempts_nothing() {
    let fleet = Fleet::start(Supply::BareMetal, &[("a", 20), ("b", 20)], NO_REBALANCING);
    let [a, b] = fleet.two_shards(0);
    let (web, _batch) = (fleet.cluster(&a, "web", 20, 1000), fleet.cluster(&b, "batch", 20, 100));
    let before = [fleet.served("web", 20), fleet.served("batch", 20)];
    b.run_some_cycles();
    drop(web);
    let _web = fleet.cluster(&b, "web", 20, 1000);
    b.wait_for("refused_clusters", 1);
    b.run_some_cycles();
    assert_eq!(([fleet.bound("web"), fleet.bound("batch")], b.actions("Preempt")), (before, 0));
}
