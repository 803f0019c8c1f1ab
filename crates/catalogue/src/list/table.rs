//! Reads CSV and TSV as spreadsheets save them, and the numbers that people type into them.

use bigfleet_input::shown;

/// A row's line in the file, and its cells.
pub(super) type Record = (u64, Vec<String>);

const DELIMITERS: [u8; 4] = *b",;\t|";
/// A title may stand above the header, within this many lines.
const HEADER_WITHIN: usize = 20;

fn records(text: &str, delimiter: u8) -> impl Iterator<Item = Result<Record, String>> {
    let mut builder = csv::ReaderBuilder::new();
    builder.delimiter(delimiter).has_headers(false).flexible(true).comment(Some(b'#'));
    builder.from_reader(text.as_bytes()).into_records().map(|record| {
        let record = record.map_err(|error| error.to_string())?;
        // The reader keeps the quotes of a cell that follows a space.
        let cells = record.iter().map(|cell| cell.trim().trim_matches('"').trim().to_owned());
        // The reader's position is that of the line end before the record, if that is CRLF or a blank line.
        let (line, byte) = record.position().map_or((1, 0), |at| (at.line(), at.byte()));
        let rest = text.as_bytes().iter().skip(usize::try_from(byte).unwrap_or(0));
        let skipped = rest.take_while(|byte| b"\r\n".contains(byte)).filter(|byte| **byte == b'\n').count();
        Ok((line + skipped as u64, Vec::from_iter(cells)))
    })
}

/// Calls `read` with the header and each row below it that is not empty. `None` if no line near the top is a header.
pub(super) fn each_row(
    text: &str,
    is_header: impl Fn(&[String]) -> bool,
    mut read: impl FnMut(&Record, Record) -> Result<(), String>,
) -> Option<Result<(), String>> {
    // The reader counts lines and ends comments only at LF, and "CSV (Macintosh)" has none.
    let with_lf = (!text.contains('\n')).then(|| text.replace('\r', "\n"));
    let text = with_lf.as_deref().unwrap_or(text);
    DELIMITERS.into_iter().find_map(|delimiter| {
        let mut records = records(text, delimiter);
        let header = records.by_ref().take(HEADER_WITHIN).flatten().find(|(_, cells)| is_header(cells))?;
        let is_blank = |(_, cells): &Record| cells.iter().all(String::is_empty) || *cells == header.1;
        let mut rows = records.filter(|row| !row.as_ref().is_ok_and(is_blank));
        Some(rows.try_for_each(|row| read(&header, row?)))
    })
}

/// The rows near the top that could be meant as a header, for an error. A colon indicates YAML.
pub(super) fn first_lines(text: &str) -> impl Iterator<Item = Vec<String>> {
    let rows =
        DELIMITERS.into_iter().flat_map(|delimiter| records(text, delimiter).take(HEADER_WITHIN).flatten());
    rows.map(|(_, cells)| cells)
        .filter(|cells| cells.len() > 1 && !cells.iter().any(|cell| cell.contains(':')))
}

/// A number with a decimal point or a decimal comma.
pub(super) fn decimal(text: &str) -> Result<String, String> {
    match text.split_once(',') {
        None => Ok(text.to_owned()),
        Some((whole, part)) if !text.contains('.') && (part.len() != 3 || whole == "0") => {
            Ok(format!("{whole}.{part}"))
        }
        Some(_) => Err(format!("{} is ambiguous; write it with a decimal point and no comma", shown(text))),
    }
}

/// Dollars, such as `0.384`, `$0.384` or `$0.384 hourly`. `None` if the cell says that there is no price.
pub(super) fn dollars(text: &str) -> Result<Option<f64>, String> {
    let lower = text.to_lowercase();
    if ["", "-", "n/a", "na", "null", "none", "unavailable"].contains(&&*lower) {
        return Ok(None);
    }
    let units = ["$", "usd", "hourly", "per hour", "/hour", "/hr", "/h"];
    let number = units.iter().fold(lower, |text, unit| text.replace(unit, ""));
    let value = decimal(number.trim())?.parse().ok().filter(|value: &f64| (0.0..=1e6).contains(value));
    value.map(Some).ok_or_else(|| format!("{} is no price; give dollars an hour, such as 0.384", shown(text)))
}
