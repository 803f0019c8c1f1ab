timing: 1798813644
fleet: {clusters: 3, elastic: true, has_two_providers: true, is_spot: false, loss: 9, nested: false, racks: [3, 3, 1], shards: 3, slices: []}
policy: {clusters: [{ceiling: 4000, floor: 0}, {floor: 0, rate: [2, 69]}, {floor: 0, limit: 4}, {floor: 0}], measure: Dollars, share: 1}
steps:
  - [0, {Scale: {pods: 5, shard: 0}}]
  - [20, {Scale: {pods: 3, shard: 2}}]
  - [30, {Scale: {pods: 1, shard: 1}}]
  - [40, Backup]
  - [45, {Duplicate: {cluster: 2, seconds: 550}}]
  - [47, {Partition: {seconds: 20, shard: 0}}]
  - [49, {CrashShard: {seconds: 40, shard: 0}}]
  - [50, {SetPolicy: {clusters: [{ceiling: 1000, floor: 2}, {floor: 0, limit: 2}, {floor: 0, limit: 2}, {floor: 0}], measure: Cpus}}]
  - [100, {Freeze: {seconds: 35, shard: 0}}]
  - [122, Backup]
  - [148, {Restore: {trust_shards: false}}]
  - [158, {Runaway: {cluster: 0, pods: 8}}]
  - [165, {Lie: {lie: EmptyList, seconds: 87}}]
  - [199, {Restore: {trust_shards: false}}]
  - [199, {Twin: {ahead: 69, seconds: 26, shard: 2}}]
  - [226, {Runaway: {cluster: 0, pods: 0}}]
  - [227, {Move: {cluster: 2, shard: 1}}]
  - [237, {SetPolicy: {clusters: [{ceiling: 2500, floor: 1, rate: [2, 66]}, {ceiling: 3000, floor: 2}, {floor: 0, rate: [1, 54]}, {floor: 0}], measure: Machines}}]
