//! BigFleet's Kubernetes integration: the custom resources, the I/O layer of the operator, and the pod controller.

mod api_error;
pub mod clean_up;
pub mod client;
pub mod connect;
mod convert;
pub mod crd;
pub mod default_pool;
pub mod disruption_file;
mod events;
pub mod gate;
pub mod lease;
pub mod list;
pub mod observe;
pub mod operator;
pub mod pods;
pub mod shell;
mod watch;
