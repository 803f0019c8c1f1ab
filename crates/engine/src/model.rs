//! The vocabulary of the engine: its inputs and outputs, their interned forms, matching and cost.

pub(crate) mod attribution;
pub(crate) mod class;
pub(crate) mod commitments;
pub(crate) mod cost;
pub(crate) mod decision;
pub(crate) mod event;
pub(crate) mod list_prices;
pub(crate) mod matching;
pub(crate) mod measure;
pub(crate) mod place;
pub(crate) mod policy;
mod requirement;
pub(crate) mod resource_vector;
pub(crate) mod restraint;
pub(crate) mod shape;
pub(crate) mod stats;
pub(crate) mod step;
pub(crate) mod symbols;
