//! Compares this build's schema with the public schema and the committed one.

use bigfleet_proto::schema::{COMMITTED_FILE, Schema, Subject, check, compare};

use crate::golden::fixture;

/// Messages, enums and services that the public schema lacks. Everything else must match it field by field.
const OURS: [&str; 47] = [
    "bigfleet.v1alpha1.AssignmentSet",
    "bigfleet.v1alpha1.ClusterOwner",
    "bigfleet.v1alpha1.CoveredMachine",
    "bigfleet.v1alpha1.HostNotice",
    "bigfleet.v1alpha1.LabelValues",
    "bigfleet.v1alpha1.MachineComing",
    "bigfleet.v1alpha1.MachineSelector",
    "bigfleet.v1alpha1.MachineTaint",
    "bigfleet.v1alpha1.NamespaceUsage",
    "bigfleet.v1alpha1.ConditionalOverhead",
    "bigfleet.v1alpha1.ConditionalOverhead.Term",
    "bigfleet.v1alpha1.NodeEvidence",
    "bigfleet.v1alpha1.NodeLoad",
    "bigfleet.v1alpha1.NodeObservation",
    "bigfleet.v1alpha1.NodePoolActivity",
    "bigfleet.v1alpha1.NodeReport",
    "bigfleet.v1alpha1.NodeUsage",
    "bigfleet.v1alpha1.NodeUsage.KeptFor",
    "bigfleet.v1alpha1.NodeUsage.Use",
    "bigfleet.v1alpha1.NoteKind",
    "bigfleet.v1alpha1.OpenTransfer",
    "bigfleet.v1alpha1.OpenTransfer.Role",
    "bigfleet.v1alpha1.OpenTransfer.State",
    "bigfleet.v1alpha1.OperatorStatus",
    "bigfleet.v1alpha1.PendingPods",
    "bigfleet.v1alpha1.PendingState",
    "bigfleet.v1alpha1.PlacementUpdate",
    "bigfleet.v1alpha1.PriceAdjustments",
    "bigfleet.v1alpha1.PriceChange",
    "bigfleet.v1alpha1.PriceChanges",
    "bigfleet.v1alpha1.PriceList",
    "bigfleet.v1alpha1.PricedOffering",
    "bigfleet.v1alpha1.PoolCount",
    "bigfleet.v1alpha1.PoolUsage",
    "bigfleet.v1alpha1.PoolUsage.Limit",
    "bigfleet.v1alpha1.Protection",
    "bigfleet.v1alpha1.QuotaSlice",
    "bigfleet.v1alpha1.QuotaUsage",
    "bigfleet.v1alpha1.RowVerdict",
    "bigfleet.v1alpha1.TransferPhase",
    "bigfleet.v1alpha1.TypeAllocatable",
    "bigfleet.v1alpha1.Unavailable",
    "bigfleet.v1alpha1.Unit",
    "bigfleet.v1alpha1.UnitVerdict",
    "bigfleet.v1alpha1.UnitVerdict.Reason",
    "bigfleet.v1alpha1.WorkloadReport",
    "bigfleet.v1alpha1.WorkloadUsage",
];

/// Public messages are extended from this field number on.
const FIRST_EXTENSION: i32 = 100;

fn is_public(subject: &Subject) -> bool {
    let extension = matches!(subject, Subject::Field(_, number) if *number >= FIRST_EXTENSION);
    !extension && !OURS.contains(&subject.owner()) && !is_in_our_files(subject.owner())
}

/// Whether the name, or its enclosing message, is declared in a file that the public schema lacks.
fn is_in_our_files(owner: &str) -> bool {
    let files = [
        include_str!("../../proto/bigfleet/v1alpha1/shardinspect.proto"),
        include_str!("../../proto/bigfleet/v1alpha1/shardadmin.proto"),
        include_str!("../../proto/bigfleet/v1alpha1/workloadinspect.proto"),
        include_str!("../../proto/bigfleet/v1alpha1/coordinatoradmin.proto"),
        include_str!("../../proto/bigfleet/v1alpha1/certificates.proto"),
        include_str!("../../proto/bigfleet/v1alpha1/tunnel.proto"),
    ];
    let outer = owner.strip_prefix("bigfleet.v1alpha1.").and_then(|name| name.split('.').next());
    let declarations = files
        .iter()
        .flat_map(|file| file.lines())
        .filter(|line| ["service ", "message ", "enum "].iter().any(|word| line.starts_with(word)));
    let mut names = declarations.filter_map(|line| line.split(' ').nth(1));
    names.any(|name| outer == Some(name))
}

#[test]
fn without_our_own_parts_it_is_the_public_schema() {
    let public = Schema::decode(&fixture("wire-descriptor.binpb")).unwrap();
    let ours = Schema::built().unwrap();
    for name in OURS {
        assert!(
            ours.subjects().any(|subject| subject.owner() == name),
            "{name} is listed but does not exist"
        );
    }
    let differences: Vec<String> =
        compare(&public, &ours.filtered(is_public)).iter().map(ToString::to_string).collect();
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn the_public_comparison_sees_our_extensions() {
    // Without the filter there must be differences, all of them additions. This proves that the comparison
    // works.
    let public = Schema::decode(&fixture("wire-descriptor.binpb")).unwrap();
    let changes = compare(&public, &Schema::built().unwrap());
    assert!(changes.iter().all(|change| !change.breaks_peers()), "{changes:?}");
    let text = changes.iter().map(|change| format!("{change}\n")).collect::<String>();
    for expected in [
        "field bigfleet.v1alpha1.MachineList 100 = removed_ids string repeated",
        "field bigfleet.v1alpha1.OperatorMessage 100 = node_observation bigfleet.v1alpha1.NodeObservation singular",
        "message bigfleet.v1alpha1.AssignmentSet",
    ] {
        assert!(text.contains(expected), "{expected} is not in\n{text}");
    }
}

#[test]
fn the_committed_schema_is_kept() {
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../../");
    let committed = std::fs::read_to_string(format!("{root}{COMMITTED_FILE}")).unwrap();
    assert!(committed.contains("field bigfleet.v1alpha1.Machine 15 = shard_metadata map<string,string> map"));
    // Additions pass; anything else is an error that lists what broke.
    check(&committed).unwrap();
}
