timing: 1407
fleet: {clusters: 3, elastic: true, has_two_providers: false, is_spot: true, loss: 1, nested: false, racks: [3, 3, 1], shards: 2, slices: [2, 2]}
steps:
  - [10, {RaiseQuota: {shard: 1}}]
  - [17, {Scale: {pods: 1, shard: 2}}]
  - [21, {Scale: {pods: 2, shard: 0}}]
  - [30, {Scale: {pods: 5, shard: 1}}]
  - [31, {ChangeLeader: {deposed_seconds: 16}}]
  - [31, LoseStore]
  - [41, {CrashShard: {seconds: 22, shard: 1}}]
  - [43, Backup]
  - [63, {Partition: {seconds: 45, shard: 0}}]
  - [63, {Partition: {seconds: 45, shard: 1}}]
  - [143, {Scale: {pods: 4, shard: 1}}]
  - [159, {Partition: {seconds: 33, shard: 1}}]
  - [192, {Freeze: {seconds: 37, shard: 1}}]
  - [200, {Lie: {lie: EmptyList, seconds: 16}}]
  - [207, {CrashShard: {seconds: 16, shard: 0}}]
