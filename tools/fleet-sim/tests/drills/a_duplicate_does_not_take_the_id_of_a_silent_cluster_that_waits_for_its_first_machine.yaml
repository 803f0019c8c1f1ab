timing: 1700002595
fleet: {clusters: 3, elastic: true, has_two_providers: false, is_spot: true, loss: 10, nested: false, racks: [1, 2], shards: 2, slices: [2, 1]}
steps:
  - [5, {Scale: {pods: 3, shard: 2}}]
  - [16, {Scale: {pods: 2, shard: 1}}]
  - [21, {Scale: {pods: 2, shard: 0}}]
  - [41, {Freeze: {seconds: 24, shard: 0}}]
  - [94, LoseStore]
  - [164, LoseStore]
  - [193, {Scale: {pods: 1, shard: 0}}]
  - [225, {Duplicate: {cluster: 2, seconds: 800}}]
  - [227, {CrashOperator: {seconds: 20, shard: 2}}]
  - [240, {Scale: {pods: 0, shard: 0}}]
