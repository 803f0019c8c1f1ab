//! The instance types that node classes name, with their zones and spot prices.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use aws_sdk_ec2::types::LocationType;
use futures::future::try_join_all;

use crate::aws::{Aws, filter};
use crate::config::Class;
use crate::failure::{Failure, call};
use crate::instance_type::{InstanceType, matches};

const TYPES_KEPT: Duration = Duration::from_secs(6 * 3600);
const SPOT_PRICES_KEPT: Duration = Duration::from_secs(300);
/// EC2 takes at most 200 filter values in a request.
const NAMES_IN_A_REQUEST: usize = 100;

#[derive(Debug, Clone, Default)]
pub(crate) struct Market {
    pub(crate) types: Arc<BTreeMap<String, InstanceType>>,
    /// The zones that have each type.
    pub(crate) zones: Arc<BTreeMap<String, BTreeSet<String>>>,
    /// Dollars an hour by type and zone.
    pub(crate) spot_prices: Arc<BTreeMap<(String, String), f64>>,
    /// Why no spot price is known.
    pub(crate) spot_failure: Option<Failure>,
    types_read: Option<Instant>,
    spot_prices_read: Option<Instant>,
}

impl Market {
    /// Reads again what has become old. If that fails, the old values stay.
    pub(crate) async fn refresh(&mut self, aws: &Aws, classes: &[Class]) -> Result<(), Failure> {
        if self.types_read.is_none_or(|at| at.elapsed() > TYPES_KEPT) {
            match self.read_types(aws, classes).await {
                Ok(()) => self.types_read = Some(Instant::now()),
                Err(error) if self.types_read.is_none() => return Err(error),
                Err(error) => {
                    tracing::warn!(%error, "cannot read the instance types; keeping the previous ones")
                }
            }
        }
        if self.spot_prices_read.is_none_or(|at| at.elapsed() > SPOT_PRICES_KEPT) {
            match self.read_spot_prices(aws, classes).await {
                Ok(()) => (self.spot_prices_read, self.spot_failure) = (Some(Instant::now()), None),
                Err(error) if self.spot_prices_read.is_none() => self.spot_failure = Some(error),
                Err(error) => tracing::warn!(%error, "cannot read spot prices; keeping the previous ones"),
            }
        }
        Ok(())
    }

    async fn read_types(&mut self, aws: &Aws, classes: &[Class]) -> Result<(), Failure> {
        let patterns =
            Vec::from_iter(BTreeSet::from_iter(classes.iter().flat_map(|it| it.instance_types.clone())));
        let infos = try_join_all(patterns.chunks(NAMES_IN_A_REQUEST).map(|patterns| {
            let request = aws.ec2.describe_instance_types().filters(filter("instance-type", patterns));
            let pages = request.max_results(100).into_paginator().items().send();
            call("ec2:DescribeInstanceTypes", pages.try_collect())
        }));
        let infos = infos.await?;
        let types = infos.iter().flatten().filter_map(InstanceType::new);
        let types = BTreeMap::from_iter(types.map(|it| (it.name.clone(), it)));

        let names = Vec::from_iter(types.keys().cloned());
        let offerings = try_join_all(names.chunks(NAMES_IN_A_REQUEST).map(|names| {
            let request = aws.ec2.describe_instance_type_offerings().filters(filter("instance-type", names));
            let request = request.location_type(LocationType::AvailabilityZone).max_results(1000);
            call("ec2:DescribeInstanceTypeOfferings", request.into_paginator().items().send().try_collect())
        }));
        let mut zones = BTreeMap::<String, BTreeSet<String>>::new();
        for offering in offerings.await?.into_iter().flatten() {
            if let (Some(name), Some(zone)) = (offering.instance_type, offering.location) {
                zones.entry(name.as_str().to_owned()).or_default().insert(zone);
            }
        }
        (self.types, self.zones) = (Arc::new(types), Arc::new(zones));
        Ok(())
    }

    async fn read_spot_prices(&mut self, aws: &Aws, classes: &[Class]) -> Result<(), Failure> {
        let patterns =
            Vec::from_iter(classes.iter().filter(|it| it.has_spot()).flat_map(|it| &it.instance_types));
        let names =
            Vec::from_iter(self.types.keys().filter(|name| patterns.iter().any(|it| matches(it, name))));
        let history = try_join_all(names.chunks(NAMES_IN_A_REQUEST).map(|names| {
            let request = aws.ec2.describe_spot_price_history().product_descriptions("Linux/UNIX");
            let request =
                request.set_instance_types(Some(names.iter().map(|it| it.as_str().into()).collect()));
            // A history that starts now has the current prices.
            let pages = request.start_time(SystemTime::now().into()).into_paginator().items().send();
            call("ec2:DescribeSpotPriceHistory", pages.try_collect())
        }));
        let mut history = Vec::from_iter(history.await?.into_iter().flatten());
        history.sort_by_key(|it| it.timestamp().map(|at| at.secs()));
        let prices = history.iter().filter_map(|it| {
            let price =
                it.spot_price()?.parse().ok().filter(|price: &f64| price.is_finite() && *price > 0.0)?;
            Some(((it.instance_type()?.as_str().to_owned(), it.availability_zone()?.to_owned()), price))
        });
        self.spot_prices = Arc::new(prices.collect());
        Ok(())
    }
}
