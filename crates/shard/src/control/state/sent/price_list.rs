//! One price list, encoded for the sessions that are sent it whole and for those that are sent its changes.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_proto::v1alpha1::{PriceChange, PriceChanges, PriceList, PricedOffering};
use prost::Message as _;

use crate::shared_frame::{PriceFrames, SharedFrame};

#[derive(Debug)]
pub(super) struct EncodedList {
    pub(super) whole: SharedFrame,
    /// Increases whenever `whole` changes. No other list has had this number.
    pub(super) version: u64,
    /// The first list with the present offerings, and its version.
    base: (SharedFrame, u64),
    /// From `base` to `whole`.
    changes: SharedFrame,
    /// The offerings without a price.
    pub(super) free: Vec<PricedOffering>,
}

pub(super) fn free(list: &PriceList) -> Vec<PricedOffering> {
    list.offerings.iter().filter(|offering| offering.price_per_hour <= 0.0).cloned().collect()
}

fn change(position: u32, of: &PricedOffering) -> PriceChange {
    let PricedOffering { price_per_hour, interruption_probability, unavailable, .. } = *of;
    PriceChange { position, price_per_hour, interruption_probability, unavailable }
}

/// What a [`PriceChange`] cannot change.
fn identity(offering: &PricedOffering) -> Vec<u8> {
    PricedOffering {
        price_per_hour: 0.0,
        interruption_probability: 0.0,
        unavailable: false,
        ..offering.clone()
    }
    .encode_to_vec()
}

/// `None` if the lists have other offerings.
fn changes(base: &PriceList, new: &PriceList) -> Option<PriceChanges> {
    // Two providers may have offerings that differ only in price.
    let mut before: BTreeMap<Vec<u8>, Vec<PriceChange>> = BTreeMap::new();
    for (position, offering) in (0..).zip(&base.offerings) {
        before.entry(identity(offering)).or_default().insert(0, change(position, offering));
    }
    let mut offerings = Vec::new();
    for offering in &new.offerings {
        let old = before.get_mut(&identity(offering))?.pop()?;
        offerings.extend(Some(change(old.position, offering)).filter(|new| *new != old));
    }
    (base.offerings.len() == new.offerings.len()).then_some(PriceChanges { offerings })
}

impl EncodedList {
    pub(super) fn new(list: PriceList, version: u64) -> Self {
        let (free, whole) = (free(&list), SharedFrame::new(Payload::PriceList(list)));
        let changes = SharedFrame::new(Payload::PriceChanges(PriceChanges::default()));
        Self { base: (whole.clone(), version), whole, version, changes, free }
    }

    /// Takes the present list. `version` becomes its number if it differs.
    pub(super) fn update(&mut self, list: &PriceList, version: u64) {
        let mut new = Self::new(list.clone(), version);
        if new.whole == self.whole {
            return;
        }
        if let Some(Payload::PriceList(base)) = self.base.0.decode().payload
            && let Some(changes) = changes(&base, list)
        {
            (new.base, new.changes) = (self.base.clone(), SharedFrame::new(Payload::PriceChanges(changes)));
        }
        *self = new;
    }

    /// The frames for a session that `has` the base of this version, and the version of the base that it has afterwards.
    pub(super) fn with_changes(&self, has: Option<u64>) -> (PriceFrames, u64) {
        let (base, version) = &self.base;
        let whole = (has != Some(*version)).then(|| base.clone());
        let changes = (whole.is_none() || *version != self.version).then(|| self.changes.clone());
        (PriceFrames { whole, changes }, *version)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(offerings: &[(&str, f64)]) -> PriceList {
        let offering = |(name, price_per_hour): &(&str, f64)| PricedOffering {
            instance_type: (*name).to_owned(),
            price_per_hour: *price_per_hour,
            ..PricedOffering::default()
        };
        PriceList { offerings: offerings.iter().map(offering).collect(), label_keys: Vec::new() }
    }

    fn payloads(list: &EncodedList, has: Option<u64>) -> Vec<Payload> {
        list.with_changes(has).0.iter().filter_map(|frame| frame.decode().payload).collect()
    }

    #[test]
    fn changes_refer_to_the_first_list_until_an_offering_comes_or_goes() {
        let first = list(&[("a", 1.0), ("b", 2.0), ("c", 3.0)]);
        let mut encoded = EncodedList::new(first.clone(), 1);
        encoded.update(&list(&[("b", 2.0), ("c", 3.0), ("a", 4.0)]), 2);
        encoded.update(&list(&[("c", 0.5), ("b", 2.0), ("a", 4.0)]), 3);
        let change =
            |position, price_per_hour| PriceChange { position, price_per_hour, ..PriceChange::default() };
        let changes = Payload::PriceChanges(PriceChanges { offerings: vec![change(2, 0.5), change(0, 4.0)] });
        assert_eq!(payloads(&encoded, Some(1)), std::slice::from_ref(&changes));
        assert_eq!(payloads(&encoded, None), [Payload::PriceList(first), changes]);

        let shorter = list(&[("c", 0.5), ("b", 2.0)]);
        encoded.update(&shorter, 4);
        assert_eq!(payloads(&encoded, Some(1)), [Payload::PriceList(shorter)]);
    }
}
