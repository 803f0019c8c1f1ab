//! The demand layer.

mod fold;
mod gang_set;
mod merge;
mod row;
mod table;

pub(crate) use self::fold::{Plan, Reach};
pub(crate) use self::gang_set::Forms;
pub use self::gang_set::fold_key;
pub(crate) use self::row::{Mode, Precedence, Row, compare_neighbours};
pub(crate) use self::table::{Demand, Tables};
