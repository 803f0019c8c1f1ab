//! BigFleet in a closed loop with simulated clusters.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking, also in its helper functions")]

mod awkward_pods;
mod bad_image;
mod cases;
mod clocks;
mod commitments;
mod devices;
mod disruption_kit;
mod failed_seeds;
mod fleet;
mod gangs;
mod grace_period;
mod harness;
mod headroom;
mod health;
mod host_notices;
mod hosts;
mod interruption;
mod kubernetes;
mod merging;
mod missing_successors;
mod modes;
mod odd_clusters;
mod pod_demand;
mod pool_edits;
mod pools;
mod preferences;
mod property;
mod provisioning_requests;
mod replacement;
mod restarts;
mod savings;
mod scale_down;
mod scale_up;
mod shutdown;
mod single_use;
mod slow_control_plane;
mod splitting;
mod spot_offerings;
mod spot_wave;
mod steering;
mod weights;
mod what_if;
mod wrong_records;
mod zones;
