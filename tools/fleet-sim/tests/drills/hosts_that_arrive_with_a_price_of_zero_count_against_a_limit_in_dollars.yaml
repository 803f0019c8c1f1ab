timing: 1799566994
fleet: {clusters: 2, elastic: true, has_two_providers: true, is_spot: false, loss: 2, nested: false, racks: [3, 1], shards: 2, slices: []}
policy: {clusters: [{ceiling: 3500, floor: 0, limit: 2}, {floor: 0, limit: 0, rate: [2, 49]}, {floor: 0}, {floor: 0}], measure: Dollars, share: 2}
steps:
  - [4, {Scale: {pods: 0, shard: 1}}]
  - [18, {CrashShard: {seconds: 21, shard: 0}}]
  - [20, {Partition: {seconds: 36, shard: 1}}]
  - [25, {Scale: {pods: 4, shard: 0}}]
  - [28, {Move: {cluster: 1, shard: 0}}]
  - [36, {Scale: {pods: 5, shard: 1}}]
  - [75, {ChangeLeader: {deposed_seconds: 28}}]
  - [106, {Lie: {lie: Prices(0), seconds: 5}}]
  - [113, {CrashShard: {seconds: 6, shard: 1}}]
  - [129, {Move: {cluster: 0, shard: 1}}]
  - [134, {CrashShard: {seconds: 24, shard: 1}}]
  - [142, {Lie: {lie: Prices(0), seconds: 82}}]
  - [149, {Move: {cluster: 0, shard: 0}}]
