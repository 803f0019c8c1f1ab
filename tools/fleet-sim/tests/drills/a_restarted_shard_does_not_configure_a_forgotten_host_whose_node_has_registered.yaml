timing: 1798967675
fleet: {clusters: 2, elastic: true, has_two_providers: false, is_spot: true, loss: 5, nested: false, racks: [3, 2, 1], shards: 2, slices: [0, 2]}
policy: {clusters: [{floor: 0}, {floor: 0, rate: [2, 57]}, {floor: 0}, {floor: 0}], measure: Dollars}
steps:
  - [16, {RaiseQuota: {shard: 0}}]
  - [25, {Scale: {pods: 3, shard: 0}}]
  - [26, {Scale: {pods: 1, shard: 1}}]
  - [33, {CrashShard: {seconds: 4, shard: 1}}]
  - [35, LoseStore]
  - [91, {CrashShard: {seconds: 4, shard: 0}}]
  - [99, {Scale: {pods: 7, shard: 0}}]
  - [102, {ChangeLeader: {deposed_seconds: 8}}]
  - [122, {Partition: {seconds: 26, shard: 1}}]
  - [152, {Partition: {seconds: 8, shard: 0}}]
  - [159, {CrashShard: {seconds: 28, shard: 1}}]
  - [188, {Freeze: {seconds: 24, shard: 0}}]
  - [203, {ChangeLeader: {deposed_seconds: 30}}]
  - [215, {CrashOperator: {seconds: 5, shard: 0}}]
  - [235, {CrashOperator: {seconds: 8, shard: 0}}]
  - [236, {MoveQuota: {shard: 0}}]
