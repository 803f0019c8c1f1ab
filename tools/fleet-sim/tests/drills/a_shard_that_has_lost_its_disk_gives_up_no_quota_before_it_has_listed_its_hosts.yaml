timing: 1998
fleet: {clusters: 2, elastic: true, has_two_providers: false, is_spot: true, loss: 4, nested: false, racks: [1, 2, 2], shards: 2, slices: [1, 1]}
policy: {clusters: [{floor: 0, limit: 1}, {floor: 1, rate: [1, 54]}, {floor: 0}, {floor: 0}], measure: Cpus}
steps:
  - [9, {Scale: {pods: 0, shard: 0}}]
  - [10, {Scale: {pods: 4, shard: 0}}]
  - [23, {LoseDisk: {seconds: 35, shard: 0}}]
  - [27, {Scale: {pods: 2, shard: 1}}]
  - [30, {Scale: {pods: 4, shard: 0}}]
  - [30, {Scale: {pods: 6, shard: 1}}]
  - [50, {Lie: {lie: EmptyList, seconds: 58}}]
  - [65, {CrashOperator: {seconds: 30, shard: 1}}]
  - [71, {ChangeLeader: {deposed_seconds: 19}}]
  - [97, {SetPolicy: {clusters: [{floor: 0, limit: 4, rate: [1, 60]}, {floor: 0}, {floor: 0}, {floor: 0}], measure: Cpus}}]
  - [99, {EmptyCoordinator: {seconds: 15}}]
  - [142, {CrashShard: {seconds: 19, shard: 1}}]
  - [189, {ChangeLeader: {deposed_seconds: 15}}]
  - [194, {MoveQuota: {shard: 1}}]
  - [199, {ChangeLeader: {deposed_seconds: 8}}]
  - [213, {LoseDisk: {seconds: 39, shard: 1}}]
  - [221, {Scale: {pods: 2, shard: 1}}]
  - [228, {Runaway: {cluster: 0, pods: 6}}]
  - [237, {MoveQuota: {shard: 1}}]
