//! Chooses the address of the next session: a redirect, or else the next configured address.

use bigfleet_net::channel;

/// How many addresses beyond the configured ones a round may have, so that a chain of redirects ends.
const REDIRECTS_PER_ROUND: usize = 3;

/// The shard's addresses. A round tries each of them once.
#[derive(Debug)]
pub(super) struct Addresses {
    /// Never empty. The first is the next to try.
    configured: Vec<String>,
    /// The last redirect. It is kept, because the shard that sent it may be retired.
    redirect: Option<String>,
    current: String,
    tried: Vec<String>,
}

impl Addresses {
    /// Validates a comma-separated list. Must run on a tokio runtime.
    pub(super) fn parse(list: &str, options: &channel::Options) -> Result<Self, channel::Error> {
        let configured: Vec<String> = list.split(',').map(|address| address.trim().to_owned()).collect();
        configured.iter().try_for_each(|address| channel::connect_lazy(address, options).map(drop))?;
        let mut addresses = Self { configured, redirect: None, current: String::new(), tried: Vec::new() };
        addresses.use_configured(0);
        Ok(addresses)
    }

    pub(super) fn current(&self) -> &str {
        &self.current
    }

    /// Moves on after a session has ended. Returns `false` if that ends the round.
    pub(super) fn advance(&mut self, greeted: bool, redirect: Option<String>) -> bool {
        let is_new = redirect.is_some();
        if is_new || (greeted && self.redirect.as_ref() != Some(&self.current)) {
            self.redirect = redirect;
        }
        self.tried.push(std::mem::take(&mut self.current));
        let has_room = self.tried.len() < self.configured.len() + REDIRECTS_PER_ROUND;
        let redirect = self.redirect.clone().filter(|address| has_room && !self.tried.contains(address));
        let untried = self.configured.iter().position(|address| !self.tried.contains(address));
        match (redirect, untried) {
            (Some(address), untried) if is_new || untried.is_none() => self.current = address,
            (_, Some(index)) => self.use_configured(index),
            (_, None) => {
                self.tried.clear();
                self.use_configured(0);
            }
        }
        !self.tried.is_empty()
    }

    fn use_configured(&mut self, index: usize) {
        self.current.clone_from(&self.configured[index]);
        self.configured.rotate_left(index + 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The hosts that are tried when each redirects as `answer` says. A `|` ends a round.
    fn attempts(list: &str, count: usize, mut answer: impl FnMut(&str) -> Option<String>) -> String {
        let mut addresses = Addresses::parse(list, &channel::Options::default()).unwrap();
        let mut hosts = String::new();
        for _ in 0..count {
            let host = addresses.current().trim_end_matches(":1").to_owned();
            let continues = addresses.advance(false, answer(&host).map(|host| format!("{host}:1")));
            hosts += &(host + if continues { " " } else { "|" });
        }
        hosts
    }

    #[tokio::test]
    async fn every_round_tries_each_configured_address_and_ends_whatever_the_redirects_are() {
        assert_eq!(attempts("a:1", 2, |_| None), "a|a|");
        assert_eq!(attempts("a:1, b:1", 4, |_| None), "a b|a b|");
        assert_eq!(attempts("a:1,b:1", 4, |host| Some(host.to_owned())), "a b|a b|");
        let each_other = |host: &str| Some(if host == "a" { "r" } else { "a" }.to_owned());
        assert_eq!(attempts("a:1,b:1", 6, each_other), "a r b|a r b|");
        assert_eq!(attempts("a:1", 5, |host| Some(format!("{host}x"))), "a ax axx axxx|a ");
    }

    #[tokio::test]
    async fn a_redirect_is_kept_until_another_address_accepts_a_session() {
        let mut once = Some("r".to_owned());
        assert_eq!(attempts("a:1", 4, |_| once.take()), "a r|a r|");
        let mut addresses = Addresses::parse("a:1", &channel::Options::default()).unwrap();
        assert!(addresses.advance(false, Some("r:1".to_owned())));
        assert!(!addresses.advance(true, None));
        assert!(!addresses.advance(true, None));
        assert_eq!(addresses.current(), "a:1");
    }
}
