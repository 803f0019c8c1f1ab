{{- include "bigfleet.stack.render" (list $ "karpenterProvider" (list "provider")) }}
