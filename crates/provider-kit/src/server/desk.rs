//! The former path of [`super::admin_socket`].

pub use super::admin_socket::{Reply, Unanswered, ask, socket_beside, socket_in};

/// The former name of [`super::admin_socket::RepairRequest`].
#[deprecated(note = "use `admin_socket::RepairRequest`")]
pub type Wish = super::admin_socket::RepairRequest;

/// The former name of [`super::admin_socket::BindError`].
#[deprecated(note = "use `admin_socket::BindError`")]
pub type Closed = super::admin_socket::BindError;
