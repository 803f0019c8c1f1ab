//! The machines: their records, the indexes over them, and the log of their changes.

mod changes;
mod columns;
mod id_order;
mod ids;
mod location;
mod marks;
mod member_info;
mod membership;
mod pools;
mod preemptible;
mod record;
mod reports;
mod table;
mod transition;

pub(crate) use self::columns::Columns;
pub use self::marks::{Mark, Marks};
pub(crate) use self::member_info::Importance;
pub(crate) use self::membership::{Member, MembershipChange};
pub(crate) use self::pools::Pools;
pub(crate) use self::table::Fleet;
pub use self::transition::{Handle, Transitions};
