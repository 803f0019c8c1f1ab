# A cluster shrinks. Machines leave in small portions, wait in case somebody wants them, and are then given back.
#
# The reclaim cap lets two of eight machines go in a cycle, the most expensive first; a spot machine is kept Idle for 20 seconds
# here, an on-demand machine for 40, bare metal for ever.
format: bigfleet.scenario/v1
name: scale down
dwell: {drain: 1, delete: 1}
policy:
  reclaimCapFraction: 0.25
  idleHoldSeconds: {onDemand: 40, spot: 20}
fleet:
- count: 3
  machine:
    id: spot-{i}
    state: MACHINE_STATE_IDLE
    capacityType: CAPACITY_TYPE_SPOT
    pricePerHour: 0.2
    interruptionProbability: 0.05
    resources: {resources: {cpu: "8"}}
- count: 3
  machine:
    id: on-demand-{i}
    state: MACHINE_STATE_IDLE
    capacityType: CAPACITY_TYPE_ON_DEMAND
    pricePerHour: 0.5
    resources: {resources: {cpu: "8"}}
- count: 2
  machine:
    id: metal-{i}
    state: MACHINE_STATE_IDLE
    capacityType: CAPACITY_TYPE_BARE_METAL
    resources: {resources: {cpu: "8"}}
steps:
- rollup: {clusterId: shop, needs: [{aggregateResources: {cpu: "64"}, minUnit: {cpu: "1"}, priority: 10}]}
- cycles: 2
- rollup: {clusterId: shop, needs: [{aggregateResources: {cpu: "8"}, minUnit: {cpu: "1"}, priority: 10}]}
- cycles: 14
expect:
- {from: 1, to: 1, kinds: [Bootstrap], actions: 8}
- {from: 3, to: 3, kinds: [Reclaim], actions: 2}
- {kinds: [Reclaim], actions: 7}
- {kinds: [Delete], actions: 6}
- {byState: {Configured: 1, Idle: 1, Speculative: 6}, configured: {shop: 1}}
