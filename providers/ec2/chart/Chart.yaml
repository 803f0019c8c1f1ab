apiVersion: v2
name: bigfleet-ec2
description: An experimental BigFleet provider that launches EC2 instances for EKS clusters.
version: 0.5.0
appVersion: 0.5.0
