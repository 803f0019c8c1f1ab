timing: 1798877752
fleet: {clusters: 2, elastic: true, has_two_providers: false, is_spot: true, loss: 10, nested: false, racks: [3, 1, 3], shards: 2, slices: [2, 2]}
policy: {clusters: [{floor: 0}, {floor: 0, limit: 1}, {floor: 0}, {floor: 0}], measure: Machines, share: 3}
steps:
  - [8, {Scale: {pods: 2, shard: 1}}]
  - [23, {Scale: {pods: 6, shard: 0}}]
  - [33, Backup]
  - [52, {Scale: {pods: 0, shard: 0}}]
  - [65, {SetPolicy: {clusters: [{floor: 0, limit: 3, rate: [1, 55]}, {ceiling: 1500, floor: 0, limit: 0}, {floor: 0}, {floor: 0}], measure: Cpus, share: 1}}]
  - [69, {FillDisk: {seconds: 38, shard: 1}}]
  - [92, {CrashShard: {seconds: 4, shard: 0}}]
  - [96, {Interrupt: {cluster: 0, has_notice: true}}]
  - [107, {CrashShard: {seconds: 9, shard: 0}}]
  - [156, {ChangeLeader: {deposed_seconds: 16}}]
  - [167, LoseStore]
  - [176, {Scale: {pods: 4, shard: 1}}]
  - [182, {Scale: {pods: 1, shard: 0}}]
  - [191, {Scale: {pods: 6, shard: 1}}]
  - [193, {Lie: {lie: Prices(100), seconds: 54}}]
  - [206, {CrashShard: {seconds: 8, shard: 1}}]
  - [222, {RaiseQuota: {shard: 1}}]
  - [222, {Partition: {seconds: 51, shard: 0}}]
  - [222, {Partition: {seconds: 51, shard: 1}}]
  - [240, {ChangeLeader: {deposed_seconds: 33}}]
