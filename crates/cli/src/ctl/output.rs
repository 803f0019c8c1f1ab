//! Prints tables, JSON and YAML page by page, and escapes control characters in text from other programs.

use std::fmt::Write as _;
use std::sync::{Mutex, PoisonError};

use comfy_table::{Table, presets};
use serde::Serialize;

use super::Context;
use crate::console::print;
use crate::outcome::{Outcome, say};

/// The width of a narrow table, and the least that is left for its last column.
const WIDTH: usize = 120;
const LAST_COLUMN: usize = 30;

/// What [`show_as`] has registered.
static RENAMED: Mutex<Vec<(String, String)>> = Mutex::new(Vec::new());

/// `--output`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    Table,
    Json,
    Yaml,
}

impl Format {
    pub(crate) fn of(matches: &clap::ArgMatches) -> Self {
        match super::text(matches, "output").as_str() {
            "json" => Self::Json,
            "yaml" => Self::Yaml,
            _ => Self::Table,
        }
    }
}

/// Control characters, and those that break or reorder a line.
fn is_unsafe(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Escapes unsafe characters in JSON's `\uXXXX` form, so that a JSON string keeps its value.
fn escape(text: &str, keep: impl Fn(char) -> bool) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if is_unsafe(c) && !keep(c) {
            // Writing to a String cannot fail.
            let _ = write!(out, "\\u{:04x}", u32::from(c));
        } else {
            out.push(c);
        }
    }
    out
}

/// Escapes text so that it is on one line and safe for a terminal.
pub(crate) fn printable(text: &str) -> String {
    escape(text, |_| false)
}

/// From now on, shows `name` for `text` in messages and tables. The shard and the libraries word their messages
/// without knowing how this command was started.
pub(super) fn show_as(text: &str, name: &str) {
    RENAMED.lock().unwrap_or_else(PoisonError::into_inner).push((text.to_owned(), name.to_owned()));
}

/// As [`printable`], after the replacements of [`show_as`].
pub(super) fn shown(text: &str) -> String {
    let renamed = RENAMED.lock().unwrap_or_else(PoisonError::into_inner);
    printable(&renamed.iter().fold(text.to_owned(), |text, (from, to)| text.replace(from, to)))
}

/// Shortens a text to `most` characters, the last of which is then an ellipsis.
pub(super) fn cut(text: &str, most: usize) -> String {
    match text.chars().nth(most) {
        Some(_) => text.chars().take(most.saturating_sub(1)).chain(['\u{2026}']).collect(),
        None => text.to_owned(),
    }
}

/// Prints a note on standard error.
pub(super) fn notice(text: &str) {
    say(&format!("bigfleet: {}", shown(text)));
}

/// Replaces an empty cell with a dash.
pub(crate) fn or_dash(text: &str) -> String {
    if text.is_empty() { "\u{2014}".to_owned() } else { text.to_owned() }
}

/// A cell for a value that may be unknown.
pub(super) fn optional(value: Option<impl ToString>) -> String {
    or_dash(&value.map(|value| value.to_string()).unwrap_or_default())
}

fn encode(format: Format, value: &impl Serialize) -> anyhow::Result<String> {
    let text = match format {
        Format::Yaml => serde_saphyr::to_string(value)?,
        Format::Json | Format::Table => serde_json::to_string_pretty(value)? + "\n",
    };
    Ok(escape(&text, |c| c == '\n'))
}

/// Prints one value as JSON or YAML, or else the lines of `text`.
pub(crate) fn document(
    format: Format,
    value: &impl Serialize,
    text: impl FnOnce() -> Vec<String>,
) -> Outcome {
    match format {
        Format::Table => print(&text().iter().map(|line| shown(line) + "\n").collect::<String>()),
        _ => print(&encode(format, value)?),
    }
}

/// Prints one value of a stream: a line of JSON, or a YAML document.
pub(super) fn event(format: Format, value: &impl Serialize) -> Outcome {
    match format {
        Format::Yaml => print(&format!("---\n{}", encode(format, value)?)),
        _ => print(&(printable(&serde_json::to_string(value)?) + "\n")),
    }
}

/// Formats an aligned `Label:  value` line. Returns `None` for an empty value.
pub(super) fn field(label: &str, value: impl AsRef<str>) -> Option<String> {
    let label = if label.is_empty() { String::new() } else { format!("{label}:") };
    (!value.as_ref().is_empty()).then(|| format!("{label:<12}{}", value.as_ref()))
}

/// One line for each value, with the label on the first.
pub(crate) fn fields(label: &str, values: impl IntoIterator<Item = String>) -> Vec<String> {
    let labels = std::iter::once(label).chain(std::iter::repeat(""));
    labels.zip(values).filter_map(|(label, value)| field(label, value)).collect()
}

/// Prints a list page by page, without buffering all of it. Table columns are left-aligned and two spaces
/// apart; a later page may widen them.
pub(super) struct List<const N: usize> {
    format: Format,
    wide: bool,
    names: [&'static str; N],
    /// False once they are printed, or with `--no-headers`.
    prints_headers: bool,
    hidden: Vec<&'static str>,
    cuts_last_column: bool,
    /// Of the visible columns.
    widths: [usize; N],
    is_empty: bool,
}

impl<const N: usize> List<N> {
    pub(super) fn new(context: &Context, headers: [&'static str; N]) -> Self {
        Self {
            format: context.format,
            wide: context.wide,
            prints_headers: context.headers,
            ..Self::of(headers)
        }
    }

    fn of(names: [&'static str; N]) -> Self {
        Self {
            format: Format::Table,
            wide: false,
            names,
            prints_headers: true,
            hidden: Vec::new(),
            cuts_last_column: false,
            widths: [0; N],
            is_empty: true,
        }
    }

    /// Leaves out these columns.
    pub(super) fn without(mut self, columns: &[&'static str]) -> Self {
        self.hidden.extend(columns);
        self
    }

    /// Without `--wide`, leaves out these columns.
    pub(super) fn narrow(self, wide_only: &[&'static str]) -> Self {
        if self.wide { self } else { self.without(wide_only) }
    }

    /// Without `--wide`, shortens the last column to fit a terminal.
    pub(super) fn fitted(self) -> Self {
        Self { cuts_last_column: !self.wide, ..self }
    }

    pub(super) fn page<T: Serialize>(&mut self, rows: &[T], cells: impl Fn(&T) -> [String; N]) -> Outcome {
        if rows.is_empty() {
            return Ok(());
        }
        let is_first = std::mem::take(&mut self.is_empty);
        match self.format {
            Format::Table => print(&self.table(rows.iter().map(cells))),
            Format::Yaml => print(&encode(self.format, &rows)?),
            Format::Json => {
                let array = encode(self.format, &rows)?;
                let items = array.trim_end().trim_start_matches('[').trim_end_matches(']').trim_end();
                print(&format!("{}{items}", if is_first { "[" } else { "," }))
            }
        }
    }

    pub(super) fn finish(mut self) -> Outcome {
        match self.format {
            Format::Table => print(&self.table(std::iter::empty())),
            _ if self.is_empty => print("[]\n"),
            Format::Json => print("\n]\n"),
            Format::Yaml => Ok(()),
        }
    }

    fn table(&mut self, rows: impl Iterator<Item = [String; N]>) -> String {
        let headers = std::mem::take(&mut self.prints_headers).then(|| self.names.map(str::to_owned));
        let visible = |row: [String; N]| {
            let cells = row.into_iter().zip(self.names).filter(|(_, name)| !self.hidden.contains(name));
            Vec::from_iter(cells.map(|(cell, _)| shown(&cell)))
        };
        let mut rows = Vec::from_iter(headers.into_iter().chain(rows).map(visible));
        if self.cuts_last_column {
            cut_last_column(&mut rows, &self.widths);
        }
        let mut rows = rows.into_iter();
        let Some(first) = rows.next() else { return String::new() };
        let mut table = Table::new();
        table.load_style(presets::NOTHING);
        // Padding one row keeps the columns as wide as on the pages before.
        table.add_row(Vec::from_iter(
            first.iter().zip(self.widths).map(|(cell, width)| format!("{cell:width$}")),
        ));
        table.add_rows(rows);
        for (width, measured) in self.widths.iter_mut().zip(table.column_max_content_widths()) {
            *width = measured.into();
        }
        for column in table.column_iter_mut() {
            column.set_padding((0, 2));
        }
        table.lines().map(|line| line.trim_end().to_owned() + "\n").collect()
    }
}

/// `earlier` are the widths of the columns on the pages before.
fn cut_last_column(rows: &mut [Vec<String>], earlier: &[usize]) {
    let others = rows.first().map_or(0, |row| row.len().saturating_sub(1));
    let width =
        |column: usize| rows.iter().map(|row| row[column].chars().count()).fold(earlier[column], usize::max);
    let room = WIDTH.saturating_sub((0..others).map(|column| width(column) + 2).sum()).max(LAST_COLUMN);
    rows.iter_mut().filter_map(|row| row.last_mut()).for_each(|last| *last = cut(last, room));
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOSTILE: &str = "a\u{1b}[2J\r\n\u{9b}31m\u{202e}\u{7f}z";

    #[test]
    fn control_characters_are_escaped_and_json_and_yaml_keep_their_meaning() {
        assert_eq!(printable(HOSTILE), r"a\u001b[2J\u000d\u000a\u009b31m\u202e\u007fz");
        let (json, yaml) =
            (encode(Format::Json, &[HOSTILE]).unwrap(), encode(Format::Yaml, &[HOSTILE]).unwrap());
        assert!(!(json.clone() + &yaml).chars().any(|c| c != '\n' && is_unsafe(c)), "{json:?} {yaml:?}");
        assert_eq!(serde_json::from_str::<Vec<String>>(&json).unwrap(), [HOSTILE]);
        assert_eq!(serde_saphyr::from_str::<Vec<String>>(&yaml).unwrap(), [HOSTILE]);
    }

    #[test]
    fn later_pages_keep_the_columns_of_earlier_ones() {
        let mut list = List::of(["A", "B"]);
        let mut page = |a: &str| list.table([[a.to_owned(), "x".to_owned()]].into_iter());
        assert_eq!([page("long"), page("s")].concat(), "A     B\nlong  x\ns     x\n");
    }
}
