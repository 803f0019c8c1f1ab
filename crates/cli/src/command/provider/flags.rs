//! The flags that all providers share.

use bigfleet_provider_kit::Timeouts;
use bigfleet_provider_kit::program::Program;

use crate::config::kind::{AnyDuration, FilePath, Kind, Line, ListenOrOff, Optional, Switch};
use crate::config::settings;
use crate::logging::LogFlags;
use crate::transport::TlsFlags;

settings! {
    pub(super) struct CommonFlags {
        /// Address of the HTTP server for metrics and health probes; 0 disables it
        "metrics-addr" => metrics_addr: ListenOrOff = ":9090",
        /// Directory in which machines, fencing epochs and operations are stored; without it they are lost on exit
        "state" => state: Optional<FilePath> = "",
        /// Provider name recorded in each machine's host reference; defaults to the provider's built-in name
        "provider" => provider: Optional<Line> = "",
        /// Simulate machines instead of managing real ones; fakecloud and fault always simulate
        "use-fake-backend" => use_fake_backend: Switch = "false",
        /// Time allowed for each Create, Configure, Drain or Delete. 0 means 5m (Drain 10m, single-use Configure 15m),
        /// or for bare metal 1h (Create 6h). A Drain is always allowed more than its grace period
        "transition-timeout" => transition_timeout: AnyDuration = "0",
        /// Unix socket for `bigfleet provider repair`; defaults to admin.sock in the --state directory
        "admin-socket" => admin_socket: Optional<FilePath> = "",
        /// Reject a shard's call if that shard has used a newer epoch on any machine, not only on the same machine
        "strict-epoch" => strict_epoch: Switch = "false",
        /// Enable gRPC server reflection, for development tools such as grpcurl
        "reflection" => reflection: Switch = "false",
    }
    include { tls: TlsFlags, log: LogFlags }
}

impl CommonFlags {
    /// The provider name for host references: `--provider`, or else `default`.
    pub(super) fn label(&self, default: &str) -> String {
        self.provider.clone().unwrap_or_else(|| default.to_owned())
    }

    pub(super) fn timeouts(&self) -> Timeouts {
        if self.transition_timeout.is_zero() {
            Timeouts::default()
        } else {
            Timeouts::all(self.transition_timeout)
        }
    }
}

/// A program and its arguments, split as a shell does; `None` for blank text.
pub(super) struct CommandLine;

impl Kind for CommandLine {
    type Value = Option<Program>;
    const PLACEHOLDER: &'static str = "COMMAND";

    fn parse(text: &str) -> Result<Self::Value, String> {
        Program::split(text).map_err(|error| error.to_string())
    }
}
