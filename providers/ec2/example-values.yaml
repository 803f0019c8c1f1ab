# The values of docs/eks.md. Replace the region, the launch template and the subnets with yours.
providerName: bigfleet-prod
region: us-east-1
interruptionQueue: bigfleet-prod
nodeClasses:
  - name: general
    cluster: prod
    launchTemplate: eks-nodes
    subnets: [subnet-aaaa, subnet-bbbb]
    instanceTypes: [c6i.*, m6i.*, r6i.*]
    capacityTypes: [on-demand, spot]
    maxMachines: 10
