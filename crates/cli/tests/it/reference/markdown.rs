//! Markdown output for text that was not written as Markdown.

/// Joins `text` into one line and escapes what Markdown would interpret. Code spans are kept.
pub(super) fn escape(text: &str) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let has_code_spans = line.matches('`').count().is_multiple_of(2);
    let (mut escaped, mut in_code) = (String::new(), false);
    for c in line.chars() {
        if c == '`' && has_code_spans {
            in_code = !in_code;
        } else if !in_code && "`\\<*[".contains(c) {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}

/// `text` as a code span; empty text stays empty.
pub(super) fn code(text: &str) -> String {
    if text.is_empty() { String::new() } else { format!("`{text}`") }
}

/// The escaped paragraph and a blank line, or nothing for empty text.
pub(super) fn paragraph(text: &str) -> String {
    if text.trim().is_empty() { String::new() } else { format!("{}\n\n", escape(text)) }
}

/// A table and a blank line. Columns without content are left out, and so is a table without rows.
pub(super) fn table<const N: usize>(header: [&str; N], rows: &[[String; N]]) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let columns: Vec<usize> =
        (0..N).filter(|&column| rows.iter().any(|row| !row[column].is_empty())).collect();
    let line = |cells: [&str; N]| {
        let cells: Vec<String> = columns.iter().map(|&column| cells[column].replace('|', "\\|")).collect();
        format!("| {} |\n", cells.join(" | "))
    };
    let body: String = rows.iter().map(|row| line(row.each_ref().map(String::as_str))).collect();
    format!("{}{}{body}\n", line(header), line(["---"; N]))
}

#[test]
fn markup_is_escaped_outside_code_spans_only() {
    assert_eq!(escape("a <b>\n  *c* `<d>`"), r"a \<b> \*c\* `<d>`");
    assert_eq!(escape("one ` <b>"), r"one \` \<b>");
    assert_eq!(table(["A", "B"], &[["x|y".into(), String::new()]]), "| A |\n| --- |\n| x\\|y |\n\n");
}
