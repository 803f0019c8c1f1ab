timing: 1798815371
fleet: {clusters: 3, elastic: false, has_two_providers: false, is_spot: false, loss: 9, nested: false, racks: [2, 2, 2], shards: 3, slices: []}
steps:
  - [13, {Scale: {pods: 3, shard: 1}}]
  - [22, {Scale: {pods: 0, shard: 0}}]
  - [27, {Scale: {pods: 5, shard: 2}}]
  - [49, {Twin: {ahead: 49, seconds: 50, shard: 0}}]
  - [55, {Twin: {ahead: 0, seconds: 36, shard: 2}}]
  - [75, {LoseDisk: {seconds: 11, shard: 0}}]
  - [89, {Scale: {pods: 2, shard: 1}}]
  - [96, {EmptyCoordinator: {seconds: 35}}]
