timing: 15
fleet: {clusters: 3, elastic: false, has_two_providers: false, is_spot: false, loss: 0, nested: false, racks: [2, 1, 1], shards: 2, slices: []}
policy: {clusters: [{ceiling: 1000, floor: 0, rate: [1, 61]}, {floor: 0, rate: [1, 61]}, {ceiling: 2000, floor: 0, limit: 1}, {floor: 0}], measure: Dollars}
steps:
  - [10, {Scale: {pods: 2, shard: 1}}]
  - [15, {CrashShard: {seconds: 17, shard: 0}}]
  - [17, {Scale: {pods: 1, shard: 2}}]
  - [20, {SetPolicy: {clusters: [{floor: 1}, {floor: 0, rate: [1, 49]}, {ceiling: 3000, floor: 0, rate: [1, 51]}, {floor: 0}], measure: Machines}}]
  - [24, {Scale: {pods: 3, shard: 0}}]
  - [48, Backup]
  - [62, {ChangeLeader: {deposed_seconds: 28}}]
  - [73, {CrashShard: {seconds: 21, shard: 0}}]
  - [82, {HandOver: {rack: 0, shard: 1}}]
  - [87, {Move: {cluster: 2, shard: 1}}]
  - [87, {Repoint: {cluster: 2, shard: 1}}]
  - [92, {HandOver: {rack: 1, shard: 0}}]
  - [96, {LoseDisk: {seconds: 10, shard: 1}}]
  - [109, {SetPolicy: {clusters: [{floor: 0, limit: 0}, {ceiling: 3500, floor: 0, rate: [2, 31]}, {ceiling: 1000, floor: 0, limit: 1}, {floor: 0}], measure: Dollars}}]
  - [125, {HandOver: {rack: 1, shard: 1}}]
  - [170, {CrashShard: {seconds: 34, shard: 1}}]
  - [173, {RaiseQuota: {shard: 0}}]
  - [191, {Partition: {seconds: 18, shard: 1}}]
  - [222, {Restore: {trust_shards: true}}]
