//! Authorisation of gRPC calls. Without TLS every call is allowed; with TLS the caller's certificate must have a
//! suitable role.

use bigfleet_net::tls::access::Rejections;
use bigfleet_net::tls::{Access, Identity, Role};
use tonic::{Extensions, Status};

use crate::faults::Method;

/// The access policy of one server.
#[derive(Debug)]
pub(super) struct Policy(Access);

impl Policy {
    /// Creates the policy. `secure` is true if the server uses TLS.
    pub(super) fn new(secure: bool, rejected: Rejections) -> Self {
        Self(Access::counting_in("provider", secure.then_some(rejected)))
    }

    /// Checks that the caller may change machines as `shard`. No other identity may, not even an administrator.
    /// Under TLS, `shard` must not be empty.
    ///
    /// # Errors
    /// `PERMISSION_DENIED`, with the required and the presented identity.
    pub(super) fn check_write(
        &self,
        extensions: &Extensions,
        method: Method,
        shard: &str,
    ) -> Result<(), Status> {
        if shard.is_empty() {
            let required = || "a shard id in the request, which must not be empty under TLS".to_owned();
            return self.0.require(extensions.get(), method.name(), |_| false, required);
        }
        self.0.require_own(extensions.get(), method.name(), Role::Shard, shard)
    }

    /// Checks that the caller is a shard, which vouches for a tunnel's cluster.
    ///
    /// # Errors
    /// As [`Policy::check_write`].
    pub(super) fn check_tunnel(&self, extensions: &Extensions) -> Result<(), Status> {
        let is_shard = |identity: &Identity| identity.role == Role::Shard;
        self.0.require(extensions.get(), "OpenTunnel", is_shard, || "a certificate of a shard".to_owned())
    }

    /// Checks that the caller may call Get and List.
    ///
    /// # Errors
    /// As [`Policy::check_write`].
    pub(super) fn check_read(&self, extensions: &Extensions, method: Method) -> Result<(), Status> {
        let may = |identity: &Identity| matches!(identity.role, Role::Shard | Role::Admin | Role::Readonly);
        self.0.require(extensions.get(), method.name(), may, || {
            "a certificate of a shard, admin or readonly".to_owned()
        })
    }
}
