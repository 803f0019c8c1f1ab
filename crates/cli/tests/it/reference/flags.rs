//! The flag reference, from the `--help` output of every subcommand.

use super::markdown::{code, escape, paragraph, table};
use crate::process::{run, stderr, stdout};

const INTRODUCTION: &str = "# Commands and flags

A command that takes `--config` also reads each flag from its environment variable, and from the key of the same name, without the
leading dashes, in that file. [Settings](../settings.md#sources-of-settings) gives the precedence and the syntax of values. A subcommand also takes
the flags of its parent.

";

/// Marks the footer that every program's help repeats and that the introduction replaces.
const IN_COMMON_FOOTER: &str = "BIGFLEET_SOME_NAME";

/// clap indents the name of an entry by at most this much, and its continuation lines by more.
const ENTRY_INDENT: usize = 6;

/// An entry of a help section: a subcommand, an argument or a flag.
#[derive(Debug, Clone, PartialEq)]
struct Entry {
    name: String,
    text: String,
}

#[derive(Debug, Default)]
struct Help {
    usage: String,
    paragraphs: Vec<String>,
    subcommands: Vec<Entry>,
    flags: Vec<Entry>,
}

pub(super) fn page() -> String {
    let mut page = INTRODUCTION.to_owned();
    write_command(&mut page, &[], &[]);
    page
}

fn write_command(page: &mut String, path: &[&str], inherited: &[Entry]) {
    let output = run(&[path, &["--help"]].concat());
    assert!(output.status.success(), "{path:?}: {}", stderr(&output));
    let help = parse(&stdout(&output));
    let name = [&["bigfleet"], path].concat().join(" ");
    *page += &format!("{} {name}\n\n", if path.len() < 2 { "##" } else { "###" });
    let specific = help.paragraphs.iter().filter(|text| !text.contains(IN_COMMON_FOOTER));
    page.extend(specific.map(|text| paragraph(text)));
    *page += &format!("```text\n{}\n```\n\n", help.usage);

    // The commands of `ctl` are described there.
    let of_ctl =
        if path.is_empty() { parse(&stdout(&run(&["ctl", "--help"]))).subcommands } else { Vec::new() };
    let is_own = |entry: &&Entry| entry.name != "help" && !of_ctl.contains(entry);
    let subcommands: Vec<&Entry> = help.subcommands.iter().filter(is_own).collect();
    let link = |entry: &&Entry| {
        [format!("[`{0}`](#{1}-{0})", entry.name, name.replace(' ', "-")), escape(&entry.text)]
    };
    *page += &table(["Command", "Purpose"], &subcommands.iter().map(link).collect::<Vec<_>>());

    let reads_settings = help.flags.iter().any(|flag| flag.name.starts_with("--config "));
    let own = help.flags.iter().filter(|flag| !inherited.contains(flag) && !flag.name.ends_with("--help"));
    let rows: Vec<_> = own.map(|flag| row(flag, reads_settings)).collect();
    *page += &table(["Flag", "Default", "Environment", "Meaning"], &rows);

    for subcommand in subcommands {
        write_command(page, &[path, &[&subcommand.name]].concat(), &help.flags);
    }
}

fn row(flag: &Entry, reads_settings: bool) -> [String; 4] {
    let mut text = flag.text.clone();
    let default = match (remove_note(&mut text, "default: "), remove_note(&mut text, "required")) {
        (_, Some(_)) => "required".to_owned(),
        (default, None) => code(&default.unwrap_or_default()),
    };
    let long = flag.name.split("--").nth(1).and_then(|rest| rest.split([' ', '[', '=']).next());
    let setting = long.filter(|long| reads_settings && !["config", "print-config"].contains(long));
    let variable = remove_note(&mut text, "env: ")
        .map(|variable| variable.trim_end_matches('=').to_owned())
        .or_else(|| setting.map(|long| format!("BIGFLEET_{}", long.to_uppercase().replace('-', "_"))));
    [code(&flag.name), default, code(&variable.unwrap_or_default()), escape(&text)]
}

/// Removes the note `[{label}VALUE]` from `text` and returns the value, which may contain brackets.
fn remove_note(text: &mut String, label: &str) -> Option<String> {
    let start = text.find(&format!("[{label}"))?;
    let mut depth = 0;
    let length = text[start..].find(|c| {
        depth += i32::from(c == '[') - i32::from(c == ']');
        depth == 0
    })?;
    let value = text[start + 1 + label.len()..start + length].to_owned();
    text.replace_range(start..=start + length, "");
    Some(value)
}

fn parse(text: &str) -> Help {
    let mut help = Help::default();
    let (mut section, mut after_blank) = ("", true);
    for line in text.lines() {
        let content = line.trim();
        let indent = line.len() - line.trim_start().len();
        let entries = if section.to_lowercase().ends_with("commands:") {
            &mut help.subcommands
        } else {
            &mut help.flags
        };
        if content.is_empty() {
            after_blank = true;
            continue;
        } else if let Some(usage) = line.strip_prefix("Usage: ") {
            help.usage = usage.to_owned();
        } else if section.is_empty() && indent > 0 && content.starts_with("bigfleet ") {
            help.usage += &format!("\n{content}");
        } else if indent == 0 && line.ends_with(':') && line.split(' ').count() <= 3 {
            section = line;
        } else if indent == 0 || section.is_empty() {
            section = "";
            match help.paragraphs.last_mut().filter(|_| !after_blank) {
                Some(last) => *last += &format!(" {content}"),
                None => help.paragraphs.push(content.to_owned()),
            }
        } else if indent <= ENTRY_INDENT {
            let (name, text) = content.split_once("  ").unwrap_or((content, ""));
            entries.push(Entry { name: name.to_owned(), text: text.trim().to_owned() });
        } else {
            let last = entries.last_mut().unwrap();
            last.text = format!("{} {content}", last.text).trim().to_owned();
        }
        after_blank = false;
    }
    help
}

#[test]
fn both_help_layouts_give_the_same_row() {
    let one_line = "Options:\n      --listen <ADDR>  Where to listen [default: [::]:80]\n";
    let two_lines =
        "Options:\n      --listen <ADDR>\n          Where to listen\n\n          [default: [::]:80]\n";
    for text in [one_line, two_lines] {
        let expected = ["`--listen <ADDR>`", "`[::]:80`", "`BIGFLEET_LISTEN`", "Where to listen"];
        assert_eq!(row(&parse(text).flags[0], true), expected);
    }
}
