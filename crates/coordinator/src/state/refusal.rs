//! The errors of the state machine, and the checks of text and sizes that produce them.

/// Why a request was not carried out. The state is unchanged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Refusal {
    /// The class of the error.
    pub kind: RefusalKind,
    /// What was wrong, and what to do. Safe to print.
    pub message: String,
}

/// The class of a [`Refusal`]; each has a gRPC status code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RefusalKind {
    /// The request is wrong in any state.
    Invalid,
    /// It names something that does not exist.
    NotFound,
    /// It claims something that another shard has.
    AlreadyExists,
    /// The current state forbids it.
    Aborted,
    /// It exceeds a size limit.
    Exhausted,
}

impl RefusalKind {
    pub(crate) fn because(self, message: impl Into<String>) -> Refusal {
        Refusal { kind: self, message: message.into() }
    }
}

/// A command or snapshot that this version cannot use. The replica must stop: skipping it would make replicas differ.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unreadable(pub(super) String);

/// The start of a peer's text, with control characters escaped.
pub(crate) fn shown(text: &str) -> String {
    text.chars().take(256).flat_map(char::escape_debug).collect()
}

/// Accepts empty text, or printable ASCII without blanks of at most `limit` bytes.
pub(crate) fn check_optional(field: &str, text: &str, limit: usize) -> Result<(), Refusal> {
    let problem = if text.len() > limit {
        format!("has {} bytes; at most {limit} are allowed", text.len())
    } else if !text.bytes().all(|byte| byte.is_ascii_graphic()) {
        format!("\"{}\" must be printable ASCII without blanks", shown(text))
    } else {
        return Ok(());
    };
    Err(RefusalKind::Invalid.because(format!("{field} {problem}")))
}

/// As [`check_optional`], but the text must not be empty.
pub(crate) fn check_text(field: &str, text: &str, limit: usize) -> Result<(), Refusal> {
    if text.is_empty() {
        return Err(RefusalKind::Invalid.because(format!("{field} must not be empty")));
    }
    check_optional(field, text, limit)
}

pub(crate) fn check_id(field: &str, text: &str) -> Result<(), Refusal> {
    check_text(field, text, super::limits::ID_BYTES)
}

pub(crate) fn check_count(field: &str, found: usize, limit: usize) -> Result<(), Refusal> {
    if found > limit {
        return Err(
            RefusalKind::Invalid.because(format!("{field} has {found} entries; at most {limit} are allowed"))
        );
    }
    Ok(())
}

/// Refuses to let the state hold `total` of `things`, if that is above `limit`.
pub(super) fn check_room(things: &str, total: usize, limit: usize) -> Result<(), Refusal> {
    if total > limit {
        let message = format!("the coordinator holds at most {limit} {things}; remove those that are unused");
        return Err(RefusalKind::Exhausted.because(message));
    }
    Ok(())
}

pub(super) fn unknown_shard(id: &str) -> Refusal {
    RefusalKind::NotFound
        .because(format!("shard {id} is not registered; a shard registers with its first report"))
}
