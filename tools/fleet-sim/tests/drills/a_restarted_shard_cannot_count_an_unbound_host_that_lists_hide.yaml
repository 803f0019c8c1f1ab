timing: 1798888965
fleet: {clusters: 3, elastic: true, has_two_providers: false, is_spot: false, loss: 13, nested: false, racks: [1, 2], shards: 2, slices: [3, 0]}
policy: {clusters: [{ceiling: 1500, floor: 0}, {ceiling: 3500, floor: 0}, {floor: 0, limit: 0}, {floor: 0}], measure: Dollars, share: 1}
steps:
  - [1, {Scale: {pods: 3, shard: 2}}]
  - [10, {Scale: {pods: 1, shard: 1}}]
  - [13, {Scale: {pods: 3, shard: 0}}]
  - [40, {Lie: {lie: StaleList, seconds: 62}}]
  - [46, {ChangeLeader: {deposed_seconds: 3}}]
  - [48, {Scale: {pods: 1, shard: 0}}]
  - [48, {CrashOperator: {seconds: 2, shard: 2}}]
  - [54, {CrashOperator: {seconds: 31, shard: 1}}]
  - [55, {Partition: {seconds: 29, shard: 1}}]
  - [63, {CrashShard: {seconds: 16, shard: 1}}]
  - [67, {Duplicate: {cluster: 2, seconds: 210}}]
  - [74, {Scale: {pods: 2, shard: 0}}]
  - [83, {Lie: {lie: PartialList, seconds: 75}}]
  - [84, {CrashOperator: {seconds: 8, shard: 2}}]
  - [94, {SetPolicy: {clusters: [{ceiling: 1000, floor: 0}, {floor: 2, limit: 3, rate: [1, 59]}, {floor: 0}, {floor: 0}], measure: Machines}}]
  - [98, {SetPolicy: {clusters: [{floor: 0, limit: 4}, {floor: 0}, {floor: 0, limit: 2}, {floor: 0}], measure: Dollars}}]
  - [154, {MoveQuota: {shard: 0}}]
  - [178, {Twin: {ahead: 42, seconds: 352, shard: 1}}]
