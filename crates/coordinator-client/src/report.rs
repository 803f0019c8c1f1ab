//! A shard's report loop. It only transports messages: the shard numbers its reports, repeats acknowledgements
//! until a report is answered, and checks the leader epoch of each answer.

use std::net::SocketAddr;
use std::time::{Duration, SystemTime};

use bigfleet_net::ids;
use bigfleet_net::log_limit::LogLimit;
use bigfleet_proto::v1alpha1::{ReportAck, ShardReport};
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use tokio::time::{Instant, sleep_until};

use crate::client::{Client, coordinator};

const REPORT_TIMEOUT: Duration = Duration::from_secs(10);
/// The shortest time between two reports, unless the interval is shorter.
const MIN_GAP: Duration = Duration::from_secs(1);

/// The shard, as the report loop sees it.
pub trait ReportingShard: Sync {
    /// The next report. `None`: the shard has none yet, and is asked again soon.
    fn report(&self) -> impl Future<Output = Option<ShardReport>> + Send;

    /// Takes the answer to the report whose `cycle` is given. A report that failed gets no call.
    fn answer(&self, cycle: i64, answer: ReportAck) -> impl Future<Output = ()> + Send;

    /// Completes when the shard has something that should not wait for the next interval, at once if it already
    /// has. The future is dropped when the interval ends first.
    fn news(&self) -> impl Future<Output = ()> + Send;
}

/// The report loop's metrics. Clones share their values.
#[derive(Debug, Clone, Default)]
pub struct ReportMetrics {
    /// Reports that the leader accepted.
    pub accepted: Counter,
    /// Reports that were refused or that no leader answered.
    pub failures: Counter,
    /// When the leader last accepted a report, in Unix seconds; 0 before the first.
    pub last_success: Gauge,
}

impl ReportMetrics {
    /// Adds the metrics to `registry`, under names that begin with `bigfleet_shard_coordinator_`.
    pub fn register(&self, registry: &mut Registry) {
        let registry = registry.sub_registry_with_prefix("bigfleet_shard_coordinator");
        registry.register("reports", "Shard reports that the coordinator accepted", self.accepted.clone());
        registry.register(
            "report_failures",
            "Shard reports that the coordinator refused or that no coordinator leader answered",
            self.failures.clone(),
        );
        registry.register(
            "last_report_timestamp_seconds",
            "Time at which the coordinator last accepted a report, in Unix seconds; 0 before the first",
            self.last_success.clone(),
        );
    }
}

/// Reports at once and then every `interval`, give or take a tenth. It reports early when the shard has news or the
/// answer asks for it, but at most once a second (once per `interval` if that is shorter). Runs until it is dropped.
pub async fn report_forever(
    client: Client,
    shard: impl ReportingShard,
    interval: Duration,
    metrics: ReportMetrics,
) {
    let sender = Sender { client, metrics, log: Mutex::default() };
    schedule(&shard, interval, |report| sender.send(report)).await;
}

async fn schedule<F>(shard: &impl ReportingShard, interval: Duration, send: impl Fn(ShardReport) -> F)
where
    F: Future<Output = Option<ReportAck>>,
{
    loop {
        let started = Instant::now();
        let mut is_urgent = true;
        if let Some(report) = shard.report().await {
            let cycle = report.cycle;
            let answer = send(report).await;
            is_urgent = answer.as_ref().is_some_and(|answer| answer.more);
            if let Some(answer) = answer {
                shard.answer(cycle, answer).await;
            }
        }
        let period = jittered(interval);
        sleep_until(started + period.min(MIN_GAP)).await;
        if !is_urgent {
            // The result does not matter: news and the end of the period both start a report.
            let _ = tokio::time::timeout(period.saturating_sub(started.elapsed()), shard.news()).await;
        }
    }
}

/// Within a tenth of `interval`, so that shards which started together do not keep reporting together.
fn jittered(interval: Duration) -> Duration {
    let thousandths = ids::random_u64().map_or(100, |random| random % 201) + 900;
    (interval / 1000).saturating_mul(u32::try_from(thousandths).unwrap_or(1000))
}

/// Sends reports, and counts and logs what becomes of them.
struct Sender {
    client: Client,
    metrics: ReportMetrics,
    log: Mutex<Log>,
}

#[derive(Default)]
struct Log {
    failures: LogLimit,
    /// The leader that the log last named; `None` after a logged failure, so that the recovery is logged too.
    leader: Option<SocketAddr>,
}

impl Sender {
    async fn send(&self, report: ShardReport) -> Option<ReportAck> {
        let report = &report;
        let request = |channel| async move { coordinator(channel).report_shard(report.clone()).await };
        let answer = self.client.call(REPORT_TIMEOUT, request).await;
        match &answer {
            Ok(answer) if answer.acknowledged => self.record_success(),
            Ok(_) => self.record_failure(
                "the coordinator knows a newer process with this shard id; check that only one is running",
            ),
            Err(error) => self.record_failure(&error.to_string()),
        }
        answer.ok()
    }

    fn record_success(&self) {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        self.metrics.last_success.set(now.as_secs().try_into().unwrap_or(i64::MAX));
        self.metrics.accepted.inc();
        if let Some(leader) = self.client.leader()
            && self.log.lock().leader.replace(leader) != Some(leader)
        {
            tracing::info!(%leader, "reporting to the coordinator");
        }
    }

    fn record_failure(&self, error: &str) {
        self.metrics.failures.inc();
        let mut log = self.log.lock();
        if let Some(suppressed) = log.failures.pass() {
            log.leader = None;
            tracing::warn!(
                error,
                suppressed,
                "report to the coordinator failed; the shard keeps its last assignment"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[derive(Default)]
    struct Shard {
        has_news: bool,
        /// So many calls of `report` return nothing.
        not_ready: usize,
        asked: Mutex<Vec<Instant>>,
        answered: Mutex<Vec<i64>>,
    }

    impl ReportingShard for Shard {
        async fn report(&self) -> Option<ShardReport> {
            let mut asked = self.asked.lock();
            asked.push(Instant::now());
            let cycle = asked.len().try_into().unwrap();
            (asked.len() > self.not_ready).then(|| ShardReport { cycle, ..ShardReport::default() })
        }

        async fn answer(&self, cycle: i64, _: ReportAck) {
            self.answered.lock().push(cycle);
        }

        async fn news(&self) {
            if !self.has_news {
                std::future::pending::<()>().await;
            }
        }
    }

    /// The times between reports over 100 intervals.
    async fn gaps(
        shard: &Shard,
        interval: Duration,
        answer: impl Fn(i64) -> Option<ReportAck>,
    ) -> Vec<Duration> {
        let start = Instant::now();
        let running = schedule(shard, interval, |report| std::future::ready(answer(report.cycle)));
        tokio::time::timeout(interval * 100, running).await.unwrap_err();
        let asked = shard.asked.lock();
        assert_eq!(asked[0], start);
        asked.windows(2).map(|pair| pair[1] - pair[0]).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_quiet_shard_reports_at_once_and_then_every_interval_with_jitter() {
        let gaps = gaps(&Shard::default(), 10 * SECOND, |_| Some(ReportAck::default())).await;
        assert!(gaps.iter().all(|gap| (9 * SECOND..=11 * SECOND).contains(gap)), "{gaps:?}");
        assert!(gaps.iter().any(|gap| *gap < 10 * SECOND) && gaps.iter().any(|gap| *gap > 10 * SECOND));
    }

    #[tokio::test(start_paused = true)]
    async fn news_is_reported_early_but_at_most_once_a_second_even_while_reports_fail() {
        let shard = Shard { has_news: true, ..Shard::default() };
        assert!(gaps(&shard, 10 * SECOND, |_| None).await.iter().all(|gap| *gap == SECOND));
        assert!(shard.answered.lock().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn an_interval_below_a_second_also_limits_early_reports() {
        let gaps = gaps(&Shard { has_news: true, ..Shard::default() }, SECOND / 5, |_| None).await;
        assert!(gaps.iter().all(|gap| (179..=221).contains(&gap.as_millis())), "{gaps:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_shard_without_a_report_and_an_answer_with_more_are_followed_up_in_a_second() {
        let shard = Shard { not_ready: 1, ..Shard::default() };
        let answer = |cycle| Some(ReportAck { more: cycle == 2, ..ReportAck::default() });
        let gaps = gaps(&shard, 10 * SECOND, answer).await;
        assert!(gaps[..2] == [SECOND; 2] && gaps[2] >= 9 * SECOND, "{gaps:?}");
        assert_eq!(shard.answered.lock()[..3], [2, 3, 4]);
    }
}
