# The values of the chart bigfleet-stack if this provider is a release of its own, karpenter-provider in bigfleet-system. For one
# release, use deploy/helm/bigfleet-stack/values-karpenter.yaml.
shard:
  # Nothing is bought or removed until a NodePool is taken over, and each pool then keeps its limits.
  dryRun: false
  provider: {addr: "karpenter-provider.bigfleet-system.svc:9000", id: karpenter-provider}
operator:
  bootstrap: {distribution: karpenter}
  pools: required
  # Karpenter could not buy for them in a pool that BigFleet holds.
  capacityBuffers: true
  defaultPool: {create: false}
# Keeps BigFleet's pods, and their volumes, off the nodes that it will manage.
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions: [{key: karpenter.sh/nodepool, operator: DoesNotExist}]
