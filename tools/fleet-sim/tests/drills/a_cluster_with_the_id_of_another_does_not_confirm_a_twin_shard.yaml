timing: 3016
fleet: {clusters: 3, elastic: false, has_two_providers: false, is_spot: false, loss: 4, nested: false, racks: [1, 3], shards: 2, slices: []}
policy: {clusters: [{floor: 0, limit: 0}, {ceiling: 1000, floor: 0, limit: 4}, {floor: 0, limit: 3, rate: [1, 38]}, {floor: 0}], measure: Dollars}
steps:
  - [1, {Scale: {pods: 1, shard: 2}}]
  - [2, {Scale: {pods: 1, shard: 1}}]
  - [18, {Scale: {pods: 1, shard: 0}}]
  - [66, {Lie: {lie: StaleList, seconds: 17}}]
  - [70, {CrashShard: {seconds: 14, shard: 0}}]
  - [102, {SetPolicy: {clusters: [{floor: 0, limit: 0}, {ceiling: 1500, floor: 0}, {floor: 1}, {floor: 0}], measure: Cpus}}]
  - [150, {Duplicate: {cluster: 1, seconds: 740}}]
  - [162, {CrashShard: {seconds: 19, shard: 1}}]
  - [162, {CrashOperator: {seconds: 19, shard: 1}}]
  - [184, {Move: {cluster: 1, shard: 0}}]
  - [186, {ChangeLeader: {deposed_seconds: 27}}]
  - [202, {Move: {cluster: 1, shard: 1}}]
  - [207, {Twin: {ahead: 0, seconds: 30, shard: 0}}]
  - [209, {Partition: {seconds: 28, shard: 0}}]
  - [216, {Scale: {pods: 4, shard: 0}}]
  - [226, {Move: {cluster: 1, shard: 0}}]
  - [237, {CrashShard: {seconds: 7, shard: 1}}]
