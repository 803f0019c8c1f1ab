timing: 1798878534
fleet: {clusters: 3, elastic: true, has_two_providers: false, is_spot: false, loss: 15, nested: true, racks: [2, 3], shards: 2, slices: [3, 1]}
policy: {clusters: [{ceiling: 4000, floor: 0, limit: 0, rate: [1, 55]}, {floor: 0}, {floor: 0, limit: 2, rate: [2, 43]}, {floor: 0}], measure: Dollars}
steps:
  - [0, {Scale: {pods: 1, shard: 1}}]
  - [7, {Scale: {pods: 4, shard: 0}}]
  - [20, {Twin: {ahead: 0, seconds: 592, shard: 1}}]
  - [26, {Scale: {pods: 1, shard: 2}}]
  - [28, {EmptyCoordinator: {seconds: 34}}]
  - [38, {Scale: {pods: 2, shard: 1}}]
  - [50, {SetPolicy: {clusters: [{floor: 0, limit: 1}, {ceiling: 3000, floor: 0, limit: 2}, {floor: 0}, {floor: 0}], measure: Dollars}}]
  - [97, {Scale: {pods: 4, shard: 1}}]
  - [123, {Move: {cluster: 0, shard: 1}}]
  - [141, AbortTransfer]
  - [142, {Move: {cluster: 0, shard: 0}}]
  - [144, {Repoint: {cluster: 0, shard: 0}}]
  - [151, {Move: {cluster: 0, shard: 1}}]
  - [203, {ChangeLeader: {deposed_seconds: 32}}]
  - [206, {ChangeLeader: {deposed_seconds: 36}}]
  - [208, {SetPolicy: {clusters: [{ceiling: 1000, floor: 1}, {ceiling: 1000, floor: 0}, {floor: 0}, {floor: 0}], measure: Cpus, share: 1}}]
  - [214, AbortTransfer]
  - [232, {Scale: {pods: 6, shard: 0}}]
