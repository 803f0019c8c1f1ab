//! YAML and JSON syntax, and encodings.

use bigfleet_input::{Limits, decode, read_text_from};

use crate::{json, refusal};

#[test]
fn markers_comments_and_line_ends_do_not_change_the_content() {
    for text in [
        "a: [1, x]",
        "a:\r\n- 1\r\n- x\r\n",
        "%YAML 1.1\n---\na: [1, x] # why\n...\n",
        "---\n# nothing\n---\na: [1, x]\n---\n",
        "{a: [1, 'x',],}",
        "a:\t[1,\tx]\t\n",
        "? a\n: !!seq [!!int '1', ! x]",
        "{\"a\": [1, \"x\"]} # a comment after JSON",
    ] {
        assert_eq!(json(text), r#"{"a":[1,"x"]}"#, "{text:?}");
    }
    assert_eq!(json("{\n\t\"a\":\t1\n}\n"), "{\n\t\"a\":\t1\n}");
    assert_eq!(json("# nothing\n"), "null");
}

#[test]
fn block_scalars_escapes_and_standard_tags_give_text() {
    assert_eq!(
        json("a: |\r\n  two\r\n  lines\r\nb: >-\r\n  one\r\n  line\r\n"),
        r#"{"a":"two\nlines\n","b":"one line"}"#
    );
    assert_eq!(json("\"caf\\u00e9\": \"\\t\""), "{\"caf\u{e9}\":\"\\t\"}");
    assert_eq!(
        json("[!!str 1, !!binary aGk=, !!timestamp 2001-01-01, !!float 1, !!bool yes]"),
        r#"["1","hi","2001-01-01",1,true]"#
    );
}

#[test]
fn aliases_are_copied_as_values_and_as_keys() {
    assert_eq!(json("a: &x {b: [1, 2]}\nc: [*x, *x]"), r#"{"a":{"b":[1,2]},"c":[{"b":[1,2]},{"b":[1,2]}]}"#);
    assert_eq!(json("&k a: &v 007\nb: {*v : *k}"), r#"{"a":"007","b":{"007":"a"}}"#);
}

#[test]
fn own_keys_win_over_merged_ones_and_earlier_merges_over_later_ones() {
    let merged = |mapping: &str| json(&format!("- &x {{a: 1, b: 1}}\n- &y {{b: 2, c: 2}}\n- {mapping}"));
    for (mapping, expected) in [
        ("{<<: *x}", r#"{"a":1,"b":1}"#),
        ("{<<: *x, a: 0}", r#"{"a":0,"b":1}"#),
        ("{a: ~, <<: *x}", r#"{"a":null,"b":1}"#),
        ("{<<: [*x, *y]}", r#"{"a":1,"b":1,"c":2}"#),
        ("{<<: *y, <<: *x}", r#"{"b":2,"c":2,"a":1}"#),
        ("{<<: {<<: *x, d: 4}}", r#"{"d":4,"a":1,"b":1}"#),
        ("{!!merge <<: *x}", r#"{"a":1,"b":1}"#),
        ("{'<<': 1}", r#"{"<<":1}"#),
        ("&z {<<: *x, d: &w [4]}\n- [*z, *w]", r#"[{"d":[4],"a":1,"b":1},[4]]"#),
    ] {
        assert!(merged(mapping).ends_with(&format!(",{expected}]")), "{}", merged(mapping));
    }
}

#[test]
fn errors_give_the_place_and_a_remedy() {
    for (text, expected) in [
        ("a: 1\nb:\n  c: 1\n  c: 2\n", "$.b.c: is given twice; remove one (line 4, column 3)"),
        ("{\n\t\"a\": 1,\n\t\"a\": 2\n}", "$.a: is given twice; remove one (line 3, column 2)"),
        ("a: {<<: {b: 1}, b: 2, b: 3}", "$.a.b: is given twice; remove one (line 1, column 23)"),
        ("a: {<<: {b: 1, b: 2}}", "$.a: the value of << is wrong: $.b: is given twice"),
        ("a: {<<: 1}", "$.a: the value of << must be a mapping or a list of mappings"),
        (
            "a: 1\n---\nb: 2\n",
            "$: holds more than one document; remove the --- between them, or split the file (line 3,",
        ),
        (
            "a: {{ .Value }}",
            "$.a: has a key that is not text; put values that begin with { or [ in quotes (line 1,",
        ),
        ("a: !env HOME", "$.a: has the tag \"!env\", which is not supported"),
        ("a: !!set {x}", "$.a: has the tag \"!!set\", which is not supported"),
        ("a: !!int x", "$.a: \"x\" does not fit its tag !!int"),
        ("a: &x [*x]", "$.a[0]: is an alias of a value that contains it"),
        ("a:\n\tb: 1", "a tab is used for indentation; use spaces (line 2,"),
        ("a: *none", "an alias has no anchor"),
        ("```yaml\na: 1\n```", "it contains a Markdown code fence; remove the ``` lines (line 1,"),
        ("// saved\n{\n\"a\": 1}", "comments begin with #; replace the // or /* (line 1,"),
        ("a:\u{a0}1\nb: 2", "a no-break space (U+00A0); replace it with a plain space (line 1,"),
        ("a: b: c", "a colon is out of place"),
        ("a: [1", "a bracket is not closed"),
        ("a: 'x", "a quote is not closed"),
        ("a: \"C:\\work\"", "a backslash begins an unknown escape"),
        ("a: 1\n\0b: 2", "it contains a NUL byte; save it as UTF-8 text (line 2, column 1)"),
        ("{\"a\": 1\n \"b\": 2}", "$: is not JSON: expected `,` or `}` at line 2 column 2"),
        ("{\"a\": [1,\n", "$: is not JSON: it ends early"),
    ] {
        assert!(refusal(text).contains(expected), "{text:?}: {}", refusal(text));
    }
}

#[test]
fn utf8_and_utf16_are_decoded_without_the_byte_order_mark() {
    let text = "a: \u{e9}\u{1f600}\r\n";
    let marked = format!("\u{feff}{text}");
    let utf16 = |bytes: fn(u16) -> [u8; 2]| Vec::from_iter(marked.encode_utf16().flat_map(bytes));
    for bytes in [text.into(), marked.clone().into_bytes(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)]
    {
        assert_eq!(decode(&bytes).unwrap(), text);
        assert_eq!(read_text_from(&bytes[..], Limits::SETTINGS).unwrap(), text);
    }
}

#[test]
fn other_encodings_are_refused() {
    for (bytes, expected) in [
        (&b"a: 1\nb: \xe9"[..], "is not UTF-8 text on line 2"),
        (b"a\0:\0", "has a NUL character on line 1"),
        (b"\xff\xfea\0:", "is not UTF-16LE text"),
        (b"\xff\xfe\0\0a\0\0\0", "has a NUL character"),
    ] {
        let message = read_text_from(bytes, Limits::SETTINGS).unwrap_err().to_string();
        assert!(message.contains(expected) && message.contains("save it as UTF-8"), "{message}");
    }
}
