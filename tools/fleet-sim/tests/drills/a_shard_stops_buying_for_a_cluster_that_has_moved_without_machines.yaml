timing: 3142
fleet: {clusters: 3, elastic: true, has_two_providers: false, is_spot: false, loss: 4, nested: false, racks: [1, 2, 3], shards: 3, slices: [2, 0, 2]}
policy: {clusters: [{floor: 0}, {floor: 0, rate: [2, 55]}, {floor: 0, limit: 0}, {floor: 0}], measure: Cpus}
steps:
  - [1, {Scale: {pods: 3, shard: 1}}]
  - [14, {Scale: {pods: 2, shard: 0}}]
  - [15, {Scale: {pods: 5, shard: 2}}]
  - [22, {SetPolicy: {clusters: [{floor: 0, limit: 2, rate: [2, 61]}, {floor: 0}, {floor: 0, limit: 3}, {floor: 0}], measure: Machines}}]
  - [108, {Scale: {pods: 4, shard: 2}}]
  - [117, {Freeze: {seconds: 6, shard: 1}}]
  - [149, {SetPolicy: {clusters: [{floor: 0, limit: 0, rate: [1, 51]}, {ceiling: 1500, floor: 0}, {floor: 2}, {floor: 0}], measure: Cpus}}]
  - [190, {Move: {cluster: 0, shard: 1}}]
  - [191, {Scale: {pods: 7, shard: 2}}]
  - [191, {ChangeLeader: {deposed_seconds: 28}}]
  - [201, {Move: {cluster: 0, shard: 0}}]
  - [207, {ChangeLeader: {deposed_seconds: 12}}]
  - [226, {Runaway: {cluster: 1, pods: 7}}]
  - [227, {Repoint: {cluster: 2, shard: 0}}]
  - [235, {Move: {cluster: 2, shard: 0}}]
  - [236, {Move: {cluster: 0, shard: 2}}]
  - [238, {Partition: {seconds: 20, shard: 2}}]
  - [245, {Repoint: {cluster: 0, shard: 2}}]
