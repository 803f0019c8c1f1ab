timing: 1700001849
fleet: {clusters: 4, elastic: true, has_two_providers: true, is_spot: true, loss: 3, nested: false, racks: [1, 1, 1, 1], shards: 3, slices: []}
policy: {clusters: [{floor: 0}, {ceiling: 500, floor: 2}, {ceiling: 2500, floor: 0, limit: 3}, {ceiling: 2000, floor: 1, rate: [2, 31]}], measure: Machines}
steps:
  - [3, {Scale: {pods: 1, shard: 1}}]
  - [4, {Scale: {pods: 3, shard: 3}}]
  - [8, {Scale: {pods: 1, shard: 0}}]
  - [8, {Scale: {pods: 2, shard: 2}}]
  - [25, {ChangeLeader: {deposed_seconds: 16}}]
  - [30, {CrashOperator: {seconds: 19, shard: 0}}]
  - [32, {ChangeLeader: {deposed_seconds: 6}}]
  - [49, LoseStore]
  - [58, {SetPolicy: {clusters: [{ceiling: 3000, floor: 0, limit: 4}, {ceiling: 1000, floor: 0}, {floor: 0, limit: 0, rate: [2, 55]}, {floor: 0, limit: 2}], measure: Machines}}]
  - [62, Backup]
  - [82, {RaiseQuota: {shard: 0}}]
  - [112, {ChangeLeader: {deposed_seconds: 23}}]
  - [120, {RaiseQuota: {shard: 2}}]
  - [133, {Freeze: {seconds: 11, shard: 1}}]
  - [142, {CrashShard: {seconds: 32, shard: 0}}]
  - [163, {Scale: {pods: 5, shard: 1}}]
  - [199, {Partition: {seconds: 15, shard: 0}}]
  - [209, {RaiseQuota: {shard: 2}}]
  - [214, {SetPolicy: {clusters: [{ceiling: 500, floor: 2, rate: [2, 63]}, {ceiling: 1000, floor: 0, limit: 1}, {floor: 0}, {floor: 0}], measure: Cpus}}]
  - [239, {Duplicate: {cluster: 0, seconds: 750}}]
