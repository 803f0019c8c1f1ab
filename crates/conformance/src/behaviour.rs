//! A behaviour is one check: a stable id, a clause of the provider contract, and the probe function that tests it.

use std::fmt;
use std::str::FromStr;

use futures::future::BoxFuture;
use serde::Serialize;

use crate::check::Check;
use crate::context::Context;
use crate::lane::Lane;

/// A set of capabilities that a provider's author claims. Each profile has its own required behaviours.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Profile {
    /// Every provider.
    Core,
    /// The provider implements Delete.
    Cloud,
    /// The provider has spot machines.
    Spot,
    /// The provider manages owned hardware and does not implement Delete.
    BareMetal,
    /// The provider can inject faults, so that its failure handling can be tested.
    Fault,
    /// Acknowledged changes survive SIGKILL.
    Durable,
    /// The provider handles thousands of machines.
    Scale,
}

impl Profile {
    /// All profiles.
    pub const ALL: [Self; 7] =
        [Self::Core, Self::Cloud, Self::Spot, Self::BareMetal, Self::Fault, Self::Durable, Self::Scale];

    /// Its name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Core => "core",
            Self::Cloud => "cloud",
            Self::Spot => "spot",
            Self::BareMetal => "bare-metal",
            Self::Fault => "fault",
            Self::Durable => "durable",
            Self::Scale => "scale",
        }
    }
}

impl fmt::Display for Profile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// An unknown profile name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a profile; use core, cloud, spot, bare-metal, fault, durable or scale")]
pub struct UnknownProfile(String);

impl FromStr for Profile {
    type Err = UnknownProfile;

    fn from_str(text: &str) -> Result<Self, UnknownProfile> {
        Self::ALL.into_iter().find(|p| p.name() == text).ok_or_else(|| UnknownProfile(text.to_owned()))
    }
}

/// The group that a behaviour belongs to, which determines whether it affects the verdict.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Series {
    /// The contract's original tests, which have names instead of numbers.
    Baseline,
    /// The 93 numbered behaviours, B101 to B1205.
    Extension,
    /// Advisory checks, whose ids begin with N. They do not affect the verdict.
    Ours,
}

/// An optional feature that the suite detects at run time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Feature {
    /// Delete is implemented.
    Delete,
    /// List returns an advancing revision and supports `since_revision`.
    Revision,
}

impl Feature {
    /// The feature's name in messages.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Delete => "Delete",
            Self::Revision => "since_revision",
        }
    }
}

/// The function that tests a behaviour.
pub(crate) type Probe = for<'a> fn(&'a Context) -> BoxFuture<'a, Check>;

/// One check of the conformance suite.
#[derive(Clone, Copy)]
pub struct Behaviour {
    /// Its id or name. Never reused, never given another meaning.
    pub id: &'static str,
    /// The series that it belongs to.
    pub series: Series,
    /// The process it runs against.
    pub lane: Lane,
    /// The profiles that require it; one claimed profile is enough.
    pub profiles: &'static [Profile],
    /// The optional feature that it requires. Without that feature, the behaviour does not apply.
    pub needs: Option<Feature>,
    /// The contract requirement, as one sentence.
    pub clause: &'static str,
    /// The usual fix when the check fails.
    pub mend: &'static str,
    pub(crate) probe: Probe,
}

impl fmt::Debug for Behaviour {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Behaviour").field("id", &self.id).finish_non_exhaustive()
    }
}

/// Builds a table of behaviours. Each row has an id, profiles, a probe function, the clause and the usual fix.
macro_rules! behaviours {
    ($series:ident, $lane:ident: $($id:literal [$($profile:ident)+] $(needs $feature:ident)? => $probe:path;
        $clause:literal $mend:literal)+) => {
        &[$($crate::behaviour::Behaviour {
            id: $id,
            series: $crate::behaviour::Series::$series,
            lane: $crate::lane::Lane::$lane,
            profiles: &[$($crate::behaviour::Profile::$profile),+],
            needs: behaviours!(@feature $($feature)?),
            clause: $clause,
            mend: $mend,
            probe: |context| Box::pin($probe(context)),
        }),+]
    };
    (@feature) => { None };
    (@feature $feature:ident) => { Some($crate::behaviour::Feature::$feature) };
}
pub(crate) use behaviours;

/// The `--only` filter: comma-separated id patterns, in which `*` matches any text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Only(Vec<String>);

impl Only {
    /// Parses the patterns, ignoring empty ones.
    #[must_use]
    pub fn new(text: &str) -> Self {
        Self(text.split(',').map(str::trim).filter(|word| !word.is_empty()).map(str::to_owned).collect())
    }

    /// Whether `id` matches any pattern.
    #[must_use]
    pub fn takes(&self, id: &str) -> bool {
        self.0.iter().any(|pattern| matches(pattern, id))
    }
}

impl fmt::Display for Only {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join(","))
    }
}

fn matches(pattern: &str, text: &str) -> bool {
    let Some((head, rest)) = pattern.split_once('*') else { return pattern == text };
    let Some(text) = text.strip_prefix(head) else { return false };
    (0..=text.len())
        .filter(|at| text.is_char_boundary(*at))
        .any(|at| text.get(at..).is_some_and(|tail| matches(rest, tail)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_matches_wildcard_patterns() {
        let only = Only::new("B3*, FullLifecycle,B1*5");
        for (id, taken) in [
            ("B301", true),
            ("B312", true),
            ("B1205", true),
            ("B105", true),
            ("B1201", false),
            ("FullLifecycle", true),
            ("Full", false),
        ] {
            assert_eq!(only.takes(id), taken, "{id}");
        }
        assert!(!Only::new("").takes("B101"));
    }
}
