//! Explanations of a decision, computed on request.

mod explainer;
mod explanation;
mod fates;
mod reasons;

pub(crate) use self::explainer::Explainer;
pub use self::explanation::{
    ActionExplanation, Alternative, ClassExplanation, Explanation, Fate, NeedExplanation, Question, Rival,
    Rule, Shape, Victim, Why,
};
