//! Reads CSV and TSV as spreadsheets save them, and the numbers that people type into them.

use bigfleet_input::shown;

/// A row's line in the file, and its cells.
pub(super) type Record = (u64, Vec<String>);

/// Calls `read` with the header and each row below it that is not empty. `None` if no line near the top is a header.
pub(super) fn each_row(
    text: &str,
    is_header: impl Fn(&[String]) -> bool,
    mut read: impl FnMut(&Record, Record) -> Result<(), String>,
) -> Option<Result<(), String>> {
    // The reader counts lines and ends comments only at LF, and "CSV (Macintosh)" has none.
    let with_lf = (!text.contains('\n')).then(|| text.replace('\r', "\n"));
    let text = with_lf.as_deref().unwrap_or(text);
    b",;\t|".iter().find_map(|delimiter| {
        let mut builder = csv::ReaderBuilder::new();
        builder.delimiter(*delimiter).has_headers(false).flexible(true).comment(Some(b'#'));
        let mut records =
            builder.from_reader(text.as_bytes()).into_records().map(|record| -> Result<Record, String> {
                let record = record.map_err(|error| error.to_string())?;
                let cells = record.iter().map(|cell| cell.trim().trim_matches('"').trim().to_owned());
                // The reader's position is that of the line end before the record, if that is CRLF or a blank line.
                let position = record.position().map_or((1, 0), |at| (at.line(), at.byte()));
                let rest = text.as_bytes().iter().skip(usize::try_from(position.1).unwrap_or(0));
                let skipped =
                    rest.take_while(|byte| b"\r\n".contains(byte)).filter(|byte| **byte == b'\n').count();
                Ok((position.0 + skipped as u64, Vec::from_iter(cells)))
            });
        // A title may stand above the header.
        let header = records.by_ref().take(20).flatten().find(|(_, cells): &Record| is_header(cells))?;
        let is_blank = |(_, cells): &Record| cells.iter().all(String::is_empty) || *cells == header.1;
        let mut rows = records.filter(|row| !row.as_ref().is_ok_and(is_blank));
        Some(rows.try_for_each(|row| read(&header, row?)))
    })
}

/// The cells of each of the first lines that have several, for an error about a table without a header.
pub(super) fn first_lines(text: &str) -> impl Iterator<Item = Vec<String>> {
    let lines = text.split(['\n', '\r']).filter(|line| !line.is_empty() && !line.starts_with('#')).take(20);
    let cells = |line: &str| {
        Vec::from_iter(line.split([',', ';', '\t', '|']).map(|cell| cell.trim().trim_matches('"').to_owned()))
    };
    lines.filter(|line| !line.contains(':')).map(cells).filter(|cells| cells.len() > 1)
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
