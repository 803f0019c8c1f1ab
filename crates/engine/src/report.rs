//! The report layer.

pub(crate) mod actions;
mod explain;
pub(crate) mod unit_verdict;
pub(crate) mod verdict;

pub(crate) use self::explain::Explainer;
pub use self::explain::{
    ActionExplanation, Alternative, ClassExplanation, Explanation, Fate, NeedExplanation, Question, Rival,
    Rule, Shape, Victim, Why,
};
