apiVersion: v2
name: bigfleet-karpenter
description: A BigFleet provider whose hosts are NodeClaims, which Karpenter launches. It needs no cloud credentials.
version: 0.4.0
appVersion: 0.4.0
