//! The shared token, and the cookie that a login with it earns. The cookie is an expiry time signed with the token, so every
//! replica accepts it and a new token ends all sessions.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use ring::hmac;

pub(crate) const COOKIE: &str = "bigfleet_session";
pub(crate) const LIFETIME_SECONDS: i64 = 12 * 3600;

pub(crate) struct Token {
    key: hmac::Key,
    /// The token signed with itself, which lets a candidate be compared in constant time.
    proof: hmac::Tag,
}

impl std::fmt::Debug for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Token")
    }
}

impl Token {
    pub(crate) fn new(token: &str) -> Self {
        let key = hmac::Key::new(hmac::HMAC_SHA256, token.as_bytes());
        Self { proof: hmac::sign(&key, token.as_bytes()), key }
    }

    pub(crate) fn matches(&self, candidate: &str) -> bool {
        hmac::verify(&self.key, candidate.as_bytes(), self.proof.as_ref()).is_ok()
    }

    /// The value of a cookie. Times are Unix seconds.
    pub(crate) fn session(&self, now: i64) -> String {
        let expiry = (now + LIFETIME_SECONDS).to_string();
        format!("{expiry}.{}", BASE64.encode(hmac::sign(&self.key, format!("session {expiry}").as_bytes())))
    }

    pub(crate) fn accepts_session(&self, cookie: &str, now: i64) -> bool {
        let Some((expiry, signature)) = cookie.split_once('.') else { return false };
        let is_signed =
            |tag: Vec<u8>| hmac::verify(&self.key, format!("session {expiry}").as_bytes(), &tag).is_ok();
        BASE64.decode(signature).is_ok_and(is_signed) && expiry.parse().is_ok_and(|expiry: i64| now < expiry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_ends_after_twelve_hours_or_with_its_token() {
        let token = Token::new("first-token-0123456789");
        let cookie = token.session(1000);
        assert!(token.accepts_session(&cookie, 999 + LIFETIME_SECONDS));
        assert!(!token.accepts_session(&cookie, 1000 + LIFETIME_SECONDS));
        assert!(!token.accepts_session(&format!("9{cookie}"), 1000), "the expiry is signed");
        assert!(!Token::new("other-token-0123456789").accepts_session(&cookie, 1000));
    }
}
