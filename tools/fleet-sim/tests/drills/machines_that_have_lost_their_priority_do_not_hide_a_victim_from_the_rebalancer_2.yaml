timing: 1798809259
fleet: {clusters: 3, elastic: false, has_two_providers: true, is_spot: false, loss: 6, nested: false, racks: [3, 2], shards: 2, slices: []}
steps:
  - [0, {Scale: {pods: 3, shard: 0}}]
  - [19, {CrashShard: {seconds: 4, shard: 1}}]
  - [21, {Scale: {pods: 3, shard: 2}}]
  - [25, {CrashOperator: {seconds: 25, shard: 1}}]
  - [29, {Scale: {pods: 3, shard: 1}}]
  - [50, {MoveQuota: {shard: 0}}]
  - [67, {CrashOperator: {seconds: 39, shard: 1}}]
  - [97, {CrashShard: {seconds: 3, shard: 0}}]
  - [97, {CrashOperator: {seconds: 3, shard: 2}}]
  - [102, LoseStore]
  - [117, {MoveQuota: {shard: 0}}]
  - [130, {CrashShard: {seconds: 25, shard: 0}}]
  - [138, LoseStore]
  - [147, {CrashShard: {seconds: 5, shard: 0}}]
  - [201, {ChangeLeader: {deposed_seconds: 22}}]
