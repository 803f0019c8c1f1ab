{{ include "bigfleet.priorityQuota" (list $ "bigfleet") }}
