timing: 5033
fleet: {clusters: 2, elastic: false, has_two_providers: false, is_spot: false, loss: 12, nested: true, racks: [3, 2], shards: 2, slices: []}
policy: {clusters: [{floor: 0, limit: 0, rate: [1, 62]}, {ceiling: 2500, floor: 0, rate: [2, 58]}, {floor: 0}, {floor: 0}], measure: Machines}
steps:
  - [11, {Scale: {pods: 3, shard: 1}}]
  - [18, {Scale: {pods: 3, shard: 0}}]
  - [28, {Partition: {seconds: 63, shard: 0}}]
  - [28, {Partition: {seconds: 63, shard: 1}}]
  - [33, {LoseDisk: {seconds: 29, shard: 1}}]
  - [100, {Runaway: {cluster: 0, pods: 6}}]
  - [100, {Twin: {ahead: 88, seconds: 10, shard: 1}}]
  - [162, {Scale: {pods: 0, shard: 1}}]
  - [173, {SetPolicy: {clusters: [{floor: 0, limit: 0}, {floor: 1, limit: 3}, {floor: 0}, {floor: 0}], measure: Dollars, share: 3}}]
  - [179, {SetPolicy: {clusters: [{floor: 0, limit: 4}, {floor: 0, limit: 2}, {floor: 0}, {floor: 0}], measure: Dollars}}]
