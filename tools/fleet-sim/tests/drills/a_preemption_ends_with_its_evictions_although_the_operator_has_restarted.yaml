timing: 1798810802
fleet: {clusters: 2, elastic: true, has_two_providers: false, is_spot: true, loss: 8, nested: false, racks: [2, 3], shards: 2, slices: [3, 2]}
steps:
  - [0, {Scale: {pods: 2, shard: 0}}]
  - [26, {Scale: {pods: 4, shard: 1}}]
  - [29, {Scale: {pods: 4, shard: 0}}]
  - [75, {Duplicate: {cluster: 1, seconds: 810}}]
  - [79, {Scale: {pods: 1, shard: 0}}]
  - [87, {CrashOperator: {seconds: 5, shard: 1}}]
  - [155, {RaiseQuota: {shard: 0}}]
  - [204, {CrashShard: {seconds: 25, shard: 1}}]
  - [207, {CrashOperator: {seconds: 25, shard: 1}}]
  - [207, {Interrupt: {cluster: 1, has_notice: true}}]
  - [235, {CrashShard: {seconds: 30, shard: 0}}]
  - [238, LoseStore]
