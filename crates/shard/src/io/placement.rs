//! What readers see of a cycle in addition to [`super::Published`].

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_proto::gate::rollup::Extension;
use bigfleet_proto::v1alpha1::RowVerdict;
use bigfleet_types::NeedKey;

/// Units, pending pods and deliveries as of the last cycle.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct PlacementView {
    /// The rows that have units or pending pods.
    pub pending: Arc<BTreeMap<NeedKey, Arc<Extension>>>,
    /// What was decided for each row that has units.
    pub verdicts: BTreeMap<NeedKey, RowVerdict>,
    /// Machines chosen for a Need that are not yet configured for its cluster; zeros are left out.
    pub undelivered: BTreeMap<NeedKey, u32>,
}
