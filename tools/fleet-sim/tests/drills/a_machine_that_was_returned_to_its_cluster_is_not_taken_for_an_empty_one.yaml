timing: 25
fleet: {clusters: 3, elastic: true, has_two_providers: false, is_spot: false, loss: 9, nested: false, racks: [3, 2], shards: 2, slices: [1, 3]}
steps:
  - [6, {Scale: {pods: 3, shard: 0}}]
  - [8, {Scale: {pods: 2, shard: 2}}]
  - [14, {Scale: {pods: 3, shard: 1}}]
  - [41, {Partition: {seconds: 7, shard: 1}}]
  - [55, LoseStore]
  - [65, {CrashShard: {seconds: 11, shard: 0}}]
  - [100, {ChangeLeader: {deposed_seconds: 28}}]
  - [144, {Partition: {seconds: 31, shard: 1}}]
  - [153, {Scale: {pods: 2, shard: 1}}]
  - [187, {CrashShard: {seconds: 19, shard: 1}}]
  - [240, {Freeze: {seconds: 36, shard: 1}}]
