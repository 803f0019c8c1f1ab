# A fleet policy for examples/what-if/fleet.json. See docs/policy.md.
format: bigfleet.policy/v1
fleet:
  limits: {dollarsPerHour: 50}
defaults:
  limits: {machines: 20}
  maxPriority: 1000
clusters:
  shop:
    limits:
      machines: 2
      resources: {memory: 256Gi}
    maxPriority: 1000000
    capacityTypes: [bare-metal, on-demand]
  batch:
    floor: {machines: 1}
    preemption: {machines: 5, per: 10m, sparePinned: true}
