{{- include "bigfleet.stack.render" (list $ "bigfleet" (list "checks" "coordinator" "extras" "fakecloud" "monitoring" "serviceaccount" "shard" "shard-services" "tls" "viewer")) }}
