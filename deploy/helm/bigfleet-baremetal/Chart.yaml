apiVersion: v2
name: bigfleet-baremetal
description: A BigFleet provider for the machines of an inventory, which your hooks power on and join
type: application
version: 0.5.0
appVersion: "0.5.0"
kubeVersion: ">= 1.31.0-0"
annotations:
  # What nameOverride and fullnameOverride replace.
  bigfleet.lucy.sh/prefix: bigfleet-baremetal
dependencies:
  # Packed into charts/ by `cargo xtask charts`.
  - {name: bigfleet-common, version: 0.5.0}
