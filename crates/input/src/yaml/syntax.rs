//! Messages for YAML syntax errors.

use granit_parser::{ErrorKind, ScanError};

use crate::error::{ParseError, Position, Refused};

/// Refuses a NUL, which the parser may take for the end of the text.
pub(super) fn refuse_nul(text: &str) -> Result<(), ParseError> {
    let Some((before, _)) = text.split_once('\0') else { return Ok(()) };
    let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
    let position =
        Position { line: before.matches('\n').count() + 1, column: before[line_start..].chars().count() + 1 };
    Err(error("it contains a NUL byte; save it as UTF-8 text", position))
}

/// Rewords the common mistakes with a remedy. The others keep the parser's description.
pub(super) fn explain(cause: &ScanError, text: &str) -> ParseError {
    use ErrorKind as Kind;
    let position = Position::of(cause.marker());
    if let Some((problem, line)) = pasted_text(text, position.line) {
        return error(problem, Position { line, column: 1 });
    }
    let problem = match cause.kind() {
        Kind::RecursionLimitExceeded => {
            return ParseError {
                refused: Refused::here(crate::limits::too_deep()),
                position: Some(position),
            };
        }
        Kind::TabNotAllowed
        | Kind::TabInBlockIndentation
        | Kind::TabInIndentation
        | Kind::TabInPlainScalar
        | Kind::TabAtBlockScalarStart => "a tab is used for indentation; use spaces",
        Kind::UnknownAnchor => {
            "an alias has no anchor; define &name above it, or quote a value that begins with *"
        }
        Kind::MappingValueNotAllowed | Kind::InvalidColonPlacement => {
            "a colon is out of place; check the indentation, or quote a value that contains \": \""
        }
        Kind::SimpleKeyExpected | Kind::InvalidSimpleKey => {
            "a key has no colon; write `key: value`, with the space"
        }
        Kind::InvalidIndentation
        | Kind::ExpectedBlockMappingKey
        | Kind::ExpectedBlockSequenceEntry
        | Kind::BlockSequenceEntryNotAllowed => {
            "a key or list item is out of place; align it with the others of its level"
        }
        Kind::ExpectedFlowMappingSeparator | Kind::ExpectedFlowSequenceSeparator => {
            "a comma or closing bracket is missing; add it, or quote a value that contains brackets"
        }
        Kind::UnclosedFlowCollection { .. }
        | Kind::UnexpectedEofFlowSequence
        | Kind::UnexpectedEofFlowMapping
        | Kind::UnexpectedEofImplicitFlowMapping => "a bracket is not closed; add the ] or }",
        Kind::UnclosedQuotedScalar => "a quote is not closed; add the closing quote",
        Kind::UnknownQuotedScalarEscape | Kind::InvalidQuotedScalarHexEscape => {
            "a backslash begins an unknown escape; double it, or use single quotes"
        }
        Kind::ExpectedDocumentStart => {
            "text follows the end of the document; remove it, or check the indentation"
        }
        Kind::UnexpectedCharacter { character } => {
            return error(
                &format!("{character:?} is not allowed here; put the value in double quotes"),
                position,
            );
        }
        _ => return error(&cause.info().replace(char::is_control, " "), position),
    };
    error(problem, position)
}

/// Finds what copying from a web page or another language leaves behind, and its line. The parser takes such a line
/// for the start of a text and fails on the next one.
fn pasted_text(text: &str, error_line: usize) -> Option<(&'static str, usize)> {
    text.lines().zip(1..=error_line).skip(error_line.saturating_sub(3)).find_map(|(line, number)| {
        let line = line.trim_start_matches([' ', '\t']);
        let problem = if line.starts_with("```") {
            "it contains a Markdown code fence; remove the ``` lines"
        } else if line.starts_with("//") || line.starts_with("/*") {
            "comments begin with #; replace the // or /*"
        } else if line.starts_with('\u{a0}') || line.contains(":\u{a0}") {
            "it contains a no-break space (U+00A0); replace it with a plain space"
        } else {
            return None;
        };
        Some((problem, number))
    })
}

fn error(problem: &str, position: Position) -> ParseError {
    let refused = Refused::here(format_args!("is neither JSON nor YAML: {problem}"));
    ParseError { refused, position: Some(position) }
}
