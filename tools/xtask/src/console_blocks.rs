//! Reads the commands that a document shows.
//!
//! A command is a line `$ ...` in a fenced block marked `console`; a backslash at its end continues it.

/// The commands of a document with their line numbers.
pub(crate) fn commands(text: &str) -> Vec<(usize, String)> {
    let mut found: Vec<(usize, String)> = Vec::new();
    let (mut inside, mut continues) = (false, false);
    for (number, line) in (1..).zip(text.lines()) {
        let fence = line.trim_start().strip_prefix("```");
        if let Some(info) = fence {
            inside = !inside && info.trim() == "console";
            continues = false;
            continue;
        }
        if !inside {
            continue;
        }
        let (rest, ended) = match line.trim().strip_suffix('\\') {
            Some(rest) => (rest.trim(), false),
            None => (line.trim(), true),
        };
        match (rest.strip_prefix("$ "), continues, found.last_mut()) {
            (_, true, Some((_, command))) => {
                command.push(' ');
                command.push_str(rest);
            }
            (Some(command), ..) => found.push((number, command.trim().to_owned())),
            // A line of the command's output.
            (None, ..) => continue,
        }
        continues = !ended;
    }
    found
}

#[cfg(test)]
mod tests {
    use super::commands;

    #[test]
    fn commands_are_read_from_console_blocks_only() {
        let text = "$ no\n```sh\n$ no\n```\n```console\n$ one\noutput $ no\n$ two \\\n    three\n```\n  ```console\n  $ four\n  ```\n";
        let expected = [(6, "one".to_owned()), (8, "two three".to_owned()), (12, "four".to_owned())];
        assert_eq!(commands(text), expected);
    }
}
