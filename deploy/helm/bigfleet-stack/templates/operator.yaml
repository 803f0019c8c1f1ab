{{- include "bigfleet.stack.render" (list $ "operator" (list "checks" "clean-up" "crds" "deployment" "extras" "pool" "rbac" "steering-policy" "token-policy")) }}
