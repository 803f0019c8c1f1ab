//! The fake cloud's options.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::boot::BootCommand;
use super::catalogue::{Class, PROVIDER, Profile, Seeds};
use crate::instance::{Instance, Invalid};
use crate::kind::Kind;
use crate::seeds;
use crate::table::Binding;

/// The environment variable that sets the latency of Create.
const CREATE_LATENCY: &str = "BIGFLEET_FAKE_CREATE_LATENCY";

/// Why the options were rejected.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum InvalidOptions {
    /// A field is out of its range.
    #[error("fakecloud option {field}: {problem}")]
    Field {
        /// The field.
        field: String,
        /// The problem and the valid range.
        problem: String,
    },
    /// A seeded machine is invalid.
    #[error("fakecloud seed machine {0}")]
    Seed(#[from] Invalid),
}

/// The simulation of spot prices and interruptions.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Market {
    /// The interval between price changes, in milliseconds; not 0.
    pub every_ms: u64,
    /// The maximum relative deviation from the initial price: 0.5 allows 50% to 150% of it.
    pub swing: f64,
    /// A multiplier for the rate of interruptions; 1 is real time.
    pub speed: f64,
}

/// The simulation of random stock-outs.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StockOuts {
    /// The probability that a class is out of stock in a given period, 0 to 1.
    pub chance: f64,
    /// The length of a period, in milliseconds; not 0.
    pub period_ms: u64,
}

/// A range of latencies. By default, each machine has a fixed position within it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Latency {
    /// The minimum, in milliseconds.
    pub min_ms: u64,
    /// The maximum, in milliseconds; not below `min_ms`.
    pub max_ms: u64,
}

impl Latency {
    /// Creates a constant latency, truncated to milliseconds.
    #[must_use]
    pub fn fixed(duration: Duration) -> Self {
        let ms = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        Self { min_ms: ms, max_ms: ms }
    }

    /// Returns the latency at position `thousandths` (0 to 999) in the range.
    #[must_use]
    pub fn at(self, thousandths: u64) -> Duration {
        let span = self.max_ms.saturating_sub(self.min_ms);
        Duration::from_millis(self.min_ms.saturating_add(span.saturating_mul(thousandths.min(999)) / 999))
    }
}

/// The distribution of latencies within their range.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Dwell {
    /// A constant latency for each machine and kind of operation.
    #[default]
    Same,
    /// A uniform distribution.
    Uniform,
    /// Mostly short, and occasionally near the maximum, as in real clouds.
    LongTail,
}

impl Dwell {
    /// Returns an operation's position in the latency range, in thousandths. `machine` is the machine's fixed
    /// position, and `drawn` is a uniform random number from 0 to 999.
    #[must_use]
    pub fn place(self, machine: u64, drawn: u64) -> u64 {
        match self {
            Self::Same => machine,
            Self::Uniform => drawn.min(999),
            // An exponential distribution, truncated at its 99.9th percentile.
            Self::LongTail => {
                let left = 1.0 - f64::from(u32::try_from(drawn.min(999)).unwrap_or(999)) / 1000.0;
                let part = -left.ln() / 1000_f64.ln();
                (0..999_u32).find(|n| f64::from(*n) >= part * 999.0).map_or(999, u64::from)
            }
        }
    }
}

/// The latency of each kind of operation. All default to 20 to 60 ms.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Latencies {
    /// Create.
    pub create: Latency,
    /// Configure, before the hook and the boot command.
    pub configure: Latency,
    /// Drain, before the hook and the boot command.
    pub drain: Latency,
    /// Delete.
    pub delete: Latency,
}

impl Default for Latencies {
    fn default() -> Self {
        let short = Latency { min_ms: 20, max_ms: 60 };
        Self { create: short, configure: short, drain: short, delete: short }
    }
}

impl Latencies {
    /// The range for one kind.
    #[must_use]
    pub fn of(&self, kind: Kind) -> Latency {
        match kind {
            Kind::Create => self.create,
            Kind::Configure => self.configure,
            Kind::Drain => self.drain,
            Kind::Delete => self.delete,
        }
    }

    /// Sets the range for one kind.
    pub fn set(&mut self, kind: Kind, latency: Latency) {
        *match kind {
            Kind::Create => &mut self.create,
            Kind::Configure => &mut self.configure,
            Kind::Drain => &mut self.drain,
            Kind::Delete => &mut self.delete,
        } = latency;
    }
}

/// A loss of quota at a given time.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Shed {
    /// When, in seconds after the start.
    pub at_seconds: u64,
    /// The fraction of Speculative slots that is kept, 0 to 1.
    pub keep: f64,
}

/// The machines and behaviour of the fake cloud.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// A predefined set of machines. Default none.
    pub profile: Profile,
    /// Machines of the default shapes. Default none.
    pub seeds: Seeds,
    /// The number of `seed-N` slots, split evenly over on-demand and spot in two zones. Default 0.
    pub slots: u64,
    /// The provider name in host references. Default `fakecloud`.
    pub label: String,
    /// Custom machine classes, in addition to the machines above.
    pub classes: Vec<Class>,
    /// Multiplies allocatable CPU, memory and ephemeral storage of the default shapes and `classes`. Default 1.
    pub density_multiplier: u64,
    /// Skips simulated latency and answers each call only after its operation has ended. For tests only. Default
    /// false.
    pub instant: bool,
    /// The latency of operations. Ignored if `instant` is set.
    pub latency: Latencies,
    /// A program that makes hosts join and leave.
    pub boot: Option<BootCommand>,
    /// Whether Delete works. Default true.
    pub can_delete: bool,
    /// Whether interrupted operations resume after a restart. Otherwise their machines fail. Default true.
    pub resume: bool,
    /// A loss of quota.
    pub shed: Option<Shed>,
    /// The latency distribution. Default constant for each machine.
    pub dwell: Dwell,
    /// Simulates spot price changes and interruptions. Default off.
    pub market: Option<Market>,
    /// Simulates random stock-outs. Default off.
    pub stock_outs: Option<StockOuts>,
    /// The rate limit for mutating calls; excess calls get `UNAVAILABLE`. The default, 0, means no limit.
    pub calls_per_second: f64,
    /// How far List lags behind, in milliseconds. A lagging List ignores cursors and returns none. Default 0.
    pub list_lag_ms: u64,
    /// The expected failures per second for each Configured machine. Default 0.
    pub failures_per_second: f64,
    /// The seed of all random choices.
    pub random_seed: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            profile: Profile::None,
            seeds: Seeds::default(),
            slots: 0,
            label: PROVIDER.into(),
            classes: Vec::new(),
            density_multiplier: 1,
            instant: false,
            latency: Latencies::default(),
            boot: None,
            can_delete: true,
            resume: true,
            shed: None,
            dwell: Dwell::Same,
            market: None,
            stock_outs: None,
            calls_per_second: 0.0,
            list_lag_ms: 0,
            failures_per_second: 0.0,
            random_seed: 1,
        }
    }
}

impl Options {
    /// Validates every field and every machine that the options would seed.
    ///
    /// # Errors
    /// The first field that is out of range, or the first invalid machine.
    pub fn validate(&self) -> Result<(), InvalidOptions> {
        let field =
            |field: &str, problem: String| Err(InvalidOptions::Field { field: field.into(), problem });
        if self.density_multiplier == 0 {
            return field("density_multiplier", "is 0, must be at least 1".into());
        }
        let rate = self.failures_per_second;
        if !(rate.is_finite() && rate >= 0.0) {
            return field("failures_per_second", format!("is {rate}, must be finite and at least 0"));
        }
        if !(self.calls_per_second.is_finite() && self.calls_per_second >= 0.0) {
            return field(
                "calls_per_second",
                format!("is {}, must be finite and at least 0", self.calls_per_second),
            );
        }
        if let Some(Market { every_ms, swing, speed }) = self.market
            && (every_ms == 0 || !(0.0..1.0).contains(&swing) || !(speed.is_finite() && speed >= 0.0))
        {
            let rule = "every_ms must be above 0, swing from 0 to below 1, speed finite and at least 0";
            return field("market", format!("is {every_ms} ms, swing {swing}, speed {speed}; {rule}"));
        }
        if let Some(StockOuts { chance, period_ms }) = self.stock_outs
            && (period_ms == 0 || !(0.0..=1.0).contains(&chance))
        {
            let rule = "period_ms must be above 0, chance from 0 to 1";
            return field("stock_outs", format!("is {chance} for {period_ms} ms; {rule}"));
        }
        if let Some(shed) = self.shed
            && !(0.0..=1.0).contains(&shed.keep)
        {
            return field("shed.keep", format!("is {}, must be from 0 to 1", shed.keep));
        }
        for kind in Kind::ALL {
            let Latency { min_ms, max_ms } = self.latency.of(kind);
            if min_ms > max_ms {
                let name = format!("latency.{}", kind.name().to_lowercase());
                return field(&name, format!("min_ms {min_ms} is above max_ms {max_ms}"));
            }
        }
        for (at, class) in self.classes.iter().enumerate() {
            if class.name.is_empty() {
                return field(
                    &format!("classes[{at}].name"),
                    "is empty; machine ids are made from it".into(),
                );
            }
        }
        self.validate_counts()?;
        let mut ids = std::collections::BTreeSet::new();
        for instance in self.unbound().chain(self.bound().map(|(instance, _)| instance)) {
            if !ids.insert(instance.validate(false)?) {
                return Err(Invalid::Duplicate { id: instance.id }.into());
            }
        }
        Ok(())
    }

    /// Checks the number of machines before any is made.
    fn validate_counts(&self) -> Result<(), InvalidOptions> {
        let Seeds { idle, speculative, spot, configured_per_cluster, cluster_total, cluster_stride, .. } =
            self.seeds;
        // A cluster without machines takes time too.
        let clusters = u64::from(cluster_total.div_ceil(cluster_stride.max(1)));
        let seeded = [
            ("slots", self.slots),
            ("seeds.idle", idle.into()),
            ("seeds.speculative", speculative.into()),
            ("seeds.spot", spot.into()),
            ("seeds.configured_per_cluster", clusters * u64::from(configured_per_cluster.max(1))),
        ];
        let classes = self.classes.iter().enumerate();
        let classes = classes.map(|(at, class)| (format!("classes[{at}].count"), class.count.into()));
        let mut total = 0_u64;
        for (field, count) in
            seeded.map(|(field, count)| (field.to_owned(), count)).into_iter().chain(classes)
        {
            total = total.saturating_add(count);
            if total > seeds::MAX_MACHINES {
                let most = seeds::MAX_MACHINES;
                let problem =
                    format!("brings the total to {total} machines, above the limit of {most}; lower it");
                return Err(InvalidOptions::Field { field, problem });
            }
        }
        Ok(())
    }

    /// Applies the environment variable `BIGFLEET_FAKE_CREATE_LATENCY`, a duration such as `30s`. An invalid value
    /// is ignored with a warning.
    #[must_use]
    pub fn take_environment(mut self, variable: impl Fn(&str) -> Option<String>) -> Self {
        if let Some(text) = variable(CREATE_LATENCY) {
            match bigfleet_types::duration::parse(&text) {
                Ok(duration) => self.latency.create = Latency::fixed(duration),
                Err(problem) => tracing::warn!(value = text, "{CREATE_LATENCY} {problem}; it is ignored"),
            }
        }
        self
    }

    /// The seeded machines that serve no cluster.
    pub(super) fn unbound(&self) -> impl Iterator<Item = Instance> + '_ {
        let density = self.density_multiplier;
        let instances = self.profile.instances().into_iter().chain(seeds::iter_quarters("seed", self.slots));
        let classes = self.classes.iter().flat_map(move |class| class.instances(density));
        instances.chain(self.seeds.instances(density)).chain(classes).map(|instance| self.labelled(instance))
    }

    /// The seeded machines that serve a cluster from the start.
    pub(super) fn bound(&self) -> impl Iterator<Item = (Instance, Binding)> + '_ {
        self.seeds
            .bound(self.density_multiplier)
            .map(|(instance, binding)| (self.labelled(instance), binding))
    }

    fn labelled(&self, mut instance: Instance) -> Instance {
        if let Some(host) = &mut instance.host {
            host.provider.clone_from(&self.label);
        }
        instance
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_environment_sets_the_create_latency_or_is_ignored() {
        for (text, ms) in [("30s", 30_000), ("1m30s", 90_000), ("250ms", 250), ("0", 0)] {
            let options = Options::default().take_environment(|_| Some(text.into()));
            assert_eq!(options.latency.create, Latency { min_ms: ms, max_ms: ms }, "{text}");
        }
        for text in ["", "soon", "5", "-1s", "10 s"] {
            let options = Options::default().take_environment(|_| Some(text.into()));
            assert_eq!(options, Options::default(), "{text}");
        }
    }

    #[test]
    fn a_long_tail_is_mostly_short() {
        let places: Vec<u64> = (0..1000).map(|drawn| Dwell::LongTail.place(0, drawn)).collect();
        assert!(places.is_sorted() && places[0] == 0 && places[999] > 990);
        assert!(places[500] < 150, "half of them take less than a seventh of the range: {}", places[500]);
        assert_eq!((Dwell::Same.place(7, 900), Dwell::Uniform.place(7, 900)), (7, 900));
    }

    #[test]
    fn bad_options_name_their_field() {
        type Case = (&'static str, fn(&mut Options));
        let bad: [Case; 8] = [
            ("calls_per_second", |o| o.calls_per_second = -1.0),
            ("market", |o| o.market = Some(Market { every_ms: 0, swing: 0.5, speed: 1.0 })),
            ("stock_outs", |o| o.stock_outs = Some(StockOuts { chance: 2.0, period_ms: 1 })),
            ("density_multiplier", |o| o.density_multiplier = 0),
            ("failures_per_second", |o| o.failures_per_second = f64::NAN),
            ("shed.keep", |o| o.shed = Some(Shed { at_seconds: 1, keep: 1.5 })),
            ("latency.drain", |o| o.latency.drain = Latency { min_ms: 2, max_ms: 1 }),
            ("classes[0].name", |o| o.classes.push(Class::default())),
        ];
        for (field, breaks) in bad {
            let mut options = Options::default();
            breaks(&mut options);
            let error = options.validate().unwrap_err().to_string();
            assert!(error.contains(field), "{field}: {error}");
        }
    }

    #[test]
    fn options_read_from_a_file_refuse_unknown_fields() {
        let options: Options = serde_json::from_str(r#"{"profile": "dev", "seeds": {"spot": 3}}"#).unwrap();
        assert_eq!((options.profile, options.seeds.spot, options.can_delete), (Profile::Dev, 3, true));
        assert!(serde_json::from_str::<Options>(r#"{"seeds": {"spott": 3}}"#).is_err());
    }
}
