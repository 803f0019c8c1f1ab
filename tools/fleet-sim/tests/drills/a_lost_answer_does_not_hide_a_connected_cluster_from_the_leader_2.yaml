timing: 4119
fleet: {clusters: 2, elastic: true, has_two_providers: false, is_spot: false, loss: 7, nested: false, racks: [3, 2], shards: 2, slices: [3, 2]}
steps:
  - [5, {Scale: {pods: 0, shard: 1}}]
  - [11, {HandOver: {rack: 0, shard: 0}}]
  - [24, {FillDisk: {seconds: 23, shard: 0}}]
  - [28, {Scale: {pods: 0, shard: 0}}]
  - [44, {CrashShard: {seconds: 8, shard: 1}}]
  - [81, {CrashShard: {seconds: 37, shard: 0}}]
  - [96, {CrashOperator: {seconds: 26, shard: 1}}]
  - [96, {HandOver: {rack: 1, shard: 0}}]
  - [97, {HandOver: {rack: 0, shard: 0}}]
  - [104, {CrashOperator: {seconds: 13, shard: 1}}]
  - [121, {Scale: {pods: 0, shard: 1}}]
  - [183, {Scale: {pods: 4, shard: 0}}]
  - [187, {Scale: {pods: 0, shard: 1}}]
  - [204, {Partition: {seconds: 2, shard: 0}}]
  - [223, {CrashOperator: {seconds: 9, shard: 1}}]
