//! Explains one Need: its demand, its verdict, and why it did or did not get each class of machines.

use bigfleet_engine::{
    ClassExplanation, Decisions, Fate, NeedExplanation, Packing, Rule, SameVerdict, Shape, UnmetReason,
    Verdict,
};
use bigfleet_types::placement::UnitDemand;
use bigfleet_types::{MachineState, Operator, Profile, Requirement, StampedPenalty, WhenUnsatisfiable};

use super::action::name;
use super::page::{Page, cost, decimal, machines, penalty, price};
use crate::print::unmet_reason;

/// Writes the explanation of a Need. `units` is set if the Need has units; `fleet` is the number of machines.
pub(super) fn write(
    page: &mut Page,
    explained: &NeedExplanation,
    decisions: &Decisions,
    units: Option<(&UnitDemand, Option<&Packing>)>,
    fleet: usize,
) {
    let verdict = &decisions.verdicts[explained.verdict];
    let need = &verdict.need;
    let (place, needs) = (explained.verdict + 1, decisions.verdicts.len());
    let priority = need.profile.priority();
    page.line(0, format_args!("{}", name(&verdict.key)));
    page.line(1, format_args!("precedence  {place} of {needs}, priority {priority}"));
    let floor = if need.min_unit.is_empty() {
        String::new()
    } else {
        format!(", new machines of at least {}", need.min_unit)
    };
    match units {
        Some((demand, packing)) => super::units::write(page, demand, packing),
        None => page.line(1, format_args!("wants       {}{floor}", need.aggregate)),
    }
    constraints(page, &need.profile);
    outcome(page, verdict);
    if let Some(shortfall) = decisions.shortfalls.iter().find(|shortfall| shortfall.key == verdict.key) {
        page.line(1, format_args!("shortfall   {} that no phase could meet", shortfall.deficit));
    }
    if let Some(same) = &verdict.same {
        domain(page, same);
    }
    for gang in verdict.gangs.iter() {
        let state = if gang.satisfied { "satisfied" } else { "unsatisfied" };
        page.line(1, format_args!("folds       {}, {state}", name(&gang.key)));
    }
    for rival in &explained.rivals {
        let (who, priority, held) = (name(&rival.key), rival.priority, machines(rival.machines));
        page.line(1, format_args!("rival       {who}, priority {priority}, holds {held} that it could use"));
    }
    classes(page, &explained.classes, fleet, units.is_some());
}

fn constraints(page: &mut Page, profile: &Profile) {
    for requirement in profile.requirements() {
        page.line(1, format_args!("requires    {}", condition(requirement)));
    }
    for term in profile.spread() {
        let (key, skew) = (&term.topology_key, term.max_skew.max(1));
        let wish = match term.when_unsatisfiable {
            WhenUnsatisfiable::DoNotSchedule => "",
            _ => ", not enforced",
        };
        page.line(1, format_args!("spread      over {key}, at most {skew} apart{wish}"));
    }
    let [interruption, reclamation] =
        [profile.interruption(), profile.reclamation()].map(|bucket| penalty(StampedPenalty::from(bucket)));
    page.line(1, format_args!("penalties   interruption {interruption}, reclamation {reclamation}"));
}

fn condition(requirement: &Requirement) -> String {
    let key = &requirement.key;
    let values = requirement.values.join(", ");
    match requirement.operator {
        Operator::In => format!("{key} in [{values}]"),
        Operator::NotIn => format!("{key} not in [{values}]"),
        Operator::Exists => format!("{key} present"),
        Operator::DoesNotExist => format!("{key} absent"),
        Operator::Same if requirement.values.is_empty() => format!("one {key} for all"),
        Operator::Same => format!("one {key} for all, in [{values}]"),
    }
}

fn outcome(page: &mut Page, verdict: &Verdict) {
    let acquired = verdict.bootstraps + verdict.provisions;
    let kept = verdict.claimed.saturating_sub(acquired);
    let claims = machines(verdict.claimed);
    let (bootstraps, provisions) = (verdict.bootstraps, verdict.provisions);
    page.line(
        1,
        format_args!(
            "has         {claims}: {kept} kept, {bootstraps} bootstrapped, {provisions} provisioned"
        ),
    );
    if let Some(preemption) = &verdict.preemption {
        let (victims, freed) = (machines(preemption.victims), &preemption.freed);
        page.line(1, format_args!("preempts    {victims}, which frees {freed}"));
    }
    if verdict.satisfied {
        return page.line(1, format_args!("verdict     satisfied"));
    }
    let (reason, words) = (unmet_reason(verdict.reason), reason(verdict.reason));
    page.line(1, format_args!("verdict     lacks {}: {reason}, {words}", verdict.residual));
    if let Some(supply) = verdict.supply {
        let (idle, configured, speculative) = (supply.idle, supply.configured, supply.speculative);
        let capped = if supply.capped { "; no more than 256 are counted" } else { "" };
        page.line(
            1,
            format_args!(
                "supply      {idle} Idle, {configured} Configured, {speculative} Speculative match, including those in use{capped}"
            ),
        );
    }
}

fn reason(reason: UnmetReason) -> &'static str {
    match reason {
        UnmetReason::Unspecified => "nothing is missing",
        UnmetReason::PriorityStarved => "other Needs take precedence, or its victims are still draining",
        UnmetReason::NoMatchingSupply => "no machine of the fleet fits",
        UnmetReason::TopologyUnsatisfiable => "no single domain can hold it",
        UnmetReason::PreemptionExhausted => "the machines that it may preempt are not enough",
    }
}

fn domain(page: &mut Page, same: &SameVerdict) {
    let chosen = match (&same.domain, same.satisfiable) {
        (Some(domain), true) => format!("{domain}, which can hold it"),
        (Some(domain), false) => format!("{domain}, which cannot hold all of it"),
        (None, true) => "none, as nothing is wanted".to_owned(),
        (None, false) => "none has a usable machine".to_owned(),
    };
    let considered = same.candidates.iter().map(|candidate| {
        let share = decimal(u128::from(candidate.per_mille), 10);
        format!("{} {share} %", candidate.domain)
    });
    let considered: Vec<String> = considered.collect();
    let considered = if considered.is_empty() {
        String::new()
    } else {
        format!("; considered: {}", considered.join(", "))
    };
    page.line(1, format_args!("domain      {chosen}{considered}"));
}

fn classes(page: &mut Page, classes: &[ClassExplanation], fleet: usize, by_units: bool) {
    page.gap();
    let kinds = match classes.len() {
        1 => "1 class".to_owned(),
        number => format!("{number} classes"),
    };
    let all = machines(u64::try_from(fleet).unwrap_or(u64::MAX));
    page.line(1, format_args!("machines by class, best first: {all} in {kinds}"));
    let fates = || classes.iter().flat_map(|class| &class.fates);
    let digits = fates().map(|fate| fate.machines.to_string().len()).max().unwrap_or(1);
    let states = fates().map(|fate| fate.state.name().len()).max().unwrap_or(1);
    for class in classes {
        page.line(2, format_args!("{}", heading(class)));
        for fate in &class.fates {
            let (number, state) = (fate.machines, fate.state.name());
            page.line(3, format_args!("{number:>digits$} {state:<states$}  {}", sentence(fate, by_units)));
        }
    }
}

/// Formats a class, for example as `a3-highgpu-8g, zone z1, bare-metal, nvidia.com/gpu 8: $0/h`.
fn heading(class: &ClassExplanation) -> String {
    let Shape { instance_type, zone, capacity_type, capacity, .. } = &class.shape;
    let mut parts: Vec<String> = Vec::new();
    parts.extend((!instance_type.is_empty()).then(|| instance_type.to_string()));
    parts.extend((!zone.is_empty()).then(|| format!("zone {zone}")));
    parts.extend(capacity_type.label().map(str::to_owned));
    for (key, value) in &class.shape.labels {
        parts.extend(value.as_ref().map(|value| format!("{key}={value}")));
    }
    parts.push(capacity.to_string());
    let chance = class.shape.interruption_probability;
    let mut costs = cost(class.cost);
    if chance.nano() > 0 {
        let (price, chance) = (price(class.shape.price), decimal(u128::from(chance.nano()), 1_000_000_000));
        costs = format!("{costs} ({price}, interrupted with probability {chance})");
    }
    if class.unrequested > 0 {
        costs = format!("{costs}, {} kinds of devices not asked for", class.unrequested);
    }
    format!("{}: {costs}", parts.join(", "))
}

/// Describes the rule that applied to a group of machines, and names the first machine.
fn sentence(fate: &Fate, by_units: bool) -> String {
    let words = match &fate.rule {
        Rule::Credited
            if by_units && matches!(fate.state, MachineState::Idle | MachineState::Speculative) =>
        {
            "planned for it, and not acquired yet"
        }
        Rule::BelowMinUnit if by_units => "holds none of its pods",
        Rule::NoProgress if by_units => "reported, or holds no pod that is still unserved",
        Rule::Credited => "kept: counts for it",
        Rule::Bootstrapped => "bootstrapped for it",
        Rule::Provisioned => "provisioned for it",
        Rule::Preempted => "preempted for it",
        Rule::DrainCounted => "draining, and expected by it",
        Rule::ReservedForMove => "reserved for it in the domain that it moves to",
        Rule::Withdrawn => "released: the gang moves to another domain",
        Rule::NotUsable => "not usable in this state",
        Rule::Withheld => "held back by the shard",
        Rule::Requirement(key) => {
            return with_first(fate, &format!("does not meet its requirement on {key}"));
        }
        Rule::BelowMinUnit => "smaller than its largest pod",
        Rule::ForAnotherNeed => "on its way to another Need",
        Rule::BoundElsewhere => "bound to another cluster, and not preempted",
        Rule::PriorityNotLower => "bound to another cluster, at an equal or higher priority",
        Rule::ClusterSilent => "of unknown priority, in a cluster that has not reported",
        Rule::TakenInPhase2 => "preempted or reserved for a Need of higher precedence",
        Rule::Claimed => "claimed by a Need of higher precedence, or already held by an equal one",
        Rule::NoProgress => "offers nothing that is still missing",
        Rule::OtherDomain => "outside its domain",
        Rule::Skew => "would break its spread",
        Rule::GangIncomplete => "not taken: the gang could not be completed",
        Rule::NotNeeded => "not needed",
    };
    with_first(fate, words)
}

fn with_first(fate: &Fate, words: &str) -> String {
    let dots = if fate.machines > 1 { ", ..." } else { "" };
    format!("{words} ({}{dots})", fate.first)
}
