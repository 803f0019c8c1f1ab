//! A limit on the requests of each client.

use std::collections::HashMap;
use std::time::Duration;

use bigfleet_types::{TokenBucket, UnixNanos};
use parking_lot::Mutex;
use tokio::time::Instant;

/// A client may use this many seconds of its allowance in advance, as a page does when it opens.
const BURST_SECONDS: u32 = 5;
/// From this many clients on, those with their whole allowance left are forgotten.
const CLIENTS: usize = 4096;

#[derive(Debug)]
pub(crate) struct RateLimit {
    /// That of a new client.
    bucket: TokenBucket,
    clients: Mutex<HashMap<String, TokenBucket>>,
    start: Instant,
}

impl RateLimit {
    /// 0 is no limit.
    pub(crate) fn per_second(requests: u32) -> Self {
        let interval = Duration::from_secs(1).checked_div(requests).unwrap_or_default();
        let bucket = TokenBucket::new(interval, requests.saturating_mul(BURST_SECONDS));
        Self { bucket, clients: Mutex::default(), start: Instant::now() }
    }

    pub(crate) fn allows(&self, client: String) -> bool {
        let mut clients = self.clients.lock();
        let now = UnixNanos(0).after(self.start.elapsed());
        if clients.len() >= CLIENTS {
            clients.retain(|_, bucket| !bucket.is_full(now));
        }
        clients.entry(client).or_insert(self.bucket).try_take(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn each_client_gets_a_burst_and_then_its_rate() {
        let limit = RateLimit::per_second(20);
        let allowed = |client: &str| (0..1000).filter(|_| limit.allows(client.to_owned())).count();
        assert_eq!((allowed("a"), allowed("b")), (100, 100));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(allowed("a"), 20);
    }
}
