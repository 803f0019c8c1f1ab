{{- include "bigfleet.stack.render" (list $ "operator" (list "checks" "crds" "deployment" "extras" "pool" "rbac" "steering-policy" "token-policy")) }}
