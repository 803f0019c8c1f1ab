apiVersion: v2
name: bigfleet-stack
description: All of BigFleet in one release, with shard, operator, dashboard and certificates
type: application
version: 0.5.0
appVersion: "0.5.0"
kubeVersion: ">= 1.31.0-0"
# Packed into charts/ by `cargo xtask charts`.
dependencies:
  - {name: bigfleet-common, version: 0.5.0}
  - {name: bigfleet, version: 0.5.0}
  - {name: bigfleet-operator, version: 0.5.0, alias: operator}
  - {name: bigfleet-dashboard, version: 0.5.0, alias: dashboard}
  - {name: bigfleet-karpenter, version: 0.5.0, alias: karpenterProvider}
