timing: 1798811832
fleet: {clusters: 3, elastic: true, has_two_providers: false, is_spot: false, loss: 11, nested: false, racks: [1, 1, 2, 3], shards: 3, slices: [2, 0, 2]}
policy: {clusters: [{floor: 1, limit: 3}, {ceiling: 500, floor: 0}, {floor: 0, limit: 3}, {floor: 0}], measure: Dollars, share: 2}
steps:
  - [10, {Scale: {pods: 5, shard: 1}}]
  - [17, {Scale: {pods: 5, shard: 0}}]
  - [22, {Scale: {pods: 1, shard: 2}}]
  - [35, {Move: {cluster: 2, shard: 1}}]
  - [45, {Freeze: {seconds: 31, shard: 1}}]
  - [49, {Repoint: {cluster: 2, shard: 1}}]
  - [64, {SetPolicy: {clusters: [{floor: 2, rate: [2, 39]}, {floor: 0}, {floor: 0}, {floor: 0}], measure: Cpus}}]
  - [135, {SetPolicy: {clusters: [{floor: 0, limit: 4, rate: [1, 48]}, {ceiling: 1500, floor: 0, limit: 3, rate: [2, 44]}, {ceiling: 3500, floor: 0, rate: [2, 56]}, {floor: 0}], measure: Machines}}]
  - [141, {EmptyCoordinator: {seconds: 34}}]
  - [151, {Lie: {lie: StaleList, seconds: 69}}]
  - [166, {CrashShard: {seconds: 20, shard: 0}}]
  - [166, {CrashOperator: {seconds: 20, shard: 0}}]
