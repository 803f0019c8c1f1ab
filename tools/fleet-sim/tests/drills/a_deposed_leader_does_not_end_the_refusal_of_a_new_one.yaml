timing: 1799159515
fleet: {clusters: 2, elastic: true, has_two_providers: false, is_spot: false, loss: 5, nested: true, racks: [2, 1, 2], shards: 2, slices: [2, 1]}
policy: {clusters: [{floor: 0, limit: 0}, {floor: 1, limit: 4, rate: [1, 34]}, {floor: 0}, {floor: 0}], measure: Dollars}
steps:
  - [38, {LoseDisk: {seconds: 33, shard: 1}}]
  - [71, {FillDisk: {seconds: 27, shard: 1}}]
  - [94, {ChangeLeader: {deposed_seconds: 34}}]
  - [96, {Scale: {pods: 1, shard: 1}}]
