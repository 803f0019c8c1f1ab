//! A limit on the requests of each client.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// A client may use this much of its allowance in advance, as a page does when it opens.
const BURST: Duration = Duration::from_secs(5);
/// From this many clients on, those with their whole allowance left are forgotten.
const CLIENTS: usize = 4096;

#[derive(Debug)]
pub(crate) struct RateLimit {
    /// The share of a second that one request uses; zero for no limit.
    cost: Duration,
    /// By client: until when its allowance is used.
    used_until: Mutex<HashMap<String, Instant>>,
}

impl RateLimit {
    /// 0 is no limit.
    pub(crate) fn per_second(requests: u32) -> Self {
        Self {
            cost: Duration::from_secs(1).checked_div(requests).unwrap_or_default(),
            used_until: Mutex::default(),
        }
    }

    pub(crate) fn allows(&self, client: String) -> bool {
        let (now, mut clients) = (Instant::now(), self.used_until.lock());
        if clients.len() >= CLIENTS {
            clients.retain(|_, until| *until > now);
        }
        let until = clients.entry(client).or_insert(now);
        let next = now.max(*until) + self.cost;
        let is_allowed = next <= now + BURST;
        if is_allowed {
            *until = next;
        }
        is_allowed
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
