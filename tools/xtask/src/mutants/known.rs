//! The list of equivalent mutants, which cannot change any result.

use std::collections::BTreeSet;

use anyhow::{Result, bail};

use super::list::Mutant;

const TEXT: &str = include_str!("equivalent.txt");

/// The names of the equivalent mutants.
pub(super) struct Known(BTreeSet<String>);

impl Known {
    /// Reads the list: paragraphs of a reason, in lines that begin with `#`, and the names that it explains.
    pub(super) fn read() -> Result<Self> {
        Self::parse(TEXT)
    }

    pub(super) fn parse(text: &str) -> Result<Self> {
        let mut names = BTreeSet::new();
        for paragraph in text.split("\n\n").filter(|paragraph| !paragraph.trim().is_empty()) {
            let (why, named): (Vec<&str>, Vec<&str>) =
                paragraph.trim().lines().partition(|line| line.starts_with('#'));
            if why.is_empty() {
                bail!("equivalent.txt gives no reason for `{}`", named.join("`, `"));
            }
            for name in named {
                if !names.insert(name.to_owned()) {
                    bail!("equivalent.txt explains `{name}` twice");
                }
            }
        }
        Ok(Self(names))
    }

    pub(super) fn explains(&self, name: &str) -> bool {
        self.0.contains(name)
    }

    /// The listed mutants. Fails if one of them is not in `all`.
    pub(super) fn find_in<'a>(&self, all: &'a [Mutant]) -> Result<Vec<&'a Mutant>> {
        let stale =
            Vec::from_iter(self.0.iter().filter(|name| all.iter().all(|mutant| mutant.name != **name)));
        if !stale.is_empty() {
            bail!("equivalent.txt names mutants that do not exist; rename or remove them: {stale:#?}");
        }
        Ok(all.iter().filter(|mutant| self.explains(&mutant.name)).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_equivalent_mutant_has_a_reason_and_names_existing_code() {
        let known = Known::read().unwrap();
        for name in &known.0 {
            let (file, change) = name.split_once(": ").unwrap();
            let source = std::fs::read_to_string(crate::workspace::root().join(file)).expect(name);
            if let Some((_, path)) = change.rsplit_once(" in ") {
                let function = path.rsplit("::").next().unwrap().split(' ').next().unwrap();
                assert!(
                    ['(', '<'].iter().any(|next| source.contains(&format!("fn {function}{next}"))),
                    "{name}"
                );
            }
        }
        assert!(Known::parse("a.rs: x").is_err());
        assert!(Known::parse("# why\na.rs: x\n\n# why else\na.rs: x").is_err());
    }

    #[test]
    fn a_listed_mutant_that_does_not_exist_is_an_error() {
        let known = Known::parse("# why\na.rs: x\na.rs: y\n").unwrap();
        assert!(known.explains("a.rs: y"));
        let all =
            ["a.rs: x", "a.rs: y", "a.rs: z"].map(|name| Mutant { name: name.into(), ..Mutant::default() });
        assert_eq!(known.find_in(&all).unwrap().len(), 2);
        assert!(known.find_in(&all[1..]).unwrap_err().to_string().contains("a.rs: x"));
    }
}
