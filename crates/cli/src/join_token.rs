//! A join token: all that a cluster's operator needs to reach its shard and get its first certificate.
//!
//! Its secret is the key of a short-lived certificate for `join/ID`, which a shard accepts for nothing else.

use anyhow::{Context as _, Result};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};

const PREFIX: &str = "bigfleet1.";

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct JoinToken {
    pub(crate) cluster: String,
    pub(crate) shard_addr: String,
    pub(crate) shard_id: String,
    /// These three are in PEM.
    pub(crate) ca: String,
    pub(crate) certificate: String,
    pub(crate) key: String,
}

impl JoinToken {
    /// Without a character that a shell or `helm --set` would interpret.
    pub(crate) fn encode(&self) -> Result<String> {
        Ok([PREFIX, &URL_SAFE_NO_PAD.encode(serde_json::to_vec(self)?)].concat())
    }

    /// The error quotes nothing, because the text is a secret.
    pub(crate) fn decode(text: &str) -> Result<Self> {
        let text = String::from_iter(text.split_whitespace());
        let json = text.strip_prefix(PREFIX).and_then(|encoded| URL_SAFE_NO_PAD.decode(encoded).ok());
        let token = json.and_then(|json| serde_json::from_slice(&json).ok());
        token.context(
            "this is no join token, or only a part of one; give all that `bigfleet certs join-token` prints",
        )
    }
}

/// Names a certificate or a key in records.
pub(crate) fn fingerprint(der: &[u8]) -> String {
    use sha2::Digest as _;
    hex::encode(&sha2::Sha256::digest(der)[..16])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_survives_line_breaks_and_a_part_of_one_is_refused_unquoted() {
        let [cluster, shard_addr, shard_id, ca, certificate, key] =
            ["east", "a:1", "s", "ca", "c", "secret"].map(str::to_owned);
        let text = JoinToken { cluster, shard_addr, shard_id, ca, certificate, key }.encode().unwrap();
        let (first, rest) = text.split_at(40);
        assert_eq!(JoinToken::decode(&format!(" {first}\r\n{rest}\n")).unwrap().cluster, "east");
        let error = JoinToken::decode(first).err().unwrap().to_string();
        assert!(error.contains("only a part") && !error.contains(first), "{error}");
    }
}
