//! A pod's interruption and reclamation penalties. Each comes from the pod's annotation or, failing that, from the
//! defaults of its PriorityClass.

use std::collections::BTreeMap;

use bigfleet_input::{Limits, Node, Refused};
use bigfleet_types::Quantity;

/// The maximum length of a penalty, in characters.
const MAX_LENGTH: usize = 64;

/// Penalties in dollars, as quantity strings.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Penalties {
    /// The cost of one interruption.
    pub interruption: Option<String>,
    /// The cost of giving up the machine.
    pub reclamation: Option<String>,
}

/// Penalties by PriorityClass.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Defaults(BTreeMap<String, Penalties>);

/// An error in the penalty defaults file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The file is not YAML of the expected structure.
    #[error("is not a mapping of PriorityClass names to penalties: {0}")]
    Malformed(String),
    /// A field is unknown or has an invalid value.
    #[error("class {class:?}, field {field:?}: {problem}")]
    Value {
        /// The PriorityClass.
        class: String,
        /// The field.
        field: String,
        /// What is wrong.
        problem: String,
    },
}

/// An empty value counts as an empty mapping.
fn entries(node: Node<'_>) -> Result<Vec<(String, Node<'_>)>, Refused> {
    if node.is_null() { Ok(Vec::new()) } else { node.entries() }
}

/// The text as typed, except for integers that only YAML can spell, such as `1_000`. `None` for other values than scalars.
fn scalar_text(node: Node<'_>) -> Option<String> {
    let text = node.lenient().text().ok()?;
    Some(node.int64().ok().filter(|_| parse(&text).is_err()).map_or(text, |number| number.to_string()))
}

impl Defaults {
    /// Parses YAML that maps class names to `interruptionPenalty` and `reclamationPenalty`, both non-negative
    /// quantities. An empty text has no defaults.
    ///
    /// # Errors
    /// Every variant of [`Error`].
    pub fn parse(yaml: &str) -> Result<Self, Error> {
        let scalar = |(field, node): (String, Node<'_>)| (field, scalar_text(node));
        let fields = |(class, node): (String, Node<'_>)| {
            let fields = entries(node).map_err(|refused| refused.within(&class))?;
            Ok((class, Vec::from_iter(fields.into_iter().map(scalar))))
        };
        let file: Vec<_> = bigfleet_input::parse(yaml, Limits::SETTINGS, |root| {
            entries(root)?.into_iter().map(fields).collect()
        })
        .map_err(|error| Error::Malformed(error.to_string()))?;
        let mut classes = BTreeMap::new();
        for (class, fields) in file {
            let mut penalties = Penalties::default();
            for (field, scalar) in fields {
                let wrong =
                    |problem: String| Error::Value { class: class.clone(), field: field.clone(), problem };
                let slot = match field.as_str() {
                    "interruptionPenalty" => &mut penalties.interruption,
                    "reclamationPenalty" => &mut penalties.reclamation,
                    _ => {
                        let known = "is not known; use interruptionPenalty or reclamationPenalty";
                        return Err(wrong(known.to_owned()));
                    }
                };
                let text = scalar.ok_or_else(|| wrong("is neither a quantity nor a number".to_owned()))?;
                parse(&text).map_err(wrong)?;
                *slot = Some(text);
            }
            classes.insert(class, penalties);
        }
        Ok(Self(classes))
    }

    /// Returns a pod's penalties, and a message for each invalid annotation. An invalid annotation counts as
    /// absent.
    #[must_use]
    pub fn resolve(&self, annotated: &Penalties, class: Option<&str>) -> (Penalties, Vec<String>) {
        let class = class.and_then(|class| self.0.get(class));
        let mut problems = Vec::new();
        let mut one = |annotation: &Option<String>, key: &str, default: Option<&String>| {
            match annotation.as_deref().map(|text| (text, parse(text))) {
                Some((text, Ok(_))) => return Some(text.to_owned()),
                Some((text, Err(problem))) => {
                    let instead = default.map_or("0", String::as_str);
                    problems.push(format!("annotation {key}: {text:?} {problem}; {instead} is used instead"));
                }
                None => {}
            }
            default.cloned()
        };
        let penalties = Penalties {
            interruption: one(
                &annotated.interruption,
                crate::crd::names::INTERRUPTION_PENALTY,
                class.and_then(|class| class.interruption.as_ref()),
            ),
            reclamation: one(
                &annotated.reclamation,
                crate::crd::names::RECLAMATION_PENALTY,
                class.and_then(|class| class.reclamation.as_ref()),
            ),
        };
        (penalties, problems)
    }
}

/// Parses a penalty in dollars. The error describes the problem.
pub(crate) fn parse(text: &str) -> Result<Quantity, String> {
    match Quantity::parse(text) {
        Err(error) => Err(error.to_string()),
        Ok(quantity) if quantity.is_negative() => Err("is negative".to_owned()),
        Ok(_) if text.len() > MAX_LENGTH => Err(format!("is longer than {MAX_LENGTH} characters")),
        Ok(quantity) => Ok(quantity),
    }
}
