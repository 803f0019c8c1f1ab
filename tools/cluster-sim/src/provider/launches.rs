//! What the platform does with the launches of single-use machines.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_proto::v1alpha1::{self as wire, Unavailable};
use bigfleet_types::{CapacityType, Machine, UnixNanos};

use crate::time::seconds;

#[derive(Debug, Default)]
pub(crate) struct Launches {
    /// Whether hosts join without the labels of their bootstrap data, as with Cluster API.
    pub(crate) ignores_labels: bool,
    /// Whether they join without its taints, as through Karpenter.
    pub(crate) ignores_taints: bool,
    /// The instance types whose launches fail, and are not reported as refused.
    pub(crate) failing: BTreeSet<Arc<str>>,
    /// While set, all spot launches are refused for this reason.
    pub(crate) spot_refusal: Option<String>,
    /// The last such refusal, and until when it is listed.
    listed: Option<(String, UnixNanos)>,
}

impl Launches {
    /// The error of a launch. A refused machine is marked as such.
    pub(super) fn error(
        &mut self,
        now: UnixNanos,
        machine: &mut Machine,
        is_sold_out: bool,
    ) -> Option<String> {
        let of_spot = self.spot_refusal.clone().filter(|_| machine.capacity_type == CapacityType::Spot);
        if let Some(reason) = &of_spot {
            self.listed = Some((reason.clone(), now.after(seconds(180))));
        }
        let refusal = of_spot.or_else(|| is_sold_out.then(|| "out of stock".to_owned()));
        machine.launch.was_refused |= refusal.is_some();
        refusal.or_else(|| self.failing.contains(&machine.instance_type).then(|| "no such subnet".to_owned()))
    }

    pub(crate) fn unavailable(&self, now: UnixNanos) -> Option<Unavailable> {
        let (reason, _) = self.listed.clone().filter(|(_, until)| now < *until)?;
        Some(Unavailable { reason, capacity_type: wire::CapacityType::Spot.into(), ..Unavailable::default() })
    }
}
