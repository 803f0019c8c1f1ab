//! Declares handlers: short-lived structs that borrow part of the core's state.

/// Declares a handler struct, and a macro of the same name that builds one.
///
/// Fields under `reads` are shared references and those under `writes` are mutable. `SomeHandler!(self)`
/// borrows each from the field of the same name in `self`, which is `Control` or another handler. A handler
/// can therefore call only handlers whose state it has borrowed itself, and the compiler reports a field that
/// is not used.
macro_rules! handler {
    (
        $(#[$doc:meta])*
        struct $name:ident {
            $(reads { $($read:ident: $read_type:ty),+ $(,)? })?
            $(writes { $($write:ident: $write_type:ty),+ $(,)? })?
        }
    ) => {
        $(#[$doc])*
        pub(crate) struct $name<'a> {
            $($(pub(crate) $read: &'a $read_type,)+)?
            $($(pub(crate) $write: &'a mut $write_type,)+)?
        }

        macro_rules! borrow_from {
            ($owner:ident) => {
                $name {
                    $($($read: &$owner.$read,)+)?
                    $($($write: &mut $owner.$write,)+)?
                }
            };
        }
        pub(crate) use borrow_from as $name;
    };
}

pub(super) use handler;
