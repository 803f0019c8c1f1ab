image:
  # No image is published: build one and push it to your registry. See docs/install.md.
  repository: bigfleet
  # By default the chart's version, after a "v".
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
# By default the namespace of the release.
namespace: ""
# So that BigFleet's own pods are not preempted.
priorityClassName: system-cluster-critical
# Creates the ResourceQuota without which GKE refuses pods of a system priority class.
priorityQuota: true

tls:
  # Mutual TLS on every connection. The Secrets come from `bigfleet certs` or cert-manager. See docs/security.md.
  enabled: true
  # URIs such as bigfleet://cluster/ID. Their connections end without a restart.
  deniedIdentities: []
  # PEM. Adding the first or removing the last restarts the pods; other changes do not.
  crl: ""
  certManager:
    enabled: false
    # Without a name, the chart creates a CA and the Issuer bigfleet-ca.
    issuerRef: {name: "", kind: Issuer}
    duration: 168h
    # Further DNS names of the shards, such as those of their load balancers.
    shardHosts: []

coordinator:
  # One shard does not need it.
  enabled: true
  # 1, 3, 5 or 7.
  replicas: 3
  bootstrap: true
  dataDir: /var/lib/bigfleet
  storage: {size: 10Gi, storageClassName: ""}
  service: {grpcPort: 7790, raftPort: 7791, metricsPort: 8790}
  tls:
    # By default each replica has the Secret bigfleet-coordinator-tls-ORDINAL. A name here is one Secret for all, with
    # the identity admin; with perOrdinal it is the prefix of one Secret for each.
    secretName: ""
    perOrdinal: false
  # A ReadWriteMany claim for periodic backups.
  snapshotExport: {existingClaim: ""}
  resources:
    requests: {cpu: 200m, memory: 256Mi}
    limits: {memory: 1Gi}
  # Appended to the command line, where the last of a repeated flag wins.
  extraArgs: []
  extraEnv: []
  nodeSelector: {}
  tolerations: []
  affinity: {}

shard:
  enabled: true
  # More than one needs the coordinator and assigned domains. See docs/shards.md.
  replicas: 1
  provider:
    # host:port. Required, unless addrs is set or fakecloud is enabled.
    addr: ""
    # One address for each ordinal, instead of addr.
    addrs: []
    # Requires the certificate of provider/ID. Public providers have none: their host name is checked.
    id: ""
    # Dials the provider without TLS although tls.enabled is set.
    plaintext: false
  dataDir: /var/lib/bigfleet-shard
  storage: {size: 1Gi, storageClassName: ""}
  # Each shard has a Service bigfleet-shard-ORDINAL of this type.
  service: {grpcPort: 7780, metricsPort: 8780, type: ClusterIP, annotations: {}}
  tls:
    # By default each shard has the Secret bigfleet-shard-tls-ORDINAL. A name here is the Secret of a single shard; with
    # perOrdinal it is the prefix of one Secret for each.
    secretName: ""
    perOrdinal: false
  actuationPaused: false
  dryRun: false
  # The wait between a Create and the first Configure, such as 60s, for a provider whose Create ends before the host
  # has booted.
  configureDelay: ""
  reclaimCapFraction: 0.05
  emptyRollupGuard: true
  # A file in dataDir. Rotation keeps up to 2.3 GiB, so raise storage.size too.
  auditLog: ""
  # The limit holds 500,000 machines. See docs/benchmarks.md.
  resources:
    requests: {cpu: 500m, memory: 512Mi}
    limits: {memory: 2Gi}
  # Appended to the command line, where the last of a repeated flag wins.
  extraArgs: []
  extraEnv: []
  nodeSelector: {}
  tolerations: []
  affinity: {}

# A simulated provider, for trials. Its machines never become Nodes.
fakecloud:
  enabled: false
  seedProfile: dev
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 512Mi}
  # Appended to the command line, where the last of a repeated flag wins.
  extraArgs: []
  extraEnv: []
  nodeSelector: {}
  tolerations: []
  affinity: {}

# The control plane uses no Kubernetes API, so there is no role to create. The key exists for the Go chart's values.
rbac:
  create: true
serviceAccount:
  create: true
  name: bigfleet

networkPolicy:
  enabled: true
  # The only namespace that may scrape metrics.
  monitoringNamespace: monitoring
  # NetworkPolicy peers that may reach the shards; by default all, because operators connect from other clusters.
  shardPeers: []
  # Peers that may reach the coordinator, beside the shards, the replicas and a dashboard in this namespace.
  coordinatorPeers: []

# Needs the Prometheus Operator's CRDs.
podMonitor:
  enabled: false
  interval: 30s
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
  # Where your copy of docs/runbooks.md is served.
  runbookURL: docs/runbooks.md
# ConfigMaps for Grafana's dashboard sidecar.
grafanaDashboards:
  enabled: false
  labels: {grafana_dashboard: "1"}
