//! Integration tests of the Kubernetes layer that need no real cluster.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking")]

mod clean_up;
mod client_faults;
mod crd_manifest;
mod crd_objects;
mod default_pool;
mod fake_api;
mod kubeconfig;
mod leader;
mod leader_state;
mod observe;
mod placement_effects;
mod placement_watch;
mod pods_examples;
mod pods_kit;
mod pods_life;
mod pods_service;
mod pods_table;
mod shell_daemon_sets;
mod shell_watch;
mod shell_write;
