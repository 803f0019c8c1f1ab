# docs/rack.md has an example.

image:
  # Required: an image with /bigfleet and the programs of your hooks. deploy/examples/rack/Dockerfile builds one.
  repository: ""
  # By default the chart's version, after a "v".
  tag: ""
  # Such as sha256:1f2e...; it takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent

# Required: the hooks and machines, as in docs/reference/inventory-file.md. A change needs no restart.
inventory: {}
# The hooks' scripts by file name, in /etc/bigfleet. They are stored in a ConfigMap, so give passwords with extraEnvFrom.
files: {}

# The volume that records which cluster has each machine. It stays when the release is uninstalled.
storage:
  size: 1Gi
  # By default the cluster's default StorageClass.
  storageClassName: ""

tls:
  # Without it, anyone who can reach the provider can run its hooks.
  enabled: true
  # Has tls.crt, tls.key and ca.crt. By default RELEASE-tls, which bigfleet-stack issues for shard.providers.NAME.id=RELEASE.
  secretName: ""

service: {type: ClusterIP, port: 9000, annotations: {}}
metricsPort: 9090
resources:
  requests: {cpu: 20m, memory: 64Mi}
  limits: {memory: 512Mi}
# Appended to the command line, where the last of a repeated flag wins.
extraArgs: []
# So that BigFleet's own pods are not preempted.
priorityClassName: system-cluster-critical
# Creates the ResourceQuota without which GKE refuses pods of a system priority class.
priorityQuota: true
serviceAccount:
  create: true
  name: ""
  annotations: {}
networkPolicy:
  enabled: true
  # The only namespace that may scrape metrics.
  monitoringNamespace: monitoring
  # Who may reach the provider. By default anyone may, and TLS admits only shards.
  peers: []
# Needs the Prometheus Operator's CRDs.
podMonitor:
  enabled: false
  interval: 30s
  labels: {}

# The values from here on are common to BigFleet's charts. docs/reference/charts.md describes them, and lists further ones.
namespace: ""
imagePullSecrets: []
# Keeps the pod off the nodes that BigFleet manages, so that it never waits for itself.
avoidManagedNodes: true
# Lets the pod run on system nodes with the taint CriticalAddonsOnly.
tolerateCriticalAddons: true
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
