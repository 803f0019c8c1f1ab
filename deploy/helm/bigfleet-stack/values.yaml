# This chart takes every value of the chart bigfleet (see its values.yaml), and has other defaults for some. The values
# that are common to BigFleet's charts, such as image, podLabels and podMonitor, apply to all pods.

image:
  # Required. No image is published: `cargo xtask dist --push REGISTRY/bigfleet` builds and pushes one.
  repository: ""
# This cluster's id in the fleet, for life.
clusterID: local
# Keeps the pods off the nodes that BigFleet manages, so that it never waits for itself.
avoidManagedNodes: true

shard:
  # The shard shows what it would do, and buys and removes nothing, until this is false.
  dryRun: true
  provider:
    # host:port. Without an address, the chart runs the simulated provider fakecloud.
    addr: ""
    # Requires the certificate of provider/ID, and issues it into the Secret ID-tls.
    id: ""
  storage:
    # A volume claim if the cluster has a default StorageClass, otherwise an emptyDir.
    type: auto
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 2Gi}
# The simulated provider, which runs unless the shard has an address of another.
fakecloud:
  seedProfile: none
  # The list of `bigfleet savings`: EC2 in us-east-1.
  prices: built-in
coordinator:
  # One shard does not need it.
  enabled: false

# Runs `bigfleet certs keep`, which creates a CA, the certificates and the dashboard's token as Secrets, and renews the
# certificates. Without it, create the Secrets yourself. See docs/security.md.
certs:
  enabled: true
  # A certificate is renewed after two thirds of this time.
  days: 365
  resources:
    requests: {cpu: 5m, memory: 16Mi}
    limits: {memory: 128Mi}
  extraArgs: []

# The values of the chart bigfleet-operator. This chart sets clusterID, shardAddress, shardID and tls.enabled.
operator:
  enabled: true
  bootstrap:
    # kubeadm, k3s, eks, cluster-api or karpenter. A real provider's machines need this or bootstrapTemplate to join. See docs/joining.md.
    distribution: ""

# The values of the chart bigfleet-dashboard. This chart sets its addresses and tls.enabled.
dashboard:
  enabled: true

# The values of the chart bigfleet-karpenter, the provider for clusters that run Karpenter. values-karpenter.yaml enables it.
# This chart sets clusterID, karpenter and tls.enabled, and by default the image: its own, with "-karpenter" appended.
karpenterProvider:
  enabled: false

global:
  # Tells the subcharts that this chart renders their templates. Do not change it.
  bigfleetStack: true
