{{- include "bigfleet.stack.render" (list $ "dashboard" (list "checks" "deployment" "extras" "network")) }}
