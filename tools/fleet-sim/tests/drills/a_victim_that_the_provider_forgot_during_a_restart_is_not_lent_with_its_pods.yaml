timing: 1700003710
fleet: {clusters: 2, elastic: true, has_two_providers: true, is_spot: false, loss: 7, nested: true, racks: [3, 1], shards: 2, slices: []}
policy: {clusters: [{floor: 0, limit: 1}, {floor: 0, limit: 4}, {floor: 0}, {floor: 0}], measure: Dollars}
steps:
  - [4, {Scale: {pods: 0, shard: 1}}]
  - [11, Backup]
  - [19, {Scale: {pods: 3, shard: 0}}]
  - [20, {SetPolicy: {clusters: [{floor: 0}, {floor: 0, rate: [1, 66]}, {floor: 0}, {floor: 0}], measure: Machines}}]
  - [37, {Scale: {pods: 1, shard: 0}}]
  - [40, {Partition: {seconds: 11, shard: 1}}]
  - [65, {Scale: {pods: 4, shard: 0}}]
  - [65, {Partition: {seconds: 36, shard: 0}}]
  - [85, {ChangeLeader: {deposed_seconds: 15}}]
  - [116, {Scale: {pods: 3, shard: 1}}]
  - [122, {FillDisk: {seconds: 39, shard: 1}}]
  - [128, LoseStore]
  - [160, {FillDisk: {seconds: 35, shard: 1}}]
  - [184, {MoveQuota: {shard: 1}}]
  - [190, {CrashShard: {seconds: 8, shard: 1}}]
  - [192, {Scale: {pods: 5, shard: 1}}]
  - [203, {Partition: {seconds: 30, shard: 0}}]
  - [218, {Partition: {seconds: 47, shard: 0}}]
  - [218, {Partition: {seconds: 47, shard: 1}}]
  - [220, {Freeze: {seconds: 20, shard: 1}}]
