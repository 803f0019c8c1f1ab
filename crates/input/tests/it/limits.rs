//! Files that are too large, too deep or too repetitive are refused before they take the memory.

use std::io::ErrorKind;
use std::path::Path;

use bigfleet_input::{Limits, MAX_DEPTH, MAX_KEYS, Node, manifests, read_text, read_text_from};

use crate::{json, refusal};

#[test]
fn a_file_above_the_limit_is_refused_by_its_size() {
    let file = tempfile::NamedTempFile::new().unwrap();
    file.as_file().set_len(3 << 30).unwrap();
    let error = read_text(file.path(), Limits::FLEET).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::FileTooLarge);
    assert!(error.to_string().contains("larger than the limit of 2048 MiB"), "{error}");
}

#[test]
fn a_stream_is_read_up_to_the_limit_and_no_further() {
    let limits = Limits::of_bytes(5);
    assert_eq!(read_text_from(&b"12345"[..], limits).unwrap(), "12345");
    assert_eq!(read_text_from(&b"123456"[..], limits).unwrap_err().kind(), ErrorKind::FileTooLarge);
    assert_eq!(
        read_text_from(std::io::repeat(b'y'), Limits::SETTINGS).unwrap_err().kind(),
        ErrorKind::FileTooLarge
    );
    assert_eq!(read_text(Path::new("/dev/zero"), Limits::FLEET).unwrap_err().kind(), ErrorKind::InvalidData);
}

#[test]
fn nesting_is_limited() {
    let nested = |depth: usize| format!("{}x{}", "[".repeat(depth), "]".repeat(depth));
    assert_eq!(json(&nested(MAX_DEPTH)).len(), 2 * MAX_DEPTH + 3);
    for text in [nested(MAX_DEPTH + 1), nested(100_000), "- ".repeat(100_000), "[".repeat(100_000)] {
        assert!(refusal(&text).starts_with("$: is nested more than 128 levels deep"), "{}", refusal(&text));
    }
    let deep_json = nested(100_000).replace('x', "1");
    let aliased = format!("- &a {}\n- {}", nested(100), nested(100).replace('x', "*a"));
    for text in [deep_json, aliased] {
        assert!(refusal(&text).contains("nested more than 128"), "{}", refusal(&text));
        assert!(
            manifests(&text, Limits::MANIFEST).unwrap_err().refused.reason.contains("nested more than 128")
        );
    }
}

#[test]
fn aliases_of_aliases_are_limited() {
    for level in ["[ALIASES]", "{k: {<<: {a: [ALIASES]}}}"] {
        let mut text = "a0: &a0 [1, 1, 1, 1, 1, 1, 1, 1, 1, 1]\n".to_owned();
        for n in 1..30 {
            let aliases = vec![format!("*a{}", n - 1); 10].join(", ");
            text += &format!("a{n}: &a{n} {}\n", level.replace("ALIASES", &aliases));
        }
        let message = refusal(&text);
        assert!(message.contains("the aliases up to here expand to more than 16 MiB"), "{message}");
    }
}

#[test]
fn the_keys_of_one_mapping_are_limited() {
    let text = format!("{{{}\"\":0}}", "\"\":0,".repeat(MAX_KEYS));
    assert_eq!(
        Node::parse(&text).unwrap().object().unwrap_err().reason,
        "has more than 1000000 keys; remove some"
    );
}
