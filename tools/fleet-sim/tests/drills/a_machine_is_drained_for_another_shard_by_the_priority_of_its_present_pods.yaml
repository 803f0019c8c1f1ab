timing: 3584
fleet: {clusters: 2, elastic: false, has_two_providers: false, is_spot: false, loss: 4, nested: true, racks: [2, 3], shards: 2, slices: []}
policy: {clusters: [{ceiling: 1500, floor: 0}, {floor: 0}, {floor: 0}, {floor: 0}], measure: Cpus}
steps:
  - [15, {Partition: {seconds: 1, shard: 0}}]
  - [19, {Scale: {pods: 4, shard: 1}}]
  - [19, {Partition: {seconds: 21, shard: 0}}]
  - [21, {Partition: {seconds: 39, shard: 0}}]
  - [21, {Partition: {seconds: 39, shard: 1}}]
  - [21, {Runaway: {cluster: 1, pods: 6}}]
  - [26, {Scale: {pods: 4, shard: 0}}]
  - [26, {LoseDisk: {seconds: 32, shard: 1}}]
  - [79, {Runaway: {cluster: 1, pods: 0}}]
  - [87, {LoseDisk: {seconds: 14, shard: 0}}]
  - [123, {SetPolicy: {clusters: [{floor: 0, rate: [2, 50]}, {floor: 2}, {floor: 0}, {floor: 0}], measure: Dollars}}]
  - [175, {SetPolicy: {clusters: [{floor: 0, limit: 3}, {floor: 1, limit: 2}, {floor: 0}, {floor: 0}], measure: Machines}}]
  - [205, {CrashShard: {seconds: 34, shard: 1}}]
