{{ include "bigfleet.priorityQuota" (list $ "bigfleet-dashboard") }}
