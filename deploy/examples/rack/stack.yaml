# Values of the chart bigfleet-stack that add the release `rack` of bigfleet-baremetal. See docs/rack.md.
shard:
  providers:
    rack: {addr: "rack.bigfleet-system.svc:9000", id: rack}
operator:
  bootstrap:
    providers: [default, rack]
    byProvider:
      rack:
        eksHybrid:
          clusterName: prod
          region: us-east-1
          trustAnchorArn: arn:aws:rolesanywhere:us-east-1:111122223333:trust-anchor/ID
          profileArn: arn:aws:rolesanywhere:us-east-1:111122223333:profile/ID
          roleArn: arn:aws:iam::111122223333:role/AmazonEKSHybridNodesRole
