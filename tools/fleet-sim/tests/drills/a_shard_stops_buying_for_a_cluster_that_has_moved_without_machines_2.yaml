timing: 3277
fleet: {clusters: 3, elastic: true, has_two_providers: false, is_spot: false, loss: 12, nested: false, racks: [2, 3], shards: 2, slices: []}
policy: {clusters: [{ceiling: 1500, floor: 0}, {floor: 0, rate: [2, 60]}, {floor: 0, limit: 3, rate: [2, 61]}, {floor: 0}], measure: Machines}
steps:
  - [0, {Scale: {pods: 4, shard: 0}}]
  - [15, {ChangeLeader: {deposed_seconds: 23}}]
  - [28, {Scale: {pods: 1, shard: 1}}]
  - [28, {Scale: {pods: 2, shard: 2}}]
  - [32, {RaiseQuota: {shard: 0}}]
  - [40, Backup]
  - [45, {Repoint: {cluster: 2, shard: 1}}]
  - [51, {Move: {cluster: 2, shard: 1}}]
  - [59, {ChangeLeader: {deposed_seconds: 18}}]
  - [72, {Move: {cluster: 2, shard: 1}}]
  - [76, {Scale: {pods: 2, shard: 0}}]
  - [105, {Scale: {pods: 2, shard: 0}}]
  - [112, {Twin: {ahead: 0, seconds: 12, shard: 1}}]
  - [131, {Scale: {pods: 0, shard: 1}}]
  - [136, {FillDisk: {seconds: 6, shard: 1}}]
  - [162, {Scale: {pods: 1, shard: 1}}]
  - [164, {Scale: {pods: 1, shard: 0}}]
  - [168, {Scale: {pods: 1, shard: 1}}]
  - [177, {ChangeLeader: {deposed_seconds: 4}}]
  - [206, {Restore: {trust_shards: true}}]
