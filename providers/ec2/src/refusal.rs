//! Decides which slots a refused launch speaks for, so that shards try something that can work.

use std::collections::BTreeMap;

use bigfleet_provider_kit::{CapacityType, Unavailable, pb};

use crate::failure::Failure;
use crate::instance_type::InstanceType;

/// The name of the vCPU quota that an instance type counts towards.
fn quota(instance_type: &str, is_spot: bool) -> &'static str {
    let letters = instance_type.split(|c: char| !c.is_ascii_alphabetic()).next().unwrap_or_default();
    match letters {
        "dl" => "DL",
        "f" => "F",
        "g" | "gr" | "vt" => "G and VT",
        "hpc" => "HPC",
        "inf" => "Inf",
        "p" if is_spot && instance_type.starts_with("p5") => "P5",
        "p" => "P",
        "trn" => "Trn",
        "u" => "High Memory",
        "x" => "X",
        _ => "Standard",
    }
}

pub(crate) fn of(
    failure: &Failure,
    machine: &pb::Machine,
    types: &BTreeMap<String, InstanceType>,
) -> Unavailable {
    let (name, zone, code) = (&machine.instance_type, &machine.zone, failure.code.as_str());
    let offering = Unavailable::offering(machine, &failure.text);
    let mut entry = Unavailable::node_class(&machine.node_class, &failure.text);
    match code {
        "InsufficientInstanceCapacity" | "InsufficientCapacity" | "UnfulfillableCapacity" => {
            entry = offering;
            entry.node_class.clear();
            entry.reason =
                format!("EC2 has no capacity for {name} in {zone} ({code}); allow more types or zones");
        }
        "InsufficientFreeAddressesInSubnet" => {
            entry.zone.clone_from(zone);
            entry.reason = full_subnet(zone);
        }
        "VcpuLimitExceeded" | "MaxSpotInstanceCountExceeded" | "InstanceLimitExceeded" => {
            let is_spot = offering.capacity_type == CapacityType::Spot;
            let (full, vcpus) = (quota(name, is_spot), types.get(name).map_or(0, |it| it.vcpus));
            let covered = types.values().filter(|it| quota(&it.name, is_spot) == full && it.vcpus >= vcpus);
            let purchase = if is_spot { "spot" } else { "on-demand" };
            entry = Unavailable::all(format!(
                "the account's vCPU quota for {full} {purchase} instances is used up ({code}); raise it in Service Quotas"
            ));
            entry.capacity_type = offering.capacity_type;
            // An empty list would cover all types.
            entry.instance_types =
                covered.map(|it| &it.name).filter(|it| *it != name).chain([name]).cloned().collect();
            entry.instance_types.sort();
        }
        "AuthFailure.ServiceLinkedRoleCreationNotPermitted" => {
            entry = Unavailable::all(
                "the account lacks the role for spot instances; run `aws iam create-service-linked-role --aws-service-name spot.amazonaws.com`",
            );
            entry.capacity_type = CapacityType::Spot;
        }
        "Unsupported" | "SpotMaxPriceTooLow" => entry = offering,
        _ if code.starts_with("Insufficient") => entry = offering,
        // Such as an image that one type cannot boot.
        _ if failure.text.contains(name.as_str()) || failure.text.contains("instance type") => {
            entry.instance_types = offering.instance_types;
        }
        _ => {}
    }
    entry
}

pub(crate) fn full_subnet(zone: &str) -> String {
    format!("its subnet in {zone} has no free address; add a subnet to the node class")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::instance_type::tests::sized;

    /// The node class, zone, capacity type and instance types that a refusal of a spot m5.xlarge covers.
    fn scope(code: &str, message: &str) -> String {
        let types = [
            ("m5.large", 2),
            ("m5.xlarge", 4),
            ("im4gn.2xlarge", 8),
            ("inf2.xlarge", 4),
            ("trn1.2xlarge", 8),
        ];
        let types = types.map(|(name, vcpus)| (name.to_owned(), sized(name, "x86_64", vcpus))).into();
        let machine = pb::Machine {
            node_class: "web".to_owned(),
            instance_type: "m5.xlarge".to_owned(),
            zone: "a".to_owned(),
            capacity_type: pb::CapacityType::Spot.into(),
            ..pb::Machine::default()
        };
        let it = of(&Failure::response("ec2:RunInstances", 400, code, message), &machine, &types);
        assert!(it.covers(&machine), "{code}");
        format!("{}/{}/{:?}/{}", it.node_class, it.zone, it.capacity_type, it.instance_types.join(","))
    }

    #[test]
    fn a_refusal_is_as_wide_as_its_cause() {
        for (code, message, expected) in [
            ("InsufficientInstanceCapacity", "", "/a/Spot/m5.xlarge"),
            ("Unsupported", "", "web/a/Spot/m5.xlarge"),
            ("InsufficientFreeAddressesInSubnet", "", "web/a/Unspecified/"),
            ("MaxSpotInstanceCountExceeded", "", "//Spot/im4gn.2xlarge,m5.xlarge"),
            ("AuthFailure.ServiceLinkedRoleCreationNotPermitted", "", "//Spot/"),
            ("InvalidParameterCombination", "ENA is required for 'm5.xlarge'", "web//Unspecified/m5.xlarge"),
            ("UnauthorizedOperation", "", "web//Unspecified/"),
        ] {
            assert_eq!(scope(code, message), expected);
        }
    }

    #[test]
    fn p5_has_a_spot_quota_of_its_own() {
        let quotas =
            [("p5.48xlarge", true), ("p5.48xlarge", false), ("p4d.24xlarge", true), ("u-6tb1.metal", false)];
        assert_eq!(quotas.map(|(name, is_spot)| quota(name, is_spot)), ["P5", "P", "P", "High Memory"]);
    }
}
