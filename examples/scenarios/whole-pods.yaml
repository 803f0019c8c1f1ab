# Three pods of 5 CPUs need three machines of 8, although their sum would fit on two.
#
# The scenario plays the operator: it lists the pods as a unit until their nodes have joined, and from then on reports how
# each node is used. Only the node that becomes empty is reclaimed.
format: bigfleet.scenario/v1
name: whole pods
dwell: {create: [1, 3], configure: 1, drain: 1}
fleet:
- count: 6
  machine:
    id: vm-{i}
    state: MACHINE_STATE_SPECULATIVE
    capacityType: CAPACITY_TYPE_ON_DEMAND
    pricePerHour: 0.4
    resources: {resources: {cpu: "8"}}
steps:
- rollup:
    clusterId: shop
    needs:
    - units: [{resources: {cpu: "5"}, count: 3}]
- cycles: 8
- rollup:
    clusterId: shop
    needs:
    - {byUnits: true, aggregateResources: {cpu: "10"}}
    nodeReport:
      nodes:
      - {machineId: vm-0, use: USE_BUSY}
      - {machineId: vm-1, use: USE_EMPTY}
      - {machineId: vm-2, use: USE_BUSY}
- cycles: 3
expect:
- {kinds: [Provision], actions: 3}
- {kinds: [Reclaim], actions: 1}
- {configured: {shop: 2}, shortfalls: 0}
