//! Renders the report as JUnit XML for CI servers.

use std::fmt::Write as _;
use std::time::Duration;

use quick_junit::{NonSuccessKind, TestCase, TestCaseStatus, TestSuite};

use super::{Finding, Outcome, Report};
use crate::behaviour::Series;

pub(super) fn write(report: &Report) -> String {
    let mut junit = quick_junit::Report::unnamed();
    for (series, _) in report.counts() {
        let name = match series {
            Series::Baseline => "baseline",
            Series::Extension => "extension",
            Series::Ours => "ours",
        };
        let findings = || report.findings.iter().filter(|finding| finding.series == series);
        let mut suite = TestSuite::new(name);
        suite.set_time(duration(findings().map(|finding| finding.seconds).sum()));
        suite.add_test_cases(findings().map(|finding| case(finding, name)));
        junit.add_test_suite(suite);
    }
    // Serialising fails only if the writer does, and writing to memory cannot fail.
    junit.to_string().unwrap_or_default()
}

fn case(finding: &Finding, suite: &str) -> TestCase {
    let status = match &finding.outcome {
        Outcome::Passed => TestCaseStatus::success(),
        // Advisory checks must not fail a CI build.
        Outcome::Failed(what) if finding.series == Series::Ours => {
            skipped(&format!("advisory check failed: {what}"))
        }
        Outcome::Failed(what) => failure(finding, what),
        Outcome::Skipped(why) => skipped(why),
        Outcome::NotApplicable(why) => skipped(&format!("does not apply: {why}")),
    };
    let mut case = TestCase::new(format!("{} {}", finding.id, finding.clause), status);
    case.set_classname(format!("conformance.{suite}")).set_time(duration(finding.seconds));
    case
}

fn failure(finding: &Finding, what: &str) -> TestCaseStatus {
    let mut details = format!("{what}\nfix: {}\n", finding.mend);
    for call in &finding.calls {
        // Writing to a String cannot fail.
        let _ = writeln!(details, "> {} (x{})\n< {}", call.sent, call.times, call.received);
    }
    let mut status = TestCaseStatus::non_success(NonSuccessKind::Failure);
    status.set_message(visible(what)).set_description(visible(&details));
    status
}

fn skipped(why: &str) -> TestCaseStatus {
    let mut status = TestCaseStatus::skipped();
    status.set_message(visible(why));
    status
}

fn duration(seconds: f64) -> Duration {
    Duration::try_from_secs_f64(seconds).unwrap_or_default()
}

/// Shows characters that XML cannot hold as `\u{..}`. quick-junit would drop them, but they may be the cause of a failure.
fn visible(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if (c.is_control() && c != '\n') || matches!(c, '\u{fffe}' | '\u{ffff}') {
            out.extend(c.escape_unicode());
        } else {
            out.push(c);
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use quick_junit::TestCaseStatus;

    use crate::behaviour::Series;
    use crate::report::Outcome;
    use crate::report::tests::{finding, report};

    #[test]
    fn junit_is_well_formed_and_advisory_checks_are_not_failures() {
        let report = report(vec![
            finding("B101", Series::Extension, Outcome::Failed("got <1> & \"2\"\u{0}".into())),
            finding("B103", Series::Extension, Outcome::Passed),
            finding("N101", Series::Ours, Outcome::Failed("informs".into())),
            finding("B204", Series::Extension, Outcome::Skipped("no slots".into())),
        ]);
        let text = report.junit();
        let suites = quick_junit::Report::deserialize_from_str(&text).unwrap().test_suites;
        let counts: Vec<_> =
            suites.iter().map(|s| (s.name.as_str(), s.tests, s.failures, s.skipped)).collect();
        assert_eq!(counts, [("extension", 3, 1, 1), ("ours", 1, 0, 1)]);
        let case = &suites[0].test_cases[0];
        assert_eq!(case.name.as_str(), format!("B101 {}", report.findings[0].clause));
        assert_eq!(case.classname.as_deref(), Some("conformance.extension"));
        let TestCaseStatus::NonSuccess { message, description, .. } = &case.status else { panic!("{text}") };
        assert_eq!(message.as_deref(), Some("got <1> & \"2\"\\u{0}"));
        assert!(description.as_deref().unwrap().contains("> Create <&\\u{0}> (x2)"), "{text}");
    }
}
