//! The image that new hosts boot.

use std::str::FromStr;
use std::time::Duration;

use anyhow::{Context, Error, Result};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Image {
    #[default]
    Good,
    /// Its kubelet does not start.
    NeverJoins,
    /// Pods are Ready on it for this long, and then never again.
    PodsFailAfter(Duration),
}

impl Image {
    /// How long pods stay Ready on it; `None` if there is no limit.
    pub(super) fn pod_lifetime(self) -> Option<Duration> {
        match self {
            Self::PodsFailAfter(time) => Some(time),
            Self::Good | Self::NeverJoins => None,
        }
    }
}

impl FromStr for Image {
    type Err = Error;

    fn from_str(name: &str) -> Result<Self> {
        Ok(match name {
            "good" => Self::Good,
            "never-joins" => Self::NeverJoins,
            "pods-never-start" => Self::PodsFailAfter(Duration::ZERO),
            _ => {
                let time = name.strip_prefix("pods-crash-after-").context(
                    "the images are good, never-joins, pods-never-start and pods-crash-after-DURATION",
                )?;
                Self::PodsFailAfter(bigfleet_types::duration::parse(time)?)
            }
        })
    }
}
