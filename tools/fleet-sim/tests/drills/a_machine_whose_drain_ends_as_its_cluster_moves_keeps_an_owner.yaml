timing: 4514
fleet: {clusters: 4, elastic: false, has_two_providers: false, is_spot: false, loss: 8, nested: false, racks: [1, 2, 1, 2], shards: 3, slices: []}
steps:
  - [17, {Scale: {pods: 3, shard: 3}}]
  - [18, {Scale: {pods: 3, shard: 0}}]
  - [18, {Scale: {pods: 1, shard: 1}}]
  - [25, {Scale: {pods: 0, shard: 2}}]
  - [136, {Scale: {pods: 2, shard: 0}}]
  - [163, {Move: {cluster: 0, shard: 2}}]
  - [169, {Freeze: {seconds: 23, shard: 1}}]
  - [190, {Move: {cluster: 0, shard: 1}}]
  - [193, {CrashShard: {seconds: 5, shard: 1}}]
  - [227, {LoseDisk: {seconds: 10, shard: 2}}]
