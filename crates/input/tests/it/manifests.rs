//! Kubernetes manifests.

use bigfleet_input::{Limits, manifests};
use serde_json::json;

#[test]
fn scalars_have_the_types_that_kubectl_gives_them() {
    let text =
        "[yes, Off, yEs, 'yes', 0644, 08, 0x1F, 1_000, 2.0, 0.5, 1e3, 12e4567, 500m, 1.2.3, !Ref x, ~]";
    let expected = json!([
        true, false, "yEs", "yes", 420, 8, 31, 1000, 2, 0.5, 1000, "12e4567", "500m", "1.2.3", "x", null
    ]);
    assert_eq!(manifests(text, Limits::MANIFEST).unwrap(), [expected]);
}

#[test]
fn every_document_that_is_not_empty_is_read() {
    for text in ["---\na: 1\n---\n# none\n---\n<<: {b: 2}\n---\n", "{\"a\": 1}\n{\n\t\"b\": 2\n}\n"] {
        assert_eq!(manifests(text, Limits::MANIFEST).unwrap(), [json!({"a": 1}), json!({"b": 2})]);
    }
}

#[test]
fn a_repeated_key_is_refused_with_its_document() {
    let message = manifests("a: 1\n---\nb: {c: 1, c: 2}\n", Limits::MANIFEST).unwrap_err().to_string();
    assert_eq!(message, "$.b.c: is given twice; remove one (in the document that begins on line 3)");
}
