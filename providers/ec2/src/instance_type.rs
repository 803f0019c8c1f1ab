//! What a node of an instance type offers to pods, with the reservations of the EKS images.

use std::collections::BTreeMap;

use aws_sdk_ec2::types::{EphemeralNvmeSupport, InstanceTypeInfo, UsageClassType};
use bigfleet_types::Quantity;

use crate::config::Purchase;

type Map = BTreeMap<String, String>;

/// The kernel and hypervisor take some memory, which EC2 does not report. Karpenter assumes as much.
const MEMORY_OVERHEAD_PER_MILLE: u64 = 75;
const ARM_RESERVED_MIB: u64 = 64;
const EVICTION_THRESHOLD_MIB: u64 = 100;
/// What a pod with its own security groups requests.
const POD_ENI: &str = "vpc.amazonaws.com/pod-eni";
/// The GB of all local NVMe disks.
pub(crate) const LOCAL_NVME: &str = "karpenter.k8s.aws/instance-local-nvme";
/// The MiB of one GPU.
pub(crate) const GPU_MEMORY: &str = "karpenter.k8s.aws/instance-gpu-memory";

#[derive(Debug, Clone)]
pub(crate) struct InstanceType {
    pub(crate) name: String,
    /// As in `kubernetes.io/arch`.
    pub(crate) arch: &'static str,
    pub(crate) vcpus: u64,
    pub(crate) purchases: Vec<Purchase>,
    pub(crate) labels: Map,
    pub(crate) memory_mib: u64,
    /// The limit that the VPC CNI's addresses impose.
    pods: u64,
    /// Extended resources, such as GPUs.
    pub(crate) devices: BTreeMap<&'static str, u64>,
    pod_enis: Option<&'static str>,
}

/// Kubernetes' name for one of EC2's architectures, if EKS has nodes of it.
pub(crate) fn arch(name: &str) -> Option<&'static str> {
    match name {
        "x86_64" => Some("amd64"),
        "arm64" => Some("arm64"),
        _ => None,
    }
}

/// Whether `name` matches `pattern`, in which `*` stands for any text.
pub(crate) fn matches(pattern: &str, name: &str) -> bool {
    let mut pieces = pattern.split('*');
    let Some(rest) = name.strip_prefix(pieces.next().unwrap_or_default()) else { return false };
    let Some(last) = pieces.next_back() else { return rest.is_empty() };
    let rest = pieces.try_fold(rest, |rest, piece| rest.split_once(piece).map(|(_, after)| after));
    rest.is_some_and(|rest| rest.ends_with(last))
}

fn count(number: Option<i32>) -> Option<u64> {
    u64::try_from(number?).ok().filter(|number| *number > 0)
}

/// EC2's description of a type lacks this number. `data/README.md` has its source.
fn pod_enis(name: &str) -> Option<&'static str> {
    include_str!("../data/pod-eni.csv").lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(','))
}

fn label_value(text: &str) -> String {
    Vec::from_iter(text.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()))
        .join("-")
        .to_lowercase()
}

impl InstanceType {
    /// Returns `None` for a type that cannot be a Linux node, such as a Mac.
    pub(crate) fn new(info: &InstanceTypeInfo) -> Option<Self> {
        let arch =
            info.processor_info()?.supported_architectures().iter().find_map(|it| arch(it.as_str()))?;
        let network = info.network_info()?;
        // The VPC CNI uses only the default card.
        let mut cards = network.network_cards().iter();
        let card = cards.find(|card| card.network_card_index() == network.default_network_card_index());
        let interfaces =
            card.map_or(network.maximum_network_interfaces(), |it| it.maximum_network_interfaces());
        let purchase = |class: &UsageClassType| match class {
            UsageClassType::OnDemand => Some(Purchase::OnDemand),
            UsageClassType::Spot => Some(Purchase::Spot),
            _ => None,
        };
        let mut read = Self {
            name: info.instance_type()?.as_str().to_owned(),
            arch,
            vcpus: count(info.v_cpu_info()?.default_v_cpus())?,
            purchases: info.supported_usage_classes().iter().filter_map(purchase).collect(),
            labels: Map::from([("kubernetes.io/arch".to_owned(), arch.to_owned())]),
            memory_mib: u64::try_from(info.memory_info()?.size_in_mib()?).ok()?,
            // Each interface keeps one address, and two pods use the host's network.
            pods: count(interfaces)? * (count(network.ipv4_addresses_per_interface())? - 1) + 2,
            devices: BTreeMap::new(),
            pod_enis: pod_enis(info.instance_type()?.as_str()),
        };
        let disks = info
            .instance_storage_info()
            .filter(|it| it.nvme_support != Some(EphemeralNvmeSupport::Unsupported));
        read.labels.extend(
            disks.and_then(|it| it.total_size_in_gb).map(|gb| (LOCAL_NVME.to_owned(), gb.to_string())),
        );
        for gpu in info.gpu_info().map(|it| it.gpus()).unwrap_or_default() {
            let maker = label_value(gpu.manufacturer().unwrap_or_default());
            let resource = match maker.as_str() {
                "nvidia" => "nvidia.com/gpu",
                "amd" => "amd.com/gpu",
                "habana" => "habana.ai/gaudi",
                _ => continue,
            };
            read.add_devices(resource, gpu.count());
            let memory = gpu.memory_info().and_then(|it| it.size_in_mib);
            read.labels.extend(memory.map(|mib| (GPU_MEMORY.to_owned(), mib.to_string())));
            for (key, value) in
                [("manufacturer", maker), ("name", label_value(gpu.name().unwrap_or_default()))]
            {
                read.labels.insert(format!("bigfleet.lucy.sh/instance-gpu-{key}"), value);
            }
        }
        for device in info.neuron_info().map(|it| it.neuron_devices()).unwrap_or_default() {
            let cores = device.count().zip(device.core_info().and_then(|it| it.count()));
            read.add_devices("aws.amazon.com/neuron", device.count());
            read.add_devices("aws.amazon.com/neuroncore", cores.map(|(devices, each)| devices * each));
        }
        Some(read)
    }

    fn add_devices(&mut self, resource: &'static str, number: Option<i32>) {
        if let Some(number) = count(number) {
            *self.devices.entry(resource).or_default() += number;
        }
    }

    /// The capacity, and the part of it that pods can use. `further` has the node class's own resources.
    pub(crate) fn resources(&self, disk_gib: u64, max_pods: Option<u16>, further: &Map) -> (Map, Map) {
        let list = |millicores: u64, memory_mib: u64, disk_mib: u64| {
            let basic = [
                ("cpu", format!("{millicores}m")),
                ("memory", format!("{memory_mib}Mi")),
                ("ephemeral-storage", format!("{disk_mib}Mi")),
                ("pods", max_pods.map_or(self.pods, u64::from).to_string()),
            ];
            let devices = self.devices.iter().map(|(name, number)| (*name, number.to_string()));
            let all =
                basic.into_iter().chain(devices).chain(self.pod_enis.map(|it| (POD_ENI, it.to_owned())));
            all.map(|(name, amount)| (name.to_owned(), amount)).chain(further.clone()).collect()
        };
        // 6 % of the first core, 1 % of the second, 0.5 % of the next two and 0.25 % of the rest.
        let reserved_cpu = [60, 10, 5, 5].iter().zip(0..self.vcpus).map(|(share, _)| share).sum::<u64>()
            + self.vcpus.saturating_sub(4) * 5 / 2;
        let visible = self.memory_mib.saturating_sub(if self.arch == "arm64" { ARM_RESERVED_MIB } else { 0 });
        // The kubelet takes huge pages off the allocatable memory.
        let huge_pages = further.iter().filter(|(name, _)| name.starts_with("hugepages-"));
        let huge_mib = huge_pages
            .filter_map(|(_, amount)| {
                u64::try_from((Quantity::parse(amount).ok()?.nano() / 1_000_000_000) >> 20).ok()
            })
            .fold(0, u64::saturating_add);
        // nodeadm reserves by the address limit, whatever the kubelet's `maxPods` is.
        let reserved_memory = (visible * MEMORY_OVERHEAD_PER_MILLE).div_ceil(1000)
            + 11 * self.pods
            + 255
            + EVICTION_THRESHOLD_MIB;
        let (millicores, disk_mib) = (self.vcpus * 1000, disk_gib * 1024);
        // The kubelet evicts at 10 % of free disk, and 1 GiB is reserved.
        let free_disk = (disk_mib * 9 / 10).saturating_sub(1024);
        (
            list(millicores, self.memory_mib, disk_mib),
            list(
                millicores - reserved_cpu,
                visible.saturating_sub(reserved_memory).saturating_sub(huge_mib),
                free_disk,
            ),
        )
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use aws_sdk_ec2::types::builders::InstanceTypeInfoBuilder;
    use aws_sdk_ec2::types::{
        GpuDeviceInfo, GpuDeviceMemoryInfo, GpuInfo, InstanceStorageInfo, MemoryInfo, NetworkCardInfo,
        NetworkInfo, ProcessorInfo, VCpuInfo,
    };

    use super::*;

    /// `network` is the number of interfaces and of addresses on each.
    fn info(name: &str, arch: &str, vcpus: i32, mib: i64, network: (i32, i32)) -> InstanceTypeInfoBuilder {
        let card = |n| NetworkCardInfo::builder().network_card_index(n).maximum_network_interfaces(network.0);
        let cards = NetworkInfo::builder().network_cards(card(0).build()).network_cards(card(1).build());
        let cards = cards.default_network_card_index(0).maximum_network_interfaces(network.0 * 2);
        InstanceTypeInfo::builder()
            .instance_type(name.into())
            .supported_usage_classes(UsageClassType::OnDemand)
            .supported_usage_classes(UsageClassType::Spot)
            .processor_info(ProcessorInfo::builder().supported_architectures(arch.into()).build())
            .v_cpu_info(VCpuInfo::builder().default_v_cpus(vcpus).build())
            .memory_info(MemoryInfo::builder().size_in_mib(mib).build())
            .network_info(cards.ipv4_addresses_per_interface(network.1).build())
    }

    pub(crate) fn sized(name: &str, arch: &str, vcpus: i32) -> InstanceType {
        InstanceType::new(&info(name, arch, vcpus, 8192, (3, 10)).build()).unwrap()
    }

    #[test]
    fn allocatable_equals_karpenters_instance_type_reference() {
        for (info, expected) in [
            (info("a1.medium", "arm64", 1, 2048, (2, 4)), ["940m", "1392Mi", "8", "17408Mi"]),
            (info("m5.large", "x86_64", 2, 8192, (3, 10)), ["1930m", "6903Mi", "29", "17408Mi"]),
            (info("m5.4xlarge", "x86_64", 16, 65536, (8, 30)), ["15890m", "57691Mi", "234", "17408Mi"]),
        ] {
            let (_, allocatable) = InstanceType::new(&info.build()).unwrap().resources(20, None, &Map::new());
            assert_eq!(["cpu", "memory", "pods", "ephemeral-storage"].map(|it| &allocatable[it]), expected);
        }
    }

    #[test]
    fn gpus_are_declared_and_macs_are_left_out() {
        let gpu = GpuDeviceInfo::builder().manufacturer("NVIDIA").name("RTX PRO 6000").count(4).build();
        let with_gpus =
            info("g.large", "x86_64", 48, 8192, (3, 10)).gpu_info(GpuInfo::builder().gpus(gpu).build());
        let read = InstanceType::new(&with_gpus.build()).unwrap();
        let (_, allocatable) = read.resources(20, Some(110), &Map::new());
        assert_eq!([&allocatable["nvidia.com/gpu"], &allocatable["pods"]], ["4", "110"]);
        assert_eq!(read.labels["bigfleet.lucy.sh/instance-gpu-name"], "rtx-pro-6000");
        assert!(InstanceType::new(&info("mac1.metal", "x86_64_mac", 12, 8192, (3, 10)).build()).is_none());
    }

    #[test]
    fn local_nvme_disks_and_gpu_memory_have_karpenters_labels() {
        for (support, expected) in [("required", Some("250")), ("unsupported", None)] {
            let disks = InstanceStorageInfo::builder().nvme_support(support.into()).total_size_in_gb(250);
            let memory = GpuDeviceMemoryInfo::builder().size_in_mib(22888).build();
            let gpu = GpuDeviceInfo::builder().manufacturer("NVIDIA").count(4).memory_info(memory).build();
            let info = info("g5.large", "x86_64", 4, 8192, (3, 10)).instance_storage_info(disks.build());
            let read =
                InstanceType::new(&info.gpu_info(GpuInfo::builder().gpus(gpu).build()).build()).unwrap();
            assert_eq!(read.labels.get(LOCAL_NVME).map(String::as_str), expected);
            assert_eq!(read.labels[GPU_MEMORY], "22888");
        }
    }

    #[test]
    fn pod_enis_are_declared_for_the_types_that_have_them() {
        let declared = |name| sized(name, "x86_64", 2).resources(20, None, &Map::new()).1.remove(POD_ENI);
        assert_eq!(["m5.large", "t3.large", "m5"].map(declared), [Some("9".to_owned()), None, None]);
    }

    #[test]
    fn a_node_class_adds_and_overrides_resources_and_its_huge_pages_take_memory() {
        let class =
            crate::config::tests::class("resources: {hugepages-2Mi: 1Gi, vpc.amazonaws.com/pod-eni: 3}");
        let (capacity, allocatable) = sized("m5.large", "x86_64", 2).resources(20, None, &class.resources);
        assert_eq!(["hugepages-2Mi", POD_ENI, "memory"].map(|it| &capacity[it]), ["1Gi", "3", "8192Mi"]);
        assert_eq!(["hugepages-2Mi", POD_ENI, "memory"].map(|it| &allocatable[it]), ["1Gi", "3", "5879Mi"]);
    }

    #[test]
    fn a_pattern_matches_the_whole_name() {
        for pattern in ["m5.large", "m5.*", "*", "m*.*large", "*.large", "m5.large*"] {
            assert!(matches(pattern, "m5.large"), "{pattern}");
        }
        for pattern in ["m5", "5.*", "*.xlarge", "m5.large*e", "m*x*"] {
            assert!(!matches(pattern, "m5.large"), "{pattern}");
        }
    }
}
