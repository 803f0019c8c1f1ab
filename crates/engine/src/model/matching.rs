//! Requirement matching: the definition for one machine, and a cache of its results by profile and class.

use std::sync::Arc;

use bigfleet_types::{
    Fingerprint, Machine, Operator, PenaltyBucket, Profile, Requirement, SpreadTerm, WhenUnsatisfiable, keys,
};
use smallvec::SmallVec;

use super::class::{Classes, Traits};
use super::requirement::{holds, meets};
use super::symbols::Symbols;
use crate::base::bits::has;
use crate::base::hash::KeyedMap;
use crate::base::index::{ClassIx, KeyIx, ProfileIx, ValueIx};

/// Whether a machine meets every requirement of a profile. It does not check that the machines of a gang
/// share a domain.
///
/// This is the definition; [`crate::Engine`] caches its results per machine class.
#[must_use]
pub fn matches(profile: &Profile, machine: &Machine) -> bool {
    profile
        .requirements()
        .iter()
        .all(|requirement| meets(requirement, machine.described(&requirement.key).as_deref()))
}

#[derive(Debug)]
struct Term {
    key: KeyIx,
    operator: Operator,
    values: SmallVec<ValueIx, 4>,
}

impl Term {
    fn compile(requirement: &Requirement, symbols: &mut Symbols) -> Self {
        let key = symbols.mention_key(&requirement.key);
        let is_host = &*requirement.key == keys::HOSTNAME;
        let values = requirement.values.iter();
        let values =
            values.map(|text| if is_host { symbols.mention_host(text) } else { symbols.value(text) });
        Self { key, operator: requirement.operator, values: values.collect() }
    }

    fn meets(&self, traits: &Traits) -> bool {
        let value = traits.attributes.get(self.key.at()).copied().unwrap_or(ValueIx::ABSENT);
        let listed = self.values.contains(&value);
        let (present, empty) = (value != ValueIx::ABSENT, value == ValueIx::EMPTY);
        holds(self.operator, self.values.is_empty(), present, empty, listed)
    }
}

/// An enforced topology spread constraint.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SpreadRule {
    pub(crate) key: KeyIx,
    /// How many machines a domain may have beyond the emptiest one; at least 1.
    pub(crate) skew: usize,
}

/// Whether a spread limits acquisitions. A spread over hostnames always holds, because every machine is its
/// own domain.
pub(crate) fn is_enforced(term: &SpreadTerm) -> bool {
    term.when_unsatisfiable == WhenUnsatisfiable::DoNotSchedule && &*term.topology_key != keys::HOSTNAME
}

/// The spreads that a profile enforces. A gang stays in one domain, so it has none.
fn spread_rules(profile: &Profile, symbols: &mut Symbols) -> SpreadRules {
    if profile.same().is_some() {
        return SpreadRules::new();
    }
    let enforced = profile.spread().iter().filter(|term| is_enforced(term));
    enforced
        .map(|term| SpreadRule {
            key: symbols.mention_key(&term.topology_key),
            skew: usize::try_from(term.max_skew.max(1)).unwrap_or(1),
        })
        .collect()
}

/// The enforced spreads of one profile.
pub(crate) type SpreadRules = SmallVec<SpreadRule, 1>;

/// Identifies a profile even after its [`ProfileIx`] is reused. Caches that outlive a pass use it in their
/// keys.
pub(crate) type Serial = u64;

/// A compiled profile, with the matching classes among the first `classes_seen`.
#[derive(Debug)]
struct Entry {
    serial: Serial,
    fingerprint: Fingerprint,
    /// The [`Symbols::scope`] of its rows.
    scope: ValueIx,
    interruption: PenaltyBucket,
    terms: Vec<Term>,
    same: Option<KeyIx>,
    spread: SpreadRules,
    needs: usize,
    classes_seen: usize,
    bits: Vec<u64>,
    matching: Vec<ClassIx>,
}

impl Entry {
    fn failing(&self, traits: &Traits) -> Option<usize> {
        let is_foreign = traits.only_cluster != ValueIx::ABSENT && traits.only_cluster != self.scope;
        if is_foreign {
            Some(self.terms.len())
        } else {
            self.terms.iter().position(|term| !term.meets(traits))
        }
    }

    #[cold]
    fn update(&mut self, classes: &Classes) {
        self.bits.resize(classes.len().div_ceil(64), 0);
        for position in self.classes_seen..classes.len() {
            let class = ClassIx::new(position);
            let traits = &classes.get(class).traits;
            if self.failing(traits).is_none() {
                self.bits[position / 64] |= 1 << (position % 64);
                self.matching.push(class);
            }
        }
        self.classes_seen = classes.len();
    }
}

/// Caches which classes match each live profile.
///
/// Classes are only appended, so results stay valid and [`Self::update`] tests only new classes. An entry is
/// dropped with the last row that uses it, and a rebuild drops all.
#[derive(Debug, Default)]
pub(crate) struct Matching {
    by_fingerprint: KeyedMap<(Fingerprint, ValueIx), ProfileIx>,
    entries: Vec<Option<Entry>>,
    free: Vec<ProfileIx>,
    serials: Serial,
}

impl Matching {
    /// Adds a reference to the entry of a profile, which is compiled if it is new.
    pub(crate) fn retain(
        &mut self,
        profile: &Arc<Profile>,
        scope: ValueIx,
        symbols: &mut Symbols,
    ) -> ProfileIx {
        let fingerprint = profile.fingerprint();
        if let Some(ix) = self.by_fingerprint.get(&(fingerprint, scope)) {
            if let Some(entry) = &mut self.entries[ix.at()] {
                entry.needs += 1;
            }
            return *ix;
        }
        self.serials += 1;
        let entry = Entry {
            serial: self.serials,
            fingerprint,
            scope,
            interruption: profile.interruption(),
            terms: profile.requirements().iter().map(|r| Term::compile(r, symbols)).collect(),
            same: profile.same().map(|requirement| symbols.mention_key(&requirement.key)),
            spread: spread_rules(profile, symbols),
            needs: 1,
            classes_seen: 0,
            bits: Vec::new(),
            matching: Vec::new(),
        };
        let ix = if let Some(ix) = self.free.pop() {
            self.entries[ix.at()] = Some(entry);
            ix
        } else {
            self.entries.push(Some(entry));
            ProfileIx::new(self.entries.len() - 1)
        };
        self.by_fingerprint.insert((fingerprint, scope), ix);
        ix
    }

    /// The entry of a profile that is in use.
    pub(crate) fn find(&self, fingerprint: Fingerprint, scope: ValueIx) -> Option<ProfileIx> {
        self.by_fingerprint.get(&(fingerprint, scope)).copied()
    }

    pub(crate) fn scope(&self, ix: ProfileIx) -> ValueIx {
        self.entries[ix.at()].as_ref().map_or(ValueIx::ABSENT, |entry| entry.scope)
    }

    /// A number that no other profile has had since the last rebuild.
    pub(crate) fn serial(&self, ix: ProfileIx) -> Serial {
        self.entries[ix.at()].as_ref().map_or(0, |entry| entry.serial)
    }

    /// Drops a reference to a profile. The last one frees its entry.
    pub(crate) fn release(&mut self, ix: ProfileIx) {
        let Some(entry) = &mut self.entries[ix.at()] else { return };
        entry.needs -= 1;
        if entry.needs == 0 {
            self.by_fingerprint.remove(&(entry.fingerprint, entry.scope));
            self.entries[ix.at()] = None;
            self.free.push(ix);
        }
    }

    /// Tests the classes added since the last call, and returns [`Self::bits`]. Call it before querying a
    /// profile.
    pub(crate) fn update(&mut self, ix: ProfileIx, classes: &Classes) -> &[u64] {
        let Some(entry) = &mut self.entries[ix.at()] else { return &[] };
        if entry.classes_seen < classes.len() {
            entry.update(classes);
        }
        &entry.bits
    }

    /// [`Self::update`] for all profiles.
    pub(crate) fn update_all(&mut self, classes: &Classes) {
        self.entries.iter_mut().flatten().for_each(|entry| entry.update(classes));
    }

    /// The index of the first requirement that a class does not meet; past the last for another cluster's class.
    pub(crate) fn failing(&self, ix: ProfileIx, traits: &Traits) -> Option<usize> {
        self.entries[ix.at()].as_ref()?.failing(traits)
    }

    pub(crate) fn matches(&self, ix: ProfileIx, class: ClassIx) -> bool {
        has(self.bits(ix), class)
    }

    /// The matching classes as a dense bit set. Classes beyond its end have not been tested.
    pub(crate) fn bits(&self, ix: ProfileIx) -> &[u64] {
        self.entries[ix.at()].as_ref().map_or(&[], |entry| &entry.bits)
    }

    /// The matching classes, in an order that decisions must not depend on.
    pub(crate) fn classes(&self, ix: ProfileIx) -> &[ClassIx] {
        self.entries[ix.at()].as_ref().map_or(&[], |entry| &entry.matching)
    }

    /// The topology key that all machines of a gang share; `None` for a plain Need.
    pub(crate) fn same(&self, ix: ProfileIx) -> Option<KeyIx> {
        self.entries[ix.at()].as_ref()?.same
    }

    pub(crate) fn spread(&self, ix: ProfileIx) -> &[SpreadRule] {
        self.entries[ix.at()].as_ref().map_or(&[], |entry| &entry.spread)
    }

    pub(crate) fn interruption(&self, ix: ProfileIx) -> PenaltyBucket {
        self.entries[ix.at()].as_ref().map_or(PenaltyBucket::ZERO, |entry| entry.interruption)
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_types::{MachineId, MachineState};

    use super::*;

    #[test]
    fn the_definition_and_the_cache_agree_on_every_operator() {
        let mut machine = Machine::new(MachineId::trusted("m"), MachineState::Idle);
        machine.instance_type = "m5".into();
        machine.zone = "z1".into();
        machine.labels.insert("team".into(), "".into());
        machine.labels.insert(keys::ZONE.into(), "z9".into());
        let table: &[(&str, Operator, &[&str], bool)] = &[
            (keys::INSTANCE_TYPE, Operator::In, &["m5"], true),
            (keys::INSTANCE_TYPE_BETA, Operator::In, &["m5"], true),
            (keys::INSTANCE_TYPE, Operator::In, &["M5"], false),
            ("rack", Operator::NotIn, &["r1"], true),
            ("rack", Operator::NotIn, &[], true),
            ("team", Operator::Exists, &[], true),
            ("team", Operator::Same, &[], false),
            ("team", Operator::In, &[""], true),
            ("rack", Operator::Exists, &[], false),
            ("rack", Operator::DoesNotExist, &[], true),
            ("rack", Operator::Same, &[], false),
            (keys::ZONE, Operator::Same, &[], true),
            (keys::ZONE, Operator::Same, &["z1"], true),
            (keys::ZONE, Operator::Same, &["z2"], false),
            (keys::ZONE, Operator::In, &[], false),
            (keys::ZONE, Operator::In, &["z9"], false),
            (keys::ZONE, Operator::NotIn, &["z9"], true),
            (keys::HOSTNAME, Operator::In, &["m"], true),
            (keys::HOSTNAME, Operator::NotIn, &["other"], true),
            (keys::HOSTNAME, Operator::Exists, &[], true),
            (keys::HOSTNAME, Operator::In, &["other"], false),
            (keys::CAPACITY_TYPE, Operator::Exists, &[], false),
        ];
        for (key, operator, values, expected) in table {
            let values = values.iter().map(|v| (*v).into()).collect();
            let requirement = Requirement { key: (*key).into(), operator: *operator, values };
            let zero = PenaltyBucket::ZERO;
            let profile = Arc::new(Profile::new(vec![requirement], vec![], 0, zero, zero));
            assert_eq!(matches(&profile, &machine), *expected, "{profile:?}");
            let (mut symbols, mut matching, mut classes) =
                (Symbols::default(), Matching::default(), Classes::default());
            let ix = matching.retain(&profile, ValueIx::ABSENT, &mut symbols);
            let class = crate::model::class::class_of(&machine, &mut classes, &mut symbols);
            matching.update(ix, &classes);
            assert_eq!(matching.matches(ix, class), *expected, "memo of {profile:?}");
        }
    }
}
