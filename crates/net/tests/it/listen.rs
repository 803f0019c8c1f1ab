//! Binding real addresses.

use std::assert_matches;

use bigfleet_net::listen::{Error, bind};
use tokio::net::TcpStream;

#[tokio::test]
async fn port_zero_is_bound_to_a_free_port() {
    for addr in ["127.0.0.1:0", "localhost:0", ":0", "0.0.0.0:0"] {
        let listener = bind(addr).await.unwrap();
        assert_ne!(listener.local_addr().port(), 0, "{addr}");
        TcpStream::connect(listener.dial_addr()).await.unwrap();
    }
    assert!(bind(":0").await.unwrap().local_addr().ip().is_unspecified(), "a wildcard is shown as one");
}

#[tokio::test]
async fn a_port_in_use_has_its_own_error() {
    let first = bind(":0").await.unwrap();
    for host in ["", "127.0.0.1"] {
        let addr = format!("{host}:{}", first.local_addr().port());
        let err = bind(&addr).await.unwrap_err();
        assert_matches!(err, Error::InUse { .. });
        assert!(err.to_string().contains(&addr), "{err}");
    }
}

#[tokio::test]
async fn non_local_and_unresolvable_hosts_have_their_own_errors() {
    // An address reserved for documentation, and a name that may never resolve.
    let err = bind("192.0.2.1:0").await.unwrap_err();
    assert_matches!(err, Error::NotLocal { .. });
    let err = bind("nobody.invalid:0").await.unwrap_err();
    assert_matches!(err, Error::Resolve { .. });
    assert_matches!(bind("nonsense").await.unwrap_err(), Error::Syntax { .. });
}
