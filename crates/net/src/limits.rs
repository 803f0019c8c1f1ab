//! Message sizes and timeouts that clients and servers share.
//!
//! gRPC's default receive limit is 4 MiB, and a larger message ends its stream. Every client and service therefore
//! sets its encoding and decoding limits to one of these constants.

use std::time::Duration;

const MIB: usize = 1024 * 1024;

/// Maximum message size for calls without a limit of their own, in both directions, in bytes.
pub const CALL_BYTES: usize = 16 * MIB;
/// Maximum size of a provider's `List` response at the shard, in bytes (default of `--max-list-bytes`).
pub const LIST_BYTES: usize = 1024 * MIB;
/// Maximum size of a Session frame received by the shard, in bytes (default of `--max-rollup-bytes`).
pub const ROLLUP_BYTES: usize = 64 * MIB;
/// The highest allowed value of `--max-rollup-bytes`, in bytes.
pub const ROLLUP_BYTES_MAX: usize = 256 * MIB;
/// Maximum size of a Session frame received by the operator, in bytes.
pub const OPERATOR_FRAME_BYTES: usize = 16 * MIB;
/// Maximum size of a request received by a provider, in bytes.
pub const PROVIDER_REQUEST_BYTES: usize = 8 * MIB;
/// Maximum number of Needs in one roll-up.
pub const ROLLUP_NEEDS: usize = 250_000;

/// Default maximum of concurrent connections to a server.
pub const CONNECTIONS: usize = 10_000;
/// Maximum concurrent connections to a provider.
pub const PROVIDER_CONNECTIONS: usize = 500;
/// Maximum concurrent calls on one connection. Further calls wait in the client.
pub const STREAMS: u32 = 64;
/// Maximum size of a call's header list, in bytes.
pub const HEADER_BYTES: u32 = 16 * 1024;
/// Maximum number of streams that a peer may open and reset before the server has accepted them.
pub(crate) const RESET_STREAMS: usize = 20;
/// HTTP/2 flow-control window of a channel, in bytes. It is large because a List response can exceed 100 MB,
/// and a server can send only one window per round trip.
pub(crate) const WINDOW_BYTES: u32 = 8 * 1024 * 1024;
/// Maximum age of a TLS connection, with 20% jitter. It stops a peer from using an old certificate
/// indefinitely.
pub(crate) const CONNECTION_AGE: Duration = Duration::from_secs(12 * 60 * 60);
/// Time allowed for calls to finish after their connection reaches its maximum age.
pub(crate) const CONNECTION_AGE_GRACE: Duration = Duration::from_secs(60);

/// Idle time after which a keep-alive ping is sent.
pub(crate) const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(30);
/// Time to wait for the reply to a ping before closing the connection.
pub(crate) const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout of one connection attempt.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Time that a process waits for calls in flight during shutdown.
pub const SHUTDOWN_GRACE: Duration = Duration::from_secs(10);
