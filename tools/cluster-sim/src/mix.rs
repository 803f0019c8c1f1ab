//! Random fleets and workloads, and case files made of them.

use std::fmt::Write as _;

use anyhow::Result;
use k8s_openapi::api::core::v1::Taint;
use serde_json::json;

use crate::class::{MachineClass, text_map};
use crate::kube::objects::{HOSTNAME, ZONE};
use crate::time::Rng;
use crate::workload::Workload;

pub(crate) const ZONES: [&str; 3] = ["zone-a", "zone-b", "zone-c"];
const GENERATION: &str = "example.com/generation";
const GPU: &str = "nvidia.com/gpu";

/// A fleet with `count` machines of each class, on which every workload of [`workload`] can run.
pub(crate) fn fleet(rng: &mut Rng, count: u32) -> Vec<MachineClass> {
    let mut general = MachineClass::new("general", count, "8", "32Gi", 0.4);
    general.labels = text_map(&[(GENERATION, "7"), ("pool", "general")]);
    let mut gpu = MachineClass::new("gpu", count, "8", "32Gi", 2.5);
    gpu.resources.insert(GPU.to_owned(), "2".to_owned());
    let mut arm = MachineClass::new("arm", count, "8", "32Gi", 0.45);
    arm.labels = text_map(&[("kubernetes.io/arch", "arm64")]);
    let mut small = MachineClass::new("small", count, "2", "8Gi", 0.11);
    small.labels = text_map(&[(GENERATION, "4")]);
    let mut spot = MachineClass::new("spot", count, "8", "32Gi", 0.15);
    (spot.capacity_type, spot.interruption_probability) = ("spot".to_owned(), 0.05);
    let mut dedicated = MachineClass::new("dedicated", count, "8", "32Gi", 0.3);
    let (key, value, effect) = ("dedicated".to_owned(), Some("batch".to_owned()), "NoSchedule".to_owned());
    dedicated.node_taints.push(Taint { key, value, effect, time_added: None });
    let optional = [
        (50, small),
        (40, MachineClass::new("memory", count, "4", "32Gi", 0.27)),
        (40, MachineClass::new("large", count, "16", "64Gi", 0.78)),
        (20, spot),
        (20, dedicated),
    ];
    let mut classes = vec![general, gpu, arm];
    classes.extend(optional.into_iter().filter(|(percent, _)| rng.percent(*percent)).map(|(_, class)| class));
    classes.iter_mut().for_each(|class| class.zones = ZONES.map(str::to_owned).to_vec());
    classes
}

/// A Deployment or `StatefulSet` with at most one scheduling constraint, which may be affinity or
/// anti-affinity to the workload `other`.
pub(crate) fn workload(rng: &mut Rng, name: &str, other: Option<&str>) -> Workload {
    let (cpu, most) = rng.pick(&[("100m", 10), ("500m", 10), ("1", 10), ("1500m", 6), ("3", 4), ("5", 3)]);
    let replicas = rng.range(1..=most);
    let mut workload = if rng.percent(20) {
        Workload::stateful_set(name, replicas, cpu)
    } else {
        Workload::deployment(name, replicas, cpu)
    };
    workload = workload.request("memory", rng.pick(&["128Mi", "1Gi", "1Gi", "4Gi", "10Gi"]));
    let at_most = |replicas: u32, mut workload: Workload| {
        workload.replicas = workload.replicas.min(replicas);
        workload
    };
    match (rng.range(0..=22), other) {
        (0, _) => workload.select(ZONE, rng.pick(&ZONES)),
        (1, _) => workload.select("kubernetes.io/os", "linux"),
        (2, _) => workload.select("kubernetes.io/arch", rng.pick(&["amd64", "arm64"])),
        (3, _) => workload.select("bigfleet.lucy.sh/capacity-type", "on-demand"),
        (4, _) => workload.node_affinity(&[(GENERATION, "Gt", &["5"])]),
        (5, _) => workload.node_affinity(&[("old-pool", "In", &["general"]), ("pool", "In", &["general"])]),
        (6, _) => workload.node_affinity(&[(ZONE, "NotIn", &[rng.pick(&ZONES)])]),
        (7, _) => at_most(4, workload.anti_affinity(HOSTNAME, name)),
        (8, _) => at_most(3, workload.anti_affinity(ZONE, name)),
        (9, _) => at_most(3, workload.host_port(rng.pick(&[8080, 9090]))),
        (10, _) => workload.spread(ZONE),
        (11, _) => at_most(4, workload.spread(HOSTNAME)),
        (12, _) => workload.affinity(ZONE, name),
        (13, Some(other)) => workload.affinity(ZONE, other),
        (14, Some(other)) => workload.anti_affinity(HOSTNAME, other),
        (15, _) => at_most(3, workload.request(GPU, "1")),
        (16, _) => workload.spec("tolerations", json!([{"key": "dedicated", "operator": "Exists"}])),
        (17, _) => workload.container("resources", json!({})),
        _ => workload,
    }
}

/// A case file with a random mix of workloads that all can run: it starts them, adds more, shrinks some, and expects
/// every pod to run and none to be harmed.
///
/// # Errors
/// A manifest cannot be written as YAML.
pub fn case_file(seed: u64) -> Result<String> {
    let mut rng = Rng::new(seed);
    let mut text = format!("# A generated mix of workloads, seed {seed}.\n");
    for class in fleet(&mut rng, 24) {
        writeln!(text, "# fleet: {}", serde_json::to_string(&class)?)?;
    }
    let mut staged = Vec::new();
    if rng.percent(50) {
        staged.push(("one", Workload::daemon_set("agent", rng.pick(&["100m", "500m"]))));
    }
    for (stage, count) in [("one", rng.range(2..=4)), ("two", rng.range(1..=2))] {
        for number in 0..count {
            let mut one =
                workload(&mut rng, &format!("{stage}-{number}"), (stage == "two").then_some("one-0"));
            one = if rng.percent(20) { one.priority(1000) } else { one };
            staged.push((stage, if rng.percent(20) { one.budget(1) } else { one }));
        }
    }
    let pods = |staged: &[(&str, Workload)], stages: &[&str]| -> u32 {
        staged.iter().filter(|(stage, _)| stages.contains(stage)).map(|(_, one)| one.replicas).sum()
    };
    let mut manifests = Vec::new();
    for (stage, one) in &staged {
        for mut manifest in one.manifests() {
            manifest["metadata"]["labels"]["stage"] = (*stage).into();
            manifests.extend((!manifests.contains(&manifest)).then_some(manifest));
        }
    }
    writeln!(text, "# step: start\n# step: apply one\n# step: running {}", pods(&staged, &["one"]))?;
    writeln!(text, "# step: apply two\n# step: running {}", pods(&staged, &["one", "two"]))?;
    for (_, one) in staged.iter_mut().filter(|(_, one)| one.replicas > 1) {
        if rng.percent(50) {
            one.replicas /= 2;
            writeln!(
                text,
                "# step: kubectl scale {} {} --replicas={}",
                one.kind.to_lowercase(),
                one.name,
                one.replicas
            )?;
        }
    }
    writeln!(text, "# step: wait 150\n# step: settle 70")?;
    let running = pods(&staged, &["one", "two"]);
    writeln!(text, "# expect: running=={running} pending==0 killed==0 grace_cut==0 cordoned==0")?;
    Ok(text + &serde_saphyr::to_string_multiple(&manifests)?)
}
