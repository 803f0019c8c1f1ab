{{- include "bigfleet.stack.render" (list $ "operator" (list "checks" "crds" "deployment" "extras" "rbac" "steering-policy" "token-policy")) }}
