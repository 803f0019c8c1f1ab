//! BigFleet in a closed loop with simulated clusters.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking, also in its helper functions")]

mod awkward_pods;
mod cases;
mod devices;
mod failed_seeds;
mod fleet;
mod gangs;
mod harness;
mod headroom;
mod health;
mod hosts;
mod interruption;
mod kubernetes;
mod merging;
mod modes;
mod odd_clusters;
mod pod_demand;
mod pools;
mod preferences;
mod property;
mod provisioning_requests;
mod replacement;
mod restarts;
mod scale_down;
mod scale_up;
mod shutdown;
mod single_use;
mod splitting;
mod steering;
mod what_if;
mod wrong_records;
mod zones;
