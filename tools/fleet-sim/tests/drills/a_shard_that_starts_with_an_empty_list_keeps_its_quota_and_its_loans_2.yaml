timing: 392
fleet: {clusters: 3, elastic: true, has_two_providers: false, is_spot: true, loss: 15, nested: false, racks: [2, 2, 1], shards: 3, slices: [3, 0, 1]}
steps:
  - [2, {Scale: {pods: 4, shard: 2}}]
  - [28, {Scale: {pods: 1, shard: 1}}]
  - [29, {Scale: {pods: 1, shard: 0}}]
  - [104, {LoseDisk: {seconds: 24, shard: 1}}]
  - [205, {Freeze: {seconds: 32, shard: 1}}]
  - [210, {Lie: {lie: EmptyList, seconds: 42}}]
  - [212, {CrashShard: {seconds: 15, shard: 2}}]
  - [219, {Scale: {pods: 2, shard: 1}}]
