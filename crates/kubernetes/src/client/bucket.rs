//! A token bucket that reserves part of its capacity for higher-priority classes.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use bigfleet_types::{TokenBucket, UnixNanos};
use tokio::time::Instant;

use super::Class;

/// A token bucket that refills at a constant rate.
#[derive(Debug)]
pub struct Bucket {
    burst: u32,
    tokens: Mutex<TokenBucket>,
    start: Instant,
}

impl Bucket {
    /// Creates a full bucket of `burst` tokens that refills at `rate` per second. Zero counts as one for
    /// both.
    #[must_use]
    pub fn new(rate: u32, burst: u32) -> Self {
        let tokens = TokenBucket::new(Duration::from_secs(1) / rate.max(1), burst);
        Self { burst, tokens: Mutex::new(tokens), start: Instant::now() }
    }

    /// Waits until a token is available to `class`, and takes it.
    pub async fn take(&self, class: Class) {
        while let Err(wait) = self.try_take(class) {
            tokio::time::sleep(wait).await;
        }
    }

    /// Takes a token if one is available to `class`.
    ///
    /// # Errors
    /// Returns the time until a token is available, assuming that no other caller takes it.
    pub fn try_take(&self, class: Class) -> Result<(), Duration> {
        let mut tokens = self.tokens.lock().unwrap_or_else(PoisonError::into_inner);
        let now = UnixNanos(0).after(self.start.elapsed());
        match tokens.wait(now, self.burst.saturating_mul(class.reserved_percent()) / 100) {
            Duration::ZERO => {
                tokens.take(now);
                Ok(())
            }
            wait => Err(wait),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn tokens_come_back_at_the_rate() {
        let bucket = Bucket::new(10, 5);
        for _ in 0..5 {
            bucket.try_take(Class::Urgent).unwrap();
        }
        let start = Instant::now();
        for _ in 0..20 {
            bucket.take(Class::Urgent).await;
        }
        let took = start.elapsed();
        assert!((Duration::from_millis(1990)..Duration::from_millis(2100)).contains(&took), "{took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn two_thousand_evictions_keep_to_the_rate_of_their_cluster() {
        let bucket = std::sync::Arc::new(Bucket::new(200, 400));
        let start = Instant::now();
        let one = |_| {
            let bucket = std::sync::Arc::clone(&bucket);
            tokio::spawn(async move {
                bucket.take(Class::Urgent).await;
                start.elapsed()
            })
        };
        let mut times = Vec::new();
        for eviction in (0..2000).map(one).collect::<Vec<_>>() {
            times.push(eviction.await.unwrap());
        }
        times.sort();
        // The burst is sent at once; the rest never exceeds the rate in any second.
        assert!(times[399] < Duration::from_millis(50), "{:?}", times[399]);
        assert!(times.windows(202).skip(400).all(|w| w[201] - w[0] > Duration::from_millis(990)));
        let all = times[1999];
        assert!((Duration::from_millis(7900)..Duration::from_millis(8400)).contains(&all), "{all:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn lower_classes_leave_a_fifth_of_the_bucket_for_urgent_requests() {
        let bucket = Bucket::new(1, 100);
        let all = |class| std::iter::from_fn(|| bucket.try_take(class).ok()).count();
        assert_eq!(all(Class::Event), 60);
        assert_eq!(all(Class::Hint), 10);
        assert_eq!(all(Class::Acknowledgement), 5);
        assert_eq!(all(Class::UpcomingNode), 5);
        assert_eq!(all(Class::Urgent), 20);
    }

    #[tokio::test(start_paused = true)]
    async fn the_smallest_bucket_serves_every_class() {
        let bucket = Bucket::new(0, 0);
        bucket.take(Class::Event).await;
        bucket.take(Class::Event).await;
    }
}
