timing: 1798813018
fleet: {clusters: 3, elastic: false, has_two_providers: false, is_spot: false, loss: 7, nested: true, racks: [3, 2], shards: 2, slices: []}
policy: {clusters: [{ceiling: 500, floor: 1, rate: [1, 38]}, {floor: 0, rate: [2, 43]}, {floor: 0}, {floor: 0}], measure: Machines}
steps:
  - [0, {Scale: {pods: 0, shard: 1}}]
  - [5, {Scale: {pods: 2, shard: 2}}]
  - [21, {Scale: {pods: 4, shard: 0}}]
  - [44, {ChangeLeader: {deposed_seconds: 37}}]
  - [64, {CrashShard: {seconds: 7, shard: 0}}]
  - [74, {ChangeLeader: {deposed_seconds: 22}}]
  - [96, {LoseDisk: {seconds: 34, shard: 1}}]
  - [97, {Move: {cluster: 1, shard: 0}}]
  - [103, {LoseDisk: {seconds: 2, shard: 0}}]
  - [141, {Runaway: {cluster: 2, pods: 6}}]
  - [201, {EmptyCoordinator: {seconds: 29}}]
  - [204, {Runaway: {cluster: 2, pods: 0}}]
  - [223, {LoseDisk: {seconds: 40, shard: 1}}]
  - [226, {Scale: {pods: 6, shard: 1}}]
