//! Generates the pages in `docs/reference` from the code, and fails when a committed page is stale.

mod file_keys;
mod flags;
mod markdown;
mod metric_sources;
mod metrics;
mod protocol;
mod repository;
mod schemas;

const REGENERATE: &str = "UPDATE_REFERENCE=1 cargo test -p bigfleet --test it reference::";

/// Compares `docs/reference/{name}` with `content`, or rewrites it if `UPDATE_REFERENCE` is set.
fn assert_current(name: &str, content: &str) {
    let path = repository::path(&format!("docs/reference/{name}"));
    let page = format!("<!-- Generated; do not edit. Run: {REGENERATE} -->\n\n{}\n", content.trim_end());
    if std::env::var_os("UPDATE_REFERENCE").is_some() {
        std::fs::write(&path, &page).unwrap();
    }
    let committed = std::fs::read_to_string(&path).unwrap_or_default();
    let (old, new) = committed.lines().zip(page.lines()).find(|(old, new)| old != new).unwrap_or_default();
    assert!(
        committed == page,
        "docs/reference/{name} is stale; run `{REGENERATE}`\ncommitted: {old}\ngenerated: {new}"
    );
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
