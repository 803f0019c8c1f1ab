//! An external program as a platform with single-use hosts. No request waits for a host, so the limit on processes
//! does not limit the number of hosts that boot at once.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bigfleet_net::backoff::Backoff;
use bigfleet_types::CapacityType;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::Exec;
use super::protocol::{Task, VERSION};
use crate::backend::{Error, Operation};
use crate::blob::Blob;
use crate::program::environment;
use crate::scrub::scrub;
use crate::single_use::{Catalogue, Events, Host, Listing, Platform, Tags, Unlisted};
use crate::unavailable::Unavailable;

/// The pause between `watch` requests, so that a program that responds at once does not use a whole core.
const WATCH_PAUSE: Duration = Duration::from_secs(1);

/// The request and the responses of a program with single-use hosts.
#[derive(JsonSchema)]
#[allow(dead_code, reason = "only its schema is used")]
pub(super) struct Protocol {
    /// Written to the program's standard input.
    request: Request<'static>,
    /// The response to `catalogue`.
    catalogue: Catalogue,
    /// The response to `hosts`.
    hosts: Hosts,
    /// The response to `launch` and `terminate`.
    answer: Answer,
    /// The response to `watch`.
    watch: Notices,
}

/// One request.
#[derive(Serialize, JsonSchema)]
struct Request<'a> {
    /// The version of these messages: 1.
    version: u32,
    /// The provider's name, which each of its hosts has in the tag `bigfleet-provider`.
    provider: &'a str,
    #[serde(flatten)]
    call: Call<'a>,
}

#[derive(Serialize, JsonSchema)]
#[serde(tag = "operation", rename_all = "snake_case")]
enum Call<'a> {
    /// List what can be launched.
    Catalogue,
    /// List the provider's hosts.
    Hosts,
    /// Start a host, and do not wait for it.
    Launch {
        /// The idempotency key.
        operation_id: &'a str,
        cluster: &'a str,
        node_class: &'a str,
        instance_type: &'a str,
        zone: &'a str,
        capacity_type: &'a str,
        labels: &'a BTreeMap<String, String>,
        /// Attach all of these to the host in the request that starts it.
        tags: &'a Tags,
        /// The bootstrap data, in Base64. It is a secret: do not log it or pass it as an argument.
        blob_base64: &'a str,
    },
    /// Start to terminate a host, and do not wait for it.
    Terminate { host: &'a Host, grace_seconds: u64 },
    /// Wait until a host is interrupted or lost. Only sent to programs that set `can_watch`.
    Watch,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Hosts {
    /// All hosts of this provider, except those of `unlisted`. One that is missing for two minutes counts as gone.
    hosts: Vec<Host>,
    /// The zones, node classes or clusters whose hosts cannot be listed now.
    #[serde(default)]
    unlisted: Vec<Unlisted>,
    /// Whether the program implements `watch`. Only the first response counts.
    #[serde(default)]
    can_watch: bool,
}

/// `{}` means that nothing has happened.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Notices {
    /// The ids of hosts that the platform will take away.
    #[serde(default)]
    interrupted: Vec<String>,
    /// The reason for each host that is gone, by its id.
    #[serde(default)]
    lost: BTreeMap<String, String>,
}

/// `{}` means success. Any operation may also fail with `{"error": "..."}`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Answer {
    /// No host was started, and the matching slots are withheld for three minutes.
    #[serde(default)]
    refused: Option<Unavailable>,
}

impl Exec {
    async fn call<T: DeserializeOwned>(
        &self,
        call: Call<'_>,
        operation: Option<Operation<'_>>,
    ) -> Result<T, Error> {
        let (name, limit) = match call {
            Call::Catalogue => ("catalogue", Task::Describe),
            Call::Hosts => ("hosts", Task::Describe),
            Call::Launch { .. } => ("launch", Task::Create),
            Call::Terminate { .. } => ("terminate", Task::Delete),
            Call::Watch => ("watch", Task::ConfirmReady),
        };
        let environment = operation
            .map_or_else(|| vec![("BIGFLEET_OPERATION", name.to_owned())], |it| environment(name, &it));
        self.exchange(name, limit, &Request { version: VERSION, provider: self.label(), call }, environment)
            .await
    }
}

#[async_trait]
impl Platform for Exec {
    async fn catalogue(&self) -> Result<Catalogue, Error> {
        self.call(Call::Catalogue, None).await
    }

    async fn hosts(&self) -> Result<Vec<Host>, Error> {
        self.listing().await?.complete()
    }

    async fn listing(&self) -> Result<Listing, Error> {
        let Hosts { hosts, unlisted, can_watch } = self.call(Call::Hosts, None).await?;
        self.can_watch.store(can_watch, Ordering::Relaxed);
        Ok(Listing::new(hosts, unlisted))
    }

    async fn launch(&self, operation: Operation<'_>, tags: &Tags, blob: &Blob) -> Result<(), Error> {
        let (machine, blob) = (operation.machine, Zeroizing::new(STANDARD.encode(blob.expose())));
        let call = Call::Launch {
            operation_id: operation.operation_id,
            cluster: &machine.cluster,
            node_class: &machine.node_class,
            instance_type: &machine.instance_type,
            zone: &machine.zone,
            capacity_type: CapacityType::from_number(machine.capacity_type)
                .and_then(CapacityType::label)
                .unwrap_or_default(),
            labels: &machine.labels,
            tags,
            blob_base64: &blob,
        };
        let Answer { refused } = self.call(call, Some(operation)).await?;
        refused.map_or(Ok(()), |entry| Err(Error::refused(entry)))
    }

    async fn terminate(&self, host: &Host, grace: Duration) -> Result<(), Error> {
        let Answer { refused } =
            self.call(Call::Terminate { host, grace_seconds: grace.as_secs() }, None).await?;
        refused.map_or(Ok(()), |entry| Err(Error::new(entry.reason)))
    }

    async fn watch(&self, events: Events) {
        if !self.can_watch.load(Ordering::Relaxed) {
            return;
        }
        let mut backoff = Backoff::new(WATCH_PAUSE, Duration::from_secs(30));
        loop {
            let pause = match self.call(Call::Watch, None).await {
                Ok(Notices { interrupted, lost }) => {
                    interrupted.iter().for_each(|id| events.interrupted(id));
                    lost.iter().for_each(|(id, reason)| events.lost(id, reason));
                    backoff.reset();
                    WATCH_PAUSE
                }
                Err(error) => {
                    let error = scrub(&error.to_string(), None);
                    tracing::warn!(error, "cannot watch for interruptions; trying again");
                    backoff.next_delay_os()
                }
            };
            tokio::time::sleep(pause).await;
        }
    }
}
