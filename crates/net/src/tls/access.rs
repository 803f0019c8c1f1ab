//! Authorization on TLS servers: which roles may call which methods.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use tonic::Status;
use tonic::codegen::http::Extensions;

use super::Tls;
use super::connection::Connection;
use super::identity::{Identity, Peer, Role, Unknown};
use crate::log_limit::LogLimit;
use crate::metrics::Labels;

/// The roles that may read.
pub const READERS: &[Role] = &[Role::Readonly, Role::Admin];
/// The role that may change the coordinator's state.
pub const ADMINS: &[Role] = &[Role::Admin];
/// The roles of a coordinator replica. Replicas of the Go implementation carry `admin`.
pub const REPLICAS: &[Role] = &[Role::Coordinator, Role::Admin];

/// Every `reason` of `bigfleet_identity_rejected_total`.
const REASONS: [&str; 6] = ["none", "ambiguous", "malformed", "unreadable", "denied", "not_allowed"];
/// The `rpc` label of a method without a rule, whose name the caller chooses.
const UNKNOWN_METHOD: &str = "other";

/// Refused calls by component, method and reason.
pub type Rejections = Family<Labels<3>, Counter>;

/// A service's full name, some of its methods, and the roles that may call them.
pub type Rule = (&'static str, &'static [&'static str], &'static [Role]);

/// Checks callers' identities, and counts and logs refusals. Without TLS it allows everything. Clones share their state.
#[derive(Debug, Clone)]
pub struct Access {
    component: &'static str,
    /// `None` without TLS.
    rejections: Option<Rejections>,
    log_limits: Arc<Mutex<BTreeMap<&'static str, LogLimit>>>,
}

impl Access {
    /// Creates the checks for a server that uses `tls`. [`Tls::register_rejections`] exports the refusal
    /// counts.
    #[must_use]
    pub fn new(component: &'static str, tls: Option<&Tls>) -> Self {
        Self::counting_in(component, tls.map(|tls| tls.rejections.clone()))
    }

    /// As [`Self::new`], with the caller's counters; `None` allows everything.
    #[must_use]
    pub fn counting_in(component: &'static str, rejections: Option<Rejections>) -> Self {
        Self { component, rejections, log_limits: Arc::default() }
    }

    /// Creates the series of a method at zero, so that an alert sees the first refusal.
    pub fn start_counting(rejections: &Rejections, component: &'static str, method: &'static str) {
        for reason in REASONS {
            drop(rejections.get_or_create(&[("component", component), ("rpc", method), ("reason", reason)]));
        }
    }

    /// Requires an identity for which `allows` returns true. `required` describes that identity; the error
    /// message puts it after the word "needs".
    ///
    /// # Errors
    /// `PERMISSION_DENIED`, naming the required and the presented identity.
    pub fn require(
        &self,
        connection: Option<&Connection>,
        method: &'static str,
        allows: impl FnOnce(&Identity) -> bool,
        required: impl FnOnce() -> String,
    ) -> Result<(), Status> {
        let Some(rejections) = &self.rejections else { return Ok(()) };
        // With TLS configured, a request without an identity is refused, even if it has no connection
        // details.
        let nobody = Peer::of(None);
        let peer = connection.and_then(|connection| connection.peer.as_ref()).unwrap_or(&nobody);
        if peer.0.as_ref().is_ok_and(allows) {
            return Ok(());
        }
        let reason = peer.0.as_ref().map_or_else(Unknown::label, |_| "not_allowed");
        rejections.get_or_create(&[("component", self.component), ("rpc", method), ("reason", reason)]).inc();
        let required = required();
        let mut limits = self.log_limits.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(suppressed) = limits.entry(method).or_default().pass() {
            let remote = connection.and_then(|connection| connection.remote).map(|addr| addr.to_string());
            tracing::warn!(method, %peer, remote, required, suppressed, "call refused: the caller's certificate lacks the required identity");
        }
        Err(Status::permission_denied(format!("needs {required}; the caller shows: {peer}")))
    }

    /// Requires the identity `role/id`, where `id` comes from the request.
    ///
    /// # Errors
    /// As [`Self::require`].
    pub fn require_own(
        &self,
        connection: Option<&Connection>,
        method: &'static str,
        role: Role,
        id: &str,
    ) -> Result<(), Status> {
        let required = || {
            let id: String = id.chars().take(253).flat_map(char::escape_default).collect();
            format!("a certificate of {}, the {} that the request names", Identity { role, id }, role.name())
        };
        self.require(connection, method, |identity| identity.role == role && identity.id == id, required)
    }

    /// Counts and logs a call that is refused because its cluster has connected with a newer key.
    pub fn note_replaced_key(&self, connection: Option<&Connection>, method: &'static str) {
        drop(self.require(connection, method, |_| false, || "the cluster's newest key".to_owned()));
    }

    /// Requires an administrator, or the replica with this name.
    ///
    /// # Errors
    /// As [`Self::require`].
    pub fn require_replica(
        &self,
        connection: Option<&Connection>,
        method: &'static str,
        name: &str,
    ) -> Result<(), Status> {
        let identity = connection.and_then(|connection| connection.peer.as_ref()?.0.as_ref().ok());
        if identity.is_some_and(|identity| identity.role == Role::Admin) {
            return Ok(());
        }
        self.require_own(connection, method, Role::Coordinator, name)
    }

    pub(crate) fn start_counting_rules(&self, rules: &[Rule]) {
        let Some(rejections) = &self.rejections else { return };
        let methods = rules.iter().flat_map(|(_, methods, _)| methods.iter().copied());
        methods
            .chain([UNKNOWN_METHOD])
            .for_each(|method| Self::start_counting(rejections, self.component, method));
    }

    /// Applies the rule for `path`, which is `/SERVICE/METHOD`. A method without a rule is refused.
    pub(crate) fn check_path(
        &self,
        rules: &[Rule],
        path: &str,
        extensions: &Extensions,
    ) -> Result<(), Status> {
        let connection = extensions.get::<Connection>();
        let (service, method) = path.trim_start_matches('/').split_once('/').unwrap_or_default();
        let rule = rules
            .iter()
            .filter(|(name, ..)| *name == service)
            .find_map(|(_, methods, roles)| Some((*methods.iter().find(|known| **known == method)?, *roles)));
        let Some((method, roles)) = rule else {
            let required = || "a method that this server offers; check the address".to_owned();
            return self.require(connection, UNKNOWN_METHOD, |_| false, required);
        };
        let required = || format!("a certificate with the role {}", Role::either(roles));
        self.require(connection, method, |identity| roles.contains(&identity.role), required)?;
        if let (ADMINS, Some(Connection { remote: Some(remote), .. })) = (roles, connection) {
            tracing::info!(method, %remote, "administrative call");
        }
        Ok(())
    }
}
