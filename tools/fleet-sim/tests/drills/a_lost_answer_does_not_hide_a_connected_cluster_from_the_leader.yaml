timing: 2845
fleet: {clusters: 2, elastic: false, has_two_providers: false, is_spot: false, loss: 9, nested: true, racks: [1, 2, 3], shards: 2, slices: []}
policy: {clusters: [{floor: 2}, {ceiling: 4000, floor: 0}, {floor: 0}, {floor: 0}], measure: Machines}
steps:
  - [16, {Scale: {pods: 5, shard: 0}}]
  - [22, {ChangeLeader: {deposed_seconds: 40}}]
  - [28, {MoveQuota: {shard: 1}}]
  - [30, {Scale: {pods: 4, shard: 1}}]
  - [55, {Move: {cluster: 1, shard: 0}}]
  - [59, {Repoint: {cluster: 1, shard: 0}}]
  - [61, {Move: {cluster: 1, shard: 1}}]
  - [65, {Move: {cluster: 1, shard: 0}}]
  - [70, {Repoint: {cluster: 1, shard: 0}}]
  - [71, {Repoint: {cluster: 1, shard: 1}}]
  - [101, {Scale: {pods: 5, shard: 0}}]
  - [182, {Scale: {pods: 4, shard: 0}}]
