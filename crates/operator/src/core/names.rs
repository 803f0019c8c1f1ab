//! Names of the objects that the operator keeps in the cluster.

use bigfleet_types::MachineId;
use sha2::{Digest, Sha256};

pub use crate::node_labels::is_label_value;
use crate::node_labels::is_subdomain;

/// Bytes that are kept of a machine id that is no legal name.
const KEPT: usize = 240;

/// The name of a machine's UpcomingNode: `un-` and the machine's id, sanitized and made unique by a hash when it is no
/// legal object name.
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
    // A point must stand between alphanumerics; next to a dash or another point it is not worth keeping.
    let parts: Vec<&str> =
        kept.split('.').map(|part| part.trim_matches('-')).filter(|p| !p.is_empty()).collect();
    format!("{}-{}", parts.join("."), hex(machine.as_str(), 4))
}

/// The name of an AvailableCapacity: `ac-` and a hash, because keys hold what names cannot.
#[must_use]
pub fn available_capacity(key: &str) -> String {
    format!("ac-{}", hex(key, 16))
}

fn hex(text: &str, bytes: usize) -> String {
    hex::encode(&Sha256::digest(text.as_bytes())[..bytes])
}
