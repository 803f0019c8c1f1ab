timing: 2682
fleet: {clusters: 3, elastic: true, has_two_providers: false, is_spot: true, loss: 11, nested: false, racks: [3, 3, 3], shards: 3, slices: []}
steps:
  - [3, {Scale: {pods: 3, shard: 1}}]
  - [5, {Scale: {pods: 4, shard: 2}}]
  - [24, {Scale: {pods: 2, shard: 0}}]
  - [40, {Lie: {lie: PartialList, seconds: 75}}]
  - [136, LoseStore]
  - [148, {CrashShard: {seconds: 14, shard: 0}}]
  - [148, {CrashOperator: {seconds: 14, shard: 0}}]
  - [174, {Scale: {pods: 7, shard: 2}}]
  - [192, {ChangeLeader: {deposed_seconds: 3}}]
  - [222, {Interrupt: {cluster: 2, has_notice: true}}]
  - [225, {CrashOperator: {seconds: 27, shard: 2}}]
  - [226, {Freeze: {seconds: 17, shard: 2}}]
  - [237, {Scale: {pods: 2, shard: 0}}]
