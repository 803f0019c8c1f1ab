//! Finds the line and column of a key path. The text is parsed again, so reading a correct file pays nothing for this.

use granit_parser::{Event, Parser, options};

use crate::error::{Position, key_segment};

/// Above this size a second parse would delay the error by seconds, so the key path has to do.
const MAX_BYTES: usize = 64 << 20;

/// The position of `path`, or of its nearest ancestor when the key is missing or comes from an alias. Of two equal
/// keys, the second is found.
pub(crate) fn find(text: &str, path: &str) -> Option<Position> {
    if text.len() > MAX_BYTES {
        return None;
    }
    let (mut matched, mut found) = (0, None);
    walk(text, |visited, position| {
        let is_ancestor =
            path.strip_prefix(visited).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']));
        if is_ancestor && visited.len() >= matched {
            (matched, found) = (visited.len(), Some(position));
        }
    });
    found
}

/// An open mapping or list.
struct Level {
    /// The length of its own path.
    path_bytes: usize,
    is_mapping: bool,
    /// The children seen so far. In a mapping, keys and values both count.
    children: usize,
}

/// Visits every key and list element with its path, up to the first syntax error.
pub(crate) fn walk(text: &str, mut visit: impl FnMut(&str, Position)) {
    let mut path = "$".to_owned();
    let mut levels: Vec<Level> = Vec::new();
    // JSON allows tabs where YAML does not, and a space keeps every position.
    let text = text.replace('\t', " ");
    for (event, span) in
        Parser::new_from_str_with_options(&text, options! { emit_comments: false }).map_while(Result::ok)
    {
        let opens_mapping = match event {
            Event::MappingEnd { .. } | Event::SequenceEnd { .. } => {
                levels.pop();
                continue;
            }
            Event::MappingStart { .. } => Some(true),
            Event::SequenceStart { .. } => Some(false),
            Event::Scalar { .. } | Event::Alias { .. } => None,
            _ => continue,
        };
        if let Some(level) = levels.last_mut() {
            if !level.is_mapping || level.children.is_multiple_of(2) {
                path.truncate(level.path_bytes);
                path += &match level.is_mapping {
                    true => key_segment(event.scalar().map_or("", |(key, _)| key)),
                    false => format!("[{}]", level.children),
                };
                visit(&path, Position::of(&span.start));
            }
            level.children += 1;
        }
        levels.extend(opens_mapping.map(|is_mapping| Level {
            path_bytes: path.len(),
            is_mapping,
            children: 0,
        }));
    }
}
