timing: 1798930136
fleet: {clusters: 3, elastic: false, has_two_providers: true, is_spot: false, loss: 14, nested: false, racks: [3, 3, 2, 1], shards: 3, slices: []}
policy: {clusters: [{ceiling: 3000, floor: 0, limit: 1}, {floor: 1}, {floor: 0}, {floor: 0}], measure: Cpus}
steps:
  - [1, {Scale: {pods: 3, shard: 0}}]
  - [10, {Scale: {pods: 0, shard: 2}}]
  - [20, {Scale: {pods: 3, shard: 1}}]
  - [23, {CrashOperator: {seconds: 9, shard: 0}}]
  - [33, {HandOver: {rack: 3, shard: 1}}]
  - [94, {ChangeLeader: {deposed_seconds: 20}}]
  - [140, {HandOver: {rack: 2, shard: 1}}]
  - [151, AbortTransfer]
  - [151, {Lie: {lie: PartialList, seconds: 67}}]
  - [155, {ChangeLeader: {deposed_seconds: 20}}]
  - [165, {Move: {cluster: 0, shard: 1}}]
  - [168, {RaiseQuota: {shard: 2}}]
  - [172, {Move: {cluster: 0, shard: 0}}]
  - [177, {Move: {cluster: 0, shard: 1}}]
  - [178, {ChangeLeader: {deposed_seconds: 4}}]
  - [182, {Freeze: {seconds: 30, shard: 1}}]
  - [190, {Repoint: {cluster: 0, shard: 1}}]
  - [193, {RaiseQuota: {shard: 0}}]
  - [205, {SetPolicy: {clusters: [{floor: 0}, {floor: 1}, {floor: 0}, {floor: 0}], measure: Cpus}}]
