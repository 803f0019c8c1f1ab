//! The choice of devices and volumes on one node, and what the shard is told of reservations.

use std::sync::Arc;

use bigfleet_operator::objects::{NodeCondition, NodeTerm};
use bigfleet_operator::placement::{
    Attribute, Buffer, Claim, ClaimSource, DeviceClaim, DeviceClass, DeviceRequest, Effect, Observation,
    PodSpec, PodTemplate, Reservation, ResourceSlice, SliceDevice, Volume,
};

use crate::core_kit::Rig;
use crate::placement_kit::{pod, spec};

fn key(name: &str) -> (String, String) {
    ("ns".to_owned(), name.to_owned())
}

fn request(count: Option<u32>, test: &str) -> DeviceRequest {
    let mut request = DeviceRequest::default();
    (request.class, request.count) = ("gpu".to_owned(), count);
    request.selectors = vec![format!("device.attributes[''].n {test}")];
    request
}

/// How many of five pods fit on a node with the devices 0 to 4, of which 4 is tainted.
fn fitting(requests: Vec<Vec<DeviceRequest>>) -> usize {
    let (mut rig, mut slice, mut claim) = (Rig::placing(), ResourceSlice::default(), DeviceClaim::default());
    (slice.node, claim.requests) = ("n-1".to_owned(), requests);
    for number in 0..5 {
        let mut one = SliceDevice { id: number.to_string(), ..SliceDevice::default() };
        Arc::make_mut(&mut one.device).attributes.insert("n".to_owned(), Attribute::Int(number));
        one.taints.extend((number == 4).then(|| ("bad".to_owned(), String::new(), "NoSchedule".to_owned())));
        slice.devices.push(one);
    }
    let mut outdated = slice.clone();
    (outdated.generation, outdated.devices[0].id) = (-1, "gone".to_owned());
    rig.observe(Observation::DevicesWatched(true));
    rig.observe(Observation::DeviceClass("gpu".to_owned(), Some(DeviceClass::default())));
    rig.observe(Observation::ResourceSlice("new".to_owned(), Some(slice)));
    rig.observe(Observation::ResourceSlice("old".to_owned(), Some(outdated)));
    rig.observe(Observation::DeviceClaimTemplate(key("gpu"), Some(claim)));
    rig.add_machine(1);
    let mut pod = spec("train", "1");
    (pod.resource_claims, pod.device_claims) = (true, vec![ClaimSource::Template("gpu".to_owned())]);
    (0..5).for_each(|number| rig.add_pod(&format!("train-{number}"), &pod, None));
    rig.seconds(5);
    rig.core.planned_nodes().count()
}

#[test]
fn no_device_counts_twice() {
    assert_eq!(fitting(vec![vec![request(Some(1), ">= 0")]]), 4);
    assert_eq!(fitting(vec![vec![request(Some(1), "== 0")], vec![request(Some(1), "< 1")]]), 0);
    assert_eq!(
        fitting(vec![vec![request(Some(3), ">= 0")], vec![request(Some(1), "== 0")]]),
        1,
        "the first gives way"
    );
    assert_eq!(fitting(vec![vec![request(Some(3), ">= 0"), request(Some(1), ">= 0")]]), 2, "alternatives");
    assert_eq!(
        [fitting(vec![vec![request(None, "< 4")]]), fitting(vec![vec![request(None, "< 5")]])],
        [1, 0],
        "all"
    );
}

/// The classes `gpu`, which stands for a provider's resource, and `channel`, which stands for `channel_resource`. Each
/// selects the devices of the driver with its name.
fn with_classes(channel_resource: Option<&str>) -> Rig {
    let mut rig = Rig::placing();
    rig.observe(Observation::DevicesWatched(true));
    for (name, resource) in [("gpu", Some("example.com/gpu")), ("channel", channel_resource)] {
        let mut class = DeviceClass::default();
        (class.selectors, class.declared_resource) =
            (vec![format!("device.driver == '{name}'")], resource.map(Into::into));
        rig.observe(Observation::DeviceClass(name.to_owned(), Some(class)));
    }
    rig
}

/// A pod with a claim from the template `name`.
fn claiming(rig: &mut Rig, name: &str, requests: Vec<DeviceRequest>) -> PodSpec {
    let (mut claim, mut pod) = (DeviceClaim::default(), spec(name, "1"));
    claim.requests = requests.into_iter().map(|request| vec![request]).collect();
    rig.observe(Observation::DeviceClaimTemplate(key(name), Some(claim)));
    (pod.resource_claims, pod.device_claims) = (true, vec![ClaimSource::Template(name.to_owned())]);
    pod
}

#[test]
fn a_channel_beside_four_gpus_asks_for_four_gpus() {
    for channel_resource in [None, Some("example.com/gpu")] {
        let mut rig = with_classes(channel_resource);
        let requests = [("gpu", 4), ("channel", 1)].map(|(class, count)| {
            let mut request = DeviceRequest::default();
            (request.class, request.count) = (class.to_owned(), Some(count));
            request
        });
        let pod = claiming(&mut rig, "train", requests.into());
        rig.add_pod("train", &pod, None);
        rig.seconds(5);
        let resources = &rig.rows_with_units()[0].units[0].resources;
        assert_eq!(resources["example.com/gpu"], "4");
        assert!(resources.keys().all(|name| !name.contains("channel")), "{resources:?}");
    }
}

#[test]
fn pods_for_a_profile_that_a_node_has_once_get_a_machine_each() {
    let (mut rig, mut slice) = (with_classes(None), ResourceSlice::default());
    slice.node = "n-1".to_owned();
    for number in 0..4 {
        let mut one = SliceDevice { id: number.to_string(), ..SliceDevice::default() };
        let device = Arc::make_mut(&mut one.device);
        device.driver = "gpu".to_owned();
        device.attributes.insert("/n".to_owned(), Attribute::Int(number));
        slice.devices.push(one);
    }
    rig.observe(Observation::ResourceSlice("slice".to_owned(), Some(slice)));
    rig.add_machine(1);
    for (name, test) in [("first", "== 0"), ("second", "== 1")] {
        let pod = claiming(&mut rig, name, vec![request(Some(1), test)]);
        (0..4).for_each(|number| rig.add_pod(&format!("{name}-{number}"), &pod, None));
    }
    rig.seconds(5);
    let units = rig.rows_with_units()[0].units.iter().map(|unit| (unit.count, unit.max_per_machine));
    assert_eq!(Vec::from_iter(units), [(3, 1), (3, 1)], "the two profiles may share their machines");
}

#[test]
fn a_pod_that_the_scheduler_is_binding_to_its_devices_gets_no_warning() {
    let mut rig = with_classes(None);
    rig.add_machine(1);
    rig.add_pod("larger", &spec("larger", "8"), None);
    let mut binding = pod("train", &claiming(&mut rig, "train", Vec::new()), None);
    binding.generated_claims = vec!["own".to_owned()];
    let name =
        NodeCondition { key: "metadata.name".into(), operator: "In".into(), values: vec!["n-1".into()] };
    let mut claim = DeviceClaim::default();
    (claim.allocated, claim.consumers) = (Some(Vec::new()), vec![binding.uid.clone()]);
    claim.node_terms = Some(vec![NodeTerm { fields: vec![name], ..NodeTerm::default() }]);
    rig.observe(Observation::DeviceClaim(key("own"), Some(claim)));
    rig.observe(Observation::Pod(binding));
    rig.seconds(5);
    assert_eq!(Vec::from_iter(rig.core.planned_nodes().map(|(pod, _)| &**pod)), ["train"]);
}

#[test]
fn a_volume_counts_once_on_its_node() {
    let mut rig = Rig::placing();
    rig.observe(Observation::AttachLimits("n-1".to_owned(), Some([("disk".to_owned(), 1)].into())));
    rig.add_machine(1);
    let [shared, other]: [PodSpec; 2] = ["shared", "other"].map(|name| {
        let (mut claim, mut volume, mut pod) = (Claim::default(), Volume::default(), spec(name, "1"));
        (claim.volume, volume.csi) = (Some(name.to_owned()), Some(("disk".to_owned(), name.to_owned())));
        rig.observe(Observation::Claim(key(name), Some(claim)));
        rig.observe(Observation::Volume(name.to_owned(), Some(volume)));
        pod.claims.push(name.to_owned());
        pod
    });
    rig.add_pod("bound", &shared, Some("n-1"));
    rig.add_pod("second", &shared, None);
    rig.add_pod("other", &other, None);
    rig.seconds(5);
    assert_eq!(Vec::from_iter(rig.core.planned_nodes().map(|(pod, _)| &**pod)), ["second"]);
    assert_eq!(rig.rows_with_units()[0].units[0].resources["attachable-volumes-csi-disk"], "1");
}

/// One node of 8 CPUs at $0.40, and a reservation of three pods of 3 CPUs.
fn reserve(report_names: bool, change: impl FnOnce(&mut Reservation)) -> Rig {
    let (mut rig, mut template) =
        (Rig::placing_with(|config| config.report_names = report_names), PodTemplate::default());
    let mut object = Reservation::default();
    ((object.namespace, object.name), template.spec) = (key("secret"), Arc::new(spec("web", "3")));
    change(&mut object);
    rig.add_machine(1);
    rig.observe(Observation::PodTemplate(("PodTemplate", "ns".to_owned(), "t".to_owned()), Some(template)));
    rig.observe(Observation::Reservation("uid".into(), Some(Box::new(object))));
    rig.seconds(30);
    rig
}

#[test]
fn headroom_is_a_line_of_cost_of_its_own() {
    let mut buffer = Buffer::default();
    (buffer.sources, buffer.replicas) = (vec![("PodTemplate".to_owned(), "t".to_owned())], Some(3));
    let rig = reserve(true, |object| object.buffer = Some(buffer));
    let report = rig.rollups.iter().rev().find_map(|(_, rollup)| rollup.workload_report.as_ref()).unwrap();
    let line = &report.namespaces[0].workloads[0];
    assert_eq!(
        (&*line.kind, &*line.name, line.bound_pods, line.pending[0].count),
        ("CapacityBuffer", "secret", 2, 1)
    );
    assert!((line.dollars_per_hour - 0.3).abs() < 1e-6);
    assert_eq!(
        (&*rig.report().nodes[0].reason, rig.report().nodes[0].priority),
        ("it holds headroom", i32::MIN)
    );
}

#[test]
fn buffers_share_what_is_left_of_their_namespace_s_quota() {
    let mut buffer = Buffer::default();
    (buffer.sources, buffer.replicas) = (vec![("PodTemplate".to_owned(), "t".to_owned())], Some(3));
    let mut second = Reservation::default();
    ((second.namespace, second.name), second.buffer) = (key("second"), Some(buffer.clone()));
    let mut rig = reserve(true, |object| object.buffer = Some(buffer));
    rig.observe(Observation::ResourceQuota(key("team"), Some([("cpu".to_owned(), 13_000)].into())));
    rig.observe(Observation::Reservation("uid-2".into(), Some(Box::new(second))));
    rig.seconds(30);
    assert_eq!(
        rig.rows_with_units().iter().flat_map(|row| &row.units).map(|unit| unit.count).sum::<i64>(),
        2
    );
    let warnings = std::mem::take(&mut rig.effects).into_iter().filter_map(|effect| match effect {
        Effect::ReservationEvent(_, event) if event.reason == "LimitedByQuota" => Some(event.name),
        _ => None,
    });
    assert_eq!(Vec::from_iter(warnings), ["second"]);
}

#[test]
fn a_request_buys_only_once_its_status_can_be_written_and_keeps_its_name_to_itself() {
    for pods in [2, 3] {
        let mut rig = reserve(false, |object| {
            object.class = "best-effort-atomic-scale-up.autoscaling.x-k8s.io".to_owned();
            object.pod_sets = vec![("t".to_owned(), pods)];
        });
        assert!(rig.rows_with_units().is_empty());
        for effect in std::mem::take(&mut rig.effects) {
            if let Effect::SetStatus(uid, object) = effect {
                rig.observe(Observation::Reservation(uid, Some(object)));
            }
        }
        rig.seconds(30);
        match pods {
            2 => assert!(rig.report().nodes[0].reason.contains("has reserved room")),
            _ => assert!(rig.rows_with_units()[0].atomic),
        }
        assert!(!format!("{:?}", rig.rollups).contains("secret"));
    }
}
