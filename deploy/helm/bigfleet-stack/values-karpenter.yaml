# For a cluster that runs Karpenter. See docs/karpenter.md.
shard:
  # Nothing is bought or removed until a NodePool is taken over, and each pool then keeps its limits.
  dryRun: false
karpenterProvider: {enabled: true}
operator:
  bootstrap: {distribution: karpenter}
  # Karpenter could not buy for them in a pool that BigFleet holds.
  capacityBuffers: true
# Keeps BigFleet's pods, and their volumes, off the nodes that it will manage.
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions: [{key: karpenter.sh/nodepool, operator: DoesNotExist}]
