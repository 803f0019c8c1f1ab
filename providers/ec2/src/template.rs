//! Reads and checks a node class's launch template and its image.

use aws_sdk_ec2::types::{
    ConnectionTrackingSpecificationRequest, EnaSrdSpecificationRequest, EnaSrdUdpSpecificationRequest, Image,
    InstanceMetadataOptionsRequest, InstanceMetadataTagsState,
    InstanceNetworkInterfaceSpecification as Interface, LaunchTemplateInstanceMetadataOptions,
    LaunchTemplateInstanceNetworkInterfaceSpecification as TemplateInterface, LaunchTemplateVersion,
    ResourceType, ResponseLaunchTemplateData,
};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bigfleet_provider_kit::single_use::Tags;

use crate::aws::{Aws, filter};
use crate::config::Class;
use crate::failure::{Failure, call};
use crate::{instance_type, user_data};

/// EC2 allows 50. The kit uses up to 29, and one names the EKS cluster.
const MOST_TAGS: usize = 20;
/// That of the EKS images.
pub(crate) const USUAL_DISK_GIB: u64 = 20;

/// One version of a launch template.
#[derive(Debug, Clone, Default)]
pub(crate) struct Template {
    pub(crate) id: String,
    pub(crate) version: i64,
    pub(crate) image: String,
    pub(crate) arch: &'static str,
    /// The prefixes of the device resources that the image has drivers for; `None` if that is unknown.
    pub(crate) drivers: Option<&'static [&'static str]>,
    pub(crate) disk_gib: u64,
    /// MIME parts.
    pub(crate) user_data: Vec<String>,
    /// A launch repeats them with its subnet, because EC2 then accepts the subnet nowhere else.
    pub(crate) interfaces: Vec<Interface>,
    pub(crate) tags: Vec<(ResourceType, Tags)>,
    pub(crate) metadata: Option<LaunchTemplateInstanceMetadataOptions>,
}

pub(crate) async fn read(aws: &Aws, class: &Class) -> Result<Template, Failure> {
    let (name, version) =
        (&class.launch_template, class.launch_template_version.as_deref().unwrap_or("$Default"));
    let invalid = |problem: &str| Failure::invalid(format!("launch template {name} {problem}"));
    let missing =
        || invalid(&format!("(version {version}) does not exist in {}; correct the node class", aws.region));
    let request = aws.ec2.describe_launch_template_versions().versions(version).resolve_alias(true);
    let is_id =
        name.strip_prefix("lt-").is_some_and(|id| id.len() == 17 && u128::from_str_radix(id, 16).is_ok());
    let request = if is_id { request.launch_template_id(name) } else { request.launch_template_name(name) };
    let found = match call("ec2:DescribeLaunchTemplateVersions", request.send()).await {
        Err(error) if error.code.starts_with("InvalidLaunchTemplate") && error.code.contains("NotFound") => {
            None
        }
        response => response?.launch_template_versions.unwrap_or_default().pop(),
    };
    let found = Box::new(found.ok_or_else(missing)?);
    let image = found.launch_template_data().and_then(|data| data.image_id.clone());
    let image = [image.ok_or_else(|| invalid("has no image; set its ImageId to an EKS image"))?];
    let request = aws.ec2.describe_images().filters(filter("image-id", &image)).include_deprecated(true);
    let images = call("ec2:DescribeImages", request.send()).await?;
    let image = images.images().first().ok_or_else(|| {
        invalid(&format!(
            "has the image {}, which does not exist or is not shared with the account; replace it",
            image[0]
        ))
    })?;
    Template::new(&found, image).map_err(|problem| invalid(&problem))
}

/// The first setting with which nodes could not join, be released, or be what the shard has bought.
fn obstacle(data: &ResponseLaunchTemplateData) -> Option<&'static str> {
    let is_fixed = |it: &TemplateInterface| {
        it.network_interface_id.is_some()
            || it.private_ip_address.is_some()
            || !(it.private_ip_addresses().is_empty() && it.ipv6_addresses().is_empty())
            || !(it.ipv4_prefixes().is_empty() && it.ipv6_prefixes().is_empty())
    };
    let obstacles = [
        (data.iam_instance_profile.is_none(), "has no IamInstanceProfile; add that of the nodes' role"),
        (data.disable_api_termination == Some(true), "prevents termination; remove DisableApiTermination"),
        (
            data.instance_market_options.is_some(),
            "has InstanceMarketOptions; remove them, and use capacityTypes",
        ),
        (
            data.instance_requirements.is_some(),
            "has InstanceRequirements; remove them, and use instanceTypes",
        ),
        (
            data.network_interfaces().iter().any(is_fixed),
            "has a fixed network interface or address; remove it",
        ),
    ];
    obstacles.into_iter().find_map(|(applies, problem)| applies.then_some(problem))
}

/// A stock image has its variant in its name, as in `amazon-eks-node-al2023-x86_64-nvidia-1.35-v20260520`.
pub(crate) fn drivers(image_name: &str) -> Option<&'static [&'static str]> {
    match image_name.strip_prefix("amazon-eks-node-al2023-")?.split('-').nth(1)? {
        "standard" => Some(&[]),
        "nvidia" => Some(&["nvidia.com/"]),
        "neuron" => Some(&["aws.amazon.com/neuron"]),
        _ => None,
    }
}

impl Template {
    fn new(version: &LaunchTemplateVersion, image: &Image) -> Result<Self, String> {
        let data = version.launch_template_data().ok_or("is empty")?;
        if let Some(problem) = obstacle(data) {
            return Err(problem.to_owned());
        }
        let arch = image.architecture().and_then(|it| instance_type::arch(it.as_str()));
        let arch = arch.filter(|_| image.platform().is_none());
        let root = image.root_device_name();
        let own_disk = data.block_device_mappings().iter().find(|it| it.device_name() == root);
        let image_disk = image.block_device_mappings().iter().find(|it| it.device_name() == root);
        let disk =
            own_disk.and_then(|it| it.ebs()?.volume_size()).or_else(|| image_disk?.ebs()?.volume_size());
        let user_data =
            STANDARD.decode(data.user_data().unwrap_or_default().split_whitespace().collect::<String>());
        let user_data = user_data.map_err(|_| "has user data that is not Base64; encode it")?;
        let tags = Vec::from_iter(
            data.tag_specifications()
                .iter()
                .filter_map(|it| Some((it.resource_type.clone()?, crate::hosts::tags(it.tags())))),
        );
        if tags.iter().any(|(of, tags)| *of == ResourceType::Instance && tags.len() > MOST_TAGS) {
            return Err(format!(
                "has more than {MOST_TAGS} instance tags; remove some, to leave room for BigFleet's"
            ));
        }
        Ok(Self {
            id: version.launch_template_id().unwrap_or_default().to_owned(),
            version: version.version_number().unwrap_or_default(),
            image: image.image_id().unwrap_or_default().to_owned(),
            arch: arch.ok_or("has an image that is not Linux for x86_64 or arm64; replace it")?,
            drivers: image.name().and_then(drivers),
            disk_gib: disk.and_then(|gib| gib.try_into().ok()).unwrap_or(USUAL_DISK_GIB),
            user_data: user_data::parts(&user_data)
                .map_err(|problem| format!("has user data that {problem}"))?,
            interfaces: data.network_interfaces().iter().map(interface).collect(),
            tags,
            metadata: data.metadata_options.clone(),
        })
    }

    /// Keeps tags out of the instance metadata, which an account's default can turn on. EC2 would then refuse the `/`
    /// in the cluster's tag. The other options are repeated, in case a launch's options replace the template's.
    pub(crate) fn metadata_options(&self) -> InstanceMetadataOptionsRequest {
        let options = InstanceMetadataOptionsRequest::builder()
            .instance_metadata_tags(InstanceMetadataTagsState::Disabled);
        let Some(own) = &self.metadata else { return options.build() };
        options
            .set_http_tokens(own.http_tokens().map(|it| it.as_str().into()))
            .set_http_endpoint(own.http_endpoint().map(|it| it.as_str().into()))
            .set_http_protocol_ipv6(own.http_protocol_ipv6().map(|it| it.as_str().into()))
            .set_http_put_response_hop_limit(own.http_put_response_hop_limit)
            .build()
    }
}

fn interface(it: &TemplateInterface) -> Interface {
    let express = it.ena_srd_specification().map(|it| {
        let udp = it.ena_srd_udp_specification().map(|it| {
            EnaSrdUdpSpecificationRequest::builder().set_ena_srd_udp_enabled(it.ena_srd_udp_enabled).build()
        });
        let express = EnaSrdSpecificationRequest::builder().set_ena_srd_enabled(it.ena_srd_enabled);
        express.set_ena_srd_udp_specification(udp).build()
    });
    let tracking = it.connection_tracking_specification().map(|it| {
        ConnectionTrackingSpecificationRequest::builder()
            .set_tcp_established_timeout(it.tcp_established_timeout)
            .set_udp_stream_timeout(it.udp_stream_timeout)
            .set_udp_timeout(it.udp_timeout)
            .build()
    });
    Interface::builder()
        .device_index(it.device_index.unwrap_or(0))
        // Otherwise each node would leave an interface behind.
        .delete_on_termination(true)
        .set_network_card_index(it.network_card_index)
        .set_interface_type(it.interface_type.clone())
        .set_description(it.description.clone())
        .set_groups(it.groups.clone())
        .set_associate_public_ip_address(it.associate_public_ip_address)
        .set_associate_carrier_ip_address(it.associate_carrier_ip_address)
        .set_secondary_private_ip_address_count(it.secondary_private_ip_address_count)
        .set_ipv4_prefix_count(it.ipv4_prefix_count)
        .set_ipv6_address_count(it.ipv6_address_count)
        .set_ipv6_prefix_count(it.ipv6_prefix_count)
        .set_primary_ipv6(it.primary_ipv6)
        .set_ena_queue_count(it.ena_queue_count)
        .set_ena_srd_specification(express)
        .set_connection_tracking_specification(tracking)
        .build()
}

#[cfg(test)]
mod tests {
    use aws_sdk_ec2::types::builders::ResponseLaunchTemplateDataBuilder as Data;
    use aws_sdk_ec2::types::{
        BlockDeviceMapping, EbsBlockDevice, LaunchTemplateBlockDeviceMapping, LaunchTemplateEbsBlockDevice,
        LaunchTemplateIamInstanceProfileSpecification, LaunchTemplateInstanceMarketOptions,
    };

    use super::*;

    fn valid() -> Data {
        let profile = LaunchTemplateIamInstanceProfileSpecification::builder().name("nodes").build();
        Data::default().iam_instance_profile(profile)
    }

    fn template(data: Data) -> Result<Template, String> {
        let disk = BlockDeviceMapping::builder()
            .device_name("root")
            .ebs(EbsBlockDevice::builder().volume_size(30).build());
        let image = Image::builder().architecture("arm64".into()).root_device_name("root");
        let version = LaunchTemplateVersion::builder().launch_template_data(data.build()).build();
        Template::new(&version, &image.block_device_mappings(disk.build()).build())
    }

    #[test]
    fn the_root_disk_is_the_templates_or_else_the_images() {
        let disk = |name: &str| {
            let ebs = LaunchTemplateEbsBlockDevice::builder().volume_size(80).build();
            LaunchTemplateBlockDeviceMapping::builder().device_name(name).ebs(ebs).build()
        };
        let read = ["root", "data"].map(|name| template(valid().block_device_mappings(disk(name))).unwrap());
        assert_eq!(read.map(|it| (it.arch, it.disk_gib)), [("arm64", 80), ("arm64", 30)]);
    }

    #[test]
    fn settings_that_cannot_work_are_named() {
        let fixed = TemplateInterface::builder().private_ip_address("10.0.0.1").build();
        let spot = LaunchTemplateInstanceMarketOptions::builder().market_type("spot".into()).build();
        for (data, expected) in [
            (Data::default(), "has no IamInstanceProfile"),
            (valid().disable_api_termination(true), "prevents termination"),
            (valid().instance_market_options(spot), "has InstanceMarketOptions"),
            (valid().network_interfaces(fixed), "has a fixed network interface"),
            (valid().user_data("#!/bin/sh"), "has user data that is not Base64"),
            (valid().user_data(STANDARD.encode("[settings]")), "has user data that cannot be merged"),
        ] {
            assert!(template(data).unwrap_err().starts_with(expected), "{expected}");
        }
    }
}
