//! The subnets of a node class.

use std::collections::BTreeMap;

use crate::aws::{Aws, filter};
use crate::failure::{Failure, call};

#[derive(Debug, Clone)]
pub(crate) struct Subnet {
    pub(crate) id: String,
    pub(crate) zone_id: Option<String>,
    pub(crate) free_addresses: i32,
}

/// For each zone, the subnet with the most free addresses.
pub(crate) type Subnets = BTreeMap<String, Subnet>;

pub(crate) async fn read(aws: &Aws, ids: &[String]) -> Result<Subnets, Failure> {
    let pages = aws.ec2.describe_subnets().filters(filter("subnet-id", ids)).into_paginator().items().send();
    choose(call("ec2:DescribeSubnets", pages.try_collect()).await?, ids, &aws.region)
}

fn choose(
    mut found: Vec<aws_sdk_ec2::types::Subnet>,
    ids: &[String],
    region: &str,
) -> Result<Subnets, Failure> {
    if let Some(id) = ids.iter().find(|id| found.iter().all(|it| it.subnet_id.as_ref() != Some(*id))) {
        return Err(Failure::invalid(format!(
            "{id} does not exist in {region}; correct the node class's subnets"
        )));
    }
    if found.windows(2).any(|pair| pair[0].vpc_id != pair[1].vpc_id) {
        return Err(Failure::invalid(
            "its subnets are in several VPCs; list only those of the cluster's VPC",
        ));
    }
    found.sort_by_key(|it| it.available_ip_address_count);
    let subnets = found.into_iter().filter_map(|it| {
        let free_addresses = it.available_ip_address_count.unwrap_or_default();
        Some((
            it.availability_zone?,
            Subnet { id: it.subnet_id?, zone_id: it.availability_zone_id, free_addresses },
        ))
    });
    Ok(subnets.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(found: &[(&str, &str, &str, i32)]) -> Result<Vec<String>, String> {
        let found = found.iter().map(|(id, vpc, zone, free)| {
            let subnet = aws_sdk_ec2::types::Subnet::builder().subnet_id(*id).vpc_id(*vpc);
            subnet.availability_zone(*zone).available_ip_address_count(*free).build()
        });
        let subnets = choose(found.collect(), &["one".to_owned(), "two".to_owned()], "eu-west-1");
        Ok(subnets.map_err(|error| error.text)?.into_values().map(|it| it.id).collect())
    }

    #[test]
    fn each_zone_uses_its_emptiest_subnet() {
        assert_eq!(chosen(&[("one", "v", "a", 9), ("two", "v", "a", 3)]).unwrap(), ["one"]);
        assert_eq!(chosen(&[("one", "v", "a", 9), ("two", "v", "b", 3)]).unwrap(), ["one", "two"]);
    }

    #[test]
    fn a_missing_subnet_and_a_second_vpc_are_named() {
        assert!(chosen(&[("one", "v", "a", 9)]).unwrap_err().starts_with("two does not exist in eu-west-1"));
        assert!(chosen(&[("one", "v", "a", 9), ("two", "w", "b", 3)]).unwrap_err().contains("several VPCs"));
    }
}
