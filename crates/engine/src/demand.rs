//! The Needs of all clusters, and the folding of gangs that fit on one machine.

mod fold;
mod gang_set;
mod merge;
mod row;
mod table;

pub(crate) use self::fold::{FreeFitCache, Plan};
pub(crate) use self::gang_set::FoldTemplates;
pub use self::gang_set::fold_key;
pub(crate) use self::row::{Mode, Precedence, Row, compare_neighbours};
pub(crate) use self::table::{Demand, Tables};
