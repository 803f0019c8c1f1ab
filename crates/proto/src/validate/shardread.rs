//! Validates `InspectNeeds` requests.

use bigfleet_types::ClusterId;

use super::{Error, Problem};
use crate::v1alpha1::InspectNeedsRequest;

/// A validated request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inspect {
    /// The cluster whose Needs to return; `None` for all clusters.
    pub cluster: Option<ClusterId>,
    /// The maximum number of Needs; `None` for no limit.
    pub limit: Option<usize>,
}

impl TryFrom<&InspectNeedsRequest> for Inspect {
    type Error = Error;

    fn try_from(request: &InspectNeedsRequest) -> Result<Self, Error> {
        let cluster = match request.cluster_id.as_str() {
            "" => None,
            text => {
                Some(ClusterId::parse(text).map_err(|error| Error::at("cluster_id", Problem::Id(error)))?)
            }
        };
        let limit = usize::try_from(request.limit).map_err(|_| {
            Error::at("limit", Problem::TooSmall { found: i64::from(request.limit), least: 0 })
        })?;
        Ok(Self { cluster, limit: (limit > 0).then_some(limit) })
    }
}
