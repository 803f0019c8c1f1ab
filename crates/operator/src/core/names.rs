//! Names of the objects that the operator keeps in the cluster.

use bigfleet_types::MachineId;
use sha2::{Digest, Sha256};

pub use crate::node_labels::is_label_value;
use crate::node_labels::is_subdomain;

/// The maximum length in bytes of a sanitized name, before its hash suffix.
const KEPT: usize = 240;

/// The name of a machine's `UpcomingNode`: `un-` and the machine ID. If that is not a valid object name, it
/// is sanitized and made unique with a hash.
#[must_use]
pub fn upcoming_node(machine: &MachineId) -> String {
    let plain = format!("un-{machine}");
    if is_subdomain(&plain) {
        return plain;
    }
    let mut sanitized = String::with_capacity(plain.len());
    for c in plain.to_ascii_lowercase().chars() {
        if c.is_ascii_alphanumeric() || c == '.' {
            sanitized.push(c);
        } else if !sanitized.ends_with('-') {
            sanitized.push('-');
        }
    }
    sanitized.truncate(KEPT);
    let kept = sanitized.trim_matches(|c| c == '-' || c == '.');
    // A dot must be between alphanumerics, so trim adjacent dashes and collapse repeated dots.
    let parts: Vec<&str> =
        kept.split('.').map(|part| part.trim_matches('-')).filter(|p| !p.is_empty()).collect();
    format!("{}-{}", parts.join("."), hex(machine.as_str(), 4))
}

/// The name of an `AvailableCapacity`: `ac-` and a hash, because keys may contain characters that names
/// cannot.
#[must_use]
pub fn available_capacity(key: &str) -> String {
    format!("ac-{}", hex(key, 16))
}

fn hex(text: &str, bytes: usize) -> String {
    hex::encode(&Sha256::digest(text.as_bytes())[..bytes])
}
