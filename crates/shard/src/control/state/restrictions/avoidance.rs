//! Infers from failed Creates which other slots would fail too.
//!
//! A cloud runs out of a type, a family, a zone or a quota, and rarely says which. Each failure is therefore evidence
//! against every *scope* that contains its offering, and each success clears those scopes. A scope is suspected once its
//! failures have repeated and differ in everything that the scope leaves open.
//!
//! That is a guess, so suspected slots are avoided and not withheld: the engine still takes them for pods that nothing
//! else holds, those least like the failures first. The same holds for the offerings of [`Interruptions`].

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{CapacityType, ClusterId, Machine, Profile, UnixNanos};

use crate::cause::Cause;
use crate::control::state::backoff::Backoff;
use crate::control::state::inventory::capacity_counts::CapacityCounts;
use crate::control::state::inventory::record::{Named, Offering, offering_of};
use crate::control::state::obstacle::{Obstacle, at_provider, of_class};
use crate::control::state::restrictions::failures::MEMORY;
use crate::control::state::restrictions::interruptions::Interruptions;

/// Longer than the search for other capacity, so that a pod does not return to what has just failed it.
const FIRST_PAUSE: Duration = Duration::from_mins(1);
const LONGEST_PAUSE: Duration = Duration::from_mins(5);
/// A launch can take minutes to fail. Its pause lasts for this many such launches, so that further offerings get a turn.
const LAUNCHES_PER_PAUSE: u32 = 3;
/// Two families are often sold out at once. With three, all types are suspected.
const FAMILIES: usize = 3;
/// The most scopes that are named to one row.
const NAMED: usize = 3;

/// The widest first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Types {
    All,
    Family(Arc<str>),
    One(Arc<str>),
}

/// Some offerings of one provider and node class. A zone or capacity type of `None` stands for all. A scope sorts
/// before those that it contains.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Scope {
    types: Types,
    zone: Option<Arc<str>>,
    capacity_type: Option<CapacityType>,
    provider: Named,
    node_class: Option<Arc<str>>,
}

/// The part of a type's name that its other sizes share: `m5` of `m5.large`, `n2` of `n2-standard-4`, and
/// `Standard_Ds_v3` of `Standard_D4s_v3`.
fn family(instance_type: &str) -> Arc<str> {
    if let Some((family, _)) = instance_type.split_once('.').or_else(|| instance_type.split_once('-')) {
        return family.into();
    }
    let (start, rest) = instance_type.split_at(instance_type.find(|c: char| c.is_ascii_digit()).unwrap_or(0));
    format!("{start}{}", rest.trim_start_matches(|c: char| c.is_ascii_digit())).into()
}

impl Scope {
    /// The scopes that contain an offering, the widest first.
    fn all((instance_type, zone, capacity_type, provider, class): &Offering) -> impl Iterator<Item = Self> {
        let types = [Types::All, Types::Family(family(instance_type)), Types::One(instance_type.clone())];
        itertools::iproduct!(types, [None, Some(zone.clone())], [None, Some(*capacity_type)]).map(
            |(types, zone, capacity_type)| Self {
                types,
                zone,
                capacity_type,
                provider: provider.clone(),
                node_class: class.clone(),
            },
        )
    }

    /// Whether it contains another scope of the same offering.
    fn contains(&self, other: &Self) -> bool {
        self.types <= other.types && self.zone <= other.zone && self.capacity_type <= other.capacity_type
    }

    /// How many rounds of failures make it suspected, if these offerings differ enough.
    fn rounds_needed(&self, failed: &BTreeSet<Offering>) -> Option<usize> {
        fn distinct<T: Ord>(failed: &BTreeSet<Offering>, of: impl Fn(&Offering) -> T) -> usize {
            BTreeSet::from_iter(failed.iter().map(of)).len()
        }
        let types = match self.types {
            Types::All => (FAMILIES, distinct(failed, |one| family(&one.0))),
            Types::Family(_) => (2, distinct(failed, |one| one.0.clone())),
            Types::One(_) => (1, 1),
        };
        let zones = (1 + usize::from(self.zone.is_none()), distinct(failed, |one| one.1.clone()));
        let capacity_types = (1 + usize::from(self.capacity_type.is_none()), distinct(failed, |one| one.2));
        let all = [types, zones, capacity_types];
        all.iter().try_fold(1, |most, (needed, seen)| (seen >= needed).then_some(most.max(*needed)))
    }
}

impl std::fmt::Display for Scope {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.capacity_type.iter().try_for_each(|capacity_type| write!(f, "{capacity_type} "))?;
        match &self.types {
            Types::All => write!(f, "machines")?,
            Types::Family(family) => write!(f, "machines of the family {family}")?,
            Types::One(instance_type) => write!(f, "{instance_type} machines")?,
        }
        self.zone.iter().filter(|zone| !zone.is_empty()).try_for_each(|zone| write!(f, " in {zone}"))?;
        write!(f, "{}{}", of_class(self.node_class.as_deref()), at_provider(&self.provider))
    }
}

/// A Create, or the Configure of a single-use machine, that has failed.
pub(crate) struct Failure<'f> {
    pub(crate) machine: &'f Arc<Machine>,
    pub(crate) began: UnixNanos,
    pub(crate) cause: &'f Arc<str>,
    pub(crate) cluster: Option<&'f ClusterId>,
}

/// The failures within a scope since its last success.
#[derive(Debug)]
struct Evidence {
    since: UnixNanos,
    /// Creates that were in flight together are one round.
    rounds: usize,
    /// When the Create that began the last round was in flight.
    last_round: Range<UnixNanos>,
    /// Until the scope is suspected.
    failed: BTreeSet<Offering>,
    /// Set once the scope is suspected. It is avoided until the pause ends, and then again after a single failure.
    pause: Option<Backoff>,
    /// The machine that failed last, and the cause of the failure that began the pause.
    machine: Arc<Machine>,
    cause: Arc<str>,
    clusters: BTreeSet<ClusterId>,
}

/// The evidence, and what is avoided because of it.
#[derive(Debug, Default)]
pub(crate) struct Avoidance {
    evidence: BTreeMap<Scope, Evidence>,
    pub(crate) interruptions: Interruptions,
    /// The rest is as of the last review.
    avoided: BTreeSet<Scope>,
    /// The avoided scopes that no other contains, the widest first.
    widest: Vec<Scope>,
    /// How many avoided scopes contain each offering, plus one if it was interrupted. Without zeros.
    levels: BTreeMap<Offering, u8>,
    /// When time alone changes what is avoided.
    pub(crate) next_change: Option<UnixNanos>,
    /// The inventory's next class number at the last review; `None` once the evidence has changed.
    reviewed: Option<usize>,
}

impl Avoidance {
    /// Counts a failure. Returns the widest scope whose pause it begins, with the pause's end.
    pub(crate) fn failed(&mut self, now: UnixNanos, failure: &Failure<'_>) -> Option<(Scope, UnixNanos)> {
        let (offering, mut widest) = (offering_of(failure.machine), None);
        let mut suspected: Vec<Scope> = Vec::new();
        let launch =
            if failure.machine.launch.is_single_use { now.since(failure.began) } else { Duration::ZERO };
        let first = launch.saturating_mul(LAUNCHES_PER_PAUSE).clamp(FIRST_PAUSE, MEMORY / 3);
        for scope in Scope::all(&offering) {
            let evidence = self.evidence.entry(scope.clone()).or_insert_with(|| Evidence {
                since: now,
                rounds: 1,
                last_round: failure.began..now,
                failed: BTreeSet::new(),
                pause: None,
                machine: failure.machine.clone(),
                cause: failure.cause.clone(),
                clusters: BTreeSet::new(),
            });
            if failure.began > evidence.last_round.start && failure.began >= evidence.last_round.end {
                (evidence.rounds, evidence.last_round) = (evidence.rounds + 1, failure.began..now);
            }
            evidence.machine = failure.machine.clone();
            evidence.clusters.extend(failure.cluster.cloned());
            evidence.failed.extend(evidence.pause.is_none().then(|| offering.clone()));
            let begins = match evidence.pause {
                Some(pause) => pause.until <= now,
                // Within a suspected scope one failure is enough, so that the next try is of another family.
                None if suspected.iter().any(|wider| wider.contains(&scope)) => true,
                None => scope.rounds_needed(&evidence.failed).is_some_and(|needed| evidence.rounds >= needed),
            };
            suspected.extend(evidence.pause.map(|_| scope.clone()));
            if begins {
                let pause = Backoff::next(evidence.pause, now, first, LONGEST_PAUSE.max(first));
                (evidence.pause, evidence.cause, evidence.failed) =
                    (Some(pause), failure.cause.clone(), BTreeSet::new());
                widest.get_or_insert((scope, pause.until));
                self.reviewed = None;
            }
        }
        widest
    }

    /// Counts the interruption of a host. Returns the pause that it begins, if any.
    pub(crate) fn interrupted(&mut self, now: UnixNanos, host: &Arc<Machine>) -> Option<Duration> {
        self.reviewed = None;
        self.interruptions.count(now, host)
    }

    /// Clears the scopes of a machine that was created. Returns the widest one that was suspected.
    pub(crate) fn succeeded(&mut self, machine: &Machine) -> Option<Scope> {
        if self.evidence.is_empty() {
            return None;
        }
        let offering = offering_of(machine);
        let cleared = Scope::all(&offering)
            .filter(|scope| self.evidence.remove(scope).is_some_and(|one| one.pause.is_some()));
        let widest = cleared.min();
        self.reviewed.take_if(|_| widest.is_some());
        widest
    }

    /// Until when a suspected scope is avoided. It outlasts a suspected scope with more types, so that this one is probed
    /// with types that have not failed.
    fn end(&self, scope: &Scope, evidence: &Evidence) -> Option<UnixNanos> {
        let (own, offering) = (evidence.pause?.until, offering_of(&evidence.machine));
        let wider = Scope::all(&offering).filter(|other| other.types < scope.types && other.contains(scope));
        let pauses = wider.filter_map(|other| self.evidence.get(&other)?.pause);
        Some(pauses.map(|pause| pause.until.after(pause.wait)).fold(own, Ord::max))
    }

    /// Updates what is avoided. Returns the offerings whose level has changed.
    pub(crate) fn review(&mut self, now: UnixNanos, classes: &CapacityCounts) -> BTreeSet<Offering> {
        self.evidence.retain(|_, evidence| now.since(evidence.last_round.end) < MEMORY);
        let is_current = self
            .reviewed
            .replace(classes.next())
            .is_some_and(|known| known == classes.next() || self.next_change.is_none());
        if is_current && self.next_change.is_none_or(|at| now < at) {
            return BTreeSet::new();
        }
        let ends =
            self.evidence.iter().filter_map(|(scope, evidence)| Some((scope, self.end(scope, evidence)?)));
        let ends = Vec::from_iter(ends.filter(|(_, end)| *end > now));
        self.next_change = ends.iter().map(|(_, end)| *end).chain(self.interruptions.review(now)).min();
        self.avoided = ends.into_iter().map(|(scope, _)| scope.clone()).collect();
        let is_widest = |scope: &&Scope| {
            let offering = offering_of(&self.evidence[*scope].machine);
            !Scope::all(&offering)
                .any(|other| other != **scope && other.contains(scope) && self.avoided.contains(&other))
        };
        self.widest = self.avoided.iter().filter(is_widest).cloned().collect();
        let level = |slot: &Machine| {
            let offering = offering_of(slot);
            let scopes: u8 = Scope::all(&offering).map(|scope| u8::from(self.avoided.contains(&scope))).sum();
            let level = scopes + u8::from(self.interruptions.is_paused(slot));
            (level > 0).then_some((offering, level))
        };
        let levels = classes.from(0).filter_map(|(_, class)| level(&class.sample)).collect();
        let before = std::mem::replace(&mut self.levels, levels);
        let all = before.keys().chain(self.levels.keys());
        all.filter(|offering| before.get(*offering) != self.levels.get(*offering)).cloned().collect()
    }

    /// The number of avoided offerings.
    pub(crate) fn len(&self) -> usize {
        self.levels.len()
    }

    /// How strongly a slot is avoided; 0 for not at all.
    pub(crate) fn level(&self, slot: &Machine) -> u8 {
        if self.levels.is_empty() { 0 } else { self.levels.get(&offering_of(slot)).copied().unwrap_or(0) }
    }

    fn describe(&self, scope: &Scope) -> Option<(String, &Evidence)> {
        let evidence = self.evidence.get(scope)?;
        Some((format!("{scope} cannot be created: {}", evidence.cause), evidence))
    }

    /// Why a Create of this slot is not expected to succeed.
    pub(crate) fn obstacle(&self, slot: &Machine) -> Option<Obstacle> {
        let offering = (self.level(slot) > 0).then(|| offering_of(slot))?;
        let (text, evidence) =
            self.describe(&Scope::all(&offering).find(|scope| self.avoided.contains(scope))?)?;
        let message = format!("{text}; they are tried all the same, because no other machine would do");
        Some(Obstacle::new(Cause::CreatesFailing, message, evidence.since))
    }

    /// What is unavailable to a row: the scopes of all types, those that have failed its cluster, and the offerings in
    /// which that was interrupted. Empty for nothing.
    pub(crate) fn unavailable(&self, cluster: &ClusterId, profile: &Profile) -> String {
        let concerns = |scope: &&Scope| {
            self.evidence.get(*scope).is_some_and(|evidence| {
                (scope.types == Types::All || evidence.clusters.contains(cluster))
                    && bigfleet_engine::matches(profile, &evidence.machine)
                    && evidence.machine.can_join(Some(cluster))
            })
        };
        let failed = self.widest.iter().filter(concerns).filter_map(|scope| Some(self.describe(scope)?.0));
        Vec::from_iter(failed.chain(self.interruptions.describe(cluster, profile)).take(NAMED)).join("; ")
    }
}

#[cfg(test)]
mod tests {
    use super::family;

    #[test]
    fn the_sizes_of_each_clouds_types_share_a_family() {
        let families =
            ["m5.large", "u-6tb1.56xlarge", "n2-standard-4", "Standard_D4s_v3", "c16", "large"].map(family);
        assert_eq!(
            families.each_ref().map(|one| &**one),
            ["m5", "u-6tb1", "n2", "Standard_Ds_v3", "c", "large"]
        );
    }
}
