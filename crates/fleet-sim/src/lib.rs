//! Shards, operators, a provider and the coordinator in one seeded simulation.
