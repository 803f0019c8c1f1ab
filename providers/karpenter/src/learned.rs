//! What Karpenter's metrics and claims have shown about a cluster on AWS.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bigfleet_catalogue::Entry;
use bigfleet_catalogue::karpenter::AWS_PREFIX;
use bigfleet_types::{NanoDollars, Resources, Rounding};

use crate::claim::Claim;
use crate::lists::Lists;
use crate::market::Market;
use crate::sizing::with;

/// A full reservation is tried again after this long, because its other users may have left, or it may have grown.
const FULL_FOR: Duration = Duration::from_mins(30);
/// For this long after any cluster's reserved host has ended, a refusal may only mean that Karpenter has not noticed.
const SETTLES_IN: Duration = Duration::from_mins(3);
/// The wait after such a refusal.
const UNSETTLED_FULL_FOR: Duration = Duration::from_secs(20);

#[derive(Default)]
pub(crate) struct Learned {
    pub(crate) market: Option<Market>,
    /// Why the last attempt to read the market failed.
    pub(crate) market_problem: String,
    /// The types that no list has.
    pub(crate) types: BTreeMap<String, Entry>,
    /// The reservations that have refused a launch, by type and zone: how many claims they then had, and when.
    full: BTreeMap<[String; 2], (usize, Instant)>,
}

fn reserved_claims(claims: &BTreeMap<String, Claim>, place: &[String; 2]) -> usize {
    claims
        .values()
        .filter(|claim| {
            claim.is_launched() && claim.offering[..2] == *place && claim.offering[2] == "reserved"
        })
        .count()
}

impl Learned {
    pub(crate) fn set_market(&mut self, mut market: Market, lists: &Lists) {
        let sizes = std::mem::take(&mut market.sizes);
        for (name, size) in sizes.iter().filter(|(name, _)| lists.get(true, name).is_none()) {
            if !self.types.contains_key(name)
                && let Some(mut entry) = lists.guess(name, size)
            {
                entry.price =
                    market.highest_price(name).and_then(NanoDollars::from_dollars).unwrap_or_default();
                self.types.insert(name.clone(), entry);
            }
        }
        self.market = Some(market);
    }

    /// Takes the labels and devices of a type that no list has from its claim.
    pub(crate) fn observe(&mut self, claim: &Claim, lists: &Lists) {
        let (name, memory) = (&claim.offering[0], claim.labels.get(&[AWS_PREFIX, "memory"].concat()));
        let Some(mib) = memory.filter(|_| claim.is_launched() && lists.get(true, name).is_none()) else {
            return;
        };
        // The capacity of a claim is without what the hypervisor keeps.
        let memory = Resources::parse([("memory", &*format!("{mib}Mi"))], Rounding::Down).unwrap_or_default();
        let price =
            self.market.as_ref().and_then(|market| NanoDollars::from_dollars(market.highest_price(name)?));
        let mut labels = claim.labels.clone();
        labels.retain(|key, _| !key.contains("placement-group"));
        let (resources, price) =
            (with(&claim.capacity.max(&memory), "ephemeral-storage", 0), price.unwrap_or_default());
        self.types.insert(
            name.clone(),
            Entry { instance_type: name.clone(), price, resources, labels, ..Entry::default() },
        );
    }

    /// Records that a reservation has refused a launch. Karpenter does not publish its size.
    pub(crate) fn set_full(&mut self, place: [String; 2], claims: &BTreeMap<String, Claim>) {
        self.full.insert(place.clone(), (reserved_claims(claims, &place), Instant::now()));
    }

    /// Each one's type and zone.
    pub(crate) fn full_reservations(&self) -> impl Iterator<Item = &[String; 2]> {
        self.full.keys()
    }

    pub(crate) fn is_full(&self, instance_type: &str, zone: &str) -> bool {
        self.full_reservations().any(|place| *place == [instance_type, zone])
    }

    /// Forgets the reservations that may have room again. Returns whether there were any. `freed` is when a reserved host of any
    /// cluster last ended.
    pub(crate) fn review_reservations(
        &mut self,
        claims: &BTreeMap<String, Claim>,
        freed: Option<Instant>,
    ) -> bool {
        let has_room = |place: &[String; 2], (size, at): &mut (usize, Instant)| {
            let is_unsettled = freed.is_some_and(|freed| *at < freed + SETTLES_IN);
            reserved_claims(claims, place) < *size
                || at.elapsed() >= if is_unsettled { UNSETTLED_FULL_FOR } else { FULL_FOR }
        };
        self.full.extract_if(.., has_room).count() > 0
    }

    pub(crate) fn forget_reservations(&mut self) {
        self.full.clear();
    }
}
