//! The hand-over of domains. An assigned domain is withheld from its owner's set while another shard may still act
//! on one of its machines.
//!
//! Domains of different keys may overlap: a rack lies in some zone, and the coordinator does not know in which. The
//! more specific key wins, so a shard with a zone is told to leave out every rack of the other shards.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use bigfleet_proto::v1alpha1::TopologyDomain;
use bigfleet_types::ShardId;

use super::command::{AssignDomains, ReconcileDomains, UnassignDomains};
use super::domain::{Domain, specificity};
use super::limits;
use super::provider_list;
use super::refusal::{Refusal, RefusalKind, check_room};
use super::store::{Ownership, Shard, State};

/// Why a domain is withheld.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Wait {
    Acceptance,
    Release(ShardId),
    Unverified(ShardId),
    Unrestricted(ShardId),
    Exclusion(ShardId),
}

impl Wait {
    pub(super) fn shard(&self) -> Option<&ShardId> {
        match self {
            Self::Acceptance => None,
            Self::Release(id) | Self::Unverified(id) | Self::Unrestricted(id) | Self::Exclusion(id) => {
                Some(id)
            }
        }
    }
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Acceptance => f.write_str(
                "assignments are held after a restore; check list-assignment-drift, then run \
                 accept-assignments",
            ),
            Self::Release(id) => write!(
                f,
                "the previous owner {id} has not confirmed the release; if it is stopped, repeat the command with \
                 --force"
            ),
            Self::Unverified(id) => write!(
                f,
                "shard {id} may hold machines from before a restore, a removal or a forced hand-over, and has not \
                 confirmed its new set; remove it if it is gone"
            ),
            Self::Unrestricted(id) => write!(
                f,
                "shard {id} still acts on every unbound machine of the same provider; assign its domains too, or \
                 start it with --require-assignment"
            ),
            Self::Exclusion(id) => write!(
                f,
                "shard {id} has a wider domain that may contain this one, and has not confirmed the exclusion; \
                 remove it if it is gone"
            ),
        }
    }
}

/// Finds why domains are withheld. It remembers what it looked up, so a domain costs no scan of the shards.
pub(super) struct Waits<'a> {
    state: &'a State,
    by_owner: BTreeMap<ShardId, Option<Wait>>,
    /// Per key, of the shards with a wider key, the two with the lowest confirmed revision. One may be the owner.
    by_key: BTreeMap<Arc<str>, Vec<(u64, &'a ShardId)>>,
}

impl<'a> Waits<'a> {
    pub(super) fn new(state: &'a State) -> Self {
        Self { state, by_owner: BTreeMap::new(), by_key: BTreeMap::new() }
    }

    /// What a domain that is not granted waits for.
    pub(super) fn of(&mut self, key: &Arc<str>, ownership: &Ownership) -> Option<Wait> {
        if self.state.held_since.is_some() {
            return Some(Wait::Acceptance);
        }
        let previous = ownership.releasing.as_ref().map(|(id, _)| id);
        if let Some(previous) = previous.filter(|id| Some(*id) != ownership.owner.as_ref()) {
            let unverified = self.state.first_unverified().cloned();
            return Some(unverified.map_or_else(|| Wait::Release(previous.clone()), Wait::Unverified));
        }
        let owner = ownership.owner.as_ref()?;
        self.of_owner(owner).or_else(|| {
            let state = self.state;
            let slowest = self.by_key.entry(key.clone()).or_insert_with(|| {
                let mut wider: Vec<_> =
                    state.wider_than(key).map(|(id, shard)| (shard.confirmed, id)).collect();
                wider.sort_unstable();
                wider.truncate(2);
                wider
            });
            let late =
                slowest.iter().find(|(confirmed, id)| *id != owner && *confirmed < ownership.assigned_at);
            late.map(|(_, id)| Wait::Exclusion((*id).clone()))
        })
    }

    /// What all withheld domains of a shard wait for.
    fn of_owner(&mut self, owner: &ShardId) -> Option<Wait> {
        let state = self.state;
        let find = || {
            let provider = &state.shards.get(owner)?.provider_address;
            state.unbounded.iter().filter(|id| *id != owner).find_map(|id| match state.shards.get(id)? {
                other if other.unverified.is_some() => Some(Wait::Unverified(id.clone())),
                other => provider_list::overlap(&other.provider_address, provider)
                    .then(|| Wait::Unrestricted(id.clone())),
            })
        };
        self.by_owner.entry(owner.clone()).or_insert_with(find).clone()
    }
}

fn distinct(domains: &[TopologyDomain]) -> Vec<Domain> {
    let domains: BTreeSet<_> = domains.iter().map(|domain| Domain::new(&domain.key, &domain.value)).collect();
    domains.into_iter().collect()
}

impl State {
    pub(super) fn assign_domains(&mut self, assign: &AssignDomains) -> Result<usize, Refusal> {
        let id = self.registered(&assign.shard)?;
        let mut domains = distinct(&assign.domains);
        for domain in &domains {
            let owner = self.ownership(domain).and_then(|ownership| ownership.owner.as_ref());
            if let Some(owner) = owner.filter(|owner| **owner != id) {
                let message = format!("domain {domain} is assigned to shard {owner}; unassign it first");
                return Err(RefusalKind::AlreadyExists.because(message));
            }
        }
        self.check_domain_room(&domains)?;
        domains.retain(|domain| {
            self.ownership(domain)
                .is_none_or(|t| t.owner.is_none() || (assign.force && t.releasing.is_some()))
        });
        let revision = self.revision;
        for domain in &domains {
            self.edit_ownership(domain, |ownership| {
                ownership.owner = Some(id.clone());
                ownership.assigned_at = revision;
            });
        }
        self.restrict(&id);
        self.revise_exclusions(&domains);
        if assign.force {
            self.force_releases(&domains)
        } else {
            self.grant(&domains)
        }
        Ok(domains.len())
    }

    pub(super) fn unassign_domains(&mut self, unassign: &UnassignDomains) -> usize {
        let mut domains = distinct(&unassign.domains);
        domains.retain(|domain| self.ownership(domain).is_some_and(|t| t.owner.is_some() || unassign.force));
        let (revision, mut losers) = (self.revision, BTreeSet::new());
        for domain in &domains {
            self.edit_ownership(domain, |ownership| {
                let Ownership { owner, granted, releasing, .. } = std::mem::take(ownership);
                let loser = owner.filter(|_| granted);
                losers.extend(loser.clone());
                ownership.releasing = loser.map(|id| (id, revision)).or(releasing);
            });
        }
        losers.iter().for_each(|id| self.revise(id));
        self.revise_exclusions(&domains);
        if unassign.force {
            self.force_releases(&domains);
        }
        domains.len()
    }

    /// Ends releases without their shards. Machines that those have lent must still be given up by the borrowers.
    fn force_releases(&mut self, domains: &[Domain]) {
        let previous = domains.iter().filter_map(|domain| Some(self.ownership(domain)?.releasing.clone()?.0));
        for id in previous.collect::<BTreeSet<_>>() {
            self.revise(&id);
            let shard = self.shards.entry(id).or_default();
            shard.forced_at = self.revision;
            let borrowers = shard.borrowers.clone();
            self.require_verification(&borrowers);
        }
        self.end_releases(domains);
        self.advance_handovers();
    }

    pub(super) fn reconcile_domains(&mut self, reconcile: &ReconcileDomains) -> Result<usize, Refusal> {
        if self.held_since.is_none() {
            return Err(RefusalKind::Aborted.because("the assignments have been accepted already"));
        }
        let id = self.registered(&reconcile.shard)?;
        let domains = distinct(&reconcile.domains);
        self.check_domain_room(&domains)?;
        // No set has been sent since the restore, so no revision needs to change.
        for domain in &domains {
            self.edit_ownership(domain, |ownership| {
                ownership.owner = Some(id.clone());
                ownership.granted = reconcile.granted;
                ownership.releasing.take_if(|_| reconcile.granted);
            });
        }
        self.restrict(&id);
        Ok(domains.len())
    }

    /// Ends the releases that a shard has confirmed, and grants what waited for its confirmation.
    pub(super) fn advance_handovers_of(&mut self, id: &ShardId) {
        let Some(shard) = self.shards.get(id) else { return };
        let finest = self.domains.keys().map(|key| specificity(key)).min();
        if shard.widest_key().map(specificity) > finest {
            // Any narrower domain may have waited for this shard to exclude it.
            return self.advance_handovers();
        }
        let released = self.confirmed_releases([shard]);
        self.end_releases(&released);
        self.grant(&released);
    }

    /// Ends every confirmed release, and grants every withheld domain that waits for nothing.
    pub(super) fn advance_handovers(&mut self) {
        let released = self.confirmed_releases(self.shards.values());
        self.end_releases(&released);
        let mut waits = Waits::new(self);
        let ready =
            self.shards.iter().filter(|(id, s)| !s.withheld.is_empty() && waits.of_owner(id).is_none());
        let candidates: Vec<Domain> = ready.flat_map(|(_, shard)| shard.withheld.iter().cloned()).collect();
        self.grant(&candidates);
    }

    fn confirmed_releases<'a>(&self, shards: impl IntoIterator<Item = &'a Shard>) -> Vec<Domain> {
        // Ending a release lifts the exclusion of the domain, which an unverified shard may hold by now.
        if self.first_unverified().is_some() {
            return Vec::new();
        }
        let confirmed = |shard: &Shard, domain: &Domain| {
            let releasing = self.ownership(domain).and_then(|ownership| ownership.releasing.as_ref());
            releasing.is_some_and(|(_, since)| *since <= shard.confirmed)
        };
        let of_shard =
            |shard: &'a Shard| shard.releasing.iter().filter(move |domain| confirmed(shard, domain));
        shards.into_iter().flat_map(of_shard).cloned().collect()
    }

    fn first_unverified(&self) -> Option<&ShardId> {
        self.unbounded.iter().find(|id| self.shards.get(*id).is_some_and(|shard| shard.unverified.is_some()))
    }

    fn end_releases(&mut self, domains: &[Domain]) {
        for domain in domains {
            self.edit_ownership(domain, |ownership| ownership.releasing = None);
        }
        self.revise_exclusions(domains);
    }

    fn grant(&mut self, candidates: &[Domain]) {
        let mut waits = Waits::new(self);
        let mut owner_if_ready = |domain: &Domain| {
            let ownership = self.ownership(domain).filter(|ownership| !ownership.granted)?;
            ownership.owner.clone().filter(|_| waits.of(&domain.key, ownership).is_none())
        };
        let ready: Vec<_> =
            candidates.iter().filter_map(|domain| Some((domain, owner_if_ready(domain)?))).collect();
        for (domain, owner) in ready {
            self.edit_ownership(domain, |ownership| {
                ownership.granted = true;
                ownership.releasing = None;
            });
            self.revise(&owner);
        }
    }

    /// Restricts a shard at once, even if its domains are withheld: else two open shards would wait for each other.
    fn restrict(&mut self, id: &ShardId) {
        if let Some(shard) = self.shards.get_mut(id).filter(|shard| shard.restricted_at.is_none()) {
            shard.restricted_at = Some(self.revision);
            shard.revision = self.revision;
        }
    }

    /// The shards that may act on a domain whose key is less specific than `key`.
    fn wider_than<'a>(&'a self, key: &str) -> impl Iterator<Item = (&'a ShardId, &'a Shard)> {
        let any = self.domains.keys().any(|other| specificity(other) > specificity(key));
        let shards = self.shards.iter().take(if any { usize::MAX } else { 0 });
        shards.filter(move |(_, shard)| {
            shard.widest_key().is_some_and(|own| specificity(own) > specificity(key))
        })
    }

    /// Gives a new revision to each shard whose exclusions depend on the domains that changed.
    pub(super) fn revise_exclusions(&mut self, changed: &[Domain]) {
        let Some(finest) = changed.iter().map(|domain| &domain.key).min_by_key(|key| specificity(key)) else {
            return;
        };
        let affected: Vec<ShardId> = self.wider_than(finest).map(|(id, _)| id.clone()).collect();
        affected.iter().for_each(|id| self.revise(id));
    }

    fn check_domain_room(&self, domains: &[Domain]) -> Result<(), Refusal> {
        let added = domains.iter().filter(|domain| self.ownership(domain).is_none()).count();
        check_room("domains", self.domain_count() + added, limits::DOMAINS)
    }
}
