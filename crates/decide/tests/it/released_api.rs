//! The items of `bigfleet_decide::json` that release 0.1.0 offered. They are re-exports now, which cargo-semver-checks
//! cannot follow, so this test uses each with its released signature.

use std::collections::BTreeMap;

use bigfleet_decide::Refused;
use bigfleet_decide::json::{Ids, Node, Object, Refused as JsonRefused, shown};

#[test]
fn the_json_reader_keeps_its_paths_and_signatures() -> Result<(), Refused> {
    let root = Node::parse(r#"{"n": [7], "on": true, "map": {"k": "v"}, "extra": 1}"#)?;
    let entries: Vec<(String, Node<'_>)> = root.entries()?;
    let seven: Node<'_> = entries[0].1.array()?[0];
    assert_eq!(
        (seven.source(), seven.int32()?, seven.int64()?, seven.integer(0, 9)?),
        ("7", 7_i32, 7_i64, 7_i64)
    );
    assert_eq!((seven.double()?.to_string(), seven.enumeration(|_| None::<i32>)?), ("7".to_owned(), 7));
    assert!(seven.text().is_err());

    let mut object: Object<'_> = root.object()?;
    assert_eq!(object.take("n", |list| list.each(|_, node| node.int32())), Some(vec![7]));
    assert_eq!(object.take("on", Node::boolean), Some(true));
    assert_eq!(object.take("map", Node::text_map), Some(BTreeMap::from([("k".to_owned(), "v".to_owned())])));
    assert_eq!(object.finish().unwrap_err().path, "$.extra");
    root.object()?.so_far()?;

    let mut ids = Ids::default();
    ids.take("a")?;
    assert!(ids.take("a").is_err());
    let refused = Refused::here(shown("x")).within_element(2).within("list");
    assert_eq!(refused, Refused { path: "$.list[2]".to_owned(), reason: "\"x\"".to_owned() });
    assert_eq!(JsonRefused::at("key", "wrong").path, "$.key");
    Ok(())
}
