//! The sizes, prices and stock that Karpenter for AWS exports as metrics.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bigfleet_catalogue::karpenter::Service;
use bigfleet_types::{CapacityType, Resources, Rounding};
use http::Method;
use serde_json::Value;

use crate::api::Api;

const PRICE: &str = "karpenter_cloudprovider_instance_type_offering_price_estimate{";
const AVAILABLE: &str = "karpenter_cloudprovider_instance_type_offering_available{";
const CPUS: &str = "karpenter_cloudprovider_instance_type_cpu_cores{";
const MEMORY: &str = "karpenter_cloudprovider_instance_type_memory_bytes{";
/// Only the leader among Karpenter's replicas has these metrics, and a Service chooses a replica at random.
const ATTEMPTS: usize = 8;
/// Older prices are not used.
const CURRENT_FOR: Duration = Duration::from_hours(1);

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Quote {
    /// In dollars an hour.
    pub(crate) price: f64,
    pub(crate) is_available: bool,
}

#[derive(Debug)]
pub(crate) struct Market {
    /// For each instance type, by zone and capacity type.
    quotes: HashMap<String, Vec<(Arc<str>, CapacityType, Quote)>>,
    /// The CPUs and memory of each instance type. `Learned` takes them.
    pub(crate) sizes: HashMap<String, Resources>,
    pub(crate) read: Instant,
}

/// A line of a metric, without its name.
struct Sample<'a> {
    labels: &'a str,
    value: &'a str,
}

impl<'a> Sample<'a> {
    fn all(metrics: &'a str, name: &'a str) -> impl Iterator<Item = Self> {
        metrics.lines().filter_map(move |line| {
            let (labels, value) = line.strip_prefix(name)?.split_once('}')?;
            Some(Self { labels, value: value.split_whitespace().next()? })
        })
    }

    fn label(&self, name: &str) -> Option<&'a str> {
        let mut pairs = self.labels.split(',').filter_map(|pair| pair.split_once('='));
        pairs.find(|(key, _)| *key == name).map(|(_, value)| value.trim_matches('"'))
    }

    /// Its instance type, zone, capacity type and value.
    fn of_offering(self) -> Option<(&'a str, &'a str, CapacityType, f64)> {
        let value = self.value.parse().ok().filter(|it: &f64| it.is_finite() && *it >= 0.0)?;
        let capacity_type = bigfleet_catalogue::parse_capacity_type(self.label("capacity_type")?)?;
        Some((self.label("instance_type")?, self.label("zone")?, capacity_type, value))
    }
}

impl Market {
    /// `None` if the metrics have no price.
    pub(crate) fn parse(metrics: &str) -> Option<Self> {
        let samples = |name| Sample::all(metrics, name).filter_map(Sample::of_offering);
        let (mut quotes, mut zones) = (HashMap::<String, Vec<_>>::new(), HashMap::<_, Arc<str>>::new());
        for (instance_type, zone, capacity_type, price) in samples(PRICE) {
            let quote = Quote { price, is_available: true };
            let zone = Arc::clone(zones.entry(zone).or_insert_with(|| zone.into()));
            quotes.entry(instance_type.to_owned()).or_default().push((zone, capacity_type, quote));
        }
        quotes.values_mut().for_each(Vec::shrink_to_fit);
        for (instance_type, zone, capacity_type, available) in samples(AVAILABLE) {
            let all = quotes.get_mut(instance_type).into_iter().flatten();
            for (.., quote) in all.filter(|(own, kind, _)| **own == *zone && *kind == capacity_type) {
                quote.is_available = available > 0.0;
            }
        }
        let mut sizes = HashMap::<String, Resources>::new();
        for (metric, resource) in [(CPUS, "cpu"), (MEMORY, "memory")] {
            for sample in Sample::all(metrics, metric) {
                let amount = Resources::parse([(resource, sample.value)], Rounding::Down).unwrap_or_default();
                let size =
                    sizes.entry(sample.label("instance_type").unwrap_or_default().to_owned()).or_default();
                *size = Resources::max(size, &amount);
            }
        }
        (!quotes.is_empty()).then(|| Self { quotes, sizes, read: Instant::now() })
    }

    pub(crate) async fn read(api: &Api) -> Result<Self, String> {
        let Service { namespace, name } = &api.karpenter;
        let path = &format!("/api/v1/namespaces/{namespace}/services/{name}/proxy/metrics");
        for _ in 0..ATTEMPTS {
            let metrics = api.send_text(Method::GET, path, &Value::Null).await;
            let metrics =
                metrics.map_err(|error| error.during("get services/proxy of Karpenter").to_string())?;
            if let Some(market) = Self::parse(&metrics) {
                return Ok(market);
            }
        }
        Err("Karpenter's metrics have no prices".to_owned())
    }

    pub(crate) fn is_current(&self) -> bool {
        self.read.elapsed() < CURRENT_FOR
    }

    /// The highest price of a type, which is that on demand.
    pub(crate) fn highest_price(&self, instance_type: &str) -> Option<f64> {
        self.quotes.get(instance_type)?.iter().map(|(.., quote)| quote.price).reduce(f64::max)
    }

    pub(crate) fn quote(
        &self,
        instance_type: &str,
        zone: &str,
        capacity_type: CapacityType,
    ) -> Option<Quote> {
        let mut all = self.quotes.get(instance_type)?.iter();
        all.find(|(own, kind, _)| **own == *zone && *kind == capacity_type).map(|(.., quote)| *quote)
    }
}
