//! Loopback ports that stay free while their program is down.

use std::collections::{BTreeSet, VecDeque};
use std::hash::{BuildHasher as _, RandomState};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result};

/// Below the ephemeral range, so that no connection takes a port.
const PORTS: Range<u16> = 10_000..32_000;
/// Each reservation takes a file descriptor, so only the latest are kept.
const MAX_RESERVATIONS: usize = 256;

/// The ports that this process has chosen, and the UDP sockets that keep other processes from choosing them.
static GIVEN: Mutex<(BTreeSet<u16>, VecDeque<UdpSocket>)> = Mutex::new((BTreeSet::new(), VecDeque::new()));

/// Returns a free address on loopback.
pub fn free_address() -> Result<SocketAddr> {
    let (given, reserved) = &mut *GIVEN.lock().unwrap_or_else(PoisonError::into_inner);
    let start = usize::try_from(RandomState::new().hash_one(()) % u64::from(PORTS.end))?;
    let reserve = |port: u16| {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let socket = UdpSocket::bind(address).ok()?;
        TcpListener::bind(address).is_ok().then_some((address, socket))
    };
    let mut unused = PORTS.cycle().skip(start).take(PORTS.len()).filter(|port| given.insert(*port));
    let (address, socket) = unused.find_map(reserve).context("no port is free on loopback")?;
    reserved.push_front(socket);
    reserved.truncate(MAX_RESERVATIONS);
    Ok(address)
}

/// Returns free ports on loopback.
pub fn free_ports<const N: usize>() -> Result<[u16; N]> {
    let mut ports = [0; N];
    for port in &mut ports {
        *port = free_address()?.port();
    }
    Ok(ports)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_can_be_listened_on_but_not_reserved_again() {
        let address = free_address().unwrap();
        assert!(UdpSocket::bind(address).is_err());
        TcpListener::bind(address).unwrap();
    }
}
