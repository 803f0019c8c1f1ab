timing: 1798945863
fleet: {clusters: 4, elastic: false, has_two_providers: true, is_spot: false, loss: 2, nested: true, racks: [2, 3, 2, 1], shards: 3, slices: []}
steps:
  - [3, {Scale: {pods: 7, shard: 2}}]
  - [5, {Scale: {pods: 1, shard: 3}}]
  - [11, {Twin: {ahead: 45, seconds: 384, shard: 0}}]
  - [18, {Scale: {pods: 7, shard: 1}}]
  - [29, {Scale: {pods: 6, shard: 0}}]
  - [34, {Lie: {lie: StaleList, seconds: 74}}]
  - [35, {Scale: {pods: 6, shard: 2}}]
  - [75, {Freeze: {seconds: 37, shard: 0}}]
  - [169, {Twin: {ahead: 10, seconds: 640, shard: 2}}]
  - [235, {Freeze: {seconds: 31, shard: 0}}]
