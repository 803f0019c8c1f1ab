//! Typed settings, read from the command line, the environment, a YAML file and defaults, in this order of precedence.
//!
//! [`settings!`] declares a group of flags once and generates both the flag table and a struct with one typed field
//! for each flag. Every flag `--some-name` is also the variable `BIGFLEET_SOME_NAME` and the key `some-name` of the
//! file that `--config` names. Its [`kind`] parses the text in the same way, whatever the origin.

mod file;
pub(crate) mod kind;
mod print;
mod program;
mod sections;
mod sources;
mod table;

pub(crate) use program::{Program, Unsupported};
pub(crate) use sources::{Sources, variable};
pub(crate) use table::Flag;

/// A group of flags with their values. Implement it with [`settings!`].
pub(crate) trait Settings: Sized {
    /// Appends the group's flags to `table`, in the order of the help text.
    fn describe(table: &mut Vec<Flag>);

    /// Reads every flag of the group. Returns `None` if any is invalid; `sources` then holds all the problems.
    fn read(sources: &mut Sources<'_>) -> Option<Self>;
}

/// Declares a struct of settings.
///
/// Each entry is `"flag-name" => field: Kind = "default"`, and its doc comment is the help text. A flag without a
/// default is required. The field has the type [`kind::Kind::Value`]. `include` adds other groups as fields.
///
/// ```text
/// settings! {
///     struct Flags {
///         /// Maximum time to wait for a response
///         "timeout" => timeout: PositiveDuration = "30s",
///     }
///     include { log: logging::Flags }
/// }
/// ```
macro_rules! settings {
    (
        $(#[$attribute:meta])*
        $visibility:vis struct $group:ident {
            $( $(#[doc = $help:literal])+ $name:literal => $field:ident: $kind:ty $(= $default:expr)?, )*
        }
        $( include { $( $included:ident: $included_type:ty ),+ $(,)? } )?
    ) => {
        $(#[$attribute])*
        $visibility struct $group {
            $( $visibility $field: <$kind as $crate::config::kind::Kind>::Value, )*
            $($( $visibility $included: $included_type, )+)?
        }

        impl $crate::config::Settings for $group {
            fn describe(table: &mut Vec<$crate::config::Flag>) {
                $( table.push(
                    $crate::config::Flag::new::<$kind>($name, concat!($($help),+)) $(.with_default($default))?
                ); )*
                $($( <$included_type as $crate::config::Settings>::describe(table); )+)?
            }

            fn read(sources: &mut $crate::config::Sources<'_>) -> Option<Self> {
                // Read everything before the first `?`, so that all problems are reported together.
                $( let $field = sources.read::<$kind>(
                    &$crate::config::Flag::new::<$kind>($name, concat!($($help),+)) $(.with_default($default))?
                ); )*
                $($( let $included = <$included_type as $crate::config::Settings>::read(sources); )+)?
                Some(Self { $( $field: $field?, )* $($( $included: $included?, )+)? })
            }
        }
    };
}
pub(crate) use settings;
