apiVersion: v2
name: bigfleet-dashboard
description: BigFleet's read-only web dashboard
type: application
version: 0.5.0
appVersion: "0.5.0"
kubeVersion: ">= 1.31.0-0"
annotations:
  # What nameOverride and fullnameOverride replace.
  bigfleet.lucy.sh/prefix: bigfleet-dashboard
dependencies:
  # Packed into charts/ by `cargo xtask charts`.
  - {name: bigfleet-common, version: 0.5.0}
