timing: 257
fleet: {clusters: 2, elastic: false, has_two_providers: false, is_spot: false, loss: 1, nested: true, racks: [3, 1, 3], shards: 2, slices: []}
steps:
  - [16, {Scale: {pods: 1, shard: 0}}]
  - [26, {Scale: {pods: 5, shard: 1}}]
  - [64, Backup]
  - [71, {CrashOperator: {seconds: 34, shard: 0}}]
  - [75, LoseStore]
  - [83, {CrashOperator: {seconds: 16, shard: 1}}]
  - [89, {CrashShard: {seconds: 1, shard: 0}}]
  - [91, {Lie: {lie: PartialList, seconds: 67}}]
  - [93, {CrashShard: {seconds: 17, shard: 1}}]
  - [94, {ChangeLeader: {deposed_seconds: 13}}]
  - [235, {ChangeLeader: {deposed_seconds: 3}}]
