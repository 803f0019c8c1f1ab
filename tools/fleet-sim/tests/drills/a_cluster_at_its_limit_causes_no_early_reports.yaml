timing: 167
fleet: {clusters: 2, elastic: true, has_two_providers: false, is_spot: false, loss: 5, nested: false, racks: [2, 3, 3], shards: 2, slices: [1, 1]}
steps:
  - [16, {Scale: {pods: 7, shard: 0}}]
  - [18, {Twin: {ahead: 28, seconds: 52, shard: 0}}]
  - [19, {Scale: {pods: 0, shard: 1}}]
  - [45, {Twin: {ahead: 90, seconds: 14, shard: 1}}]
  - [124, {LoseDisk: {seconds: 4, shard: 0}}]
  - [127, {SetPolicy: {clusters: [{floor: 0, limit: 0, rate: [2, 62]}, {ceiling: 2000, floor: 0, limit: 0}, {floor: 0}, {floor: 0}], measure: Cpus}}]
  - [152, {Freeze: {seconds: 33, shard: 1}}]
