timing: 144
fleet: {clusters: 3, elastic: true, has_two_providers: false, is_spot: false, loss: 11, nested: false, racks: [2, 2, 2], shards: 2, slices: [3, 1]}
policy: {clusters: [{floor: 0, limit: 0}, {floor: 0, limit: 3}, {floor: 2}, {floor: 0}], measure: Cpus}
steps:
  - [12, {Scale: {pods: 3, shard: 2}}]
  - [16, {Scale: {pods: 2, shard: 0}}]
  - [17, {Scale: {pods: 3, shard: 1}}]
  - [76, {LoseDisk: {seconds: 10, shard: 0}}]
  - [110, {Scale: {pods: 5, shard: 0}}]
  - [143, {SetPolicy: {clusters: [{floor: 0, limit: 4, rate: [2, 36]}, {floor: 0, rate: [1, 31]}, {floor: 0, limit: 0}, {floor: 0}], measure: Machines}}]
  - [153, {Lie: {lie: Prices(100), seconds: 38}}]
  - [166, {CrashOperator: {seconds: 14, shard: 2}}]
  - [169, {Scale: {pods: 2, shard: 1}}]
  - [179, {SetPolicy: {clusters: [{floor: 0}, {ceiling: 4000, floor: 0, limit: 1}, {floor: 0, limit: 0, rate: [2, 32]}, {floor: 0}], measure: Machines}}]
  - [238, {LoseDisk: {seconds: 17, shard: 0}}]
