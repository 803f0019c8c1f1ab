apiVersion: v2
name: bigfleet-unschedulable-pod-controller
description: BigFleet's pod controller, which turns pods into CapacityRequests
type: application
version: 0.1.0
appVersion: "0.1.0"
kubeVersion: ">= 1.31.0-0"
