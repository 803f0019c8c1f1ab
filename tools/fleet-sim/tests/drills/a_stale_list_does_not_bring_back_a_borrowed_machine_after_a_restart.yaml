timing: 1798814404
fleet: {clusters: 2, elastic: false, has_two_providers: true, is_spot: false, loss: 3, nested: false, racks: [3, 2, 3], shards: 2, slices: []}
steps:
  - [0, {Scale: {pods: 3, shard: 0}}]
  - [8, {Scale: {pods: 4, shard: 1}}]
  - [140, {Scale: {pods: 7, shard: 0}}]
  - [146, {Duplicate: {cluster: 1, seconds: 210}}]
  - [156, {CrashShard: {seconds: 12, shard: 1}}]
  - [156, {CrashOperator: {seconds: 12, shard: 1}}]
  - [173, {Freeze: {seconds: 32, shard: 1}}]
  - [186, LoseStore]
  - [200, {MoveQuota: {shard: 0}}]
  - [207, {Scale: {pods: 6, shard: 1}}]
  - [223, {Lie: {lie: StaleList, seconds: 59}}]
  - [225, {Partition: {seconds: 11, shard: 0}}]
  - [235, {CrashShard: {seconds: 6, shard: 1}}]
