//! Authorisation of gRPC calls. Without TLS every call is allowed; with TLS the caller's certificate must have a
//! suitable role.

use bigfleet_net::tls::access::Rejections;
use bigfleet_net::tls::{Access, Identity, Role};
use tonic::{Extensions, Status};

use crate::faults::Method;

/// The rule of one server.
#[derive(Debug)]
pub(super) struct Policy(Access);

impl Policy {
    /// The rule of a server with TLS, or of one without.
    pub(super) fn new(secure: bool, rejected: Rejections) -> Self {
        Self(Access::counting_in("provider", secure.then_some(rejected)))
    }

    /// Whether the caller may move machines in the name of `shard`. No other role may, not even an administrator's, and
    /// under TLS there is no caller without a name.
    ///
    /// # Errors
    /// `PERMISSION_DENIED` with what is required and what was shown.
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

    /// Whether the caller may call Get and List.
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
