# By default the coordinator of the chart `bigfleet` in the same namespace. It lists the shards.
coordinatorAddr: ""
# Shards as host:port. If there are any, the default coordinator is not used.
shardAddrs: []
# For a link on the About screen.
grafanaUrl: ""
basePath: /

tls:
  # Mutual TLS towards shards and coordinator.
  enabled: true
  # A readonly certificate, as `bigfleet certs readonly` makes it.
  secretName: bigfleet-dashboard-tls

auth:
  # token, proxy, mtls, or none. With none, whoever reaches the Service can read the fleet.
  mode: token
  # For token: a Secret with the key `token`. A change needs a restart.
  tokenSecretName: bigfleet-dashboard-token
  # For proxy: the header that names the user.
  proxyHeader: X-Forwarded-User
  # For mtls: a Secret with the server's tls.crt and tls.key, and the viewers' ca.crt.
  serverSecretName: ""
# Addresses or CIDRs of the proxy or ingress controller, whose X-Forwarded headers are believed.
trustedProxies: []

service:
  type: ClusterIP
  port: 8080
  # The name of a port of extraContainers, to put the Service in front of a sidecar such as oauth2-proxy.
  targetPort: http
  annotations: {}
ingress:
  enabled: false
  className: ""
  host: ""
  annotations: {}
  # Without it, the token crosses the network in plaintext.
  tlsSecretName: ""
extraContainers: []

replicas: 1
port: 8080
metricsPort: 8781
resources:
  requests: {cpu: 50m, memory: 128Mi}
  limits: {memory: 1Gi}
# Appended to the command line, where the last of a repeated flag wins.
extraArgs: []
extraEnv: []
nodeSelector: {}
tolerations: []
affinity: {}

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
priorityClassName: ""
# Creates the ResourceQuota without which GKE refuses pods of a system priority class.
priorityQuota: true

# The dashboard uses no Kubernetes API. By default an account is created only if it has annotations.
serviceAccount:
  create: null
  name: ""
  annotations: {}

networkPolicy:
  enabled: true
  # The only namespace that may scrape metrics.
  monitoringNamespace: monitoring
  # NetworkPolicy peers that may reach the dashboard, such as an ingress controller; by default all.
  peers: []

# Needs the Prometheus Operator's CRDs.
podMonitor:
  enabled: false
  interval: 30s
  labels: {}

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
