timing: 1798809100
fleet: {clusters: 3, elastic: false, has_two_providers: true, is_spot: false, loss: 11, nested: false, racks: [3, 2, 2], shards: 2, slices: []}
policy: {clusters: [{ceiling: 1000, floor: 0, limit: 0}, {floor: 0}, {floor: 0, limit: 3, rate: [1, 39]}, {floor: 0}], measure: Machines}
steps:
  - [10, {Scale: {pods: 6, shard: 1}}]
  - [25, {Scale: {pods: 2, shard: 2}}]
  - [29, {Scale: {pods: 6, shard: 0}}]
  - [32, {CrashOperator: {seconds: 22, shard: 0}}]
  - [34, LoseStore]
  - [66, {Freeze: {seconds: 20, shard: 1}}]
  - [67, {Runaway: {cluster: 1, pods: 8}}]
  - [71, {CrashShard: {seconds: 7, shard: 0}}]
  - [77, {CrashShard: {seconds: 38, shard: 0}}]
  - [106, {ChangeLeader: {deposed_seconds: 27}}]
  - [126, {Runaway: {cluster: 1, pods: 0}}]
  - [177, {SetPolicy: {clusters: [{ceiling: 4000, floor: 0}, {floor: 0, limit: 2, rate: [1, 42]}, {ceiling: 3500, floor: 0, limit: 1}, {floor: 0}], measure: Cpus, share: 3}}]
  - [210, {CrashShard: {seconds: 26, shard: 0}}]
