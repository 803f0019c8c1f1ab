timing: 3138
fleet: {clusters: 2, elastic: false, has_two_providers: false, is_spot: false, loss: 1, nested: false, racks: [1, 3], shards: 2, slices: []}
policy: {clusters: [{ceiling: 1500, floor: 0, rate: [1, 70]}, {ceiling: 3500, floor: 0, limit: 0, rate: [1, 52]}, {floor: 0}, {floor: 0}], measure: Dollars}
steps:
  - [6, {Scale: {pods: 2, shard: 1}}]
  - [10, {Scale: {pods: 4, shard: 0}}]
  - [38, {SetPolicy: {clusters: [{floor: 0}, {ceiling: 2000, floor: 0, limit: 4}, {floor: 0}, {floor: 0}], measure: Cpus}}]
  - [45, {CrashShard: {seconds: 2, shard: 0}}]
  - [45, {CrashOperator: {seconds: 2, shard: 0}}]
  - [49, {Duplicate: {cluster: 0, seconds: 290}}]
  - [56, LoseStore]
  - [57, {CrashOperator: {seconds: 30, shard: 0}}]
  - [85, {Scale: {pods: 5, shard: 1}}]
  - [103, {CrashShard: {seconds: 6, shard: 1}}]
  - [108, {Scale: {pods: 5, shard: 1}}]
  - [154, {CrashShard: {seconds: 25, shard: 0}}]
  - [208, {SetPolicy: {clusters: [{floor: 0}, {floor: 0, limit: 4}, {floor: 0}, {floor: 0}], measure: Cpus}}]
