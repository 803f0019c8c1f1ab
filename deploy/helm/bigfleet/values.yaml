# Most installations set only these, and can use the chart bigfleet-stack instead. docs/settings.md has an example.
#   image.repository     where the image is
#   shard.provider       where machines come from
#   shard.dryRun         whether the shard only shows what it would do
#   shard.policy         the most that the fleet may spend
#   coordinator.enabled  false with one shard

image:
  # Required. No image is published: `cargo xtask dist --push REGISTRY/bigfleet` builds and pushes one.
  repository: ""
  # By default the chart's version, after a "v".
  tag: ""
  # Such as sha256:1f2e...; it takes precedence over the tag.
  digest: ""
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
    # host:port. Required, unless addrs or providers is set or fakecloud is enabled.
    addr: ""
    # One address for each ordinal, instead of addr.
    addrs: []
    # Requires the certificate of provider/ID. Public providers have none: their host name is checked.
    id: ""
    # Dials the provider without TLS although tls.enabled is set.
    plaintext: false
  # Named providers, beside or instead of provider. Each has addr, and optionally id, plaintext, tlsCert, tlsKey, tlsCa,
  # executeConcurrency and maxListBytes. See docs/several-providers.md.
  #   racks: {addr: racks.example.com:9000, id: racks}
  providers: {}
  dataDir: /var/lib/bigfleet-shard
  storage:
    # claim needs a default StorageClass or storageClassName. With emptyDir, the cost history and the audit log end with
    # the pod. auto is claim if the cluster has a default StorageClass at installation. It applies to fakecloud too.
    type: claim
    size: 1Gi
    storageClassName: ""
  # Each shard has a Service bigfleet-shard-ORDINAL of this type.
  service: {grpcPort: 7780, metricsPort: 8780, type: ClusterIP, annotations: {}}
  tls:
    # By default each shard has the Secret bigfleet-shard-tls-ORDINAL. A name here is the Secret of a single shard; with
    # perOrdinal it is the prefix of one Secret for each.
    secretName: ""
    perOrdinal: false
  # The HOST:PORT of `bigfleet certs keep --listen`, which renews the certificates of added clusters. The chart
  # bigfleet-stack sets it.
  certificateIssuerAddr: ""
  actuationPaused: false
  dryRun: false
  # The wait between a Create and the first Configure, such as 60s, for a provider whose Create ends before the host
  # has booted.
  configureDelay: ""
  reclaimCapFraction: 0.05
  emptyRollupGuard: true
  # A file in dataDir. Rotation keeps up to 2.3 GiB, so raise storage.size too.
  auditLog: ""
  # The fleet policy; its `format` line is optional. Empty means no limits. See docs/policy.md. Adding or removing the policy
  # restarts the shards; other changes do not. With the coordinator, fleet limits without fleet.shares are divided
  # equally between this release's shards.
  policy: {}
  # policy:
  #   fleet:
  #     # Counts on-demand and spot hosts. A limit stops purchases, and never releases a machine.
  #     limits: {dollarsPerHour: 50, machines: 100}
  #   # A cluster's entry overrides these key by key.
  #   defaults:
  #     limits: {machines: 20}
  #   clusters:
  #     prod:
  #       limits: {machines: 60, resources: {nvidia.com/gpu: 8}}
  #       preemption: {machines: 5, per: 10m, sparePinned: true}
  # Instead of policy: a ConfigMap with the whole file under the key policy.yaml. The chart adds no shares to it.
  existingPolicyConfigMap: ""
  standby:
    # Gives each shard a second pod, with its own volume and on another node, that takes over when the first fails.
    # See docs/standby.md.
    enabled: false
    # How long the standby waits for an active process that has stopped renewing its Lease. By default 15s.
    leaseDuration: ""
    # Gives Lease renewals the API server's leader-election priority. It is cluster-scoped, and needs rbac.create.
    flowSchema: true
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
  # Also offers every type of a price list: built-in for EC2 in us-east-1, or the path of a file in extraVolumes.
  prices: ""
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 512Mi}
  # Appended to the command line, where the last of a repeated flag wins.
  extraArgs: []
  extraEnv: []
  nodeSelector: {}
  tolerations: []
  affinity: {}

# The only role is for the Leases of shard.standby. Without a standby, the control plane uses no Kubernetes API.
rbac:
  create: true
serviceAccount:
  create: true
  # By default bigfleet.
  name: ""
  annotations: {}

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

# The values from here on are common to BigFleet's charts. docs/reference/charts.md describes them, and lists further ones.
enabled: true
nameOverride: ""
fullnameOverride: ""
commonLabels: {}
commonAnnotations: {}
# Keeps the pods off the nodes that BigFleet manages, so that it never waits for itself.
avoidManagedNodes: false
# Lets the pods run on system nodes with the taint CriticalAddonsOnly.
tolerateCriticalAddons: true
podLabels: {}
podAnnotations: {}
podSecurityContext: {}
securityContext: {}
topologySpreadConstraints: []
extraVolumes: []
extraVolumeMounts: []
nodeSelector: {}
tolerations: []
affinity: {}
extraEnv: []
