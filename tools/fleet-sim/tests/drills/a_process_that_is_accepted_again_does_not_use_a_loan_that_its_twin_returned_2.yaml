timing: 1798868046
fleet: {clusters: 2, elastic: true, has_two_providers: false, is_spot: false, loss: 0, nested: false, racks: [1, 3, 2], shards: 2, slices: []}
steps:
  - [14, {Scale: {pods: 5, shard: 0}}]
  - [20, {Scale: {pods: 1, shard: 1}}]
  - [62, {Twin: {ahead: 78, seconds: 336, shard: 0}}]
  - [129, {Scale: {pods: 1, shard: 0}}]
  - [189, {EmptyCoordinator: {seconds: 26}}]
  - [218, {Move: {cluster: 1, shard: 0}}]
  - [224, {ChangeLeader: {deposed_seconds: 4}}]
  - [233, {Move: {cluster: 1, shard: 0}}]
  - [245, {Move: {cluster: 1, shard: 1}}]
  - [265, {Move: {cluster: 1, shard: 0}}]
  - [267, {ChangeLeader: {deposed_seconds: 24}}]
  - [267, {Repoint: {cluster: 1, shard: 0}}]
