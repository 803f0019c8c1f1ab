//! The operator sessions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use std::time::Duration;

use bigfleet_types::{ClusterId, UnixNanos, provider};

use crate::control::state::context::Context;
use crate::io::{Position, SessionId};
use crate::providers::NameSet;

/// An operator that is disconnected for this long is not merely restarting.
pub(crate) const ABSENT_AFTER: Duration = Duration::from_secs(60);
/// How long actions wait for the first roll-up of an operator that has reconnected. Then its previous demand applies.
pub(crate) const FIRST_ROLLUP_TIMEOUT: Duration = Duration::from_secs(10);

/// An operator's text is cut to this many characters.
const MAX_WAITING_CHARS: usize = 2000;

static ONLY_UNNAMED: LazyLock<NameSet> =
    LazyLock::new(|| NameSet::new([provider::DEFAULT.to_owned()].into()));

/// The connected operators.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    by_cluster: BTreeMap<ClusterId, (SessionId, UnixNanos)>,
    /// The cluster, and how many answers have arrived.
    by_session: BTreeMap<SessionId, (ClusterId, u64)>,

    /// For each disconnected cluster, when its session ended and whether its metric series have been removed.
    pub(crate) gone: BTreeMap<ClusterId, (UnixNanos, bool)>,
    /// What each connected operator that sends no roll-up waits for.
    pub(crate) waiting: BTreeMap<ClusterId, String>,
    /// The providers in each cluster's last Hello. They outlast the session, as its demand does.
    pub(crate) providers: BTreeMap<ClusterId, NameSet>,
    /// The clusters that no machine has been able to join for [`ABSENT_AFTER`], as of the last cycle.
    pub(crate) absent: BTreeSet<ClusterId>,
    /// Whether `providers` or `absent` has changed since the last cycle.
    pub(crate) providers_changed: bool,
}

impl Sessions {
    pub(crate) fn set_providers(&mut self, cluster: &ClusterId, names: Vec<String>) {
        let names =
            if names.is_empty() { ONLY_UNNAMED.clone() } else { NameSet::new(names.into_iter().collect()) };
        self.providers_changed |= self.providers.insert(cluster.clone(), names.clone()) != Some(names);
    }

    /// An empty text ends the wait. Control characters are dropped, because the text is shown in terminals.
    pub(crate) fn set_waiting(&mut self, session: SessionId, text: &str) {
        let Some(cluster) = self.cluster_of(session).cloned() else { return };
        let text = String::from_iter(text.chars().filter(|one| !one.is_control()).take(MAX_WAITING_CHARS));
        if text.is_empty() {
            self.waiting.remove(&cluster);
        } else {
            self.waiting.insert(cluster, text);
        }
    }

    pub(crate) fn review_absent(&mut self, ctx: &Context, now: UnixNanos) {
        let gone = self
            .gone
            .iter()
            .filter(|(_, (since, _))| !ctx.config.local_bootstrap && now.since(*since) >= ABSENT_AFTER);
        let absent = gone.map(|(cluster, _)| cluster);
        if !absent.clone().eq(&self.absent) {
            (self.absent, self.providers_changed) = (absent.cloned().collect(), true);
        }
    }

    /// The providers whose machines can join the cluster.
    pub(crate) fn providers_of(&self, cluster: &ClusterId) -> &NameSet {
        self.providers.get(cluster).unwrap_or(&ONLY_UNNAMED)
    }

    pub(crate) fn of(&self, cluster: &ClusterId) -> Option<SessionId> {
        self.by_cluster.get(cluster).map(|(session, _)| *session)
    }

    /// Since when the cluster's session has been open.
    pub(crate) fn opened(&self, cluster: &ClusterId) -> Option<UnixNanos> {
        self.by_cluster.get(cluster).map(|(_, at)| *at)
    }

    /// When the cluster's last session ended, while it has none.
    pub(crate) fn closed(&self, cluster: &ClusterId) -> Option<UnixNanos> {
        self.gone.get(cluster).map(|(since, _)| *since)
    }

    /// The cluster of a session, while it is that cluster's newest session.
    pub(crate) fn cluster_of(&self, session: SessionId) -> Option<&ClusterId> {
        self.by_session.get(&session).map(|(cluster, _)| cluster)
    }

    /// Whether the cluster has been disconnected for so long that metrics omit it.
    pub(crate) fn is_forgotten(&self, cluster: &ClusterId) -> bool {
        self.gone.get(cluster).is_some_and(|(_, forgotten)| *forgotten)
    }

    /// Counts a bootstrap response or a reclaim acknowledgement.
    pub(crate) fn count_answer(&mut self, session: SessionId) {
        if let Some((_, answers)) = self.by_session.get_mut(&session) {
            *answers += 1;
        }
    }

    /// The position after the last answer that arrived.
    pub(crate) fn position(&self, session: SessionId) -> Position {
        Position { session, answers: self.by_session.get(&session).map_or(0, |(_, answers)| *answers) }
    }

    /// [`Self::position`] in the cluster's session.
    pub(crate) fn position_of(&self, cluster: &ClusterId) -> Position {
        self.of(cluster).map_or_else(Position::default, |session| self.position(session))
    }

    pub(crate) fn len(&self) -> usize {
        self.by_cluster.len()
    }

    pub(crate) fn clusters(&self) -> impl Iterator<Item = (&ClusterId, SessionId)> {
        self.by_cluster.iter().map(|(cluster, (session, _))| (cluster, *session))
    }

    pub(crate) fn install(
        &mut self,
        now: UnixNanos,
        session: SessionId,
        cluster: &ClusterId,
    ) -> Option<(SessionId, UnixNanos)> {
        self.gone.remove(cluster);
        self.waiting.remove(cluster);
        let before = self.by_cluster.insert(cluster.clone(), (session, now));
        if let Some((before, _)) = before {
            self.by_session.remove(&before);
        }
        self.by_session.insert(session, (cluster.clone(), 0));
        before
    }

    pub(crate) fn uninstall(&mut self, now: UnixNanos, session: SessionId) -> Option<(ClusterId, UnixNanos)> {
        let (cluster, _) = self.by_session.remove(&session)?;
        let (_, opened) = self.by_cluster.remove(&cluster)?;
        self.waiting.remove(&cluster);
        self.gone.insert(cluster.clone(), (now, false));
        Some((cluster, opened))
    }

    /// Whether the cluster's machines need a bootstrap blob and no operator is connected to give it.
    pub(crate) fn lacks_operator(&self, ctx: &Context, cluster: &ClusterId) -> bool {
        !ctx.config.local_bootstrap && self.of(cluster).is_none()
    }
}
