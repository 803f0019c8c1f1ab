//! Generates the pages in `docs/reference` and the charts' policy schema from the code, and fails when one is stale.

mod file_keys;
mod flags;
mod markdown;
mod metric_sources;
mod metrics;
mod policy_schema;
mod protocol;
mod repository;
mod schemas;

const REGENERATE: &str = "UPDATE_REFERENCE=1 cargo test -p bigfleet --test it reference::";

fn assert_current(name: &str, content: &str) {
    let page = format!("<!-- Generated; do not edit. Run: {REGENERATE} -->\n\n{}\n", content.trim_end());
    assert_file_is(&format!("docs/reference/{name}"), &page);
}

/// Compares a file of the repository with `generated`, or rewrites it if `UPDATE_REFERENCE` is set.
fn assert_file_is(file: &str, generated: &str) {
    let path = repository::path(file);
    if std::env::var_os("UPDATE_REFERENCE").is_some() {
        std::fs::write(&path, generated).unwrap();
    }
    let committed = std::fs::read_to_string(&path).unwrap_or_default();
    let (old, new) =
        committed.lines().zip(generated.lines()).find(|(old, new)| old != new).unwrap_or_default();
    assert!(
        committed == generated,
        "{file} is stale; run `{REGENERATE}`\ncommitted: {old}\ngenerated: {new}"
    );
}

#[test]
fn the_charts_take_every_key_of_the_policy() {
    for chart in ["bigfleet", "bigfleet-stack"] {
        let file = format!("deploy/helm/{chart}/values.schema.json");
        assert_file_is(&file, &policy_schema::put_into(&repository::read(&file)));
    }
}

#[test]
fn the_flag_reference_is_current() {
    assert_current("flags.md", &flags::page());
}

#[test]
fn the_metric_reference_is_current() {
    assert_current("metrics.md", &metrics::page());
}

#[test]
fn the_protocol_reference_is_current() {
    assert_current("protocol.md", &protocol::page());
}

#[test]
fn the_custom_resource_reference_is_current() {
    assert_current("crds.md", &schemas::custom_resources());
}

#[test]
fn the_exec_provider_reference_is_current() {
    assert_current("exec-provider.md", &schemas::exec_provider());
}

#[test]
fn the_what_if_reference_is_current() {
    assert_current("what-if.md", &schemas::what_if());
}
