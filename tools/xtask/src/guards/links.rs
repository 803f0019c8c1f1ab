//! Checks that links in Markdown files, and mentions of `docs/NAME.md` in any file, point to a file and heading that exist.

use std::path::Path;

use anyhow::Result;

use crate::workspace;

/// The tests in these files mention pages that do not exist.
const EXEMPT: [&str; 2] = ["tools/xtask/src/guards", "tools/xtask/src/book.rs"];

pub(super) fn check() -> Result<Vec<String>> {
    let root = workspace::root();
    let mut found = Vec::new();
    for file in workspace::files(&root)? {
        if EXEMPT.iter().any(|exempt| file.starts_with(exempt)) {
            continue;
        }
        // Binary files have no links.
        if let Ok(text) = String::from_utf8(std::fs::read(root.join(&file))?) {
            found.extend(broken(&root, &file, &text));
        }
    }
    Ok(found)
}

/// The broken references in `text`, the content of `file`. Web addresses are not followed.
fn broken(root: &Path, file: &Path, text: &str) -> Vec<String> {
    let is_markdown = file.extension().is_some_and(|e| e == "md");
    let own = root.join(file);
    let mut found = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        let targets = if is_markdown { markdown_links(line) } else { manual_pages(line) };
        for target in targets {
            let (path, anchor) = target.split_once('#').unwrap_or((target, ""));
            let path = match path {
                "" => own.clone(),
                _ if is_markdown => own.with_file_name(path),
                _ => root.join(path),
            };
            let problem = if !path.exists() {
                "does not exist"
            } else if !anchor.is_empty() && !anchors(&path).iter().any(|known| known == anchor) {
                "has no such heading"
            } else {
                continue;
            };
            found.push(format!("{}:{number} refers to {target}, which {problem}", file.display()));
        }
    }
    found
}

fn markdown_links(line: &str) -> Vec<&str> {
    let outside_code_spans = line.split('`').step_by(2);
    let targets = outside_code_spans
        .flat_map(|text| text.split("](").skip(1))
        .filter_map(|rest| rest.split(')').next());
    targets.filter(|target| !target.contains(':')).collect()
}

/// Words such as `docs/runbooks.md#heading`.
fn manual_pages(line: &str) -> Vec<&str> {
    let words = line.split(|c: char| !c.is_alphanumeric() && !"/.-_#".contains(c));
    let words = words.map(|word| word.trim_end_matches(['.', '#']));
    words.filter(|word| word.starts_with("docs/") && word.contains(".md")).collect()
}

/// The anchors that GitHub and mdBook give to the headings of a Markdown file, without suffixes for repeated headings.
fn anchors(file: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(file).unwrap_or_default();
    let mut in_code = false;
    let prose = text.lines().filter(|line| {
        in_code ^= line.trim_start().starts_with("```");
        !in_code
    });
    let headings = prose.filter_map(|line| line.strip_prefix('#')?.trim_start_matches('#').strip_prefix(' '));
    let anchor = |heading: &str| {
        heading
            .trim()
            .to_lowercase()
            .replace(' ', "-")
            .replace(|c: char| !c.is_alphanumeric() && c != '-' && c != '_', "")
    };
    headings.map(anchor).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(file: &str, text: &str) -> Vec<String> {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("docs")).unwrap();
        std::fs::write(dir.path().join("docs/b.md"), "## The `x` part\n```sh\n# comment\n```\n").unwrap();
        std::fs::write(dir.path().join(file), text).unwrap();
        broken(dir.path(), Path::new(file), text)
    }

    #[test]
    fn a_link_to_a_missing_file_or_heading_is_found() {
        let text = "# Top\n[b](b.md#the-x-part) [web](https://example.org/x) [`here`](#top) `[a](b)`\n[b](b.md#comment) [c](c.md)\n";
        let expected = [
            "docs/a.md:3 refers to b.md#comment, which has no such heading",
            "docs/a.md:3 refers to c.md, which does not exist",
        ];
        assert_eq!(found("docs/a.md", text), expected);
    }

    #[test]
    fn code_that_cites_a_missing_page_is_found() {
        let text = "// See docs/b.md.\nurl: docs/b.md#the-x-part\n/// As in `docs/gone.md`.\n";
        assert_eq!(found("a.rs", text), ["a.rs:3 refers to docs/gone.md, which does not exist"]);
    }
}
