//! The state that outlives the process: instance type facts and failed purchases.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::placement::model::instance_types::InstanceTypes;
use crate::placement::provisioning::attempts::{Attempts, Failures};

const FORMAT: u32 = 1;
const MAX_WORKLOADS: usize = 1000;
const MAX_BYTES: usize = 512 << 10;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Saved {
    format: u32,
    pub(crate) instance_types: InstanceTypes,
    pub(crate) workloads: BTreeMap<String, Failures>,
}

impl Saved {
    pub(crate) fn of(types: &InstanceTypes, attempts: &Attempts) -> Self {
        Self { format: FORMAT, instance_types: types.clone(), workloads: attempts.failures(MAX_WORKLOADS) }
    }

    /// Whether both have the same contents. A state that was never saved equals an empty one.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        (&self.instance_types, &self.workloads) == (&other.instance_types, &other.workloads)
    }

    /// # Errors
    /// The text is not this format.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let saved: Self = serde_json::from_str(text).map_err(|error| error.to_string())?;
        if saved.format != FORMAT {
            return Err(format!("its format is {}, and this version reads format {FORMAT}", saved.format));
        }
        Ok(saved)
    }

    /// # Errors
    /// The text would not fit into a ConfigMap.
    pub(crate) fn to_text(&self) -> Result<String, String> {
        match serde_json::to_string(self).map_err(|error| error.to_string())? {
            text if text.len() > MAX_BYTES => {
                Err(format!("it has {} bytes; the limit is {MAX_BYTES}", text.len()))
            }
            text => Ok(text),
        }
    }
}
