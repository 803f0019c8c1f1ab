//! Where `--help` shows the flags that are not among a program's common ones. Names are separated by spaces.

const TUNING: &str = "Tuning";

/// The headings in their order, each with its flags. A flag that is missing here stands under [`OTHER`].
const SECTIONS: [(&str, &str); 10] = [
    (
        "Addresses and storage",
        "id shard-id coordinator-id listen addr metrics-addr ctl-addr shard-listen shard-metrics-addr provider-listen \
         dashboard-listen coordinator-listen coordinator-metrics-addr advertise-addr grpc-advertise raft-bind \
         raft-advertise data-dir state admin-socket audit-log audit-log-max-mb snapshot-export-dir \
         snapshot-export-interval snapshot-export-keep",
    ),
    (
        "Kubernetes",
        "kubeconfig namespace pod-name karpenter-service qps burst leader-elect leader-elect-lease-duration",
    ),
    (
        "Demand",
        "rollup-mode pod-demand pools default-pool default-pool-file capacity-buffers provisioning-requests \
         priority-class-defaults exclude-namespaces unmanaged-node-selector default-requests \
         terminating-pod-grace daemonset-overhead report-names",
    ),
    (
        "Providers",
        "provider provider-addr provider-option provider-failover-after forget-providers providers \
         max-failed-hosts release-failed-after configure-delay",
    ),
    (
        "New nodes",
        "bootstrap-ttl bootstrap-revision mint-bootstrap-tokens bootstrap-token-groups api-server-endpoint \
         node-taints scheduler-timeout startup-taint-timeout",
    ),
    (
        "Scale-down",
        "disruption-file reclaim-after reclaim-cap-fraction on-demand-idle-hold spot-idle-hold replace-after \
         node-failure-timeout drain-stall-timeout force-delete-at-deadline delete-node-on-release \
         preempt-silent-after actuation-paused dry-run",
    ),
    (
        "Several shards",
        "coordinator-addr require-assignment adopt-machines-of return-borrowed-after bootstrap \
         bootstrap-expect join-addr election-timeout rebalance-grace rebalance-min-age rebalance-drain-age \
         rebalance-cooldown",
    ),
    (
        TUNING,
        "cycle-interval cycle-min-gap max-actions-per-cycle execute-concurrency execute-timeout reclaim-grace \
         empty-rollup-guard stuck-create-after stuck-configure-after stuck-drain-after stuck-delete-after \
         stuck-after-by-type max-list-bytes max-rollup-bytes incremental-reconcile full-reconcile-interval \
         rollup-interval keepalive-interval keepalive-timeout transition-timeout",
    ),
    (
        "Security",
        "tls-cert tls-key tls-ca tls-crl identity-denylist require-tls provider-id provider-plaintext \
         certificate-issuer-addr cluster-keys-file renew-certificate insecure-no-auth auth-proxy-header \
         auth-proxy-clusters-header trusted-proxy serve-tls-cert serve-tls-key serve-tls-ca frame-ancestors",
    ),
    ("Logging", "log-format log-level"),
];
const OTHER: &str = "Other options";

/// Flags that work, but that only tests and the Go implementation's deployments set.
const HIDDEN: &str = "available-capacity-interval bootstrap-timeout coordinator-heartbeat-interval ack-concurrency \
    rollup-on-increase reconnect-initial-backoff reconnect-max-backoff rebalance-interval \
    shard-suspect-after shard-dead-after seed-machines seed-speculative seed-spot \
    seed-configured-per-cluster seed-cluster-total seed-cluster-stride seed-density-multiplier \
    speculative-shed-at-seconds speculative-shed-multiplier dwell latency-spread spot-market-every \
    spot-market-swing spot-market-speed stock-out-period async-stock-out throttle-per-sec list-lag \
    like-public-providers boot-time onprem aws-reserved aws-od aws-spot gcp-od gcp-spot repair-latency \
    join-latency scenario-timeout";
/// These programs are for trying BigFleet, so they hide the flags for tuning.
const UNTUNED: [&str; 2] = ["demo", "all-in-one"];

/// The position and the heading of a flag's section, or `None` if the help leaves the flag out.
pub(super) fn section(program: &str, flag: &str) -> Option<(usize, &'static str)> {
    let has_flag = |names: &str| names.split(' ').any(|name| name == flag);
    let at = SECTIONS.iter().position(|(_, names)| has_flag(names));
    let (position, heading) = at.map_or((0, OTHER), |at| (at + 1, SECTIONS[at].0));
    let is_hidden = has_flag(HIDDEN) || (heading == TUNING && UNTUNED.contains(&program));
    (!is_hidden).then_some((position, heading))
}
