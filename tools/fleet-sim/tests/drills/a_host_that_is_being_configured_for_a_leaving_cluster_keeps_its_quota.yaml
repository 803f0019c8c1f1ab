timing: 1798880596
fleet: {clusters: 3, elastic: true, has_two_providers: false, is_spot: false, loss: 12, nested: false, racks: [2, 1, 1, 3], shards: 3, slices: [2, 0, 0]}
policy: {clusters: [{ceiling: 500, floor: 0, limit: 2}, {floor: 0, rate: [2, 61]}, {floor: 0, limit: 4, rate: [2, 58]}, {floor: 0}], measure: Dollars}
steps:
  - [4, {Scale: {pods: 2, shard: 2}}]
  - [6, {Scale: {pods: 1, shard: 1}}]
  - [24, {Scale: {pods: 1, shard: 0}}]
  - [121, {Move: {cluster: 2, shard: 0}}]
  - [130, {Partition: {seconds: 40, shard: 1}}]
  - [133, {Freeze: {seconds: 28, shard: 1}}]
  - [145, {Move: {cluster: 2, shard: 2}}]
  - [149, {Repoint: {cluster: 2, shard: 2}}]
  - [155, {Scale: {pods: 4, shard: 1}}]
  - [163, {EmptyCoordinator: {seconds: 7}}]
  - [187, {Partition: {seconds: 38, shard: 0}}]
  - [187, {Partition: {seconds: 38, shard: 1}}]
  - [187, {Partition: {seconds: 38, shard: 2}}]
  - [192, {LoseDisk: {seconds: 30, shard: 2}}]
  - [205, {Move: {cluster: 2, shard: 1}}]
  - [212, {ChangeLeader: {deposed_seconds: 17}}]
  - [213, {Repoint: {cluster: 2, shard: 1}}]
  - [225, {MoveQuota: {shard: 0}}]
  - [229, {Move: {cluster: 2, shard: 0}}]
  - [238, {ChangeLeader: {deposed_seconds: 9}}]
