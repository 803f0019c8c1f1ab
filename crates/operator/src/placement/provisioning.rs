//! Scale-up: which pending pods need another machine, and what their owners are told.

mod admission;
pub(super) mod assign;
pub(super) mod attempts;
mod claims;
mod deadlines;
pub(super) mod destinations;
mod drains;
pub(super) mod explanation;
mod gangs;
pub(super) mod losses;
mod notices;
pub(super) mod pending;
mod rejections;
mod scale_up;
mod shapes;
pub(super) mod steering;
pub(super) mod unreported;
mod vacancies;
