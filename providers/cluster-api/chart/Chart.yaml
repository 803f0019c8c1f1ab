apiVersion: v2
name: bigfleet-cluster-api
description: A BigFleet provider that launches Cluster API Machines. Install it in the management cluster.
version: 0.5.0
appVersion: 0.5.0
