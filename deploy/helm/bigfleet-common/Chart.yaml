apiVersion: v2
name: bigfleet-common
description: The templates that BigFleet's charts share
type: library
version: 0.5.0
