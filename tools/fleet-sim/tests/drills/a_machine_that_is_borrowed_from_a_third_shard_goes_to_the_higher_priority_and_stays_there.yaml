timing: 308
fleet: {clusters: 3, elastic: false, has_two_providers: true, is_spot: false, loss: 13, nested: false, racks: [1, 1, 3, 3], shards: 3, slices: []}
steps:
  - [0, {Scale: {pods: 3, shard: 2}}]
  - [4, {Scale: {pods: 4, shard: 1}}]
  - [22, {Scale: {pods: 6, shard: 0}}]
  - [30, {Scale: {pods: 2, shard: 2}}]
  - [132, {MoveQuota: {shard: 1}}]
  - [144, {RaiseQuota: {shard: 2}}]
  - [187, {Scale: {pods: 5, shard: 2}}]
  - [239, {Interrupt: {cluster: 2, has_notice: false}}]
