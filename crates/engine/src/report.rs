//! Turns the outcomes of a pass into actions, verdicts, shortfalls and explanations.

pub(crate) mod actions;
mod explain;
pub(crate) mod restraints;
pub(crate) mod unit_verdict;
pub(crate) mod verdict;

pub(crate) use self::explain::Explainer;
pub use self::explain::{
    ActionExplanation, Alternative, ClassExplanation, Explanation, Fate, NeedExplanation, Question, Rival,
    Rule, Shape, Victim, Why,
};
