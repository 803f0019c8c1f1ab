//! Each seeded defect must fail its own behaviour, and no others except those listed with it. Every defect is
//! injected twice: by a proxy in front of a correct provider, and by a switch in the kit.

use bigfleet_conformance::{Profile, Verdict};
use futures::{StreamExt as _, stream};

use bigfleet_provider_kit::defects::Defect;

use crate::double::{Double, failed, judged, options};

const CLOUD: &[Profile] = &[Profile::Core, Profile::Cloud, Profile::Spot];
const FAULT: &[Profile] = &[Profile::Fault];
const DURABLE: &[Profile] = &[Profile::Durable];

/// Behaviours that check the operation id of a repeated call.
const MINTED: &[&str] = &[
    "CreateIdempotent",
    "ConfigureIdempotent",
    "DrainIdempotent",
    "DeleteIdempotent",
    "B214",
    "B306",
    "B307",
    "B401",
    "B402",
    "B403",
    "B406",
    "B409",
];

/// The defect, the behaviour that must fail, the profiles to run, other behaviours that may fail, and further ones
/// that may fail when the defect is in the kit.
const SEEDED: &[(Defect, &str, &[Profile], Ids, Ids)] = &[
    (Defect::RepeatsMintOperations, "B206", CLOUD, MINTED, &[]),
    (Defect::OperationsPerKind, "B214", CLOUD, &[], &[]),
    (Defect::LookupBeforeFence, "B301", CLOUD, &[], &[]),
    (Defect::MarkPerShard, "B302", CLOUD, &["FencingPerMachineIsolation", "B1204"], &[]),
    (Defect::NewEpochNeedsSequence, "B303", CLOUD, &["B312", "B1201", "B1204"], &[]),
    (Defect::RepeatBeforeFence, "B306", CLOUD, &[], &[]),
    (Defect::MarkMovesOnSuccess, "B311", CLOUD, &["B301"], &[]),
    (Defect::CreatesDoNotCollapse, "B401", CLOUD, &[], &["B406"]),
    (Defect::EmptyValuesDropped, "B501", CLOUD, &["B1202"], &[]),
    (Defect::MetadataOutliveDrain, "B502", CLOUD, &["MetadataClearedOnDrain", "B101", "B403", "B1202"], &[]),
    (Defect::MetadataShared, "B505", CLOUD, &["B407"], &[]),
    (Defect::LateSuccessWins, "B704", FAULT, &[], &[]),
    (Defect::FailedAccepts, "B705", FAULT, &[], &[]),
    (Defect::SpotNeverInterrupted, "B802", CLOUD, &[], &[]),
    (Defect::SlotsHaveHosts, "B803", CLOUD, &[], &["B107", "B807"]),
    (Defect::DeltaLacksNewest, "B903", CLOUD, &["B905", "B907"], &[]),
    (Defect::GarbageCursorIsAnError, "B906", CLOUD, &["B909"], &[]),
    (Defect::IdlingMovesRevision, "B908", CLOUD, &["B909"], &["B904", "B907"]),
    (Defect::MarksLostOverRestart, "B1001", DURABLE, &[], &[]),
    (Defect::OperationsReusedOverRestart, "B1005", DURABLE, &[], &[]),
];

type Ids = &'static [&'static str];

/// The run's name, the provider, the behaviour that must fail, the profiles, and other behaviours that may fail.
type Run = (String, Double, &'static str, &'static [Profile], Vec<&'static str>);

/// Runs the suite against each double. Returns a message for each missed defect or unexpected failure.
async fn missed(runs: Vec<Run>) -> Vec<String> {
    let runs = runs.into_iter().map(|(name, double, broken, profiles, followers)| async move {
        let report = judged(double, &options(profiles, None)).await;
        let failed = failed(&report);
        let seen = failed.contains(broken) && report.verdict == Verdict::Failed;
        // The text report must explain the failure to the provider's author.
        let text = report.text();
        let told = text.split("\n\n").find(|part| part.trim_start().starts_with(&format!("{broken} FAILED")));
        for line in ["  clause  ", "  seen    ", "  sent    ", "  got     ", "  fix     "] {
            let there =
                told.is_some_and(|told| told.lines().any(|l| l.len() > line.len() && l.starts_with(line)));
            assert!(there, "{name}: {line:?} is not said of {broken}:\n{text}");
        }
        println!("{name}:\n{}\n", told.unwrap_or_default().trim_start());
        let others: Vec<_> = failed.iter().filter(|id| **id != broken && !followers.contains(id)).collect();
        (seen && others.is_empty()).then_some(()).ok_or_else(|| {
            format!("{name}: {broken} seen: {seen}; failed too: {others:?}\n{}", report.text())
        })
    });
    // The runs mostly wait, so several can share the CPU.
    stream::iter(runs).buffer_unordered(4).filter_map(async |seen| seen.err()).collect().await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_seeded_defect_is_seen() {
    let runs = SEEDED.iter().map(|(defect, broken, profiles, followers, _)| {
        let double = Double { proxied: true, defect: Some(*defect), ..Double::default() };
        (format!("{defect:?}"), double, *broken, *profiles, followers.to_vec())
    });
    let missed = missed(runs.collect()).await;
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn every_switch_of_the_kit_is_seen() {
    let switches: Vec<_> = SEEDED.iter().map(|(switch, ..)| *switch).collect();
    assert_eq!(switches, Defect::ALL, "none is left out");
    let runs = SEEDED.iter().map(|(switch, broken, profiles, followers, more)| {
        let double = Double { switch: Some(*switch), ..Double::default() };
        (format!("{switch:?}"), double, *broken, *profiles, [*followers, *more].concat())
    });
    let missed = missed(runs.collect()).await;
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proxy_without_a_defect_changes_nothing() {
    let double = Double { proxied: true, ..Double::default() };
    let report = judged(double, &options(CLOUD, None)).await;
    assert_eq!(report.verdict, Verdict::Certified, "{}", report.text());
}
