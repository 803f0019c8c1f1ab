//! Modules do not depend on each other in a cycle.
//!
//! In every crate, the children of a module, each taken with its descendants, form no cycle. A child may use an item
//! of its parent, as is usual in Rust. In the layered trees that is a cycle too, if the parent uses the child.

mod modules;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context, Result};
use petgraph::algo::tarjan_scc;
use petgraph::graphmap::DiGraphMap;

use self::modules::Use;
use crate::workspace;

/// The layered trees: a crate's folder, and the path of a module in it.
const LAYERED: &[(&str, &[&str])] = &[("engine", &[]), ("shard", &["control"])];

pub(super) fn check() -> Result<Vec<String>> {
    let root = workspace::root();
    let mut found = Vec::new();
    for file in workspace::files(&root)? {
        let parts: Vec<_> = file.iter().filter_map(|part| part.to_str()).collect();
        if let [group @ ("crates" | "tools"), name, "src", "lib.rs" | "main.rs"] = parts[..] {
            let layered = LAYERED.iter().find(|(folder, _)| *folder == name).map(|(_, module)| *module);
            let cycles = check_crate(&root.join(&file), layered).with_context(|| format!("crate {name}"))?;
            found.extend(cycles.into_iter().map(|cycle| format!("{group}/{name}: {cycle}")));
        }
    }
    Ok(found)
}

fn check_crate(root: &Path, layered: Option<&[&str]>) -> Result<BTreeSet<String>> {
    let uses = modules::uses(root)?;
    let mut found = cycles(uses.iter().filter_map(|used| {
        let shared = used.from.iter().zip(&used.to).take_while(|(a, b)| a == b).count();
        Some((used.from.get(..=shared)?, used.to.get(..=shared)?, used))
    }));
    if let Some(top) = layered {
        let inside = |path: &[String]| path.get(..top.len()).is_some_and(|start| start == top);
        let between_files = uses.iter().filter(|used| inside(&used.from) && inside(&used.to));
        found.extend(cycles(between_files.map(|used| (&used.from[..], &used.to[..], used))));
    }
    Ok(found)
}

/// Describes each set of modules that `edges` join in a cycle, with the uses that make up each edge.
fn cycles<'a>(edges: impl Iterator<Item = (&'a [String], &'a [String], &'a Use)>) -> BTreeSet<String> {
    let mut reasons: BTreeMap<_, Vec<&Use>> = BTreeMap::new();
    for (from, to, used) in edges {
        reasons.entry((from, to)).or_default().push(used);
    }
    let graph: DiGraphMap<&[String], ()> = reasons.keys().copied().collect();
    let describe = |mut members: Vec<&[String]>| {
        members.sort();
        let names: Vec<_> = members.iter().map(|member| name(member)).collect();
        let mut text = format!("{} form a cycle; move what they share to a lower module", names.join(", "));
        for ((from, to), uses) in &reasons {
            if members.contains(from) && members.contains(to) {
                let items: BTreeSet<_> = uses.iter().map(|used| used.item.as_str()).collect();
                text.push_str(&format!(
                    "\n    {} uses {}: {}",
                    name(from),
                    name(to),
                    Vec::from_iter(items).join(", ")
                ));
            }
        }
        text
    };
    tarjan_scc(&graph).into_iter().filter(|members| members.len() > 1).map(describe).collect()
}

fn name(module: &[String]) -> String {
    if module.is_empty() { "the crate root".to_owned() } else { module.join("::") }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(files: &[(&str, &str)], layered: Option<&[&str]>) -> Vec<String> {
        let dir = tempfile::tempdir().unwrap();
        for (file, text) in files {
            let file = dir.path().join(file);
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, text).unwrap();
        }
        check_crate(&dir.path().join("lib.rs"), layered).unwrap().into_iter().collect()
    }

    /// Module `a` uses `b`; `b` defines `B` and has the given code.
    fn with_b(code: &str) -> Vec<String> {
        let b = format!("pub struct B; {code}");
        let a = "mod inner; pub use inner::Inner; pub struct A(crate::b::B); pub fn make() {}";
        let lib = "mod a; mod b; pub use a::A as Renamed; pub use a::*;";
        found(&[("lib.rs", lib), ("a.rs", a), ("a/inner.rs", "pub struct Inner;"), ("b.rs", &b)], None)
    }

    #[test]
    fn a_cycle_is_reported_with_the_items_that_make_it() {
        assert_eq!(
            with_b("use crate::a::A;"),
            ["a, b form a cycle; move what they share to a lower module\n    a uses b: B\n    b uses a: A"]
        );
    }

    #[test]
    fn a_cycle_is_found_however_the_path_is_written() {
        for code in [
            "use super::a::{self, A as _};",
            "use crate::a; fn f() { a::make() }",
            "fn f(_: crate::Renamed) {}",
            "fn f(_: crate::Inner) {}",
            "use crate::a::*; fn f() { make() }",
            "fn f() { println!(\"{:?}\", crate::a::make()) }",
            "mod nested { use super::super::a::A; }",
        ] {
            assert_eq!(with_b(code).len(), 1, "{code}");
        }
    }

    #[test]
    fn tests_comments_methods_and_reexports_make_no_cycle() {
        for code in [
            "#[cfg(test)] mod tests { use crate::a::A; }",
            "/// See [`crate::a::A`].\nfn f() {}",
            "use crate::a::*; fn f(b: B) { b.make() }",
            "pub use crate::a::A;",
        ] {
            assert_eq!(with_b(code), Vec::<String>::new(), "{code}");
        }
    }

    #[test]
    fn parent_and_child_may_use_each_other_only_outside_the_layered_trees() {
        let files = [
            ("lib.rs", "mod a;"),
            ("a.rs", "mod inner; pub struct A(inner::Inner);"),
            ("a/inner.rs", "pub struct Inner(Box<super::A>);"),
        ];
        assert_eq!(found(&files, None), Vec::<String>::new());
        assert_eq!(found(&files, Some(&["other"])), Vec::<String>::new());
        assert!(found(&files, Some(&["a"]))[0].starts_with("a, a::inner form a cycle"));
    }
}
