//! The findings of a run, and its verdict.

mod junit;
mod text;

use std::collections::BTreeMap;

use serde::Serialize;

use crate::behaviour::{Profile, Series};
use crate::lane::Lane;
use crate::record::Exchange;

/// The outcome of one behaviour.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "outcome", content = "reason")]
pub enum Outcome {
    /// The provider meets the requirement.
    Passed,
    /// The provider violates the requirement. Contains what was observed.
    Failed(String),
    /// The behaviour could not be checked, for the given reason. If it is required, the run is incomplete.
    Skipped(String),
    /// The behaviour does not apply, for example because the provider lacks an optional feature.
    NotApplicable(String),
}

/// A behaviour together with its outcome.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Finding {
    /// The behaviour's id or name.
    pub id: &'static str,
    /// The series that it belongs to.
    pub series: Series,
    /// The lane in which it ran.
    pub lane: Lane,
    /// The contract requirement.
    pub clause: &'static str,
    /// The usual fix.
    pub mend: &'static str,
    /// The outcome.
    #[serde(flatten)]
    pub outcome: Outcome,
    /// How long it took, in seconds.
    pub seconds: f64,
    /// The most recent calls if it failed; otherwise empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub calls: Vec<Exchange>,
}

/// Optional features of the provider; `None` if undetermined.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
pub struct Probes {
    /// Delete is implemented.
    pub delete: Option<bool>,
    /// List returns an advancing revision.
    pub since_revision: Option<bool>,
    /// At least one machine is a spot machine.
    pub spot: Option<bool>,
    /// Calls are acknowledged before their operation has finished.
    pub asynchronous: Option<bool>,
}

/// The overall result of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Verdict {
    /// Every required behaviour was checked and passed.
    Certified,
    /// A required behaviour failed.
    Failed,
    /// No required behaviour failed, but some were not checked.
    Incomplete,
}

impl Verdict {
    /// The verdict's name in upper case.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Certified => "CERTIFIED",
            Self::Failed => "FAILED",
            Self::Incomplete => "INCOMPLETE",
        }
    }
}

/// The results of a whole run.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Report {
    /// The verdict.
    pub verdict: Verdict,
    /// The reasons for the verdict.
    pub reasons: Vec<String>,
    /// The address or name of the provider under test.
    pub subject: String,
    /// The profiles that were claimed.
    pub profiles: Vec<Profile>,
    /// The patterns of `--only`, if it was given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub only: Option<String>,
    /// The start time, in Unix seconds.
    pub unix_seconds: u64,
    /// Whether it ran under TLS.
    pub tls: bool,
    /// The seed of the generated test cases.
    pub random_seed: u64,
    /// Optional features.
    pub probes: Probes,
    /// Every behaviour that was run, in the order of running.
    pub findings: Vec<Finding>,
    /// Ids of machines that could not be returned to their original state.
    pub left_behind: Vec<String>,
}

impl Report {
    /// Returns the verdict and its reasons. A run restricted by `only` is never certified.
    pub(crate) fn judge(
        findings: &[Finding],
        profiles: &[Profile],
        only: Option<&str>,
    ) -> (Verdict, Vec<String>) {
        let deciding: Vec<_> = findings.iter().filter(|f| f.series != Series::Ours).collect();
        let failed: Vec<_> =
            deciding.iter().filter(|f| matches!(f.outcome, Outcome::Failed(_))).map(|f| f.id).collect();
        let skipped: Vec<_> =
            deciding.iter().filter(|f| matches!(f.outcome, Outcome::Skipped(_))).map(|f| f.id).collect();
        let mut reasons = Vec::new();
        if !failed.is_empty() {
            reasons.push(format!("{} required behaviours failed: {}", failed.len(), failed.join(" ")));
        }
        if !skipped.is_empty() {
            reasons.push(format!(
                "{} required behaviours were skipped: {}",
                skipped.len(),
                skipped.join(" ")
            ));
        }
        if let Some(words) = only {
            reasons.push(format!("only {words} was run; run without --only to certify"));
        } else if deciding.is_empty() {
            reasons.push("no required behaviour was run".to_owned());
        }
        let verdict = if !failed.is_empty() {
            Verdict::Failed
        } else if reasons.is_empty() {
            let names: Vec<_> = profiles.iter().map(|p| p.name()).collect();
            reasons.push(format!(
                "all {} behaviours of {} passed or do not apply",
                deciding.len(),
                names.join(", ")
            ));
            Verdict::Certified
        } else {
            Verdict::Incomplete
        };
        (verdict, reasons)
    }

    /// Counts the findings of each series: passed, failed, skipped, not applicable.
    #[must_use]
    pub fn counts(&self) -> BTreeMap<Series, [usize; 4]> {
        let mut counts = BTreeMap::new();
        for finding in &self.findings {
            let row: &mut [usize; 4] = counts.entry(finding.series).or_default();
            let [passed, failed, skipped, absent] = row;
            *match finding.outcome {
                Outcome::Passed => passed,
                Outcome::Failed(_) => failed,
                Outcome::Skipped(_) => skipped,
                Outcome::NotApplicable(_) => absent,
            } += 1;
        }
        counts
    }

    /// Renders the whole report as JSON.
    ///
    /// # Errors
    /// Not expected, because every field can be serialised.
    pub fn json(&self) -> serde_json::Result<String> {
        serde_json::to_string_pretty(self).map(|text| text + "\n")
    }

    /// Renders the report as JUnit XML for CI servers, with one test suite per series.
    #[must_use]
    pub fn junit(&self) -> String {
        junit::write(self)
    }

    /// Plain text: each failure with its usual fix, then the counts and the verdict.
    #[must_use]
    pub fn text(&self) -> String {
        text::write(self)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn finding(id: &'static str, series: Series, outcome: Outcome) -> Finding {
        let calls = match outcome {
            Outcome::Failed(_) => {
                vec![Exchange { sent: "Create <&\u{0}>".into(), received: "INTERNAL".into(), times: 2 }]
            }
            _ => Vec::new(),
        };
        let (clause, mend) = ("It holds.", "Fix it.");
        Finding { id, series, lane: Lane::Core, clause, mend, outcome, seconds: 0.25, calls }
    }

    pub(crate) fn report(findings: Vec<Finding>) -> Report {
        let profiles = vec![Profile::Core, Profile::Cloud];
        let (verdict, reasons) = Report::judge(&findings, &profiles, None);
        Report {
            verdict,
            reasons,
            subject: "127.0.0.1:9000".into(),
            profiles,
            only: None,
            unix_seconds: 1_800_000_000,
            tls: false,
            random_seed: 1,
            probes: Probes { delete: Some(true), ..Probes::default() },
            findings,
            left_behind: vec!["m-1".into()],
        }
    }

    #[test]
    fn skips_prevent_certification_and_advisory_checks_do_not() {
        use Outcome::{Failed, NotApplicable, Passed, Skipped};
        let of = |outcomes: &[(Series, Outcome)], only| {
            let findings: Vec<_> = outcomes.iter().map(|(s, o)| finding("B101", *s, o.clone())).collect();
            Report::judge(&findings, &[Profile::Core], only).0
        };
        let (b, n) = (Series::Extension, Series::Ours);
        let text = || "because".to_owned();
        assert_eq!(of(&[(b, Passed), (n, Failed(text()))], None), Verdict::Certified);
        assert_eq!(of(&[(b, Passed), (b, NotApplicable(text()))], None), Verdict::Certified);
        assert_eq!(of(&[(b, Passed), (b, Skipped(text()))], None), Verdict::Incomplete);
        assert_eq!(of(&[(b, Skipped(text())), (b, Failed(text()))], None), Verdict::Failed);
        assert_eq!(of(&[(Series::Baseline, Failed(text()))], None), Verdict::Failed);
        assert_eq!(of(&[(b, Passed)], Some("B1*")), Verdict::Incomplete);
        assert_eq!(
            of(&[(n, Passed)], None),
            Verdict::Incomplete,
            "nothing was required, so nothing is certified"
        );
        assert_eq!(of(&[], None), Verdict::Incomplete);
    }

    #[test]
    fn the_json_names_outcomes() {
        let report = report(vec![finding("B101", Series::Extension, Outcome::Failed("why".into()))]);
        let value: serde_json::Value = serde_json::from_str(&report.json().unwrap()).unwrap();
        assert_eq!(value["verdict"], "FAILED");
        let first = &value["findings"][0];
        assert_eq!((&first["outcome"], &first["reason"]), (&"failed".into(), &"why".into()));
        assert_eq!(first["calls"][0]["times"], 2);
    }
}
