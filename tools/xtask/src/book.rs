//! `cargo xtask book`: builds the manual with mdBook and checks the links in the resulting HTML.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::workspace;

const INSTALL: &str = "cargo install --locked mdbook --version 0.5.2";

/// Builds the manual into `book` in the target directory.
///
/// Fails if mdBook is missing or warns, if a page is not in `SUMMARY.md`, or if a link or an anchor is broken.
pub(crate) fn run() -> Result<()> {
    let root = workspace::root();
    let target = std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    let (source, book) = (root.join("docs"), root.join(target).join("book"));
    build(Command::new("mdbook").arg("build").arg(&source).arg("--dest-dir").arg(&book))?;
    let files = workspace::files(&root)?;
    let pages = files.iter().filter_map(|file| file.strip_prefix("docs").ok());
    let pages: Vec<&Path> = pages.filter(|page| page.extension().is_some_and(|e| e == "md")).collect();
    let problems = check(&book, &pages)?;
    if !problems.is_empty() {
        bail!("the manual has problems:\n{}", problems.join("\n"));
    }
    println!("the manual is at {}", book.join("index.html").display());
    Ok(())
}

/// mdBook only warns about markup that loses text, such as an unescaped `<name>`, so a warning is a failure.
fn build(mdbook: &mut Command) -> Result<()> {
    let output = match mdbook.output() {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            bail!("mdbook is not on the path; install it with `{INSTALL}`")
        }
        output => output.context("cannot start mdbook")?,
    };
    let log = String::from_utf8_lossy(&output.stderr);
    if !output.status.success() || log.contains("WARN") {
        bail!("mdbook failed or warned:\n{}", log.trim_end());
    }
    Ok(())
}

/// The problems of the book that was built from `pages`, which are relative to `docs`.
fn check(book: &Path, pages: &[&Path]) -> Result<Vec<String>> {
    let book = book.canonicalize().with_context(|| format!("cannot open {}", book.display()))?;
    let mut problems = Vec::new();
    let mut built = BTreeMap::new();
    for page in pages.iter().filter(|page| **page != Path::new("SUMMARY.md")) {
        let file = book.join(page).with_extension("html");
        match std::fs::read_to_string(&file) {
            Ok(html) => drop(built.insert(file, (page, html))),
            Err(_) => problems.push(format!("docs/{} is not in docs/SUMMARY.md", page.display())),
        }
    }
    for (file, (page, html)) in &built {
        let content = html.split("<main>").nth(1).and_then(|rest| rest.split("</main>").next());
        let content = content.with_context(|| format!("{} has no <main> element", file.display()))?;
        for link in links(content).filter(|link| !link.contains(':')) {
            let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target: PathBuf = if path.is_empty() { file.clone() } else { file.with_file_name(path) };
            let target =
                target.canonicalize().ok().filter(|target| target.starts_with(&book) && target.is_file());
            let has_anchor = |html: &str| html.contains(&format!(" id=\"{anchor}\""));
            let problem = match target {
                None => "is not part of the manual; name other files of the repository in a code span",
                Some(_) if anchor.is_empty() => continue,
                Some(target) if built.get(&target).is_some_and(|(_, html)| has_anchor(html)) => continue,
                Some(_) => "has no such heading",
            };
            problems.push(format!("docs/{} links to {link}, which {problem}", page.display()));
        }
    }
    Ok(problems)
}

/// The targets of links and images. mdBook escapes `<` in text, so each one starts a tag.
fn links(html: &str) -> impl Iterator<Item = &str> {
    let tags = html.split('<').filter_map(|rest| rest.split('>').next());
    tags.filter_map(|tag| {
        tag.split_once(" href=\"").or_else(|| tag.split_once(" src=\""))?.1.split('"').next()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unlisted_pages_and_broken_links_are_found() {
        let dir = tempfile::tempdir().unwrap();
        let book = dir.path().join("book");
        std::fs::create_dir(&book).unwrap();
        std::fs::write(dir.path().join("outside.html"), "").unwrap();
        let targets = ["b.html#there", "https://example.org", "b.html#gone", "../outside.html"];
        let links = targets.map(|target| format!("<a href=\"{target}\">x</a>")).concat();
        std::fs::write(book.join("a.html"), format!("<main>{links}<img src=\"x.png\"></main>")).unwrap();
        std::fs::write(book.join("b.html"), "<main><h2 id=\"there\">There</h2></main>").unwrap();
        let problems = check(&book, &["SUMMARY.md", "a.md", "b.md", "c.md"].map(Path::new)).unwrap();
        let expected = [
            "docs/c.md is not in docs/SUMMARY.md",
            "b.html#gone, which has no such heading",
            "../outside.html, which is not part of the manual",
            "x.png, which is not part of the manual",
        ];
        assert_eq!(problems.len(), expected.len(), "{problems:?}");
        for (problem, expected) in problems.iter().zip(expected) {
            assert!(problem.contains(expected), "{problem}");
        }
    }

    #[test]
    fn a_missing_mdbook_is_an_error_that_says_how_to_install_it() {
        let empty = tempfile::tempdir().unwrap();
        let error = build(&mut Command::new(empty.path().join("mdbook"))).unwrap_err().to_string();
        assert!(error.contains(INSTALL), "{error}");
    }

    #[test]
    fn ci_installs_the_same_version() {
        let ci = std::fs::read_to_string(workspace::root().join(".ci/run")).unwrap();
        let version = INSTALL.rsplit(' ').next().unwrap();
        assert!(ci.contains(&format!("mdbook_version={version}\n")));
    }
}
