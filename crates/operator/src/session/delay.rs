//! The delay before reconnecting, which depends on how the last session ended.

use std::fmt;
use std::time::Duration;

use bigfleet_net::backoff::Backoff;
use bigfleet_net::describe;
use tonic::{Code, Status};

/// A session resets the back-off if it lasted this long and the shard acknowledged its hello.
pub const GOOD: Duration = Duration::from_secs(30);
const REPLACED: Duration = Duration::from_secs(60);
const TOO_LARGE: Duration = Duration::from_secs(20);

/// How a session or a connection attempt ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum End {
    /// The operator is stopping.
    Stopped,
    /// The connection or the shard went away.
    Lost(String),
    /// The shard rejected the operator's identity or protocol.
    Refused(String),
    /// A message exceeded one of the shard's limits.
    TooLarge(String),
    /// A newer session for this cluster replaced this one.
    Replaced(String),
}

impl End {
    /// The values of [`End::reason`] that lead to a reconnect.
    pub const REASONS: [&str; 4] = ["lost", "refused", "too_large", "replaced"];

    /// The metric label value.
    #[must_use]
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Stopped => "stopped",
            Self::Lost(_) => "lost",
            Self::Refused(_) => "refused",
            Self::TooLarge(_) => "too_large",
            Self::Replaced(_) => "replaced",
        }
    }

    /// Classifies a gRPC status.
    #[must_use]
    pub fn of(status: &Status) -> Self {
        let text = describe::status(status);
        match status.code() {
            Code::PermissionDenied | Code::Unauthenticated | Code::InvalidArgument => Self::Refused(text),
            Code::ResourceExhausted => Self::TooLarge(text),
            Code::Aborted => Self::Replaced(text),
            _ => Self::Lost(text),
        }
    }
}

impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stopped => f.write_str("the operator is stopping"),
            Self::Lost(text) | Self::Refused(text) | Self::TooLarge(text) | Self::Replaced(text) => {
                f.write_str(text)
            }
        }
    }
}

/// The reconnect back-off. Its limit doubles up to the cap, and each delay is 50 to 100% of the limit.
#[derive(Debug, Clone)]
pub struct Delays {
    backoff: Backoff,
    initial: Duration,
    cap: Duration,
}

impl Delays {
    /// Delays from `initial` to `cap`.
    #[must_use]
    pub fn new(initial: Duration, cap: Duration) -> Self {
        Self { backoff: Backoff::new(initial, cap), initial, cap }
    }

    /// The delay after a session that ended with `end` after `lived`. `greeted` is whether the shard
    /// acknowledged the hello, and `chance` is 64 random bits.
    ///
    /// A greeted session that lasted `GOOD` resets the back-off. A refusal uses the cap immediately, and an
    /// exceeded limit waits at least 10 s. A replaced session waits 30 to 60 s whatever the cap, so that two
    /// operators of one cluster do not keep replacing each other.
    pub fn after(&mut self, end: &End, lived: Duration, greeted: bool, chance: u64) -> Duration {
        self.reset_if_good(lived, greeted);
        match end {
            End::Stopped => Duration::ZERO,
            End::Lost(_) => self.backoff.next_delay(chance),
            End::Refused(_) => Backoff::new(self.cap, self.cap).next_delay(chance),
            End::TooLarge(_) => {
                Backoff::new(TOO_LARGE, TOO_LARGE).next_delay(chance).max(self.backoff.next_delay(chance))
            }
            End::Replaced(_) => Backoff::new(REPLACED, REPLACED).next_delay(chance),
        }
    }

    /// The delay before an address that this round has not tried. Only a whole round raises the back-off.
    pub(super) fn before_next_address(&mut self, lived: Duration, greeted: bool, chance: u64) -> Duration {
        self.reset_if_good(lived, greeted);
        Backoff::new(self.initial, self.cap).next_delay(chance)
    }

    fn reset_if_good(&mut self, lived: Duration, greeted: bool) {
        if lived >= GOOD && greeted {
            self.backoff.reset();
        }
    }
}
