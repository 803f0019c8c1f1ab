//! The prices and the stock that Karpenter for AWS exports as metrics.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use bigfleet_types::CapacityType;
use http::Method;
use serde_json::Value;

use crate::api::Api;

const PRICE: &str = "karpenter_cloudprovider_instance_type_offering_price_estimate{";
const AVAILABLE: &str = "karpenter_cloudprovider_instance_type_offering_available{";
/// Only the leader among Karpenter's replicas has these metrics, and a Service chooses a replica at random.
const ATTEMPTS: usize = 8;
/// Older prices are not used.
const CURRENT_FOR: Duration = Duration::from_hours(1);

/// The API server's path to the metrics of the Service `NAMESPACE/NAME:PORT`.
pub(crate) fn path(service: &str) -> Result<String, &'static str> {
    let is_plain = service.chars().all(|c| c.is_ascii_alphanumeric() || "-/:".contains(c));
    let parts =
        service.split_once('/').filter(|(_, name)| is_plain && name.contains(':') && !name.contains('/'));
    let (namespace, name) =
        parts.ok_or("expected NAMESPACE/NAME:PORT, such as kube-system/karpenter:8080")?;
    Ok(format!("/api/v1/namespaces/{namespace}/services/{name}/proxy/metrics"))
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Quote {
    /// In dollars an hour.
    pub(crate) price: f64,
    pub(crate) is_available: bool,
}

#[derive(Debug)]
pub(crate) struct Market {
    /// For each instance type, by zone and capacity type.
    quotes: HashMap<String, Vec<(String, CapacityType, Quote)>>,
    read: Instant,
}

/// The instance type, zone, capacity type and value of a sample, without its name.
fn sample(line: &str) -> Option<(&str, &str, CapacityType, f64)> {
    let (labels, value) = line.split_once('}')?;
    let label = |name: &str| {
        let mut pairs = labels.split(',').filter_map(|pair| pair.split_once('='));
        pairs.find(|(key, _)| *key == name).map(|(_, value)| value.trim_matches('"'))
    };
    let value =
        value.split_whitespace().next()?.parse().ok().filter(|it: &f64| it.is_finite() && *it >= 0.0)?;
    Some((
        label("instance_type")?,
        label("zone")?,
        bigfleet_catalogue::parse_capacity_type(label("capacity_type")?)?,
        value,
    ))
}

impl Market {
    /// `None` if the metrics have no price.
    pub(crate) fn parse(metrics: &str) -> Option<Self> {
        let samples = |name| metrics.lines().filter_map(move |line| sample(line.strip_prefix(name)?));
        let mut quotes = HashMap::<String, Vec<_>>::new();
        for (instance_type, zone, capacity_type, price) in samples(PRICE) {
            let quote = Quote { price, is_available: true };
            quotes.entry(instance_type.to_owned()).or_default().push((zone.to_owned(), capacity_type, quote));
        }
        for (instance_type, zone, capacity_type, available) in samples(AVAILABLE) {
            let all = quotes.get_mut(instance_type).into_iter().flatten();
            for (.., quote) in all.filter(|(own, kind, _)| own == zone && *kind == capacity_type) {
                quote.is_available = available > 0.0;
            }
        }
        (!quotes.is_empty()).then(|| Self { quotes, read: Instant::now() })
    }

    pub(crate) async fn read(api: &Api, path: &str) -> Result<Self, String> {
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

    pub(crate) fn quote(
        &self,
        instance_type: &str,
        zone: &str,
        capacity_type: CapacityType,
    ) -> Option<Quote> {
        let mut all = self.quotes.get(instance_type)?.iter();
        all.find(|(own, kind, _)| own == zone && *kind == capacity_type).map(|(.., quote)| *quote)
    }
}
