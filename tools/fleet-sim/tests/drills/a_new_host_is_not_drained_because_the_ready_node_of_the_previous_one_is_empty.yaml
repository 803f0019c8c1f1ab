timing: 1798930505
fleet: {clusters: 4, elastic: true, has_two_providers: false, is_spot: true, loss: 14, nested: false, racks: [2, 2, 2, 3], shards: 3, slices: [2, 2, 2]}
steps:
  - [13, {Scale: {pods: 1, shard: 2}}]
  - [20, {Scale: {pods: 3, shard: 0}}]
  - [20, {Scale: {pods: 0, shard: 1}}]
  - [22, {Scale: {pods: 2, shard: 3}}]
  - [25, {EmptyCoordinator: {seconds: 17}}]
  - [45, {Scale: {pods: 5, shard: 2}}]
  - [142, {Scale: {pods: 2, shard: 0}}]
  - [159, {Move: {cluster: 0, shard: 1}}]
  - [162, {Partition: {seconds: 12, shard: 1}}]
  - [164, {Repoint: {cluster: 0, shard: 1}}]
  - [179, {Interrupt: {cluster: 2, has_notice: true}}]
  - [223, {Repoint: {cluster: 2, shard: 0}}]
  - [225, {Move: {cluster: 2, shard: 0}}]
