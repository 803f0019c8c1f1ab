//! A watch that reconnects with back-off and never ends.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::time::Duration;

use bigfleet_net::backoff::Backoff;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use kube::core::{DeserializeGuard, Status};
use kube::runtime::watcher;
use kube::{Api, Client, Resource};
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use crate::api_error;

/// The initial and the maximum delay of the exponential back-off.
const PAUSES: (Duration, Duration) = (Duration::from_millis(800), Duration::from_secs(30));
/// The back-off is reset after this long without a failure.
const HEALTHY: Duration = Duration::from_secs(120);
/// The server ends every watch after this many seconds, and it is resumed from its last version. The client library
/// gives a watch up after 5 s more of silence, so a dead connection is noticed within 45 s, as in client-go.
const WATCH_SECONDS: u32 = 40;
/// How often a persistent failure is logged.
const LOG_EVERY: Duration = Duration::from_secs(30);

/// An item returned by a watch.
#[allow(
    clippy::large_enum_variant,
    reason = "it is taken apart at once; a box for every event would only cost"
)]
pub(crate) enum Change<K> {
    /// An event from kube's watcher.
    Event(watcher::Event<DeserializeGuard<K>>),
    /// The kind is forbidden or does not exist, so cached objects are now stale. Returned once until a list
    /// succeeds.
    Denied,
}

type Events<K> = BoxStream<'static, watcher::Result<watcher::Event<DeserializeGuard<K>>>>;

/// A watch of one kind.
pub(crate) struct Watch<K> {
    kind: &'static str,
    api: Api<DeserializeGuard<K>>,
    config: watcher::Config,
    stream: Events<K>,
    /// Opens a stream that decodes each object directly, until one has been unreadable.
    direct: Option<fn(Client, watcher::Config) -> Events<K>>,
    backoff: Backoff,
    failed: Option<Instant>,
    last_logged: Option<Instant>,
    pause: Option<Duration>,
    denied: bool,
    /// The verb of the last failed request.
    failed_verb: &'static str,
}

impl<K> Watch<K>
where
    K: Resource + Clone + Debug + DeserializeOwned + Send + 'static,
    K::DynamicType: Default,
{
    /// Creates a watch of the objects of `kind` that `config` selects.
    pub(crate) fn new(kind: &'static str, api: Api<DeserializeGuard<K>>, config: watcher::Config) -> Self {
        let config = config.timeout(WATCH_SECONDS);
        let stream = watcher(api.clone(), config.clone()).boxed();
        let backoff = Backoff::new(PAUSES.0, PAUSES.1);
        Self {
            kind,
            api,
            config,
            stream,
            direct: None,
            backoff,
            failed: None,
            last_logged: None,
            pause: None,
            denied: false,
            failed_verb: "list",
        }
    }

    /// Decodes each object in one pass, as a `D`, for a watch of all namespaces. [`DeserializeGuard`] first builds two
    /// generic trees, so that one unreadable object does not fail a whole list. The watch returns to it after such a failure.
    pub(crate) fn decoding<D>(mut self) -> Self
    where
        D: Resource<DynamicType = ()> + Into<K> + Clone + Debug + DeserializeOwned + Send + 'static,
    {
        self.direct = Some(|client, config| {
            let guarded = |object: D| DeserializeGuard(Ok(object.into()));
            let convert = move |event| match event {
                watcher::Event::Init => watcher::Event::Init,
                watcher::Event::InitApply(object) => watcher::Event::InitApply(guarded(object)),
                watcher::Event::InitDone => watcher::Event::InitDone,
                watcher::Event::Apply(object) => watcher::Event::Apply(guarded(object)),
                watcher::Event::Delete(object) => watcher::Event::Delete(guarded(object)),
            };
            watcher(Api::<D>::all(client), config).map_ok(convert).boxed()
        });
        self.restart();
        self
    }

    /// Waits for the next change.
    pub(crate) async fn next(&mut self) -> Change<K> {
        loop {
            if let Some(pause) = self.pause.take() {
                tokio::time::sleep(pause).await;
            }
            match self.stream.next().await {
                Some(Ok(event)) => {
                    if matches!(event, watcher::Event::InitDone) {
                        self.denied = false;
                    }
                    return Change::Event(event);
                }
                Some(Err(error)) if is_unreadable(&error) && self.direct.take().is_some() => self.restart(),
                Some(Err(error)) => {
                    if self.failure(&error) && !std::mem::replace(&mut self.denied, true) {
                        return Change::Denied;
                    }
                }
                None => self.restart(),
            }
        }
    }

    /// After [`Change::Denied`], the verb that was refused: `list` or `watch`.
    pub(crate) fn denied_verb(&self) -> &'static str {
        self.failed_verb
    }

    /// Restarts the watch with a relist.
    pub(crate) fn restart(&mut self) {
        self.stream = match self.direct {
            Some(open) => open(self.api.clone().into_client(), self.config.clone()),
            None => watcher(self.api.clone(), self.config.clone()).boxed(),
        };
    }

    /// Logs the error and schedules a back-off delay. Returns whether the kind is forbidden or missing.
    fn failure(&mut self, error: &watcher::Error) -> bool {
        let now = Instant::now();
        if self.failed.is_none_or(|last| now.duration_since(last) > HEALTHY) {
            self.backoff.reset();
        }
        self.failed = Some(now);
        let status = status(error);
        let asked = status
            .and_then(|status| status.details.as_ref())
            .map_or(0, |details| details.retry_after_seconds);
        self.pause = Some(self.backoff.next_delay_os().max(Duration::from_secs(asked.into()).min(PAUSES.1)));
        self.failed_verb =
            if matches!(error, watcher::Error::InitialListFailed(_)) { "list" } else { "watch" };
        let code = status.map(|status| status.code);
        if self.last_logged.is_none_or(|last_logged| now.duration_since(last_logged) >= LOG_EVERY) {
            self.last_logged = Some(now);
            tracing::warn!(
                kind = self.kind,
                code,
                error = api_error::describe_watch(error),
                "watch failed; retrying, and using cached objects meanwhile"
            );
        }
        let denied = matches!(code, Some(403 | 404));
        // A watch that fails to start would be retried from the same version forever. A recreated kind, or a
        // version that is too old, needs a relist.
        if denied || (code == Some(410) && matches!(error, watcher::Error::WatchStartFailed(_))) {
            self.restart();
        }
        denied
    }
}

fn is_unreadable(error: &watcher::Error) -> bool {
    use watcher::Error::{InitialListFailed, WatchFailed};
    matches!(error, InitialListFailed(kube::Error::SerdeError(_)) | WatchFailed(kube::Error::SerdeError(_)))
}

fn status(error: &watcher::Error) -> Option<&Status> {
    match error {
        watcher::Error::WatchError(status) => Some(status),
        watcher::Error::InitialListFailed(kube::Error::Api(status))
        | watcher::Error::WatchStartFailed(kube::Error::Api(status))
        | watcher::Error::WatchFailed(kube::Error::Api(status)) => Some(status),
        _ => None,
    }
}

/// The keys seen so far in a list, used to detect deleted objects when it ends.
#[derive(Debug, Default)]
pub(crate) struct Listing(Option<BTreeSet<String>>);

impl Listing {
    /// Starts a list.
    pub(crate) fn begin(&mut self) {
        self.0 = Some(BTreeSet::new());
    }

    /// Records an object in the list, whether or not it can be parsed.
    pub(crate) fn names(&mut self, key: &str) {
        if let Some(named) = &mut self.0 {
            named.insert(key.to_owned());
        }
    }

    /// Ends the list and returns its keys.
    pub(crate) fn end(&mut self) -> BTreeSet<String> {
        self.0.take().unwrap_or_default()
    }
}
