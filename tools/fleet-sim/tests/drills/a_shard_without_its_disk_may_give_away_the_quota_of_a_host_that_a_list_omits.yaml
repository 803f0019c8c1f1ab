timing: 1798866377
fleet: {clusters: 2, elastic: true, has_two_providers: false, is_spot: true, loss: 9, nested: false, racks: [3, 1], shards: 2, slices: [0, 1]}
steps:
  - [20, {Scale: {pods: 0, shard: 0}}]
  - [24, {Scale: {pods: 4, shard: 1}}]
  - [77, {Freeze: {seconds: 32, shard: 1}}]
  - [85, {Interrupt: {cluster: 0, has_notice: false}}]
  - [91, {CrashShard: {seconds: 20, shard: 0}}]
  - [114, {Scale: {pods: 1, shard: 0}}]
  - [166, {Scale: {pods: 4, shard: 1}}]
  - [181, {LoseDisk: {seconds: 14, shard: 1}}]
  - [185, {Scale: {pods: 1, shard: 1}}]
  - [235, {Lie: {lie: PartialList, seconds: 61}}]
  - [239, {LoseDisk: {seconds: 36, shard: 1}}]
  - [245, {CrashShard: {seconds: 23, shard: 0}}]
