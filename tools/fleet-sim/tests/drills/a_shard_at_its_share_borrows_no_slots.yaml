timing: 541
fleet: {clusters: 3, elastic: true, has_two_providers: false, is_spot: false, loss: 1, nested: true, racks: [3, 3], shards: 2, slices: []}
policy: {clusters: [{floor: 0, limit: 1, rate: [2, 57]}, {floor: 2, limit: 4, rate: [1, 50]}, {floor: 0, rate: [2, 66]}, {floor: 0}], measure: Cpus, share: 1}
steps:
  - [1, {Scale: {pods: 2, shard: 2}}]
  - [22, {Scale: {pods: 5, shard: 0}}]
  - [30, {Scale: {pods: 4, shard: 1}}]
  - [39, {CrashShard: {seconds: 9, shard: 1}}]
  - [46, {Twin: {ahead: 87, seconds: 48, shard: 1}}]
  - [68, {Partition: {seconds: 10, shard: 1}}]
  - [76, {ChangeLeader: {deposed_seconds: 33}}]
  - [121, {SetPolicy: {clusters: [{floor: 0, limit: 0, rate: [1, 68]}, {floor: 0, limit: 4, rate: [2, 33]}, {ceiling: 1000, floor: 0, limit: 0}, {floor: 0}], measure: Machines, share: 3}}]
  - [149, Backup]
  - [150, {Restore: {trust_shards: true}}]
  - [225, {CrashShard: {seconds: 35, shard: 0}}]
