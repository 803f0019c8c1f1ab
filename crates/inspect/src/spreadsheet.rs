//! Writes CSV whose text cells a spreadsheet will not evaluate as formulas.

use std::io;

/// One cell.
#[derive(Debug, Clone, PartialEq)]
pub enum Cell {
    /// Text, prefixed with an apostrophe if a spreadsheet would evaluate it or take it for a number.
    Text(String),
    /// A number, written unchanged.
    Number(f64),
}

impl Cell {
    fn into_field(self) -> String {
        match self {
            Self::Number(number) => number.to_string(),
            Self::Text(text) if is_formula(&text) || text.trim().parse::<f64>().is_ok() => format!("'{text}"),
            Self::Text(text) => text,
        }
    }
}

/// Some spreadsheets skip leading whitespace, and some also accept full-width signs.
fn is_formula(text: &str) -> bool {
    text.starts_with(['\t', '\r'])
        || text.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠'])
}

/// Formats a CSV file. Text is always quoted, so that a semicolon or tab in it cannot start a new cell in any
/// locale.
///
/// # Errors
/// The rows differ in length.
pub fn csv(headers: Option<&[&str]>, rows: impl IntoIterator<Item = Vec<Cell>>) -> io::Result<String> {
    let mut file =
        ::csv::WriterBuilder::new().quote_style(::csv::QuoteStyle::NonNumeric).from_writer(Vec::new());
    headers.into_iter().try_for_each(|headers| file.write_record(headers))?;
    rows.into_iter().try_for_each(|row| file.write_record(row.into_iter().map(Cell::into_field)))?;
    String::from_utf8(file.into_inner().map_err(|error| error.into_error())?).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formulas_become_text_and_negative_numbers_stay_numbers() {
        let texts = ["=1+1", " @SUM(A1)", "-2+3", "\tx", "a;=1", "say \"hi\""];
        let row = texts.map(|text| Cell::Text(text.to_owned())).into_iter().chain([Cell::Number(-1.5)]);
        let expected = "\"'=1+1\",\"' @SUM(A1)\",\"'-2+3\",\"'\tx\",\"a;=1\",\"say \"\"hi\"\"\",-1.5\n";
        assert_eq!(csv(None, [row.collect()]).unwrap(), expected);
    }

    #[test]
    fn a_name_that_looks_like_a_number_stays_text() {
        let row = ["1e3", "007", "web-1"].map(|text| Cell::Text(text.to_owned()));
        assert_eq!(csv(None, [row.into()]).unwrap(), "\"'1e3\",\"'007\",\"web-1\"\n");
    }
}
