timing: 1799158987
fleet: {clusters: 3, elastic: false, has_two_providers: true, is_spot: false, loss: 6, nested: false, racks: [2, 2, 1], shards: 2, slices: []}
steps:
  - [25, {Scale: {pods: 2, shard: 0}}]
  - [106, {ChangeLeader: {deposed_seconds: 28}}]
  - [111, {Duplicate: {cluster: 0, seconds: 650}}]
  - [120, {CrashShard: {seconds: 21, shard: 0}}]
  - [195, {LoseDisk: {seconds: 33, shard: 0}}]
  - [203, {Move: {cluster: 0, shard: 1}}]
  - [218, {Repoint: {cluster: 0, shard: 1}}]
