# For a further cluster that runs Karpenter. The same values serve every cluster; only joinToken differs.
bootstrap: {distribution: karpenter}
# Karpenter could not buy for them in a pool that BigFleet holds.
capacityBuffers: true
# Keeps the operator off the nodes that it will manage.
avoidManagedNodes: true
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions: [{key: karpenter.sh/nodepool, operator: DoesNotExist}]
