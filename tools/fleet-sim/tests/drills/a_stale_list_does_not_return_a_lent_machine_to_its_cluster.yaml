timing: 3576
fleet: {clusters: 3, elastic: false, has_two_providers: false, is_spot: false, loss: 13, nested: false, racks: [2, 1, 2], shards: 3, slices: []}
policy: {clusters: [{floor: 0}, {floor: 0, limit: 3}, {floor: 0, limit: 3, rate: [1, 55]}, {floor: 0}], measure: Dollars}
steps:
  - [16, {Scale: {pods: 4, shard: 0}}]
  - [22, {Scale: {pods: 4, shard: 1}}]
  - [22, {Scale: {pods: 2, shard: 2}}]
  - [28, {Scale: {pods: 6, shard: 1}}]
  - [155, {Scale: {pods: 0, shard: 1}}]
  - [155, {CrashShard: {seconds: 25, shard: 1}}]
  - [168, {SetPolicy: {clusters: [{floor: 0, limit: 4, rate: [1, 64]}, {ceiling: 2500, floor: 0}, {floor: 0, limit: 2}, {floor: 0}], measure: Machines}}]
  - [181, {CrashOperator: {seconds: 26, shard: 0}}]
  - [184, LoseStore]
  - [199, {CrashOperator: {seconds: 11, shard: 0}}]
  - [199, {Lie: {lie: StaleList, seconds: 18}}]
