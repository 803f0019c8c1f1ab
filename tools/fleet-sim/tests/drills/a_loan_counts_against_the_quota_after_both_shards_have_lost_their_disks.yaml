timing: 1162
fleet: {clusters: 2, elastic: true, has_two_providers: false, is_spot: false, loss: 1, nested: false, racks: [1, 3], shards: 2, slices: [1, 2]}
steps:
  - [10, {Scale: {pods: 2, shard: 0}}]
  - [24, {Scale: {pods: 0, shard: 1}}]
  - [30, {Scale: {pods: 1, shard: 1}}]
  - [32, {Scale: {pods: 5, shard: 0}}]
  - [43, {Twin: {ahead: 57, seconds: 80, shard: 1}}]
  - [74, {LoseDisk: {seconds: 32, shard: 1}}]
  - [88, {Partition: {seconds: 52, shard: 0}}]
  - [88, {Partition: {seconds: 52, shard: 1}}]
  - [93, {LoseDisk: {seconds: 25, shard: 0}}]
  - [110, {Scale: {pods: 2, shard: 1}}]
  - [111, {Scale: {pods: 1, shard: 1}}]
  - [139, {Scale: {pods: 5, shard: 1}}]
  - [211, {SetPolicy: {clusters: [{floor: 0, limit: 0, rate: [2, 63]}, {ceiling: 4000, floor: 0, limit: 2, rate: [1, 60]}, {floor: 0}, {floor: 0}], measure: Dollars}}]
  - [217, {Twin: {ahead: 85, seconds: 26, shard: 0}}]
