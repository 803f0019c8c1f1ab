//! Flat configuration files.

use bigfleet_input::{FileError, Setting, read_settings};

fn read(text: &str) -> Result<Vec<Setting>, FileError> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("shard.yaml");
    std::fs::write(&path, text).unwrap();
    read_settings(&path)
}

#[test]
fn entries_have_their_line_and_their_text_as_typed() {
    for text in [
        "\u{feff}# shard\r\nid: 007\r\naudit-log:\r\nv: 1.10\r\n",
        "{\n\t\"id\": \"007\",\n\t\"audit-log\": null,\n\t\"v\": 1.10}",
    ] {
        let settings = read(text).unwrap();
        let entries =
            Vec::from_iter(settings.iter().map(|one| (one.key.as_str(), one.line, one.value.as_deref())));
        assert_eq!(entries, [("id", 2, Some("007")), ("audit-log", 3, None), ("v", 4, Some("1.10"))]);
    }
    assert_eq!(read("# nothing\n").unwrap(), []);
}

#[test]
fn a_file_that_is_not_a_flat_mapping_is_refused_by_name() {
    for (text, expected) in [
        ("id: a\nid: b", "shard.yaml: $.id: is given twice; remove one (line 2, column 1)"),
        ("id: [a]", "shard.yaml: $.id: must be a single value"),
        ("id = \"a\" (flag)", "shard.yaml: $: is not a mapping of settings"),
    ] {
        let message = read(text).unwrap_err().to_string();
        assert!(message.contains(expected), "{message}");
    }
}
