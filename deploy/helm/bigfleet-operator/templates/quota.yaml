{{ include "bigfleet.priorityQuota" (list $ "bigfleet-operator") }}
