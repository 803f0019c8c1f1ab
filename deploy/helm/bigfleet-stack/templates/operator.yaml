{{- include "bigfleet.stack.render" (list $ "operator" (list "checks" "clean-up" "crds" "ctl" "deployment" "extras" "karpenter-gate" "pool" "rbac" "steering-policy" "token-policy")) }}
