//! Providers whose hosts take their join data at first boot, and end when they leave their cluster.
//!
//! An author implements [`Platform`] and serves it with [`crate::standard::main_single_use`]. The kit then
//!
//! * keeps a window of free slots for each [`Offering`], and enforces each node class's maximum;
//! * launches at Configure and terminates at Drain, and waits for all hosts with one [`Platform::hosts`] call;
//! * withholds what was refused for three minutes;
//! * rebuilds its machines from the hosts' [`tags`], so it needs no disk and leaks no host.

mod catalogue;
pub mod tags;
mod tunnel;
mod unlisted;

use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc::UnboundedSender;

use crate::backend::{Error, Operation};
use crate::blob::Blob;
use crate::unavailable::Unavailable;

pub use catalogue::{Catalogue, NodeClass, Offering, Taint};
pub use tags::Tags;
pub use tunnel::{Tunnel, Tunnels};
pub use unlisted::Unlisted;

/// The calls to a platform with single-use hosts. None of them waits for a host to boot or to end.
#[async_trait]
pub trait Platform: Send + Sync + 'static {
    /// What can be launched. Called at start-up and at each reconciliation.
    ///
    /// Report a broken node class in [`Catalogue::unavailable`], where users see it. An error prevents the start;
    /// later, the kit keeps the previous catalogue.
    async fn catalogue(&self) -> Result<Catalogue, Error>;

    /// All hosts whose tag [`tags::PROVIDER`] is this provider's name. The kit ignores any others.
    ///
    /// Return an error rather than a partial list, because a host that stays missing counts as gone.
    async fn hosts(&self) -> Result<Vec<Host>, Error>;

    /// Like [`Platform::hosts`], but may leave out what cannot be listed now, so that the rest keeps working. The kit
    /// calls only this method. By default it calls [`Platform::hosts`].
    async fn listing(&self) -> Result<Listing, Error> {
        Ok(Listing::new(self.hosts().await?, Vec::new()))
    }

    /// Starts a host for `operation.machine`, with `tags` attached in the same request. Use
    /// `operation.operation_id` as the idempotency key. Calls run concurrently.
    ///
    /// Return [`Error::refused`] if no host was started. After any other error the kit looks for the host by its
    /// tags, and reports a refusal if none appears within [`Platform::listing_lag`].
    async fn launch(&self, operation: Operation<'_>, tags: &Tags, blob: &Blob) -> Result<(), Error>;

    /// Starts to terminate `host`, whose pods may take `grace` to stop. The kit repeats the call after an error. A
    /// host that is already gone is not an error.
    async fn terminate(&self, host: &Host, grace: Duration) -> Result<(), Error>;

    /// Reports events as they happen. The kit calls it once, and drops the future when the provider stops.
    async fn watch(&self, events: Events) {
        let _ = events;
    }

    /// What takes the connections of clusters that only dial out. By default they are refused.
    fn tunnels(&self) -> Option<&dyn Tunnels> {
        None
    }

    /// How long a host may be missing from listings, after its launch or later, before it counts as gone. Default 2 min.
    fn listing_lag(&self) -> Duration {
        Duration::from_secs(120)
    }

    /// How long a launch in `node_class` may take until its Node is Ready. It can only lengthen the usual limit, and
    /// applies while all [`crate::Timeouts`] are at their defaults.
    fn launch_timeout(&self, node_class: &str) -> Duration {
        let _ = node_class;
        Duration::ZERO
    }

    /// A Configure with a larger blob is `INVALID_ARGUMENT`, and changes nothing. Default 4 MiB, the kit's own limit.
    fn max_blob_bytes(&self) -> usize {
        crate::validate::MAX_BLOB_BYTES
    }

    /// The pause between calls of [`Platform::hosts`] while a host boots or ends. Default 2 s.
    fn poll_interval(&self) -> Duration {
        Duration::from_secs(2)
    }
}

/// The provider's hosts, as far as they can be listed.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Listing {
    /// All hosts outside of `unlisted`, and any that are known within it.
    pub hosts: Vec<Host>,
    /// The parts of the platform whose hosts may be missing.
    pub unlisted: Vec<Unlisted>,
}

impl Listing {
    /// Creates a listing, which is complete if `unlisted` is empty.
    #[must_use]
    pub fn new(hosts: Vec<Host>, unlisted: Vec<Unlisted>) -> Self {
        Self { hosts, unlisted }
    }

    /// The hosts of a complete listing. A platform with partial listings implements [`Platform::hosts`] with this.
    ///
    /// # Errors
    /// The reason of the first unlisted part.
    pub fn complete(self) -> Result<Vec<Host>, Error> {
        self.unlisted.first().map_or(Ok(self.hosts), |part| Err(Error::new(&part.reason)))
    }
}

/// A host that the provider has launched.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Host {
    /// The platform's name for it, such as an instance id.
    pub id: String,
    /// Its Node's `spec.providerID`, or the last segments of it; empty until it is known. A ready host without one
    /// is reported under its `id`.
    #[serde(default)]
    pub reference: String,
    /// The stage of its life.
    pub state: HostState,
    /// Why it is refused, failed or terminated, or what it waits for.
    #[serde(default)]
    pub reason: String,
    /// Whether the platform has announced that it will take the host away.
    #[serde(default)]
    pub interrupted: bool,
    /// Whether its Node exists, Ready or not. Pods may then run on it, so a restart without a store does not take it for
    /// a launch, which can time out.
    #[serde(default)]
    pub has_node: bool,
    /// Whether it should be replaced, if the platform decides that. By default its node class's revision does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outdated: Option<bool>,
    /// When the platform will end it because of its age, in Unix seconds. It is replaced a tenth of its lifetime
    /// earlier: at least two minutes, and at most a day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline: Option<u64>,
    /// What to withhold if it is refused. By default that is its own offering.
    #[serde(skip)]
    pub refusal: Option<Unavailable>,
    /// The tags of its launch, or those of [`tags::of_existing`] or [`tags::with_offering`]. Additional ones are ignored.
    pub tags: Tags,
}

impl Host {
    /// Creates a host whose reference is its id.
    #[must_use]
    pub fn new(id: impl Into<String>, state: HostState, tags: Tags) -> Self {
        let id = id.into();
        Self {
            reference: id.clone(),
            id,
            state,
            reason: String::new(),
            interrupted: false,
            has_node: false,
            outdated: None,
            deadline: None,
            refusal: None,
            tags,
        }
    }

    /// The value of a tag; empty if it is missing.
    #[must_use]
    pub fn tag(&self, key: &str) -> &str {
        self.tags.get(key).map_or("", String::as_str)
    }
}

/// The stage of a host's life.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum HostState {
    /// Its Node is not Ready. A machine that is already Configured stays so.
    Starting,
    /// Its Node is Ready.
    Ready,
    /// It never ran, and will not. The kit terminates it and reports a refusal of its offering.
    Refused,
    /// It is broken or stopped. It is terminated when its machine is released.
    Failed,
    /// It is ending. If the kit did not ask for that, it counts as an interruption.
    Terminating,
    /// It has ended. Such a host may also be omitted.
    Terminated,
    /// The platform is evicting its pods, and will then end it. BigFleet buys room for them, and evicts none.
    Leaving,
    /// Something else manages it now. BigFleet forgets it, and leaves its pods running. List it until it ends, because
    /// an omitted host counts as lost. Any other state takes it back.
    Disowned,
}

/// Passes a platform's events to the kit.
#[derive(Debug, Clone)]
pub struct Events(pub(crate) UnboundedSender<Event>);

#[derive(Debug)]
pub(crate) enum Event {
    /// A host's id, and for a lost host the reason.
    Notice(String, Option<String>),
    Changed,
    HostsChanged,
}

impl Events {
    /// Announces that the host with this [`Host::id`] will be taken away. Hosts of others are ignored.
    pub fn interrupted(&self, id: &str) {
        self.send(Event::Notice(id.to_owned(), None));
    }

    /// Fails the machine of the host with this [`Host::id`]. Hosts of others are ignored.
    pub fn lost(&self, id: &str, reason: &str) {
        self.send(Event::Notice(id.to_owned(), Some(reason.to_owned())));
    }

    /// Makes the kit read the catalogue and the hosts now.
    pub fn changed(&self) {
        self.send(Event::Changed);
    }

    /// Makes the kit read the hosts now, which costs less than [`Self::changed`].
    pub fn hosts_changed(&self) {
        self.send(Event::HostsChanged);
    }

    fn send(&self, event: Event) {
        // Fails only after the provider has stopped.
        let _ = self.0.send(event);
    }
}
