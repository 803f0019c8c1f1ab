//! Walks one cluster: goes through its steps in order and runs those that were invalidated.
//!
//! Claims persist from one walk to the next. A step may take any machine that no earlier step claims. Taking
//! one from a later step invalidates that step.

use bigfleet_types::placement::NodeUse;

use super::credit::{Credit, CreditCandidates, View};
use super::gang::{self, Choice};
use super::outcome::{Allocation, Outcome};
use super::priority_queue::{Item, PriorityQueue, time};
use super::satisfied_gangs::SatisfiedGangs;
use super::{min_unit, unowned};
use crate::base::bits::has;
use crate::base::hash::Set;
use crate::base::index::{ClusterIx, KeyIx};
use crate::demand::Row;
use crate::fleet::{Fleet, Member};
use crate::model::step::{Round, RowHandle, Step};
use crate::pack::Packer;
use crate::pass::{BestDomains, Pass, Queues};
use crate::state::{AcquisitionRequest, ChangeSet, Claim, ClusterState, Shortage, Trigger, Unclaimed};

/// The state that all walks of a pass share.
pub(super) struct Walker<'a, 'p> {
    pub(super) pass: &'p mut Pass<'a>,
    pub(super) satisfied_gangs: &'p mut SatisfiedGangs,
    pub(super) unowned_dependents: &'p mut Set<RowHandle>,
    /// Rows that credit covers make an empty request too, because an explanation needs an outcome for every
    /// row.
    pub(super) record_all: bool,
    pub(super) packer: &'p mut Packer<'a>,
    pub(super) pending: PriorityQueue,
    pub(super) queues: Queues,
    pub(super) allocation: Allocation,
    pub(super) candidates: CreditCandidates<'a>,
    pub(super) credit: Credit<'a>,
}

/// The step being run.
#[derive(Clone, Copy)]
struct CurrentStep<'a> {
    handle: RowHandle,
    step: Step,
    row: &'a Row,
    /// The machines with the row's attribution; empty for a row with units.
    own_machines: &'a [Member],
    /// The step runs at its place in the fleet-wide order, so it may read and claim shared machines.
    is_in_order: bool,
}

/// The step depends on shared machines, and has to wait for its place in the fleet-wide order.
struct Deferred;

impl<'a> Walker<'a, '_> {
    /// Walks a cluster from its first step, or from the `resumed` one, until it ends or a step is deferred.
    pub(super) fn walk(&mut self, cluster: ClusterIx, state: &mut ClusterState, resumed: Option<Step>) {
        let fleet = self.pass.fleet;
        self.candidates.start_cluster(cluster);
        for at in resumed.map_or(0, |step| state.position(step) as usize - 1)..state.steps.len() {
            let step = state.steps[at];
            let Some(handle) = step.row().map(|at| RowHandle { cluster, at }) else { continue };
            let row_state = &state.row_states[handle.at as usize];
            let trigger = row_state.triggers[step.round() as usize];
            if !state.changes.invalidates(trigger, row_state.attribution, || {
                self.pass.matching.update(row_state.profile, &fleet.classes)
            }) {
                continue;
            }
            // The packer has its own list of the joining machines.
            let own_machines = if row_state.mode.is_packed() {
                &[]
            } else {
                fleet.membership.attributed_to(cluster, row_state.attribution)
            };
            let Some(row) = self.pass.demand.row(row_state.ix) else { continue };
            let current = CurrentStep { handle, step, row, own_machines, is_in_order: resumed == Some(step) };
            if let Err(Deferred) = self.run_step(state, current) {
                state.row_states[handle.at as usize].repeats_request = false;
                return self.pending.push(time(self.pass, state, row, step), Item::Resume(cluster, step));
            }
        }
        state.changes = ChangeSet::default();
        if !self.packer.has(cluster) {
            list_unclaimed(fleet, cluster, state, &mut self.allocation.unclaimed);
        }
    }

    /// Packs a row with units. This happens in the second round of every pass, in fleet-wide order.
    fn pack(&mut self, state: &mut ClusterState, current: CurrentStep<'a>) -> Result<(), Deferred> {
        let row_state = &mut state.row_states[current.handle.at as usize];
        row_state.triggers = [Trigger::Never, Trigger::Always];
        if current.step.round() == Round::First {
            return Ok(());
        }
        if !current.is_in_order {
            return Err(Deferred);
        }
        let outcome = Outcome::packed(current.handle, row_state.ix);
        let credited = self.packer.pack(self.pass, state, current.handle, self.allocation.outcomes.len());
        claim(self.pass, state, current, Round::Second, &credited);
        self.pass.rows.push(current.row);
        self.allocation.outcomes.push(outcome);
        self.allocation.rows += 1;
        Ok(())
    }

    fn run_step(&mut self, state: &mut ClusterState, current: CurrentStep<'a>) -> Result<(), Deferred> {
        let CurrentStep { row, handle, .. } = current;
        if state.row_states[handle.at as usize].mode.is_packed() {
            return self.pack(state, current);
        }
        self.pass.matching.update(row.profile, &self.pass.fleet.classes);
        let same = self.pass.matching.same(row.profile).filter(|_| row.units.is_none());
        let round = current.step.round();
        self.credit.reset(row);
        // The stored claims omit the machines that this row took and released last time, so later steps have
        // to look at all of its machines again.
        if std::mem::take(&mut state.row_states[handle.at as usize].releases_own) {
            current
                .own_machines
                .iter()
                .for_each(|member| state.changes.added(member.class, member.attribution));
        }
        // A gang finishes in the first round only if its own machines cover it, so that it takes nothing from
        // an equal row before that row has kept its own.
        match (same, round) {
            (Some(_), _) if row.aggregate.is_zero() => {
                self.satisfied_gangs.remove(handle);
                self.allocation.choices.push((handle, Choice::nothing_wanted()));
                self.finish_row(state, current, Trigger::Never, Some(Choice::nothing_wanted()));
            }
            (Some(key), Round::First)
                if !gang::own_suffice(&current.view(self.pass, state), &mut self.candidates, key) =>
            {
                self.finish_first_round(state, current);
            }
            (Some(key), _) => self.choose_domain(state, current, key)?,
            (None, Round::First) => self.keep_own(state, current),
            (None, Round::Second) => self.take_others(state, current)?,
        }
        Ok(())
    }

    /// The first round of a plain row: it keeps its own bound machines until they cover it.
    fn keep_own(&mut self, state: &mut ClusterState, current: CurrentStep<'a>) {
        let (view, is_open) = (current.view(self.pass, state), state.open_to(current.step));
        self.candidates.examined +=
            self.credit.pick_own(&view, |member| is_open(member) && has(view.matches, member.class));
        if self.credit.deficit.is_closed() && (self.credit.min_unit_met || current.row.aggregate.is_zero()) {
            self.finish_row(state, current, Trigger::OwnAdded, None);
        } else {
            self.finish_first_round(state, current);
        }
    }

    /// The second round of a plain row. It starts with its own machines again, because a row with the same
    /// attribution may have released some.
    fn take_others(&mut self, state: &mut ClusterState, current: CurrentStep<'a>) -> Result<(), Deferred> {
        let (view, first) = (current.view(self.pass, state), Step::of(current.handle.at, Round::First));
        self.credit.pick_own(&view, |member| member.claim.get() == first);
        self.credit.pick(&view, &mut self.candidates, None);
        let mut trigger = Trigger::MatchAdded;
        if !self.credit.min_unit_met {
            if let Some(large) = min_unit::first_large(&view, &mut self.candidates)
                && !self.will_count_on_unowned(current)?
            {
                min_unit::guarantee(&current.view(self.pass, state), large, &mut self.credit);
            }
            // Machines that it picked and dropped influenced the result, so losing one of those invalidates
            // it too.
            trigger = Trigger::MatchChanged;
        }
        self.finish_row(state, current, trigger, None);
        Ok(())
    }

    /// Whether the request of a plain row will get an unowned machine, which then covers its minimum unit.
    fn will_count_on_unowned(&mut self, current: CurrentStep<'a>) -> Result<bool, Deferred> {
        let missing = self.credit.deficit.missing();
        Ok(!missing.is_zero()
            && self.depends_on_unowned(current)?
            && unowned::first(self.pass, &mut self.queues, current.row, |usable| usable.reduces(&missing))
                .is_some())
    }

    /// Records that a step depends on unowned machines, and returns whether there are any.
    fn depends_on_unowned(&mut self, current: CurrentStep<'a>) -> Result<bool, Deferred> {
        self.unowned_dependents.insert(current.handle);
        let are_there = self.pass.fleet.pools.has_unowned();
        if are_there && !current.is_in_order { Err(Deferred) } else { Ok(are_there) }
    }

    /// Chooses a gang's domain and credits it there. If credit covers it somewhere, free machines do not
    /// affect the choice.
    fn choose_domain(
        &mut self,
        state: &mut ClusterState,
        current: CurrentStep<'a>,
        key: KeyIx,
    ) -> Result<(), Deferred> {
        let CurrentStep { row, handle, step, .. } = current;
        let offers = gang::claims_on(&current.view(self.pass, state), &mut self.candidates, key);
        let mut served = gang::served_in(self.pass.symbols, &offers, row, key);
        let mut chosen = None;
        if served.is_some_and(|domain| !gang::is_own_domain(&offers, row, domain))
            && self.depends_on_unowned(current)?
        {
            let choice = chosen.insert(gang::choose(self.pass, offers.clone(), row, key));
            served = choice.domain.filter(|domain| gang::is_served(&offers, row, *domain));
        }
        let choice = if let Some(domain) = served {
            self.satisfied_gangs.insert(handle, row, step.round(), domain, &offers);
            // The candidate domains are filled in after all acquisitions.
            Choice {
                domain: Some(domain),
                satisfiable: true,
                candidates: BestDomains::new(),
                shared_list: None,
            }
        } else if current.is_in_order {
            self.satisfied_gangs.remove(handle);
            chosen.unwrap_or_else(|| gang::choose(self.pass, offers, row, key))
        } else {
            return Err(Deferred);
        };
        if choice.domain.is_some() {
            self.credit.pick(&current.view(self.pass, state), &mut self.candidates, choice.domain);
        }
        self.finish_row(state, current, Trigger::MatchChanged, Some(choice));
        Ok(())
    }

    /// Ends a first step that does not cover its row.
    fn finish_first_round(&mut self, state: &mut ClusterState, current: CurrentStep<'a>) {
        claim(self.pass, state, current, Round::First, &self.credit.picks);
        state.row_states[current.handle.at as usize].triggers = [Trigger::OwnAdded, Trigger::Always];
    }

    /// Ends the last step of a row: claims its picks, stores what invalidates them, and requests what is
    /// still missing.
    fn finish_row(
        &mut self,
        state: &mut ClusterState,
        current: CurrentStep<'a>,
        trigger: Trigger,
        choice: Option<Choice>,
    ) {
        let (CurrentStep { row, handle, step, .. }, Credit { deficit, picks, min_unit_met, .. }) =
            (current, &self.credit);
        let (at, first) = (handle.at as usize, Step::of(handle.at, Round::First));
        // The leading picks that the row already claimed in the first round stay claims of that round.
        let own = picks.iter().take_while(|member| step == first || member.claim.get() == first).count();
        let releases_own = step != first && own < state.row_states[at].held[0] as usize;
        if step == first || releases_own {
            claim(self.pass, state, current, Round::First, &picks[..own]);
        }
        claim(self.pass, state, current, Round::Second, &picks[own..]);

        let lacks_min_unit = !min_unit_met && step != first && choice.is_none();
        let is_open = lacks_min_unit || !deficit.is_closed();
        // Bounds hold only for a plain scan. A gang's domain and the minimum unit depend on exact amounts.
        state.cached_demands[at].bounds =
            matches!(trigger, Trigger::OwnAdded | Trigger::MatchAdded).then(|| deficit.bounds()).flatten();
        let row_state = &mut state.row_states[at];
        row_state.triggers[1] = Trigger::Never;
        row_state.triggers[step.round() as usize] =
            if is_open && choice.is_some() { Trigger::Always } else { trigger };
        row_state.repeats_request = false;
        if releases_own {
            (row_state.releases_own, row_state.triggers[0]) = (true, Trigger::Always);
            self.candidates.clear();
        }
        let served_by = u32::try_from(picks.len()).ok().filter(|_| !is_open);
        // Rewrite the verdict only if it changes.
        if std::mem::replace(&mut row_state.served_by, served_by) != served_by {
            self.allocation.served.extend(served_by.map(|machines| (handle, machines)));
        }
        self.allocation.rows += 1;

        if is_open || self.record_all {
            let shortage = Shortage { amounts: deficit.missing(), min_unit: lacks_min_unit };
            let credited = picks.iter().map(|member| member.slot).collect();
            let request = AcquisitionRequest { handle, ix: row_state.ix, credited, shortage };
            let time = time(self.pass, state, row, Step::of(handle.at, Round::Second));
            self.pending.push(time, Item::Request(request, choice.map(Box::new)));
        }
    }
}

impl<'a> CurrentStep<'a> {
    fn view<'t>(self, pass: &'t Pass<'a>, state: &'t ClusterState) -> View<'a, 't> {
        let Self { row, step, own_machines, .. } = self;
        View { fleet: pass.fleet, state, row, step, own_machines, matches: pass.matching.bits(row.profile) }
    }
}

/// Lists the machines of a cluster that no step claims and that are not busy.
pub(super) fn list_unclaimed(fleet: &Fleet, cluster: ClusterIx, state: &ClusterState, list: &mut Unclaimed) {
    let machines = fleet.membership.of(cluster);
    let unclaimed = machines.iter().filter(|member| member.claim.get() == Step::NOBODY);
    let unclaimed = unclaimed.take(machines.len() - state.claimed());
    let unused = unclaimed.filter(|member| fleet.membership.info(member).node_use != Some(NodeUse::Busy));
    list.add(cluster, unused.map(|member| member.slot));
}

/// Replaces a row's claims of one round with `picks`, and records the differences for later steps.
fn claim(
    pass: &mut Pass<'_>,
    state: &mut ClusterState,
    current: CurrentStep<'_>,
    round: Round,
    picks: &[&Member],
) {
    let (at, step) = (current.handle.at as usize, Step::of(current.handle.at, round));
    let (membership, by) = (&pass.fleet.membership, Claim::of(state.row_states[at].ix));
    let kept = || picks.iter().filter(|member| member.claim.get() == step);
    let held = state.row_states[at].held[round as usize] as usize;
    let dropped = held - kept().take(held).count();
    if dropped > 0 {
        // Mark the claims that stay, so that those still held by this step are the ones to release.
        kept().for_each(|member| member.claim.set(Step::TAKEN));
        let all = current.own_machines.iter().chain(membership.of(current.handle.cluster));
        for member in all.filter(|member| member.claim.get() == step).take(dropped) {
            state.release(member, &mut pass.claims);
        }
    }
    for member in picks {
        let before = member.claim.replace(step);
        if before != step && before != Step::TAKEN {
            state.lose(before);
            state.changes.removed(member.class);
            pass.claims.set(member.slot, by);
        }
    }
    state.row_states[at].held[round as usize] = u32::try_from(picks.len()).unwrap_or(u32::MAX);
}
