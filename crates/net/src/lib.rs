//! Networking and process set-up that all BigFleet components share.
//!
//! * [`listen`]: binds `host:port` addresses.
//! * [`grpc`], [`channel`]: gRPC servers and client channels.
//! * [`http`]: an HTTP server for browsers.
//! * [`tls`]: mutual TLS, peer identities and authorization.
//! * [`admin`], [`metrics`]: `/metrics`, `/healthz`, `/readyz` and `/buildinfo`.
//! * [`backoff`], [`limits`]: retry delays, message sizes and timeouts.
//! * [`describe`], [`log_limit`]: error text for users, and rate limits for log lines.
//! * [`clock`], [`ids`], [`core_dump`], [`open_files`]: the clock, random ids and resource limits of the process.

pub mod admin;
pub mod backoff;
pub mod channel;
pub mod clock;
pub mod core_dump;
pub mod describe;
pub mod grpc;
pub mod http;
pub mod ids;
pub mod limits;
pub mod listen;
pub mod log_limit;
pub mod metrics;
pub mod open_files;
pub mod tls;
pub mod tunnel;
