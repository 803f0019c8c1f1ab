//! Labels that describe a machine's hardware, so that a pool need not list instance types.
//!
//! A provider may declare each under BigFleet's key or under one of Karpenter's. Otherwise it is derived from the
//! machine's resources and from the naming schemes of AWS, Google Cloud, Azure and Hetzner.

use std::borrow::Cow;

use crate::{Machine, Resources, is_extended};

/// `amd64`, `arm64` or what the provider declares as `kubernetes.io/arch`. Every machine has it.
pub const ARCH: &str = "bigfleet.lucy.sh/instance-arch";
/// `true` if the machine has any device, such as a GPU, and otherwise `false`.
pub const ACCELERATOR: &str = "bigfleet.lucy.sh/instance-accelerator";
/// `true` if its CPUs run on credits, and otherwise `false`.
pub const BURSTABLE: &str = "bigfleet.lucy.sh/instance-burstable";
const PREFIX: &str = "bigfleet.lucy.sh/instance-";
const AWS: [&str; 2] = ["karpenter.k8s.aws/instance-", "eks.amazonaws.com/instance-"];
const AZURE: [&str; 2] = ["karpenter.azure.com/sku-", "kubernetes.azure.com/sku-"];
const AZURE_TYPE: &str = "karpenter.azure.com/sku-name";
const GOOGLE_FAMILY: &str = "karpenter.k8s.gcp/instance-family";

/// Each attribute's name after [`PREFIX`], whether Karpenter for AWS has it under that name, and its name on Azure.
const NAMES: [(&str, bool, Option<&str>); 14] = [
    ("accelerator", false, None),
    ("arch", false, None),
    ("burstable", false, None),
    ("category", true, Some("family")),
    ("cpu", true, Some("cpu")),
    ("cpu-manufacturer", true, None),
    ("family", true, None),
    ("generation", true, Some("version")),
    ("gpu-count", true, Some("gpu-count")),
    ("gpu-manufacturer", true, Some("gpu-manufacturer")),
    ("gpu-name", true, Some("gpu-name")),
    ("hypervisor", true, None),
    ("memory", true, Some("memory")),
    ("size", true, None),
];
const XEN_FAMILIES: [&str; 23] = [
    "c1", "c3", "c4", "d2", "f1", "g2", "g3", "g3s", "h1", "i2", "i3", "m1", "m2", "m3", "m4", "p2", "p3",
    "r3", "r4", "t1", "t2", "x1", "x1e",
];
const GPU_NAMES: [(&str, &str); 9] = [
    ("g3 g3s", "m60"),
    ("g4dn", "t4"),
    ("g5", "a10g"),
    ("g5g", "t4g"),
    ("g6 gr6", "l4"),
    ("g6e", "l40s"),
    ("p3 p3dn", "v100"),
    ("p4d p4de", "a100"),
    ("p5", "h100"),
];

/// Whether this is BigFleet's key for an attribute.
#[must_use]
pub fn is_key(key: &str) -> bool {
    key.strip_prefix(PREFIX).is_some_and(|name| NAMES.iter().any(|(known, ..)| *known == name))
}

/// BigFleet's key for an attribute that `key` names in Karpenter's or Kubernetes' way. Any other key is unchanged.
#[must_use]
pub fn canonical(key: &str) -> Cow<'_, str> {
    let [aws, azure] =
        [AWS, AZURE].map(|prefixes| prefixes.iter().find_map(|prefix| key.strip_prefix(prefix)));
    let is_named = |(name, on_aws, on_azure): &&(&str, bool, Option<&str>)| {
        (*on_aws && aws == Some(name)) || (azure.is_some() && azure == *on_azure)
    };
    match key {
        "kubernetes.io/arch" | "beta.kubernetes.io/arch" => ARCH.into(),
        GOOGLE_FAMILY => "bigfleet.lucy.sh/instance-family".into(),
        AZURE_TYPE => crate::keys::INSTANCE_TYPE.into(),
        _ => NAMES.iter().find(is_named).map_or(key.into(), |(name, ..)| [PREFIX, name].concat().into()),
    }
}

/// What the attributes are derived from.
#[derive(Debug, Clone, Copy)]
pub struct Hardware<'a> {
    /// Without the name of a provider.
    pub instance_type: &'a str,
    /// The total resources, not the allocatable ones.
    pub resources: &'a Resources,
}

/// The parts of an instance type's name.
#[derive(Debug, Clone, Copy)]
enum Name<'a> {
    /// The family and the size.
    Aws(&'a str, &'a str),
    /// What follows `Standard_`.
    Azure(&'a str),
    /// The text up to the first `-`, and the rest.
    Other(&'a str, &'a str),
}

/// The letters before the first number, that number, and the rest: `m`, `6`, `gd`.
fn parts(text: &str) -> (&str, &str, &str) {
    let (letters, rest) =
        text.split_at(text.find(|one: char| !one.is_ascii_alphabetic()).unwrap_or(text.len()));
    let (number, rest) = rest.split_at(rest.find(|one: char| !one.is_ascii_digit()).unwrap_or(rest.len()));
    (letters, number, rest)
}

impl<'a> Name<'a> {
    fn of(text: &'a str) -> Self {
        let azure = text.get(..9).filter(|start| start.eq_ignore_ascii_case("standard_")).map(|_| &text[9..]);
        match (azure, text.split_once('.'), text.split_once('-')) {
            (Some(size), ..) => Self::Azure(size),
            (_, Some((family, size)), _) => Self::Aws(family, size),
            (.., Some((family, rest))) => Self::Other(family, rest),
            _ => Self::Other(text, ""),
        }
    }

    fn is_arm(self) -> bool {
        match self {
            Self::Azure(size) => parts(size).2.starts_with(['p', 'P']),
            Self::Aws(family, _) => {
                let (letters, number, features) = parts(family);
                family == "a1" || (letters == "mac" && number != "1") || features.starts_with(['g', 'G'])
            }
            Self::Other(family, _) => ["t2a", "c4a", "n4a"].contains(&family) || parts(family).0 == "cax",
        }
    }

    fn is_burstable(self) -> bool {
        match self {
            Self::Azure(size) => parts(size).0.eq_ignore_ascii_case("b"),
            Self::Aws(family, _) => parts(family).0 == "t" && !parts(family).1.is_empty(),
            Self::Other(family, size) => {
                ["e2", "f1", "g1"].contains(&family) && ["micro", "small", "medium"].contains(&size)
            }
        }
    }

    /// An attribute that only the name can show.
    fn get(self, attribute: &str) -> Option<&'a str> {
        let (Self::Aws(family, _) | Self::Azure(family) | Self::Other(family, _)) = self;
        let (letters, number, features) = parts(family);
        match (attribute, self) {
            ("family", Self::Aws(..)) => Some(family),
            ("size", Self::Aws(_, size)) => Some(size),
            ("category", Self::Aws(..)) => Some(letters),
            ("cpu-manufacturer", Self::Aws(..)) if self.is_arm() => {
                Some(if letters == "mac" { "apple" } else { "aws" })
            }
            ("cpu-manufacturer", Self::Aws(..)) => {
                let is_amd =
                    features.starts_with('a') || ["g5", "g6", "g6e", "gr6", "inf2", "p5"].contains(&family);
                Some(if is_amd { "amd" } else { "intel" })
            }
            ("hypervisor", Self::Aws(_, size)) if !size.starts_with("metal") => {
                Some(if XEN_FAMILIES.contains(&family) { "xen" } else { "nitro" })
            }
            ("gpu-name", Self::Aws(..)) => GPU_NAMES
                .iter()
                .find(|(families, _)| families.split(' ').any(|one| one == family))
                .map(|one| one.1),
            // A name without a number follows no known scheme.
            _ if number.is_empty() => None,
            ("generation", Self::Azure(_)) => {
                Some(features.rsplit_once("_v").map_or("1", |(_, version)| version))
            }
            ("category", Self::Azure(_)) => letters.get(..1),
            ("generation", _) => Some(number),
            ("category", _) => Some(letters),
            ("family", Self::Other(..)) => Some(family),
            _ => None,
        }
        .filter(|value| !value.is_empty())
    }
}

impl<'a> Hardware<'a> {
    /// See the fields.
    #[must_use]
    pub fn new(instance_type: &'a str, resources: &'a Resources) -> Self {
        Self { instance_type, resources }
    }

    /// The value of an attribute; `None` if it is unknown, or `key` is not one of BigFleet's. `label` reads a label that
    /// the provider declares.
    pub fn get(self, key: &str, label: impl Fn(&str) -> Option<&'a str>) -> Option<Cow<'a, str>> {
        let attribute = key.strip_prefix(PREFIX)?;
        let declared = label(key).or_else(|| aliases(attribute).find_map(|alias| label(&alias)));
        declared.map(Cow::Borrowed).or_else(|| self.derive(attribute))
    }

    fn derive(self, attribute: &str) -> Option<Cow<'a, str>> {
        let name = Name::of(self.instance_type);
        let flag = |is: bool| Some(if is { "true" } else { "false" }.into());
        let number = |amount: i64| (amount > 0).then(|| amount.to_string().into());
        let devices = || self.resources.iter().filter(|(name, _)| is_extended(name.as_str()));
        let gpus =
            || devices().find_map(|(name, count)| Some((name.as_str().strip_suffix(".com/gpu")?, count)));
        match attribute {
            "arch" => Some(if name.is_arm() { "arm64" } else { "amd64" }.into()),
            "burstable" => flag(name.is_burstable()),
            // Network interfaces are declared like devices.
            "accelerator" => {
                flag(devices().any(|(name, _)| !name.as_str().starts_with("vpc.amazonaws.com/")))
            }
            "cpu" => number(self.resources.get("cpu").saturating_add(999) / 1000),
            "memory" => number(self.resources.get("memory") >> 20),
            "gpu-count" => number(gpus()?.1),
            "gpu-manufacturer" => Some(gpus()?.0.into()),
            _ => name.get(attribute).map(Cow::Borrowed),
        }
    }

    /// All attributes as a Node's labels, under BigFleet's keys and under Karpenter's for the machine's cloud.
    pub fn labels(self, label: impl Fn(&str) -> Option<&'a str>) -> Vec<(String, String)> {
        let (own, mut labels): (&[&str], _) = match Name::of(self.instance_type) {
            Name::Azure(_) => (&AZURE[..1], vec![(AZURE_TYPE.to_owned(), self.instance_type.to_owned())]),
            Name::Aws(..) => (&AWS, Vec::new()),
            Name::Other(_, "") => (&AWS[..1], Vec::new()),
            Name::Other(..) => (&[AWS[0], GOOGLE_FAMILY], Vec::new()),
        };
        for (attribute, ..) in NAMES {
            let key = [PREFIX, attribute].concat();
            let Some(value) = self.get(&key, &label) else { continue };
            let keys = aliases(attribute)
                .filter(|alias| own.iter().any(|prefix| alias.starts_with(prefix)))
                .chain([key]);
            labels.extend(keys.map(|key| (key, value.to_string())));
        }
        labels
    }
}

/// The other keys of an attribute.
fn aliases(attribute: &str) -> impl Iterator<Item = String> {
    let (on_aws, on_azure) = NAMES
        .iter()
        .find(|(name, ..)| *name == attribute)
        .map_or((false, None), |(_, aws, azure)| (*aws, *azure));
    let aws = AWS.into_iter().filter(move |_| on_aws).map(move |prefix| [prefix, attribute].concat());
    let arch =
        ["kubernetes.io/arch", "beta.kubernetes.io/arch"].into_iter().filter(move |_| attribute == "arch");
    aws.chain(on_azure.map(|name| [AZURE[0], name].concat()))
        .chain(arch.chain((attribute == "family").then_some(GOOGLE_FAMILY)).map(str::to_owned))
}

impl Machine {
    /// What its attributes are derived from.
    #[must_use]
    pub fn hardware(&self) -> Hardware<'_> {
        Hardware::new(
            &self.instance_type,
            if self.resources.is_empty() { &self.allocatable } else { &self.resources },
        )
    }

    /// [`Self::attribute`], or else the derived attribute. This is what requirements are matched against.
    #[must_use]
    pub fn described(&self, key: &str) -> Option<Cow<'_, str>> {
        self.attribute(key).map(Cow::Borrowed).or_else(|| self.hardware().get(key, |key| self.attribute(key)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{MachineId, MachineState, Rounding};

    fn describe(instance_type: &str, attributes: &str) -> String {
        let mut machine = Machine::new(MachineId::trusted("m"), MachineState::Idle);
        machine.instance_type = instance_type.into();
        let gpus = if instance_type.starts_with("g5") { "4" } else { "0" };
        machine.resources = Resources::parse(
            [("cpu", "7910m"), ("memory", "32Gi"), ("nvidia.com/gpu", gpus)],
            Rounding::Down,
        )
        .unwrap();
        let value = |name| machine.described(&format!("{PREFIX}{name}")).unwrap_or("-".into()).into_owned();
        Vec::from_iter(attributes.split(' ').map(value)).join(" ")
    }

    #[test]
    fn the_names_of_four_clouds_give_the_attributes() {
        for (name, expected) in [
            ("m6gd.2xlarge", "arm64 m m6gd 6 false"),
            ("t3a.small", "amd64 t t3a 3 true"),
            ("trn1.2xlarge", "amd64 trn trn1 1 false"),
            ("u-6tb1.metal", "amd64 u u-6tb1 - false"),
            ("Standard_D4ps_v5", "arm64 D - 5 false"),
            ("Standard_B2s", "amd64 B - 1 true"),
            ("t2a-standard-4", "arm64 t t2a 2 false"),
            ("e2-small", "amd64 e e2 2 true"),
            ("cax21", "arm64 cax cax21 21 false"),
            ("größe", "amd64 - - - false"),
        ] {
            assert_eq!(describe(name, "arch category family generation burstable"), expected, "{name}");
        }
        let devices =
            "cpu memory accelerator gpu-count gpu-manufacturer gpu-name hypervisor cpu-manufacturer";
        assert_eq!(describe("g5.12xlarge", devices), "8 32768 true 4 nvidia a10g nitro amd");
        assert_eq!(describe("m4.large", devices), "8 32768 false - - - xen intel");
    }

    #[test]
    fn a_declared_label_wins_under_any_of_its_keys() {
        let hardware = Hardware::new("m6i.large", &Resources::EMPTY);
        for (key, value) in [("kubernetes.io/arch", "riscv64"), ("karpenter.k8s.aws/instance-category", "z")]
        {
            let found = hardware.get(&canonical(key), |other| (other == key).then_some(value));
            assert_eq!(found.as_deref(), Some(value));
        }
        assert_eq!(
            canonical("karpenter.k8s.aws/instance-local-nvme"),
            "karpenter.k8s.aws/instance-local-nvme"
        );
    }
}
