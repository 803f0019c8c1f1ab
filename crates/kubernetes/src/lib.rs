//! BigFleet on a real Kubernetes: the custom resources, the shell around the operator core, the pod controller.

pub mod client;
pub mod connect;
pub mod crd;
mod events;
pub mod lease;
pub mod observe;
pub mod operator;
pub mod pods;
pub mod shell;
