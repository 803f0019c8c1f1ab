//! `bigfleet ctl doctor`.

mod node_pools;
mod policy;

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use bigfleet_coordinator_client::Client;
use bigfleet_inspect::remedy;
use bigfleet_net::channel;
use bigfleet_net::tls::{Expect, Summary};
use bigfleet_proto::v1alpha1::capacity_provider_client::CapacityProviderClient;
use bigfleet_proto::v1alpha1::coordinator_admin_client::CoordinatorAdminClient;
use bigfleet_proto::v1alpha1::{
    CoordinatorStatusRequest, FleetTotals, GetStatusRequest, GetStatusResponse, ListShardStatusesRequest,
    MachineRef, ShardLiveness,
};
use serde::Serialize;
use tonic::Code;

use super::amounts::count;
use super::call_error::plain;
use super::client::Shard;
use super::fleet::Target;
use super::kubectl::Kubectl;
use super::output::{List, notice};
use super::{Context, sessions, time};
use crate::outcome::{Failure, Outcome};

/// A certificate should be renewed when its remaining time is below both this and a fifth of its lifetime.
const RENEW_WITHIN: Duration = Duration::from_hours(14 * 24);
const CLOCK_WARNS: Duration = Duration::from_secs(5);
/// Tokens and new certificates stop working at about this clock skew.
const CLOCK_FAILS: Duration = Duration::from_secs(60);
/// How old a shard's last List may be beyond three cycle intervals, in seconds.
const LIST_SLACK: f64 = 30.0;
const PROVIDER_DOWN: &str = "provider_down";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "UPPERCASE")]
enum Verdict {
    Ok,
    Warn,
    Fail,
}

impl Verdict {
    fn name(self) -> &'static str {
        match self {
            Self::Ok => "OK",
            Self::Warn => "WARN",
            Self::Fail => "FAIL",
        }
    }
}

#[derive(Debug, Serialize)]
struct Check {
    result: Verdict,
    target: String,
    check: &'static str,
    message: String,
}

#[derive(Default)]
struct Report {
    checks: Vec<Check>,
    /// The component that the next checks apply to.
    target: String,
    /// The id of the shard whose own checks are in the report.
    checked_shard: Option<String>,
}

/// `given` returns whether the user asks about `shard`, `coordinator` or `provider`.
pub(super) async fn run(context: &Context, given: impl Fn(&'static str) -> bool) -> Outcome {
    let mut report = Report { target: "ctl".to_owned(), ..Report::default() };
    match &context.tls {
        Some(tls) => report.certificate(&tls.certificate()),
        None => report.add(
            Verdict::Warn,
            "tls",
            "no TLS, so nobody is authenticated; see `bigfleet certs --help`",
        ),
    }
    if given("shard") {
        Box::pin(report.shard(context, given("coordinator"))).await;
    }
    if given("coordinator") {
        Box::pin(report.coordinator(context)).await?;
    }
    if given("provider") {
        Box::pin(report.provider(context)).await;
    }
    if let Some(kubectl) = &context.kubectl {
        report.checks.extend(node_pools::checks(kubectl).await);
    }
    let mut list = List::new(context, ["RESULT", "TARGET", "CHECK", "MESSAGE"]);
    list.page(&report.checks, |row| {
        [row.result.name().to_owned(), row.target.clone(), row.check.to_owned(), row.message.clone()]
    })?;
    list.finish()?;
    if report.checks.iter().any(|check| check.result == Verdict::Fail) {
        Err(Failure::Said(1))
    } else {
        Ok(())
    }
}

/// Says who buys for each NodePool, when the shard cannot be reached for the other checks.
pub(super) async fn explain_node_pools(kubectl: &Kubectl) {
    for Check { target, message, .. } in node_pools::checks(kubectl).await {
        notice(&format!("{target}: {message}"));
    }
}

fn minor_version(version: &str) -> Option<(u64, u64)> {
    let mut parts = version.trim_start_matches('v').split('.');
    Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
}

impl Report {
    fn add(&mut self, result: Verdict, check: &'static str, message: impl Into<String>) {
        self.checks.push(Check { result, target: self.target.clone(), check, message: message.into() });
    }

    /// Checks the connection and the server's certificate. Returns whether calls can be made.
    async fn connect(&mut self, kind: &str, mut target: Target<'_>) -> bool {
        self.target = format!("{kind} {}", target.address);
        target.options.connect_timeout = target.timeout;
        let probed = channel::probe(target.address, &target.options).await;
        match &probed {
            Ok(certificate) => {
                self.add(Verdict::Ok, "connection", "it answers");
                certificate.iter().for_each(|certificate| self.certificate(certificate));
            }
            Err(problem) => self.add(
                Verdict::Fail,
                "connection",
                format!("{problem}; check that the {kind} runs at this address"),
            ),
        }
        probed.is_ok()
    }

    fn certificate(&mut self, certificate: &Summary) {
        let peer = &certificate.peer;
        let Some((begin, end)) = certificate.validity else {
            return self.add(Verdict::Warn, "certificate", format!("{peer}; its validity cannot be read"));
        };
        let due = RENEW_WITHIN.min(end.duration_since(begin).unwrap_or_default() / 5);
        let (result, state) = match end.duration_since(SystemTime::now()) {
            Err(ago) => {
                (Verdict::Fail, format!("expired {} ago; renew it", time::span(ago.duration().as_secs())))
            }
            Ok(left) if left < due => {
                (Verdict::Warn, format!("expires in {}; renew it", time::span(left.as_secs())))
            }
            Ok(left) => (Verdict::Ok, format!("expires in {}", time::span(left.as_secs()))),
        };
        self.add(result, "certificate", format!("{peer}; {state}"));
    }

    fn version(&mut self, theirs: &str) {
        let ours = env!("CARGO_PKG_VERSION");
        let is_near = |(a, b): ((u64, u64), (u64, u64))| a.0 == b.0 && a.1.abs_diff(b.1) <= 1;
        if theirs == ours {
            self.add(Verdict::Ok, "version", theirs);
        } else if minor_version(theirs).zip(minor_version(ours)).is_some_and(is_near) {
            self.add(Verdict::Warn, "version", format!("{theirs}, and ctl is {ours}; finish the upgrade"));
        } else {
            let message =
                format!("{theirs} is more than one minor version from ctl's {ours}; upgrade the older one");
            self.add(Verdict::Fail, "version", message);
        }
    }

    /// Checks clock skew. The peer read `unix_nanos` from its clock between `asked` and now.
    fn clock(&mut self, asked: SystemTime, unix_nanos: i64) {
        let theirs = SystemTime::UNIX_EPOCH + Duration::from_nanos(unix_nanos.try_into().unwrap_or(0));
        let (skew, direction) = match asked.duration_since(theirs) {
            Ok(behind) => (behind, "behind"),
            Err(_) => (theirs.duration_since(SystemTime::now()).unwrap_or_default(), "ahead of"),
        };
        if skew < CLOCK_WARNS {
            return self.add(Verdict::Ok, "clock", "agrees with this machine's");
        }
        let result = if skew < CLOCK_FAILS { Verdict::Warn } else { Verdict::Fail };
        let span = time::span(skew.as_secs());
        self.add(result, "clock", format!("{span} {direction} this machine's; synchronise both with NTP"));
    }

    async fn shard(&mut self, context: &Context, asks_coordinator: bool) {
        if !self.connect("shard", context.to_shard()).await {
            return;
        }
        let Ok(shard) = Shard::new(context) else { return };
        let asked = SystemTime::now();
        match shard.call(async |client| client.get_status(GetStatusRequest {}).await).await {
            Ok(status) => {
                self.shard_status(asked, &status);
                self.shard_policy(&status, asks_coordinator);
                self.demand(&shard, &status.totals.unwrap_or_default()).await;
            }
            Err(status) => {
                self.add(Verdict::Fail, "status", format!("{:#}", shard.error("its status", status)))
            }
        }
    }

    fn named_providers(&mut self, status: &GetStatusResponse, now: i64) {
        for row in &status.providers {
            let (result, remedy) = if !row.problem.is_empty() {
                (Verdict::Fail, "; see the logs of the provider and the shard")
            } else if row.clusters == 0 && status.sessions > 0 {
                (Verdict::Warn, "; add it to an operator's --providers")
            } else {
                (Verdict::Ok, "")
            };
            self.add(
                result,
                "provider",
                format!("{}{remedy}", super::providers::Provider::new(row.clone(), now)),
            );
        }
    }

    fn shard_status(&mut self, asked: SystemTime, status: &GetStatusResponse) {
        let now = status.freshness.unwrap_or_default().now_unix_nanos;
        self.version(&status.version);
        self.clock(asked, now);
        let provider = &status.provider_address;
        let limit =
            Duration::try_from_secs_f64(3.0 * status.cycle_interval_seconds + LIST_SLACK).unwrap_or_default();
        let outage = status.breakers.iter().find(|breaker| breaker.cause == PROVIDER_DOWN);
        match (outage, time::seconds_since(status.listed_unix_nanos, now)) {
            _ if !status.providers.is_empty() => self.named_providers(status, now),
            (Some(outage), _) => {
                let remedy = remedy::for_obstacle(PROVIDER_DOWN);
                self.add(Verdict::Fail, "provider", format!("{provider}: {}; {remedy}", outage.message));
            }
            // A pause or a dry run can hide an outage from the breakers.
            (None, Some(age))
                if (status.paused || status.dry_run)
                    && age <= limit.as_secs()
                    && age as f64 > 2.0 * status.cycle_interval_seconds + 1.0 =>
            {
                let message =
                    format!("{provider} has not answered for {}; see the shard's log", time::span(age));
                self.add(Verdict::Warn, "provider", message);
            }
            (None, Some(age)) if age <= limit.as_secs() => {
                self.add(Verdict::Ok, "provider", format!("{provider} answered {} ago", time::span(age)))
            }
            (None, age) => {
                let since =
                    age.map_or("the shard started".to_owned(), |age| format!("{} ago", time::span(age)));
                self.add(
                    Verdict::Fail,
                    "provider",
                    format!("{provider} has not listed its machines since {since}; see the shard's log"),
                );
            }
        }
        let (result, message) = if status.paused {
            (
                Verdict::Fail,
                "paused; remove the file PAUSE from the data directory, or --actuation-paused".to_owned(),
            )
        } else if status.dry_run {
            (Verdict::Warn, "dry run; nothing is executed until --dry-run is removed".to_owned())
        } else if status.halted.is_empty() {
            (Verdict::Ok, "executed".to_owned())
        } else {
            (Verdict::Fail, format!("halted: {}", status.halted))
        };
        self.add(result, "actions", message);
        for problem in &status.problems {
            let result = if problem.is_failure { Verdict::Fail } else { Verdict::Warn };
            self.add(result, "health", format!("{}: {}; {}", problem.title, problem.cause, problem.remedy));
        }
        for breaker in &status.breakers {
            if breaker.message != status.halted && breaker.cause != PROVIDER_DOWN {
                let message = format!("{}; {}", breaker.message, remedy::for_obstacle(&breaker.cause));
                self.add(Verdict::Warn, "breaker", message);
            }
        }
    }

    async fn demand(&mut self, shard: &Shard<'_>, totals: &FleetTotals) {
        if totals.unreported_pods > 0 {
            let mut clusters = sessions::with_unreported_pods(shard).await.unwrap_or_default();
            let more = totals.clusters_with_unreported_pods - i64::try_from(clusters.len()).unwrap_or(0);
            clusters.extend((more > 0).then(|| count(more, "other cluster")));
            let place = format!(" in {}", clusters.join(", "));
            self.add(Verdict::Fail, "pods", sessions::unreported(totals.unreported_pods, &place));
        }
        let mut warn_of = |number: i64, check, noun: &str, what: &str| {
            if number > 0 {
                self.add(Verdict::Warn, check, format!("{} {what}", count(number, noun)));
            }
        };
        let silent = "with machines and no report of demand; see `bigfleet ctl sessions`";
        warn_of(totals.unreported_clusters, "clusters", "cluster", silent);
        let held = "whose sudden drop in demand awaits confirmation (--empty-rollup-guard); see `bigfleet ctl sessions`";
        warn_of(totals.held_rollups, "clusters", "cluster", held);
        let unmet = "of pods without enough machines; see `bigfleet ctl workloads --pending` and `bigfleet ctl needs --unmet`";
        warn_of(totals.shortfalls, "demand", "group", unmet);
    }

    async fn coordinator(&mut self, context: &Context) -> Outcome {
        let client = Client::new(&context.coordinator)
            .map_err(|error| Failure::Usage(format!("--coordinator: {error}")))?;
        let client = client.with_tls(context.tls.as_ref());
        let ask = |channel| async move {
            let asked = SystemTime::now();
            let answer =
                CoordinatorAdminClient::new(channel).coordinator_status(CoordinatorStatusRequest {}).await?;
            Ok(answer.map(|status| (asked, status)))
        };
        let (mut leaders, mut held) = (BTreeSet::new(), 0);
        for (address, answer) in client.call_each(context.timeout, ask).await {
            if !self.connect("coordinator", context.target(&address, Expect::Replica)).await {
                continue;
            }
            match answer {
                Ok((asked, status)) => {
                    self.version(&status.version);
                    self.clock(asked, status.now_unix_ns);
                    held = held.max(status.shards_awaiting_acceptance);
                    leaders.extend(Some(status.leader).filter(|leader| !leader.is_empty()));
                }
                Err(problem) => self.add(Verdict::Fail, "status", problem),
            }
        }
        "coordinator".clone_into(&mut self.target);
        if leaders.is_empty() {
            self.add(
                Verdict::Fail,
                "leader",
                "no replica names a leader; a majority of the replicas must be running and able to reach each other",
            );
            return Ok(());
        }
        self.add(Verdict::Ok, "leader", Vec::from_iter(leaders).join(", "));
        if held > 0 {
            self.add(Verdict::Fail, "restore", "assignments are on hold; see `ctl list-assignment-drift`");
        }
        let list = |channel| async move {
            CoordinatorAdminClient::new(channel)
                .list_shard_statuses(ListShardStatusesRequest::default())
                .await
        };
        match client.call(context.timeout, list).await {
            Err(error) => self.add(Verdict::Fail, "shards", error.to_string()),
            Ok(listed) => {
                for shard in &listed.shards {
                    let result = match shard.liveness() {
                        ShardLiveness::Dead => Verdict::Fail,
                        ShardLiveness::Suspect => Verdict::Warn,
                        _ => continue,
                    };
                    self.add(
                        result,
                        "shards",
                        format!("{} does not report; check that it runs", shard.shard_id),
                    );
                }
                self.fleet_policy(context, listed.shards).await;
            }
        }
        Ok(())
    }

    async fn provider(&mut self, context: &Context) {
        let target = context.to_provider();
        if !self.connect("provider", context.to_provider()).await {
            return;
        }
        let Ok(channel) = channel::connect_lazy(target.address, &target.options) else { return };
        let mut client = CapacityProviderClient::new(channel);
        let get = client.get(MachineRef { id: "bigfleet-doctor".to_owned() });
        match tokio::time::timeout(target.timeout, get).await {
            Ok(Err(status)) if status.code() != Code::NotFound => {
                self.add(Verdict::Fail, "calls", plain(status).to_string())
            }
            Ok(_) => self.add(Verdict::Ok, "calls", "Get is answered"),
            Err(_) => self.add(
                Verdict::Fail,
                "calls",
                "Get is not answered within --timeout; see the provider's log",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn last(check: impl FnOnce(&mut Report)) -> (Verdict, String) {
        let mut report = Report::default();
        check(&mut report);
        report.checks.pop().map(|check| (check.result, check.message)).unwrap()
    }

    #[test]
    fn a_skewed_clock_is_found_in_both_directions() {
        let at = |offset: i64| {
            let now = SystemTime::now();
            let seconds =
                i64::try_from(now.duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs()).unwrap();
            last(|report| report.clock(now, (seconds + offset) * 1_000_000_000))
        };
        assert_eq!(
            [at(0).0, at(-20).0, at(-600).0, at(600).0],
            [Verdict::Ok, Verdict::Warn, Verdict::Fail, Verdict::Fail]
        );
        assert!(at(-600).1.contains("behind") && at(600).1.contains("ahead"));
    }

    #[test]
    fn versions_may_differ_by_one_minor_version() {
        let (major, minor) = minor_version(env!("CARGO_PKG_VERSION")).unwrap();
        let of = |ahead: u64| last(|report| report.version(&format!("{major}.{}.99", minor + ahead))).0;
        assert_eq!([of(0), of(1), of(2)], [Verdict::Warn, Verdict::Warn, Verdict::Fail]);
        assert_eq!(last(|report| report.version("")).0, Verdict::Fail);
    }
}
